/* Inspects the reverse proxy's nftables tables and fills the lock's sets, by netlink. A call takes
 * microseconds, so it may run on the loop; only the creation of the lock's table runs nft. */
#ifndef COVEY_PROXY_OS_TABLES_H
#define COVEY_PROXY_OS_TABLES_H

#include "agent/core/machine/replica.h"
#include "agent/network/net/os_mnl.h"

#define PROXY_LOCKED_MAX 2048   /* locked ports on this node */
#define PROXY_MACHINES_MAX 1024 /* addresses of members */

/* Ports that only cluster members may reach directly. Others must use the reverse proxy. */
struct proxy_lock {
    struct locked_port ports[PROXY_LOCKED_MAX];
    size_t port_count;
    struct addr machines[PROXY_MACHINES_MAX];
    size_t machine_count;
};

/* Whether the inet table @table has fewer than @expected rules, as after "nft flush ruleset". False
 * if the kernel cannot say. @netlink is of NETLINK_NETFILTER. */
bool os_tables_lack_rules(struct os_mnl *netlink, const char *table, unsigned expected);

/* Applies @lock in one transaction. With @keep, ports and machines are only added. Errors:
 * ERR_NOMEM, ERR_NOTFOUND (nft is not installed), ERR_DENIED, ERR_IO, ERR_TIMEOUT. */
int os_tables_set_lock(struct os_mnl *netlink, const struct proxy_lock *lock, bool keep,
                       struct err *err);

#endif
