/* The record of what runs: the member "revisions" of the answer to GET /v1/status. An agent before
 * 0.5 has none. A commit may be given by a prefix of its id, and all results are borrowed. */
#ifndef COVEY_AGENTCTL_LIB_APP_REVISIONS_H
#define COVEY_AGENTCTL_LIB_APP_REVISIONS_H

#include "tools/agentctl/lib/agentctl.h"

enum change_result { /* a later one says more about a commit that has changed several apps */
                     CHANGE_UNKNOWN, /* it has not arrived, or later commits have replaced its
                                        changes */
                     CHANGE_PASSED,
                     CHANGE_SUSPENDED,
                     CHANGE_PASSED_HERE, /* but not yet on every live node */
                     CHANGE_CHECKING,
                     CHANGE_WAITING, /* at a gate */
                     CHANGE_UNHEALTHY,
                     CHANGE_FAILED,
};

struct change_outcome {
    enum change_result result;
    const json_t *app;       /* the record of an app with that result, or NULL */
    const json_t *candidate; /* or NULL */
};

const json_t *app_revisions_find(const json_t *status, const char *app); /* or NULL */
/* What has become of the changes of @commit to the app with the record @app, or to all apps. */
struct change_outcome app_revisions_judge_app(const json_t *app, const char *commit);
struct change_outcome app_revisions_judge(const json_t *status, const char *commit);

/* The last commit that has asked for a revision of the app with the record @app. */
const char *app_revisions_last_commit(const json_t *app);
/* The record of the first app whose newest candidate is in @state, or NULL. */
const json_t *app_revisions_find_state(const json_t *status, const char *state);
bool app_revisions_are_open(const json_t *status); /* a candidate is at a gate or being checked */

void app_revisions_print(const struct context *context, const json_t *status); /* with candidates */

#endif
