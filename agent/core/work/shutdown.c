#include "agent/core/work/shutdown.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/work/current/current.h"
#include "agent/core/work/pairs.h"

/* ---- handing over ---- */

static bool can_peer_take_over(const struct flock *flock)
{
    for (size_t i = 0; i < flock->peer_count; i++) {
        const struct peer *peer = &flock->peers[i];
        bool takes_work =
            !peer->quarantined && !peer->facts.draining && peer->head.role != VALUE_ROLE_WITNESS;

        if (!peer->self && flock_present(peer) && takes_work)
            return true;
    }
    return false;
}

static bool awaits_replacement(const struct work *work, const struct instance *instance)
{
    struct value_instance there;

    if (instance->placement != PLACEMENT_AWAY || instance->workload->cron ||
        unsaved_applies(instance->workload) || !process_counts(instance->process))
        return false;
    return !instance_read(work, instance->moved_to, instance->name, &there) ||
           there.state != VALUE_READY;
}

/* The reverse proxy still has connections to an address whose fence is closing. */
static bool is_answering(const struct work *work, const struct held_vip *vip)
{
    struct lease_view view;

    return leases_get(work->addresses->leases, work->core->now, vip->lease, &view) &&
           (view.state == LEASE_HELD || view.state == LEASE_CLOSING);
}

bool shutdown_has_addresses(const struct work *work)
{
    for (size_t i = 0; i < work->addresses->vip_count; i++)
        if (is_answering(work, &work->addresses->vips[i]) && !work->addresses->vips[i].pair.is_pair)
            return true;
    return false;
}

/* A folder that has left stays held until it has become the current copy. */
static bool is_moving_data(const struct work *work)
{
    const struct data *data = work->data;

    for (size_t i = 0; i < data->claims.count; i++) {
        const struct data_claim *claim = &data->claims.items[i];

        if (data_is_own(data, claim) ? current_is_moving(work, claim)
                                     : current_workload(work, claim) != NULL && !data->holds_all &&
                                           data_is_held(data, claim->instance))
            return true;
    }
    return false;
}

/* A primary without a standby keeps its pair's address, so that address is not waited for. */
static bool is_handing_over(const struct work *work)
{
    if (shutdown_has_addresses(work))
        return true;
    for (size_t i = 0; i < work->pair_count; i++)
        if (work->pairs[i].machine.mark.role == PAIR_ROLE_PRIMARY &&
            work->pairs[i].machine.wants.placed)
            return true;
    for (size_t i = 0; i < work->instance_count; i++)
        if (awaits_replacement(work, work->instances[i]))
            return true;
    return false;
}

/* ---- stopping ---- */

/* Goes by the name, because a drain unbinds a replica that has no other node to go to. */
static const struct desired_workload *find_workload(const struct desired *desired,
                                                    const struct instance *instance)
{
    const char *dot = strrchr(instance->name, '.');
    char name[INSTANCE_MAX];

    snprintf(name, sizeof name, "%.*s", dot != NULL ? (int)(dot - instance->name) : 0,
             instance->name);
    return desired_workload(desired, name);
}

/* Marks all that @w depends on, also through workloads that run on other nodes. @w may be NULL. */
/* NOLINTNEXTLINE(misc-no-recursion): the parser bounds the depth by DESIRED_DEPENDS_MAX. */
static void mark_needed(const struct desired *desired, const struct desired_workload *w,
                        bool *needed)
{
    for (size_t i = 0; w != NULL && w->depends_on != NULL && w->depends_on[i] != NULL; i++) {
        const struct desired_workload *other = desired_workload(desired, w->depends_on[i]);
        if (other == NULL || needed[other - desired->workloads])
            continue;
        needed[other - desired->workloads] = true;
        mark_needed(desired, other, needed);
    }
}

/* Stops each instance that no live instance needs. Returns whether any process is left. */
static bool stop_unneeded(struct work *work)
{
    const struct desired *desired = work->core->desired;
    bool *needed = calloc(desired->workload_count + 1, sizeof *needed);
    bool alive = false;

    if (needed == NULL) {
        work->outbox->no_memory = true;
        return true;
    }
    for (size_t i = 0; i < work->instance_count; i++)
        if (instance_is_alive(work->instances[i]))
            mark_needed(desired, find_workload(desired, work->instances[i]), needed);
    for (size_t i = 0; i < work->instance_count; i++) {
        struct instance *instance = work->instances[i];
        const struct desired_workload *w = find_workload(desired, instance);
        if (w == NULL || !needed[w - desired->workloads]) {
            process_dismiss(work, instance->process);
            if (instance->next != NULL)
                process_dismiss(work, instance->next);
        }
        if (instance->process->dismissed && !instance_is_alive(instance))
            singletons_release(work, instance); /* another node starts it now */
        alive = alive || instance_is_alive(instance);
    }
    free(needed);
    return alive;
}

/* ---- the phases ---- */

void shutdown_begin(struct work *work)
{
    struct shutdown *shutdown = &work->shutdown;

    if (shutdown->phase != SHUTDOWN_NONE)
        return;
    outbox_event(work->outbox, EFFECT_INFO, "node",
                 "the machine is shutting down: its workloads are stopped in order");
    if (work->core->desired == NULL || work->core->left) {
        shutdown->phase = SHUTDOWN_DONE;
    } else if (can_peer_take_over(work->flock)) {
        *shutdown = (struct shutdown){SHUTDOWN_HANDING_OVER,
                                      mono_add(work->core->now, SHUTDOWN_HANDOVER_MS),
                                      mono_add(work->core->now, SHUTDOWN_DRAINING_MS),
                                      mono_add(work->core->now, SHUTDOWN_MOVES_MS)};
        flock_drain(work->flock, true);
    } else {
        shutdown->phase = SHUTDOWN_STOPPING; /* a drain would stop all singletons at once */
    }
}

static bool has_handed_over(struct work *work)
{
    struct shutdown *shutdown = &work->shutdown;
    mono_t now = work->core->now;

    if (mono_reached(now, shutdown->handover_end))
        shutdown->handover_end = MONO_NEVER;
    if (!can_peer_take_over(work->flock) || mono_reached(now, shutdown->moves_end))
        return true;
    return !is_moving_data(work) &&
           (mono_is_never(shutdown->handover_end) || !is_handing_over(work));
}

void shutdown_update(struct work *work)
{
    struct shutdown *shutdown = &work->shutdown;

    if (shutdown->phase == SHUTDOWN_HANDING_OVER &&
        mono_reached(work->core->now, shutdown->release_at)) {
        shutdown->release_at = MONO_NEVER;
        addresses_drain(work->addresses, true);
    }
    if (shutdown->phase == SHUTDOWN_HANDING_OVER && has_handed_over(work))
        shutdown->phase = SHUTDOWN_STOPPING;
    if (shutdown->phase == SHUTDOWN_STOPPING && !stop_unneeded(work))
        shutdown->phase = SHUTDOWN_DONE;
}

mono_t shutdown_deadline(const struct work *work)
{
    const struct shutdown *shutdown = &work->shutdown;

    if (shutdown->phase != SHUTDOWN_HANDING_OVER || work->core->left)
        return MONO_NEVER;
    return mono_min(mono_min(shutdown->handover_end, shutdown->release_at), shutdown->moves_end);
}

static bool is_stopped_for_move(const struct work *work, const struct instance *instance)
{
    const struct desired_workload *w = instance->process->judge;

    if (w == NULL || instance->workload != NULL)
        return false;
    return instance->placement == PLACEMENT_ENDING || kept_is_held(work, w, instance->name);
}

bool shutdown_controls(const struct work *work, const struct instance *instance)
{
    bool could_restart = !supervise_alive(&instance->process->machine) ||
                         (instance->next != NULL && !supervise_alive(&instance->next->machine));

    /* What is no longer placed here has no workload to start from. */
    if (instance->workload == NULL && could_restart)
        return false;
    if (work->shutdown.phase == SHUTDOWN_HANDING_OVER) /* a pair stops its own process */
        return pairs_find(work, instance->workload) == NULL && !is_stopped_for_move(work, instance);
    return work->shutdown.phase != SHUTDOWN_NONE;
}
