/* Reads the status again and again while a push is followed, at a cost that hardly depends on the
 * apps that the push leaves alone. */
#ifndef COVEY_AGENTCTL_LIB_STATUS_POLL_H
#define COVEY_AGENTCTL_LIB_STATUS_POLL_H

#include "tools/agentctl/lib/agentctl.h"

/* As client_get of /v1/status, without the workloads and data folders that have nothing to report.
 * *@last, at first NULL, keeps the answer, which the agent does not repeat. The caller releases
 * each result, and *@last at the end. */
json_t *status_poll(const struct context *context, json_t **last, struct err *err);

#endif
