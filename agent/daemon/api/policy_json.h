/* A workload's network policy, and the connections from it and to it that nodes have refused. */
#ifndef COVEY_DAEMON_API_POLICY_JSON_H
#define COVEY_DAEMON_API_POLICY_JSON_H

#include <jansson.h>

#include "agent/network/policy/uv_enforcer.h"

/* This node's refusals for the workload @name, which may be NULL. NULL: @err says why. */
json_t *policy_json_refusals(struct enforcer *enforcer, const char *name, struct err *err);

/* @answers has those of all nodes, from api_query_nodes. NULL: there is no memory. */
json_t *policy_json(const struct desired *desired, const struct desired_workload *w,
                    const json_t *answers);

#endif
