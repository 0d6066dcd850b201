/* The turns of an agent's loop. Settling the marked apps must give what settling all would. */
#include "agent/core/node_parts.h"
#include "tests/sim/cluster_internal.h"

#define TURN_MAX_MS 2
#define TIMERS_NOW_MAX 100    /* timer steps within a millisecond: more is a loop */
#define TIMERS_SECOND_MAX 400 /* and within a second, besides 20 for each node */

void turn_check_step(struct machine *m, const struct node_event *event)
{
    struct cluster *c = m->cluster;
    int64_t now = world_now(c);

    for (size_t i = 0; i < m->node->work.instance_count; i++)
        if (m->node->work.instances[i]->process->machine.illegal > 0)
            cluster_break(c, "pi%zu: supervision of %s refused an event", m->index + 1,
                          m->node->work.instances[i]->name);
    if (event->type != NODE_TIMER)
        return;
    m->timers_now = m->timer_ms == now ? m->timers_now + 1 : 1;
    m->timers_second = m->timer_second == now / 1000 ? m->timers_second + 1 : 1;
    m->timer_ms = now;
    m->timer_second = now / 1000;
    if (m->timers_now > TIMERS_NOW_MAX)
        cluster_break(c, "pi%zu: the deadline stands still (%lld ms ago)", m->index + 1,
                      (long long)(world_local(m).ms - node_deadline(m->node).ms));
    if (m->timers_second > TIMERS_SECOND_MAX + 20 * c->options.nodes)
        cluster_break(c, "pi%zu: %u timer steps within a second", m->index + 1, m->timers_second);
}

/* A turn takes time, so that further events come before the node settles. */
bool turn_is_over(struct machine *m)
{
    if (!node_is_unsettled(m->node))
        return false;
    if (m->turn_end == 0)
        m->turn_end = world_now(m->cluster) + world_range(m->cluster, 0, TURN_MAX_MS);
    return world_now(m->cluster) >= m->turn_end;
}

static uint64_t hash_process(uint64_t hash, const struct process *process)
{
    if (process == NULL)
        return hash;
    hash = hash64_mix(hash64_mix(hash, process->wished), process->machine.state);
    return hash64_mix(hash64_mix(hash, process->machine.permitted), process->dismissed);
}

/* Without their versions: an update may change a record and change it back. */
static uint64_t hash_own_records(const struct node *node)
{
    struct records_walk walk = records_walk(node->flock.records, node->core.config.self, "");
    uint64_t hash = 0;

    while (records_next(&walk))
        hash += hash64_mix(hash64_string(walk.record.key),
                           hash64(walk.record.value, walk.record.value_len));
    return hash;
}

/* What the node has decided, whether or not it has published that. */
static uint64_t hash_decisions(const struct node *node)
{
    uint64_t hash = hash64_mix(hash_own_records(node), node->outbox.count);

    hash = hash64_mix(hash64_mix(hash, node->commits.revisions.number), node->data.known);
    for (size_t i = 0; i < node->work.instance_count; i++) {
        const struct instance *instance = node->work.instances[i];

        hash = hash_process(hash_process(hash, instance->process), instance->next);
        hash = hash64_mix(hash, instance->placement);
    }
    return hash;
}

static uint64_t settle_again(struct node *node)
{
    work_update(&node->work);
    if (!node->core.left)
        work_judge(&node->work);
    return hash_decisions(node);
}

int turn_settle(struct machine *m)
{
    struct node *node = m->node;
    struct work *work = &node->work;
    int rc = node_settle(node, world_local(m), world_wall(m->cluster), &m->out);
    bool has_work_left = concern_is_pending(work) || work->place_dirty || node->data.changed;
    uint64_t decided;

    if (rc != ERR_NONE || work->unjudged.workloads == 0 || has_work_left)
        return rc;
    decided = hash_decisions(node);
    work->dirty = true;
    if (settle_again(node) != decided)
        cluster_break(m->cluster, "pi%zu: the marks have left out an app", m->index + 1);
    m->out = (struct node_out){node->outbox.effects, node->outbox.count};
    return rc;
}
