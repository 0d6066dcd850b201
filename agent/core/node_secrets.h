/* Which secrets a member can open. */
#ifndef COVEY_CORE_NODE_SECRETS_H
#define COVEY_CORE_NODE_SECRETS_H

#include "agent/core/node.h"

/* The name of a secret of the applied @workload that @member cannot open, or NULL. */
const char *node_find_unreadable_secret(const struct node *node,
                                        const struct desired_workload *workload,
                                        const struct status_node *member);

#endif
