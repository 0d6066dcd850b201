/* Instances that are kept once they have written a file, and have written none yet. Such a program
 * may have its data in memory and save it when it is stopped. So its empty folder counts only after
 * it has exited, and until then nothing starts in its place: neither the same instance on another
 * node, nor a workload that may be the same under a new name. Rules 11 and 12 of
 * docs/design/data.md. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/exchange.h"
#include "agent/core/work/work.h"

#define CHECK_MS 250     /* interval between checks whether the new node is ready for a move */
#define RECORDS_MS 10000 /* the longest wait for the records of an agent that has restarted */

struct successor {
    char name[INSTANCE_MAX];
    char former[INSTANCE_MAX];
};

static bool has_process(const struct work *work, const struct peer *peer, const char *name)
{
    struct value_instance value;

    return instance_read(work, peer->id, name, &value) && value.state != VALUE_WAITING &&
           value.state != VALUE_COMPLETED;
}

/* A node that ran the instance @name when the network went down; or NULL. */
static const struct peer *find_unreached_user(const struct work *work, const char *name)
{
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];

        if (absence_is_network_outage(peer) && has_process(work, peer, name))
            return peer;
    }
    return NULL;
}

/* The records of a restarted agent come one by one, so the process for which the instance @name was
 * waiting only seems to be gone. Returns such a node, or NULL. */
static const struct peer *find_restarted_node(const struct work *work, const char *name)
{
    struct instance *instance = instance_find(work, name);

    if (instance == NULL || instance->process->machine.starts > 0 || instance_is_alive(instance))
        return NULL;
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];

        if (mono_before(instance->placed_at, peer->reset_at) &&
            !instance_reached(work, instance, mono_add(peer->reset_at, RECORDS_MS)))
            return peer;
    }
    return NULL;
}

/* A present node on which the instance @name has a process or is about to get one; or NULL. A node
 * publishes the claim for what a process has saved before it publishes that the process is gone. */
static const struct peer *find_user(const struct work *work, const char *name, bool self_too)
{
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];

        if ((peer->self ? self_too : flock_present(peer)) && has_process(work, peer, name))
            return peer;
    }
    return NULL;
}

/* The same for another node, and for all that use the folder of the instance @name of @w. */
static const struct peer *find_folder_user(const struct work *work,
                                           const struct desired_workload *w, const char *name)
{
    const struct desired *desired = work->core->desired;
    const struct peer *peer = find_user(work, name, false);
    char sharer[INSTANCE_MAX];

    for (size_t i = 0; peer == NULL && i < desired->workload_count; i++) {
        const struct desired_workload *other = &desired->workloads[i];

        if (other->data_from == NULL || strcmp(other->data_from, w->name) != 0)
            continue;
        snprintf(sharer, sizeof sharer, "%s.0", other->name);
        peer = find_user(work, sharer, false);
    }
    return peer;
}

/* The node on which the process *@awaited must exit before the instance @name starts; or NULL. */
static const struct peer *find_blocker(const struct work *work, const struct desired_workload *w,
                                       const char *name, const char **awaited)
{
    const struct peer *peer = NULL;
    bool is_claimed = data_find(work->data, name) != NULL;

    for (size_t i = 0; !is_claimed && peer == NULL && i < work->successor_count; i++) {
        *awaited = work->successors[i].former;
        if (strcmp(work->successors[i].name, name) == 0)
            peer = find_user(work, *awaited, true);
    }
    if (peer != NULL || !unsaved_applies(w))
        return peer;
    *awaited = name;
    return find_folder_user(work, w, name); /* with a claim too: what it saves may yet win */
}

bool unsaved_blocks_start(const struct work *work, const struct desired_workload *w,
                          const char *name, char *reason, size_t size)
{
    const char *awaited;
    const struct peer *peer = find_blocker(work, w, name, &awaited);

    if (peer != NULL && size > 0)
        snprintf(reason, size, "waits for %.50s to stop on %.40s, where it may save data", awaited,
                 peer->head.name);
    if (peer != NULL)
        return true;
    /* Rule 12 is for unclaimed instances. The lease of a singleton has ended its other process. */
    if (!unsaved_applies(w) || w->singleton || data_find(work->data, name) != NULL)
        return false;
    peer = find_unreached_user(work, name);
    if (peer == NULL)
        peer = find_restarted_node(work, name);
    if (peer != NULL && size > 0)
        snprintf(reason, size,
                 "waits for the network to return: it may still run on %.40s, with unsaved data",
                 peer->head.name);
    return peer != NULL;
}

bool unsaved_ran_throughout(const struct work *work, const struct desired_workload *w,
                            const char *name, node_id node)
{
    const struct peer *peer = flock_find(work->flock, node);

    return unsaved_applies(w) && absence_was_cut_off(work->flock, peer) &&
           has_process(work, peer, name);
}

static bool holds_commit(const struct work *work, const struct peer *peer)
{
    return peer != NULL && exchange_has_state(work->commits, peer, CANDIDATE_AWAITING_CANARY);
}

bool unsaved_awaits_canary(const struct work *work, const struct desired_workload *w,
                           const char *name)
{
    const struct instance *instance = instance_find(work, name);
    char folder[INSTANCE_MAX];
    const char *awaited;
    uint32_t replica;

    if (!work->peer_held || (instance != NULL && instance->process->machine.starts > 0))
        return false;
    effect_folder_name(w, name, folder);
    return holds_commit(
        work, find_blocker(work, data_workload(work->data, folder, &replica), folder, &awaited));
}

int64_t unsaved_since(const struct work *work, const char *name)
{
    const struct data_claim *claim = claims_find(&work->data->claims, name);
    uint64_t folder = hash64_string(name);
    mono_t oldest = MONO_NEVER;
    uint32_t replica;
    int64_t since;

    if (!unsaved_applies(data_workload(work->data, name, &replica)) ||
        data_folder_of(work->data, name).id != 0)
        return 0;
    for (size_t i = 0; i < work->instance_count; i++) {
        const struct process *process = work->instances[i]->process;
        bool is_user =
            process->shared_folder == folder || strcmp(process->instance->name, name) == 0;
        /* Rule 12: a claim of the operator since its start is not contested. */
        bool is_overruled = claim != NULL && claim->epoch != process->data_epoch;
        bool runs = supervise_alive(&process->machine) && process->machine.pid != 0;

        if (is_user && runs && !is_overruled)
            oldest = mono_min(oldest, process->machine.started_at);
    }
    if (mono_is_never(oldest))
        return 0;
    since = work->core->wall - mono_diff(work->core->now, oldest) / 1000;
    return since > 0 ? since : 0;
}

void unsaved_add_successor(struct work *work, const char *name, const char *former)
{
    struct successor *grown =
        realloc(work->successors, (work->successor_count + 1) * sizeof *grown);

    if (grown == NULL) {
        work->outbox->no_memory = true;
        return;
    }
    work->successors = grown;
    grown += work->successor_count++;
    snprintf(grown->name, sizeof grown->name, "%s", name);
    snprintf(grown->former, sizeof grown->former, "%s", former);
}

/* False: @successor no longer depends on whether the former instance saves anything. */
static bool is_undecided(struct work *work, const struct successor *successor)
{
    uint32_t replica;

    if (data_workload(work->data, successor->former, &replica) != NULL)
        return false;
    if (data_find(work->data, successor->former) == NULL)
        return find_user(work, successor->former, true) != NULL;
    (void)kept_offer_rename(work, successor->name);
    return false;
}

void unsaved_update(struct work *work)
{
    bool held = false;

    for (size_t i = work->successor_count; i-- > 0;) {
        if (is_undecided(work, &work->successors[i]))
            continue;
        work->successors[i] = work->successors[--work->successor_count];
        work->dirty = true;
    }
    for (size_t i = 0; i < work->flock->peer_count; i++)
        held = held || holds_commit(work, &work->flock->peers[i]);
    if (held != work->peer_held || (held && concern_is_pending(work)))
        work->place_dirty = true;
    work->peer_held = held;
}

/* It serves on while the new node cannot run it, and while this node could not claim what it saves.
 */
bool unsaved_may_leave(struct work *work, struct instance *instance)
{
    if (work->data->caught_up &&
        (mono_reached(work->core->now, mono_add(instance->away_since, WORK_HANDOVER_MS)) ||
         takeover_can_run(work, instance, instance->workload, instance->moved_to)))
        return true;
    return instance_reached(work, instance, mono_add(work->core->now, CHECK_MS));
}
