/* The part of the answer to GET /v1/status that concerns one app. Pure. */
#ifndef COVEY_AGENTCTL_INSPECT_APP_STATUS_H
#define COVEY_AGENTCTL_INSPECT_APP_STATUS_H

#include "tools/agentctl/lib/agentctl.h"

/* Returns the members of an AppStatus: "app", "state" and "headline", the lists of @status with
 * only that app's items, and the "summary" of the cluster. @name may also be one of its workloads.
 * The caller releases it. NULL: @err, which may be NULL, says why. */
json_t *app_status_select(const json_t *status, const char *name, struct err *err);

/* Whether @event concerns that app. @releases are its items of GET /v1/releases, or NULL. */
bool app_status_has_event(const json_t *app_status, const json_t *releases, const json_t *event);

#endif
