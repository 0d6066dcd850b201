/* Leads a client of a published port to its container with the client's own address, and serves
 * ranges of ports (docs/design/container-networks.md#published-ports). Pure.
 *
 * Whatever these rules leave alone goes to HAProxy or through the rules of udp.h. */
#ifndef COVEY_PROXY_PLAN_PUBLISHED_H
#define COVEY_PROXY_PLAN_PUBLISHED_H

#include "agent/network/proxy/plan/udp.h"

/* It is of the family ip, because inet has no dup. */
#define PROXY_PUBLISHED_TABLE "covey_door_published"
#define PROXY_DIRECT_MARK "0x08000000" /* of a packet that keeps its client's address */

/* Adds to the script and the targets of @udp. Clients arrive on @interface. */
void proxy_published_add(const struct proxy_plan *plan, const char *interface,
                         struct proxy_udp *udp);

#endif
