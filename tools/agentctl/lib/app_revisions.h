/* The record of what runs: the member "revisions" of the answer to GET /v1/status.
 * All results are borrowed. */
#ifndef COVEY_AGENTCTL_LIB_APP_REVISIONS_H
#define COVEY_AGENTCTL_LIB_APP_REVISIONS_H

#include "tools/agentctl/lib/agentctl.h"

const json_t *app_revisions_find(const json_t *status, const char *app); /* or NULL */
/* The record of the first app whose newest candidate is in @state, or NULL. */
const json_t *app_revisions_find_state(const json_t *status, const char *state);
bool app_revisions_are_open(const json_t *status); /* a candidate is at a gate or being checked */
/* Whether a live node has yet to come to the last verdict on an app. */
bool app_revisions_await_node(const json_t *status);

void app_revisions_print(const struct context *context, const json_t *status); /* with candidates */

#endif
