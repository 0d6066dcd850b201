/* Nearly all steps of an idle node renew the lease of a virtual IP, 20 a second. They concern
 * neither the commits nor the data nor the work, which are left at rest, for a second at most. */
#include "agent/core/node_parts.h"

static mono_t find_work_deadline(const struct node *node)
{
    mono_t next = mono_min(commits_deadline(&node->commits), data_deadline(&node->data));

    return mono_min(next, work_deadline(&node->work));
}

mono_t node_work_deadline(const struct node *node)
{
    return node->rest.is_valid ? node->rest.deadline : find_work_deadline(node);
}

static bool is_renewal_event(const struct node_event *event)
{
    if (event->type == NODE_MESSAGE)
        return event->message.msg->type == MSG_LEASE_REQUEST ||
               event->message.msg->type == MSG_LEASE_REPLY;
    return event->type == NODE_TIMER || event->type == NODE_FENCE;
}

static bool is_renewal_effect(const struct effect *effect)
{
    return effect->type == EFFECT_SEND || effect->type == EFFECT_LEASE_PERSIST ||
           (effect->type == EFFECT_FENCE_OPEN && !effect->fence.fresh);
}

bool node_has_pending_work(const struct node *node)
{
    return node->work.dirty || node->work.place_dirty || node->work.starts > 0 ||
           node->data.changed || node->flock.data_changed || node->addresses.pool_dirty ||
           node->addresses.pool_waits || node->addresses.services_changed ||
           node->addresses.singleton_count > 0;
}

/* These follow each renewal of a lease, or watch the time without a deadline. */
static bool needs_each_step(const struct node *node)
{
    struct lease_view views[LEASES_MAX];
    unsigned count = leases_list(node->addresses.leases, node->core.now, views, LEASES_MAX);

    for (unsigned i = 0; i < count; i++)
        if (views[i].kind == LEASE_SINGLETON)
            return true;
    return node->work.pair_count > 0 || node->work.shutdown.phase != SHUTDOWN_NONE ||
           commits_is_busy(&node->commits) || !mono_is_never(node->addresses.applier.report_at);
}

void node_begin_rest(struct node *node, bool was_idle)
{
    node->rest.is_valid =
        was_idle && node_number(node) == node->rest.number && !needs_each_step(node);
    node->rest.number = node_number(node);
    node->rest.deadline = find_work_deadline(node);
}

bool node_stays_at_rest(const struct node *node, const struct node_event *event)
{
    if (!node->rest.is_valid || !is_renewal_event(event) || node_has_pending_work(node) ||
        node->core.wall != node->rest.wall || node_number(node) != node->rest.number ||
        mono_reached(node->core.now, node->rest.deadline))
        return false;
    for (size_t i = 0; i < node->outbox.count; i++)
        if (!is_renewal_effect(&node->outbox.effects[i]))
            return false;
    return true;
}
