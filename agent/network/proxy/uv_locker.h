/* Keeps the ports of restricted workloads closed to everybody but cluster members. It needs neither
 * HAProxy nor a virtual address, and it acts on the loop, so that a port is locked before its
 * program listens. */
#ifndef COVEY_PROXY_UV_LOCKER_H
#define COVEY_PROXY_UV_LOCKER_H

#include "agent/network/proxy/os_tables.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"

#define LOCKER_STARTING_MAX 64 /* ports that were locked before the node has learned of them */

struct locker_start {
    struct locked_port port;
    char workload[NODE_NAME_MAX];
};

/* It starts as {0}, with the first two members set. */
struct locker {
    struct self *self;
    struct queue *queue;
    struct os_mnl netlink;     /* .socket is NULL until the first update */
    mono_t keep_until;         /* until then, the locks of the previous agentd stay */
    struct locked_port *ports; /* as last requested */
    size_t port_count;
    uint64_t applied; /* hash of what the kernel has; 0: unknown */
    struct locker_start starting[LOCKER_STARTING_MAX];
    size_t starting_count;
    bool failed; /* a problem has been reported to the node */
};

/* Brings the lock up to date with the node. A failure is also reported to the node. */
int locker_update(struct locker *locker, struct err *err);

/* Restores the lock if it was removed from nftables, or finishes an incomplete update. Returns
 * whether it is still incomplete. */
bool locker_check(struct locker *locker);

/* Locks the @ports of a process of @workload that is about to start, if a Route restricts it. After
 * an error the process must not start. */
int locker_guard(struct locker *locker, const struct desired_workload *workload,
                 const struct value_port *ports, struct err *err);

void locker_close(struct locker *locker); /* the ports stay locked */

#endif
