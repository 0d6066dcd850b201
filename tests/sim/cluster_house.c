/* A home network: routers that give the machines their addresses. Machines hear each other only
 * behind the same router, and each router has an ARP cache of its own. */
#include <string.h>

#include "tests/sim/cluster_internal.h"

#define HOSTS_APART 8 /* the last byte of an address, modulo this, names the machine */
#define LEASES 20     /* addresses that a machine gets in turn */

void cluster_use_routers(struct cluster *c)
{
    c->has_routers = true;
    for (size_t i = 0; i < c->options.nodes; i++)
        for (size_t k = 0; k < c->options.nodes; k++)
            c->machines[i].heads[k].addr = world_addr(&c->machines[k]);
}

static size_t apply_swap(const struct cluster *c, size_t index)
{
    return c->is_swapped && index < 2 ? 1 - index : index;
}

void cluster_swap_addresses(struct cluster *c)
{
    unsigned moves = c->machines[0].moves;

    c->is_swapped = !c->is_swapped;
    c->machines[0].moves = c->machines[1].moves;
    c->machines[1].moves = moves;
    world_report_address(&c->machines[0]);
    world_report_address(&c->machines[1]);
}

struct addr house_address(const struct machine *m)
{
    size_t slot = apply_swap(m->cluster, m->index);
    uint8_t host = (uint8_t)(1 + slot + (size_t)HOSTS_APART * (m->moves % LEASES));

    return (struct addr){
        .family = 4, .ip = {10, 77, m->cluster->routers[m->uplink].subnet, host}, .port = 8801};
}

size_t house_find_machine(const struct cluster *c, const struct addr *address)
{
    return apply_swap(c, (size_t)(address->ip[3] - 1) % HOSTS_APART);
}

void house_report(struct machine *m)
{
    struct node_event event = {.type = NODE_OWN,
                               .own = {.subnets = {.list = {{world_addr(m), 24}}, .count = 1},
                                       .router = {2, 0, 0, 0, 0, (uint8_t)(m->uplink + 1)},
                                       .gateway = true}};

    if (m->cluster->has_routers)
        agent_post(m, &event);
}

/* As agent/cluster/link/rediscover.c: a broadcast is answered, and both learn the other's address.
 */
bool house_broadcasts(struct machine *m, size_t to)
{
    struct cluster *c = m->cluster;
    int64_t every_ms = node_seek_ms(m->node);

    if (!c->has_routers || every_ms == 0 || world_now(c) - m->broadcast_at < every_ms ||
        c->machines[to].uplink != m->uplink)
        return false;
    m->broadcast_at = world_now(c);
    return true;
}

size_t cluster_add_router(struct cluster *c, unsigned subnet, bool forgets)
{
    if (c->newest_router + 1 < ROUTERS_MAX)
        c->routers[++c->newest_router] =
            (struct router){.subnet = (uint8_t)subnet, .forgets = forgets};
    return c->newest_router;
}

unsigned cluster_subnet(const struct cluster *c, size_t router)
{
    return c->routers[router].subnet;
}

void cluster_connect(struct cluster *c, size_t node, size_t router, bool keeps_address)
{
    struct machine *m = &c->machines[node];

    if (m->uplink == router)
        return;
    world_trace(c, "pi%zu connects to router %zu, subnet %u", node + 1, router,
                cluster_subnet(c, router));
    keeps_address = keeps_address && cluster_subnet(c, router) == cluster_subnet(c, m->uplink);
    m->uplink = router;
    if (keeps_address)
        house_report(m);
    else
        cluster_move(c, node);
}

uint64_t cluster_process_serial(struct cluster *c, const char *instance)
{
    for (size_t i = 0; i < c->options.nodes; i++) {
        const struct program *p = machine_process(&c->machines[i], instance);

        if (p != NULL && p->state == PROCESS_RUNNING)
            return p->serial;
    }
    return 0;
}

bool house_reaches(const struct machine *m, const struct program *p)
{
    struct addr now = world_addr(m);

    return p->host.family == 0 || addr_equal(&p->host, &now);
}

bool cluster_has_stranded_process(const struct cluster *c, size_t node, const char *workload)
{
    const struct machine *m = &c->machines[node];

    for (const struct program *p = m->processes; p < m->processes + PROCESSES_MAX; p++)
        if (p->state == PROCESS_RUNNING && !p->stopping && !house_reaches(m, p) &&
            strncmp(p->name, workload, strlen(workload)) == 0)
            return true;
    return false;
}
