/* What a person reads first in the status and on the page: the cause, then the apps that it
 * affects, then the next step. It is computed from the same findings as the alerts. Pure. */
#ifndef COVEY_CORE_HEALTH_SUMMARY_H
#define COVEY_CORE_HEALTH_SUMMARY_H

#include "agent/core/status.h"

#define SUMMARY_NAMES_SHOWN 5 /* apps that one sentence names; it counts the others */

enum summary_state {
    SUMMARY_OK,
    SUMMARY_DEPLOYING, /* nothing is wrong that a deployment in progress does not explain */
    SUMMARY_WARNING,   /* all runs, but something needs the owner */
    SUMMARY_DEGRADED,
    SUMMARY_FAILED,
};

struct summary { /* a text is "" if there is nothing to say */
    enum summary_state state;
    char cause[STATUS_HEADLINE_MAX];
    char affected[2 * STATUS_HEADLINE_MAX];
    char next[STATUS_HEADLINE_MAX + 128];
    char also[STATUS_HEADLINE_MAX]; /* the most important of the other problems */
};

/* @status has been through headline_evaluate. */
void summary_make(const struct status *status, struct summary *out);

const char *summary_state_name(enum summary_state state); /* "deploying" */

#endif
