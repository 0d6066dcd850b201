/* The rule for a node that joins or returns: it takes no instance from another node until it has
 * said that it can run it. The absence of a complaint shows nothing, because a node learns what it
 * lacks only some time after it has the commit. */
#include <stdio.h>
#include <string.h>

#include "agent/core/commit/exchange.h"
#include "agent/core/flock/waits.h"
#include "agent/core/work/trial/trial.h"

static enum prerequisite_state
check_workload(const struct work *work, const struct desired_workload *w, char *reason, size_t size)
{
    enum prerequisite_state state = prerequisites_check_node(work, w, reason, size);

    if (state == PREREQUISITE_UNKNOWN && !work_may_run(work, w, work->core->config.self)) {
        snprintf(reason, size, "it lacks a label or a secret for %s", w->name);
        return PREREQUISITE_BLOCKED;
    }
    if (state != PREREQUISITE_MET || !trial_is_outdated(work, w))
        return state;
    snprintf(reason, size, "it does not have the newest version of %s", w->name);
    return PREREQUISITE_INSTALLING;
}

static bool has_all_for(const struct work *work, const struct desired_workload *w)
{
    char discarded[VALUE_REASON_MAX];

    return check_workload(work, w, discarded, sizeof discarded) == PREREQUISITE_MET;
}

/* Secrets need no check: nothing is placed on a node that cannot open them. */
enum prerequisite_state takeover_check_here(const struct work *work,
                                            const struct desired_workload *w, char *reason,
                                            size_t size)
{
    const struct desired *desired = work->core->desired;
    bool knows_claims = work->data->caught_up && work->data->synced;
    enum prerequisite_state state;

    if (work->commits->is_uninformed || (unsaved_applies(w) && !knows_claims)) {
        snprintf(reason, size, "it is catching up with the other nodes");
        return PREREQUISITE_UNKNOWN;
    }
    state = check_workload(work, w, reason, size);
    for (size_t i = 0; state == PREREQUISITE_MET && i < desired->workload_count; i++) {
        const struct desired_workload *other = &desired->workloads[i];
        bool moves_along = other->data_from != NULL && strcmp(other->data_from, w->name) == 0;

        if (moves_along && !other->cron && other->replicas > 0)
            state = check_workload(work, other, reason, size);
    }
    return state;
}

bool takeover_can_run_here(const struct work *work, const struct desired_workload *w)
{
    char discarded[VALUE_REASON_MAX];

    return takeover_check_here(work, w, discarded, sizeof discarded) == PREREQUISITE_MET;
}

bool takeover_is_prepared(const struct work *work, const struct instance *instance)
{
    const struct desired_workload *w = instance->workload;
    bool waits_here =
        placement_is_here(instance->placement) && instance->published.state == VALUE_WAITING;

    if (w == NULL || w->cron || !waits_here)
        return false;
    return (w->singleton || unsaved_blocks_start(work, w, instance->name, NULL, 0)) &&
           takeover_can_run_here(work, w);
}

bool takeover_can_run(const struct work *work, const struct instance *instance,
                      const struct desired_workload *w, node_id node)
{
    const struct peer *peer = flock_find(work->flock, node);
    bool may_run_twice = !unsaved_applies(w) && !w->singleton;
    struct value_instance there;
    char step[VALUE_STEP_MAX];

    if (peer == NULL || !flock_present(peer) || !instance_read(work, node, instance->name, &there))
        return false;
    if (w->cron)
        return waits_read(work->flock, peer, instance->name, step) == VALUE_WAIT_NONE;
    if (may_run_twice && process_counts(instance->process))
        return there.state == VALUE_READY || there.state == VALUE_COMPLETED;
    return there.state != VALUE_WAITING || waits_is_prepared(work->flock, peer, instance->name);
}

static bool has_started(const struct instance *instance)
{
    return instance_is_alive(instance) || instance->process->machine.starts > 0;
}

bool takeover_keeps_here(const struct work *work, struct instance *instance,
                         const struct desired_workload *w, const struct place_node *owner)
{
    bool is_here = placement_is_here(instance->placement);
    bool is_adopted = instance->placement == PLACEMENT_NONE && instance_is_alive(instance);
    bool works_here = is_adopted || (is_here && (w->cron || has_started(instance)));

    if (is_here && owner->settling && !unsaved_ran_throughout(work, w, instance->name, owner->id))
        return true;
    if (!works_here || w->pair != NULL || work->placement.is_plan)
        return false;
    if (takeover_can_run(work, instance, w, owner->id))
        return false;
    instance->awaited_owner = owner->id;
    return true;
}

static bool must_leave_lease(const struct work *work, const struct instance *instance)
{
    const struct desired_workload *w = instance->workload;

    if (has_started(instance) || has_all_for(work, w))
        return false;
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];

        if (!peer->self && takeover_can_run(work, instance, w, peer->id))
            return true;
    }
    return false;
}

void takeover_seek_lease(struct work *work, struct instance *instance, uint32_t rank)
{
    instance->leaves_lease = must_leave_lease(work, instance);
    if (instance->leaves_lease)
        lease_unwant(work->addresses, instance->lease);
    else
        lease_want_singleton(work->addresses, instance->lease, rank, true);
}

bool takeover_is_being_prepared(const struct work *work, const struct instance *instance)
{
    const struct peer *peer = flock_find(work->flock, instance->moved_to);
    bool is_at_gate;

    if (peer == NULL || !flock_present(peer))
        return false;
    is_at_gate = exchange_view_workload(work->commits, peer, instance->workload).is_at_gate;
    return prerequisites_peer_delays(work, peer, instance->workload) ||
           (is_at_gate && instance->workload->result_count > 0);
}

static bool is_misplaced(const struct work *work, const struct instance *instance)
{
    const struct desired_workload *w = instance->workload;

    if (w == NULL || !placement_is_here(instance->placement))
        return false;
    if (w->singleton && !w->cron)
        return instance->leaves_lease != must_leave_lease(work, instance);
    return !node_id_none(instance->awaited_owner) &&
           takeover_can_run(work, instance, w, instance->awaited_owner);
}

void takeover_update(struct work *work)
{
    for (size_t i = 0; !work->place_dirty && i < work->instance_count; i++)
        work->place_dirty = is_misplaced(work, work->instances[i]);
}
