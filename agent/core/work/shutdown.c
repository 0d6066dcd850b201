#include "agent/core/work/shutdown.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/work/pairs.h"

/* ---- handing over ---- */

static bool can_peer_take_over(const struct flock *flock)
{
    for (size_t i = 0; i < flock->peer_count; i++) {
        const struct peer *peer = &flock->peers[i];
        if (!peer->self && flock_present(peer) && !peer->quarantined && !peer->facts.draining &&
            peer->head.role != VALUE_ROLE_WITNESS)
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

/* A primary without a standby keeps its pair's address, so that address is not waited for. */
static bool is_handing_over(const struct work *work)
{
    for (size_t i = 0; i < work->addresses->vip_count; i++)
        if (is_answering(work, &work->addresses->vips[i]) && !work->addresses->vips[i].pair.is_pair)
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
        if (instance->lease != 0 && instance->process->dismissed && !instance_is_alive(instance))
            lease_unwant(work->addresses, instance->lease); /* another node starts it now */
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
                                      mono_add(work->core->now, SHUTDOWN_DRAINING_MS)};
        flock_drain(work->flock, true);
    } else {
        shutdown->phase = SHUTDOWN_STOPPING; /* a drain would stop all singletons at once */
    }
}

void shutdown_update(struct work *work)
{
    struct shutdown *shutdown = &work->shutdown;

    if (shutdown->phase == SHUTDOWN_HANDING_OVER &&
        mono_reached(work->core->now, shutdown->release_at)) {
        shutdown->release_at = MONO_NEVER;
        addresses_drain(work->addresses, true);
    }
    if (shutdown->phase == SHUTDOWN_HANDING_OVER &&
        (!is_handing_over(work) || !can_peer_take_over(work->flock) ||
         mono_reached(work->core->now, shutdown->handover_end)))
        shutdown->phase = SHUTDOWN_STOPPING;
    if (shutdown->phase == SHUTDOWN_STOPPING && !stop_unneeded(work))
        shutdown->phase = SHUTDOWN_DONE;
}

mono_t shutdown_deadline(const struct work *work)
{
    return work->shutdown.phase == SHUTDOWN_HANDING_OVER && !work->core->left
               ? mono_min(work->shutdown.handover_end, work->shutdown.release_at)
               : MONO_NEVER;
}

bool shutdown_controls(const struct work *work, const struct instance *instance)
{
    if (work->shutdown.phase == SHUTDOWN_HANDING_OVER) /* a pair stops its own process */
        return pairs_find(work, instance->workload) == NULL;
    return work->shutdown.phase != SHUTDOWN_NONE;
}
