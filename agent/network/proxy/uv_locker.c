#include "agent/network/proxy/uv_locker.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/network/proxy/plan/rules.h"
#include "agent/sys/os_clock.h"

#define KEEP_MS 5000 /* time for a restarted agent to learn what runs here */

static bool has_port(const struct locked_port *ports, size_t count, struct locked_port port)
{
    for (size_t i = 0; i < count; i++)
        if (ports[i].port == port.port && ports[i].udp == port.udp)
            return true;
    return false;
}

static void forget_start(struct locker *locker, size_t i)
{
    locker->starting[i] = locker->starting[--locker->starting_count];
}

/* Lists the node's locked ports, and those of starting processes until the node lists them. */
static void collect_ports(struct locker *locker, struct proxy_lock *lock)
{
    const struct node *node = locker->self->node;
    const struct desired *desired = node_desired(node);
    size_t listed = node_locked_ports(node, lock->ports, PROXY_LOCKED_MAX - LOCKER_STARTING_MAX);

    for (size_t i = 0; i < listed; i++)
        if (!lock->ports[i].orphan || has_port(locker->ports, locker->port_count, lock->ports[i]))
            lock->ports[lock->port_count++] = lock->ports[i];
    for (size_t i = locker->starting_count; i-- > 0;) {
        const struct locker_start *start = &locker->starting[i];
        const struct desired_workload *w = desired_workload(desired, start->workload);
        if (w == NULL || !desired_is_restricted(desired, w) ||
            has_port(lock->ports, lock->port_count, start->port))
            forget_start(locker, i);
        else
            lock->ports[lock->port_count++] = start->port;
    }
    if (lock->port_count > 0)
        lock->machine_count = node_machines(node, lock->machines, PROXY_MACHINES_MAX);
}

static uint64_t hash_lock(const struct proxy_lock *lock)
{
    uint64_t hash = 1;

    for (size_t i = 0; i < lock->port_count; i++)
        hash = hash64_mix(hash, 2U * lock->ports[i].port + lock->ports[i].udp);
    for (size_t i = 0; i < lock->machine_count; i++)
        hash = hash64_mix(hash, hash64(lock->machines[i].ip, sizeof lock->machines[i].ip));
    return hash;
}

static int apply_lock(struct locker *locker, struct proxy_lock *lock, struct err *err)
{
    struct locked_port *ports;
    bool keep;
    int rc;

    if (locker->netlink.socket == NULL) {
        rc = os_mnl_open(&locker->netlink, NETLINK_NETFILTER, err);
        if (rc != ERR_NONE)
            return rc;
        locker->keep_until = mono_add(os_clock_now(), KEEP_MS);
    }
    collect_ports(locker, lock);
    if (hash_lock(lock) == locker->applied)
        return ERR_NONE;
    locker->applied = 0;
    ports = realloc(locker->ports, (lock->port_count + 1) * sizeof *ports);
    if (ports == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    locker->ports = memcpy(ports, lock->ports, lock->port_count * sizeof *ports);
    locker->port_count = lock->port_count;
    keep = mono_before(os_clock_now(), locker->keep_until);
    rc = os_tables_set_lock(&locker->netlink, lock, keep, err);
    if (rc == ERR_NONE && !keep)
        locker->applied = hash_lock(lock);
    return rc;
}

int locker_update(struct locker *locker, struct err *err)
{
    struct proxy_lock lock;
    bool failed;
    int rc;

    if (node_desired(locker->self->node) == NULL)
        return ERR_NONE;
    lock.port_count = lock.machine_count = 0;
    rc = apply_lock(locker, &lock, err);
    failed = rc != ERR_NONE && lock.port_count > 0;
    if (failed)
        err_wrap(err, "the ports of protected workloads are not locked");
    if (failed != locker->failed) {
        locker->failed = failed;
        queue_trouble(locker->queue, "ports", failed ? err->text : NULL);
    }
    return rc;
}

bool locker_check(struct locker *locker)
{
    struct err err;

    if (locker->port_count > 0 && os_tables_lack_rules(&locker->netlink, PROXY_LOCK_TABLE,
                                                       proxy_rules_count(proxy_rules_lock)))
        locker->applied = 0;
    if (locker->applied == 0)
        (void)locker_update(locker, &err);
    return locker->applied == 0;
}

int locker_guard(struct locker *locker, const struct desired_workload *workload,
                 const struct value_port *ports, struct err *err)
{
    const struct desired *desired = node_desired(locker->self->node);
    bool restricted = desired != NULL && desired_is_restricted(desired, workload);

    for (size_t i = 0; i < workload->port_count; i++) {
        struct locker_start start = {.port = {ports[i].port, .udp = workload->ports[i].udp}};
        for (size_t k = locker->starting_count; k-- > 0;) /* left by a start that failed */
            if (has_port(&locker->starting[k].port, 1, start.port))
                forget_start(locker, k);
        if (!restricted)
            continue;
        if (locker->starting_count == LOCKER_STARTING_MAX)
            return err_set(err, ERR_LIMIT, "more than %d protected ports are starting at once",
                           LOCKER_STARTING_MAX);
        snprintf(start.workload, sizeof start.workload, "%s", workload->name);
        locker->starting[locker->starting_count++] = start;
    }
    if (!restricted || workload->port_count == 0)
        return ERR_NONE;
    locker->applied = 0; /* the table may have been removed since the last check */
    return locker_update(locker, err);
}

void locker_close(struct locker *locker)
{
    os_mnl_close(&locker->netlink);
    free(locker->ports);
    *locker = (struct locker){.self = locker->self, .queue = locker->queue};
}
