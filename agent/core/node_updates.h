/* What the reverse proxy and the backups ask the node about updates that are under way. */
#ifndef COVEY_CORE_NODE_UPDATES_H
#define COVEY_CORE_NODE_UPDATES_H

#include "agent/core/node.h"

/* As node_replicas, for the replicas that present nodes report as not ready. */
int node_unready_replicas(const struct node *node, struct replica **list, size_t *count);

/* Whether a trial needs NODE_REQUESTS without delay (sync.compareRequests). */
bool node_compares_requests(const struct node *node);

/* If an update waits for a copy of the folder of @instance (backup.beforeUpdate) and no node has
 * one yet, returns the Unix time that the copy must be newer than; else 0. */
int64_t node_wanted_copy(const struct node *node, const char *instance);

#endif
