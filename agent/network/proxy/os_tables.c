#include "agent/network/proxy/os_tables.h"

#include <arpa/inet.h>

#include "agent/network/net/os_sets.h"
#include "agent/network/proxy/plan/rules.h"
#include "agent/sys/os_child.h"

#define NFT_MS 5000

bool os_tables_lack_rules(struct os_mnl *netlink, const char *table, unsigned expected)
{
    int count = expected > 0 ? os_sets_count_rules(netlink, table) : -1;

    return count >= 0 && (unsigned)count < expected;
}

static void fill_ports(struct os_sets_batch *batch, const struct proxy_lock *lock, bool udp,
                       bool keep)
{
    const char *set = udp ? "udp_ports" : "ports";

    if (!keep)
        os_sets_flush(batch, set);
    for (size_t i = 0; i < lock->port_count; i++) {
        uint16_t port = htons(lock->ports[i].port);

        if (lock->ports[i].udp == udp)
            os_sets_change(batch, set, true, &port, sizeof port);
    }
}

/* Fills the sets, or deletes the table if there is nothing to lock. */
static int send_lock(struct os_mnl *netlink, const struct proxy_lock *lock, bool keep,
                     struct err *err)
{
    struct os_sets_batch batch = {netlink, .table = PROXY_LOCK_TABLE};

    if (lock->port_count == 0) {
        os_sets_delete_table(&batch);
        return os_sets_commit(&batch, err);
    }
    fill_ports(&batch, lock, false, keep);
    fill_ports(&batch, lock, true, keep);
    if (!keep)
        os_sets_flush(&batch, "machines");
    for (size_t i = 0; i < lock->machine_count; i++)
        os_sets_change(&batch, "machines", true, lock->machines[i].ip, sizeof(struct in_addr));
    return os_sets_commit(&batch, err);
}

int os_tables_set_lock(struct os_mnl *netlink, const struct proxy_lock *lock, bool keep,
                       struct err *err)
{
    static const char *const argv[] = {"nft", "-f", "-", NULL};
    int rules = os_sets_count_rules(netlink, PROXY_LOCK_TABLE);
    int rc = ERR_NONE;

    if (lock->port_count == 0 && (keep || rules <= 0))
        return ERR_NONE;
    if (lock->port_count > 0 && rules != (int)proxy_rules_count(proxy_rules_lock))
        rc = child_call(argv, proxy_rules_lock, NFT_MS, err);
    return rc == ERR_NONE ? send_lock(netlink, lock, keep, err) : rc;
}
