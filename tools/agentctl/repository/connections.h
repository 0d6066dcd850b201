/* Predicts from the manifests which connections the network policies refuse. It cannot see an
 * address in a program's code or in a sealed value. Pure. */
#ifndef COVEY_AGENTCTL_UPGRADE_CONNECTIONS_H
#define COVEY_AGENTCTL_UPGRADE_CONNECTIONS_H

#include <jansson.h>

#include "agent/desired/desired.h"
#include "proto/base/text.h"

/* Appends a line for each connection of @caller that is refused under @desired, with its remedy.
 * @status, the answer to GET /v1/status or NULL, has the addresses and the assigned ports. */
void connections_list_refused(const struct desired *desired, const json_t *status,
                              const struct desired_workload *caller, struct text *lines);

/* Whether @caller runs, and may not connect to the ports of @target. */
bool connections_are_closed(const struct desired *desired, const struct desired_workload *caller,
                            const struct desired_workload *target);

#endif
