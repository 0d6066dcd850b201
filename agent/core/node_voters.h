/* A query of the node about the voters of the leases. Pure. */
#ifndef COVEY_CORE_NODE_VOTERS_H
#define COVEY_CORE_NODE_VOTERS_H

#include "agent/core/node.h"

/* Whether this node knows the voters, and all of them are alive. A node that has just joined does
 * not know them yet. */
bool node_voters_alive(const struct node *node);

#endif
