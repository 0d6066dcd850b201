/* The holder of a current copy takes the workload's lease as soon as the other node falls silent,
 * and not only when the delay is over. The lease has then stopped the workload there, so the copy
 * lacks at most what was written until that moment. The rules are those of "A failover" in
 * docs/design/current-copies.md. */
#include "agent/core/data/systems.h"
#include "agent/core/work/current/current.h"

/* Rule 2, for a workload that was stopped on its own node at @stopped_at. */
static bool has_recent_copy(const struct work *work, const struct data_claim *claim,
                            mono_t stopped_at)
{
    int64_t stopped = work->core->wall - mono_diff(work->core->now, stopped_at) / 1000;
    struct current_copy copy = current_find(work->data, claim);

    if (copy.holder != flock_self(work->flock))
        return false;
    /* A copy from the future shows a clock that was set back, and so has no known age. */
    return copy.complete_at <= work->core->wall && stopped - copy.complete_at <= CURRENT_LOSS_MAX_S;
}

/* The second half of rule 3. */
static bool can_run_here(const struct work *work, const struct data_claim *claim,
                         const struct desired_workload *w)
{
    const struct peer *self = flock_self(work->flock);

    if (self->facts.draining || !work_may_run(work, w, self->id))
        return false;
    return systems_can_open(work->data, w, claim, self->id) && takeover_can_run_here(work, w);
}

/* Whether this node could start the instance of @claim from its copy, if the workload had been
 * stopped on its own node at @stopped_at. */
static bool could_take_over(const struct work *work, const struct data_claim *claim,
                            const struct desired_workload *w, mono_t stopped_at)
{
    const struct peer *owner = flock_find(work->flock, claim->node);
    bool fails_over = w->backup.failover_s != 0 && w->replicas > 0;
    bool is_owner_silent = owner != NULL && !flock_present(owner); /* rule 3 */

    /* Before this node has caught up, a later claim may exist. */
    if (!fails_over || !is_owner_silent || !work->data->caught_up)
        return false;
    return has_recent_copy(work, claim, stopped_at) && can_run_here(work, claim, w);
}

static bool has_instance(const struct work *work, uint64_t lease)
{
    for (size_t i = 0; i < work->instance_count; i++)
        if (work->instances[i]->lease == lease)
            return true;
    return false;
}

/* A lease that can lead to no failover is given up, because the other node may still want it. */
static void update_lease(struct work *work, const struct data_claim *claim,
                         const struct desired_workload *w)
{
    uint64_t lease = singleton_lease(w->name);
    struct lease_view view = {0};
    bool is_known = leases_get(work->addresses->leases, work->core->now, lease, &view);
    bool is_held = is_known && view.state == LEASE_HELD;
    bool is_wanted = could_take_over(work, claim, w, is_held ? view.since : work->core->now);

    if (is_wanted && !view.wanted)
        lease_want_singleton(work->addresses, lease, 0, true);
    else if (!is_wanted && view.wanted && !has_instance(work, lease))
        lease_unwant(work->addresses, lease);
}

void failover_update(struct work *work)
{
    const struct desired *desired = work->core->desired;

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        const struct data_claim *claim = w->singleton && !w->cron ? kept_binding(work, w, 0) : NULL;
        bool is_kept_elsewhere =
            claim != NULL && claim->state == DATA_KEPT && !data_is_own(work->data, claim);

        /* The operation that makes the copy the folder holds the instance, and keeps the lease. */
        if (is_kept_elsewhere && !data_is_held(work->data, claim->instance))
            update_lease(work, claim, w);
    }
}

bool failover_is_due(const struct work *work, const struct data_claim *claim)
{
    const struct desired_workload *w = current_workload(work, claim);
    struct lease_view view;
    bool is_held, has_waited;

    if (w == NULL || w->backup.failover_s == 0 ||
        !leases_get(work->addresses->leases, work->core->now, singleton_lease(w->name), &view))
        return false;
    /* Rule 1. The old process had ended when the lease was gained, so rule 2 counts from then. */
    is_held = view.state == LEASE_HELD && mono_before(work->core->now, view.end);
    has_waited = mono_diff(work->core->now, view.since) >= (int64_t)w->backup.failover_s * 1000;
    return is_held && has_waited && could_take_over(work, claim, w, view.since);
}
