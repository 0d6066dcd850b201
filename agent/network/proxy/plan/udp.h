/* Serves the UDP ports of virtual addresses by NAT in the kernel; HAProxy has no UDP. Pure.
 *
 * The first datagram of a flow picks a replica, a local one if there is one. Connection tracking
 * sends the rest to the same replica, and gives its answers the virtual address as their source. A
 * remote replica sees this node as the client, so that its answers come back through here.
 * published.h does better for containers. */
#ifndef COVEY_PROXY_PLAN_UDP_H
#define COVEY_PROXY_PLAN_UDP_H

#include "agent/network/proxy/plan/slots.h"

#define PROXY_UDP_TABLE "covey_door_udp"

struct proxy_udp_target {
    struct addr at; /* a port of a virtual address */
    struct addr to; /* an endpoint that its flows may use; family 0: it has none */
    bool is_tcp;    /* only published.h has such */
    uint16_t
        following; /* not 0: it is for so many ports after @at instead, which keep their numbers */
};

struct proxy_udp {
    struct text
        rules; /* a script that replaces the table and that of published.h, or removes them */
    struct proxy_udp_target *targets;
    size_t target_count, target_capacity;
    unsigned rule_count, published_rule_count; /* of the two tables */
};

/* @slots must have been made from @plan. Clients arrive on @interface, which has to forward
 * packets; unless the node is a @router anyway, the rules drop all others that it would forward.
 * Errors: ERR_NOMEM. The caller frees *udp in either case. */
int proxy_udp_make(const struct proxy_plan *plan, const struct proxy_slots *slots,
                   const char *interface, bool router, struct proxy_udp *udp);
void proxy_udp_add_target(struct proxy_udp *udp,
                          struct proxy_udp_target target); /* or fails .rules */
void proxy_udp_free(struct proxy_udp *udp);                /* leaves {0} */

/* Whether a tracked @flow must be deleted now that @now replaces @before, because it would go on
 * reaching a removed replica, or no replica. */
bool proxy_udp_is_stale(const struct proxy_udp *before, const struct proxy_udp *now,
                        const struct proxy_udp_target *flow);

#endif
