/* Resets HAProxy's connections to removed replicas that have stopped answering, as after a power
 * cut. HAProxy then retries a GET on another replica, and fails other requests at once.
 *
 * HAProxy cannot do this itself: "shutdown sessions" does not retry, and TCP_USER_TIMEOUT also ends
 * an upload to a program that pauses. So agentd borrows HAProxy's sockets by pidfd_getfd and asks
 * the kernel whether the peer still acknowledges. A replica that is only stopping keeps its
 * connections.
 *
 * An only replica that has got its stop signal may wait for a long request, while all new ones wait
 * for its exit. Its connections are reset too, before those give up.
 *
 * The same look at the sockets tells when the last request to a removed replica has ended. */
#ifndef COVEY_PROXY_OS_STALLED_H
#define COVEY_PROXY_OS_STALLED_H

#include "agent/network/proxy/plan/slots.h"
#include "agent/supervisor/process/os_shim.h"
#include "proto/base/mono.h"

#define OS_STALLED_MAX 128 /* endpoints that are watched; others wait for TCP's own timeouts */
#define OS_STALLED_AWAITED_MS 10000 /* that an only replica keeps new requests waiting */
#define OS_STALLED_CHECK_MS 200     /* interval between calls of os_stalled_check */

struct os_stalled { /* starts as {0} */
    struct os_stalled_endpoint {
        struct addr address;
        mono_t since;
        bool probed;
        bool is_awaited; /* new requests wait for its exit */
        bool answers;    /* it was not found stalled in time, and keeps its connections */
        bool connected;  /* at the last check; it is watched for as long as it is */
    } list[OS_STALLED_MAX];
    size_t count;
};

/* Watches the endpoints that @from has and @to lacks, for a few seconds. */
void os_stalled_watch(struct os_stalled *stalled, const struct proxy_slots *from,
                      const struct proxy_slots *to);

/* Adds the watched endpoints that may still have a connection to @proxied. */
void os_stalled_list(const struct os_stalled *stalled, struct proxied *proxied);

/* Checks the sockets of all HAProxy processes in @shims. Returns whether to call it again. */
bool os_stalled_check(struct os_stalled *stalled, const struct os_shims *shims);

#endif
