/* The last lines of a push that has passed. */
#ifndef COVEY_AGENTCTL_DEPLOY_PROGRESS_PASSED_H
#define COVEY_AGENTCTL_DEPLOY_PROGRESS_PASSED_H

#include "tools/agentctl/repository/progress/verdict.h"

struct passed_push {
    const json_t *record;
    const char *app;       /* NULL: it is one to the cluster's repository, and concerns all apps */
    const json_t *changed; /* the names of the workloads that it has changed, as keys */
};

/* Prints to standard error. Returns VERDICT_GOOD or VERDICT_DEFERRED. */
enum verdict passed_print(const struct passed_push *push, const json_t *status);

#endif
