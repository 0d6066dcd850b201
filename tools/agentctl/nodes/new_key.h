/* The steps of node replace, node revoke and join when the cluster key was lost with its card. */
#ifndef COVEY_AGENTCTL_ADMIN_NEW_KEY_H
#define COVEY_AGENTCTL_ADMIN_NEW_KEY_H

#include "tools/agentctl/lib/agentctl.h"

/* Gives this node a new cluster key, unless a responding node has the present one. The same step
 * revokes @node and sets *@revoked. With @replaces, its next card
 * gets its secrets. Errors: the agent's refusal, and those of new_key_activate. */
int new_key_create_if_lost(const struct context *context, const char *node, bool replaces,
                           bool *revoked, struct err *err);

/* Restarts agentd in place, which stops no workload, and waits until it uses the keys that it has
 * prepared. Errors: ERR_TIMEOUT, and those of client_request. */
int new_key_activate(const struct context *context, struct err *err);

#endif
