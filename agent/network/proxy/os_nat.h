/* Applies the UDP part of the reverse proxy (plan/udp.h): nftables rules, packet forwarding and
 * connection tracking. */
#ifndef COVEY_PROXY_OS_NAT_H
#define COVEY_PROXY_OS_NAT_H

#include "agent/network/proxy/plan/udp.h"

/* Whether IPv4 forwarding is on for @interface, or for "all". */
bool os_nat_forwards(const char *interface);

/* Deletes the tracked flows for which @is_stale is true. Errors: ERR_IO. */
typedef bool os_nat_judge(const void *context, const struct proxy_udp_target *flow);
int os_nat_delete_flows(os_nat_judge *is_stale, const void *context, struct err *err);

/* Applies @udp unless it equals *applied, which starts as {0} and is updated. Switches forwarding
 * on for @interface while there are UDP or published ports, and notes that in @folder to switch it
 * off later. Runs nft, so it blocks. Errors: ERR_NOMEM, ERR_NOTFOUND, ERR_DENIED, ERR_IO,
 * ERR_TIMEOUT. */
int os_nat_apply(const char *folder, const char *interface, const struct proxy_udp *udp,
                 struct proxy_udp *applied, struct err *err);

#endif
