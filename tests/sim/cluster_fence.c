/* The kernel's fences, which survive an agent. Safety is checked here, where an address comes to be
 * held: it counts what the kernel answers for, not what a node believes. */
#include "tests/sim/cluster_internal.h"

#define OMEGA_MS 20 /* rule 5: an older clock reading does not count */
#define JIFFY_MS 10 /* the kernel's timers are late by up to this */

size_t machine_vip(const struct addr *address)
{
    return (size_t)(address->ip[3] - 210) + (size_t)POOL_SIZE * address->ip[2];
}

bool machine_fence_open(const struct machine *m, size_t vip)
{
    return m->fences[vip].open_until > world_now(m->cluster);
}

/* G3 of docs/design/leases.md: two solo leases, at least one claimed after P, neither of them still
 * within a lease that the peer had granted. */
static bool excused(int64_t now, const struct fence *a, const struct fence *b)
{
    return a->solo && b->solo && (a->claimed || b->claimed) && a->granted_until <= now &&
           b->granted_until <= now;
}

/* A fence opens only by being written, so no overlap begins anywhere else. */
static void check_overlap(struct machine *m, size_t vip)
{
    struct cluster *c = m->cluster;

    for (size_t i = 0; i < c->options.nodes; i++) {
        struct machine *other = &c->machines[i];
        if (other == m || !machine_fence_open(other, vip))
            continue;
        if (excused(world_now(c), &m->fences[vip], &other->fences[vip]))
            c->stats.solo_overlaps++;
        else
            cluster_break(c, "pi%zu and pi%zu both answer for address %zu (solo: %d %d)",
                          m->index + 1, i + 1, vip, m->fences[vip].solo, other->fences[vip].solo);
    }
}

static void answer_fence(struct machine *m, const struct effect_fence *fence, bool open,
                         bool failed)
{
    struct node_event event = {.type = NODE_FENCE};

    event.fence.lease = fence->lease;
    event.fence.number = fence->number;
    event.fence.open = open;
    event.fence.failed = failed;
    event.fence.reason = failed ? "it was written too late" : NULL;
    agent_post(m, &event);
}

/* Rule 5: read the clock, write a relative timeout, read again. The agent may stop behind the first
 * reading (cluster_agent.c). */
void machine_open_fence(struct machine *m, const struct effect_fence *effect)
{
    struct cluster *c = m->cluster;
    size_t vip = machine_vip(&effect->address);
    struct fence *fence = &m->fences[vip];
    int64_t local = world_local(m).ms;
    int64_t read = m->clock_read ? m->clock : local;
    int64_t left = effect->until.ms - read;

    m->clock_read = false;
    if (left <= 0 || local - read > OMEGA_MS) {
        c->stats.late_writes += left > 0;
        fence->open_until = world_now(c);
        answer_fence(m, effect, false, true);
        return;
    }
    fence->open_until = world_now(c) + left + world_range(c, 0, JIFFY_MS);
    fence->solo = m->solo[vip];
    fence->claimed = m->claimed[vip];
    if (!fence->solo)
        fence->granted_until = world_now(c) + effect->until.ms - local;
    check_overlap(m, vip);
    answer_fence(m, effect, true, false);
}

void machine_shut_fence(struct machine *m, const struct effect_fence *effect)
{
    struct fence *fence = &m->fences[machine_vip(&effect->address)];

    fence->open_until = world_now(m->cluster);
    fence->granted_until = fence->open_until;
    answer_fence(m, effect, false, false);
}
