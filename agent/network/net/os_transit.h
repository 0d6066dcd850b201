/* IPv4 forwarding on one interface, for the packets that Covey's nftables rules have marked. A
 * routing rule drops all others. It outlasts agentd and "nft flush ruleset", so neither makes the
 * Pi a router. */
#ifndef COVEY_NET_OS_TRANSIT_H
#define COVEY_NET_OS_TRANSIT_H

#include "proto/base/err.h"

/* Both switch forwarding too. If net.ipv4.ip_forward is on, the Pi is meant to be a router, and
 * they only remove the rule. Errors: ERR_NOTFOUND (the interface), ERR_DENIED, ERR_IO. */
int os_transit_open(const char *interface, struct err *err);
int os_transit_close(const char *interface, struct err *err);

#endif
