/* What a person reads first in the status and on the page: the cause, then the apps that it
 * affects, then the next step. It is written from the list in findings.h. Pure. */
#ifndef COVEY_CORE_HEALTH_SUMMARY_H
#define COVEY_CORE_HEALTH_SUMMARY_H

#include "agent/core/status.h"

#define SUMMARY_NAMES_SHOWN 5 /* apps that one sentence names; it counts the others */
#define SUMMARY_COVERED_MAX 4
#define SUMMARY_STEPS 2 /* one for the cause, and one for the data that waits for it */

enum summary_state {
    SUMMARY_OK,
    SUMMARY_DEPLOYING, /* nothing is wrong that a deployment in progress does not explain */
    SUMMARY_WARNING,   /* all runs, but something needs the owner */
    SUMMARY_DEGRADED,
    SUMMARY_FAILED,
};

struct summary { /* a text is "" if there is nothing to say */
    enum summary_state state;
    const char *code;             /* of the finding that is the cause, or NULL */
    char subject[RECORD_KEY_MAX]; /* of that finding */
    char cause[STATUS_HEADLINE_MAX];
    size_t state_length; /* of the name of .state and a space, if .cause begins with them */
    char affected[2 * STATUS_HEADLINE_MAX];
    struct advice next[SUMMARY_STEPS]; /* a clause is a part of .cause, and is not written again */
    char also[STATUS_HEADLINE_MAX];    /* the most important of the other problems */
    const struct status_trouble *covered[SUMMARY_COVERED_MAX];
    size_t covered_count;
};

/* @status has been through headline_evaluate. @ssh_node is as for advice_write_parts. */
void summary_make(const struct status *status, const char *ssh_node, struct summary *out);

void summary_write_next(const struct summary *summary, const char *ssh_node, char text[ADVICE_MAX]);

/* Whether a list of troubles below the summary would only repeat it with @trouble. */
bool summary_covers(const struct summary *summary, const struct status_trouble *trouble);

const char *summary_state_name(enum summary_state state); /* "deploying" */

#endif
