/* Generates the nftables rules that redirect the reverse proxy's packets to HAProxy.
 *
 * The table `inet covey_door` runs after the fence and before all other input rules. A packet to a
 * served port of a local virtual address keeps its addresses and is passed to a socket on
 * 127.0.0.1. It bypasses connection tracking, so kube-proxy does not redirect it. If the address is
 * not on this node or HAProxy is not running, the rules do nothing, and a local program that
 * listens on the port answers itself. */
#ifndef COVEY_PROXY_PLAN_RULES_H
#define COVEY_PROXY_PLAN_RULES_H

#include "agent/network/proxy/plan/plan.h"
#include "proto/base/text.h"

#define PROXY_TABLE "covey_door"
#define PROXY_LOCK_TABLE "covey_door_lock" /* applies even without HAProxy */
#define PROXY_MARK "0x00100000" /* on redirected packets, so that the lock accepts them */
/* Separate from PROXY_TABLE, which may be replaced during a drain. */
#define PROXY_LEAVING_TABLE "covey_door_leaving"

/* Appends a script that drops new connections to @vips for a second. By the time the client
 * retransmits its SYN, the next holder has the address. */
void proxy_rules_drain(const struct addr *vips, size_t count, struct text *script);

/* A script that creates PROXY_LOCK_TABLE, or repairs its rules and keeps its elements. The table
 * rejects packets to the ports in its sets "ports" (TCP) and "udp_ports", unless they come from an
 * address in "machines" or through the reverse proxy. */
extern const char proxy_rules_lock[];

/* A script that lets pods reach the reverse proxy of their own node. With bridge-nf-call-iptables,
 * which k3s sets, the proxy's rules see a pod's packet while it is still in the bridge, and the
 * kernel then forgets the socket that they chose. So the first packet of such a connection is sent
 * through the loopback interface, where the rules see it again. It needs the module nft_dup_ipv4.
 */
extern const char proxy_rules_bridge[];

/* Returns how many rules @script adds. */
unsigned proxy_rules_count(const char *script);

/* Appends a script that replaces the whole table in one transaction, or removes the table if @plan
 * serves nothing. */
void proxy_rules(const struct proxy_plan *plan, struct text *script);

#endif
