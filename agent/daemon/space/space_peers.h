/* When another node stops an app because of its database, this ends the app's processes here. The
 * core keeps its replicas stopped, but leaves cron runs, release steps and one-off commands alone.
 * Each report counts once, so that the owner can then run a command to delete rows. */
#ifndef COVEY_DAEMON_SPACE_PEERS_H
#define COVEY_DAEMON_SPACE_PEERS_H

#include "agent/core/node.h"
#include "agent/supervisor/instance/uv_instances.h"

struct space_peers {              /* starts as {0} */
    struct space_report *reports; /* those that the last call has seen */
    size_t count, capacity;
};

/* @node must have a desired state. The processes are killed after @timeout_ms. */
void space_peers_follow(struct space_peers *peers, const struct node *node,
                        struct uv_instances *instances, int64_t timeout_ms);
void space_peers_free(struct space_peers *peers); /* leaves {0} */

#endif
