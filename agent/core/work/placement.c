/* Placement: derives this node's instances from the present members and the desired state. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/data/disks.h"
#include "agent/core/data/systems.h"
#include "agent/core/work/pairs.h"

/* A singleton's standing on this node is its rank, or one of these. */
#define PLACE_NOT_HERE (-1)
#define PLACE_NOT_NOW (-2) /* the node is not usable, or full */

static void bind_process(struct work *work, struct process *process)
{
    bool older = supervise_alive(&process->machine) && process->judge_generation != 0 &&
                 process->judge_generation != process->instance->workload->generation;

    /* An outdated process keeps the probes that it was started with. reload.c changes probes. */
    if (!older && !reload_changes_probes(process))
        process_bind_probes(work, process);
}

static void bind_workload(struct work *work, struct instance *instance,
                          const struct desired_workload *w)
{
    instance->workload = w;
    singletons_bind(work, instance);
    bind_process(work, instance->process);
    if (instance->next != NULL)
        bind_process(work, instance->next);
}

static void mark_placed(struct work *work, struct instance *instance)
{
    if (instance->placement == PLACEMENT_ENDING) {
        instance->placed_at = work->core->now;
        instance->process->dismissed = false;
    }
    instance->placement = placement_state_step(instance->placement, PLACEMENT_ON_PLACED);
}

void placement_beside(struct work *work, struct instance *instance, const struct instance *first)
{
    bind_workload(work, instance, first->workload);
    mark_placed(work, instance);
}

/* False: it is held, or there is no room for another instance. */
static bool place_here(struct work *work, const struct desired_workload *w, uint32_t replica)
{
    char name[INSTANCE_MAX];
    struct instance *instance;

    snprintf(name, sizeof name, "%s.%u", w->name, (unsigned)replica);
    if (kept_is_held(work, w, name) || (!w->singleton && unsaved_awaits_canary(work, w, name)))
        return false;
    instance = instance_find(work, name);
    if (instance == NULL)
        instance = instance_add(work, name);
    if (instance == NULL)
        return false;
    bind_workload(work, instance, w);
    mark_placed(work, instance);
    return true;
}

/* A replica that runs here and is placed on another node now. */
static void place_away(struct work *work, const struct desired_workload *w, uint32_t replica,
                       node_id owner)
{
    struct instance *instance = instance_find_replica(work, w->name, replica);

    if (instance == NULL || kept_is_held(work, w, instance->name))
        return;
    bind_workload(work, instance, w);
    if (instance->placement != PLACEMENT_AWAY)
        instance->away_since = work->core->now;
    instance->placement = placement_state_step(instance->placement, PLACEMENT_ON_MOVED);
    instance->moved_to = owner;
}

/* Places the extra concurrent runs of a cron. They stay if @owner is this node; otherwise they are
 * left to finish. */
static void place_runs(struct work *work, const struct desired_workload *w, node_id owner)
{
    bool here = node_id_equal(owner, work->core->config.self);

    for (uint32_t i = 1; i < VALUE_RUN_PROCESSES_MAX; i++) {
        struct instance *instance = here ? instance_find_replica(work, w->name, i) : NULL;
        if (!here)
            place_away(work, w, i, owner);
        if (instance == NULL)
            continue;
        bind_workload(work, instance, w);
        if (instance->placement != PLACEMENT_ENDING) /* ENDING: its run is over */
            mark_placed(work, instance);
    }
}

struct place_node placement_describe_node(const struct work *work, const struct peer *peer)
{
    const struct desired_node *known = desired_node(work->core->desired, peer->head.name);

    return (struct place_node){.id = peer->id,
                               .name = peer->head.name,
                               .labels = known != NULL ? &known->labels : NULL,
                               .memory = (uint64_t)peer->facts.memory_mib << 20,
                               .cpu_milli = peer->facts.cpus * 1000};
}

static size_t place_nodes(struct work *work, struct place_node *nodes)
{
    size_t count = 0;

    for (size_t i = 0; i < work->flock->peer_count; i++) {
        struct peer *peer = &work->flock->peers[i];
        struct place_node *node = &nodes[count];

        if (peer->head.role == VALUE_ROLE_WITNESS)
            continue;
        *node = placement_describe_node(work, peer);
        node->usable = flock_usable(work->flock, peer);
        node->last_resort = flock_is_last_resort(work->flock, peer);
        node->settling = flock_settling(work->flock, peer);
        node->gone = node->usable && flock_is_gone(work->flock, peer);
        count++;
    }
    return count;
}

/* ---- pending replicas ---- */

static const struct pending *find_pending(const struct placement *p, const char *workload)
{
    for (size_t i = 0; i < p->pending_count; i++)
        if (strcmp(p->pending[i].workload, workload) == 0)
            return &p->pending[i];
    return NULL;
}

const char *work_pending(const struct work *work, const char *workload)
{
    const struct pending *pending = find_pending(&work->placement, workload);

    return pending != NULL ? pending->reason : NULL;
}

/* Says why a replica of @w that has a data claim runs nowhere. False: there is no such replica. */
static bool describe_pinned(const struct work *work, const struct placement *p,
                            const struct desired_workload *w, char *text, size_t size)
{
    const int *owner = p->owner + p->first[w - work->core->desired->workloads];

    for (uint32_t r = 0; r < w->replicas; r++) {
        const struct data_claim *claim = owner[r] < 0 ? kept_binding(work, w, r) : NULL;

        if (claim == NULL && w->data_from == NULL)
            continue;
        if (claim == NULL)
            snprintf(text, size, "waits for the data folder of %s", w->data_from);
        else if (!data_describe_wait(work->data, claim, text, size))
            snprintf(text, size,
                     "%.60s has its data, but cannot open its secrets or is quarantined",
                     claim->node_name);
        return true;
    }
    return false;
}

/* Records that @replicas of @w run nowhere, and warns once. */
static void add_pending(struct work *work, struct placement *p, const struct desired_workload *w,
                        uint32_t replicas, const struct place_node *nodes, size_t count)
{
    const struct pending *before = find_pending(&work->placement, w->name);
    struct pending *grown = realloc(p->pending, (p->pending_count + 1) * sizeof *grown);

    if (grown == NULL) {
        work->outbox->no_memory = true;
        return;
    }
    p->pending = grown;
    grown = &p->pending[p->pending_count++];
    *grown = (struct pending){.replicas = replicas};
    snprintf(grown->workload, sizeof grown->workload, "%s", w->name);
    if (!describe_pinned(work, p, w, grown->reason, sizeof grown->reason))
        place_why(w, nodes, count, grown->reason, sizeof grown->reason);
    if (p->is_plan || (before != NULL && before->replicas == replicas) || w->data_from != NULL)
        return; /* the owner of a shared folder has the warning */
    outbox_app_event(work->outbox, EFFECT_WARNING, w->name,
                     "%u of %u replicas of %s cannot be placed: %s", (unsigned)replicas,
                     (unsigned)w->replicas, w->name, grown->reason);
}

/* ---- the placement of all workloads ---- */

void placement_free(struct placement *p)
{
    free(p->owner);
    free(p->pinned);
    free(p->first);
    free(p->pending);
    *p = (struct placement){0};
}

static bool is_placed_by_lease(const struct desired_workload *w)
{
    return w->singleton && !w->cron;
}

/* A singleton is on standby on every eligible node with enough capacity. The lease decides where it
 * runs, so its resources are reserved on all of them. */
static bool place_singleton(const struct work *work, const struct desired_workload *w,
                            struct place_node *nodes, size_t count, int *standing)
{
    bool somewhere = false;

    *standing = PLACE_NOT_HERE;
    for (size_t i = 0; i < count; i++) {
        bool self = node_id_equal(nodes[i].id, work->core->config.self);
        if (!place_eligible(w, &nodes[i]))
            continue;
        if (self)
            *standing = PLACE_NOT_NOW;
        if (!nodes[i].usable || !place_fits(w, &nodes[i]))
            continue;
        if (self)
            *standing = (int)place_rank(singleton_lease(w->name), nodes, count, i);
        place_set_aside(w, &nodes[i]);
        somewhere = true;
    }
    return somewhere;
}

/* @claim may be NULL. */
static bool may_have_data(const struct desired_workload *w, const struct data_claim *claim,
                          const struct place_node *node)
{
    return claim != NULL ? node_id_equal(claim->node, node->id) : place_eligible(w, node);
}

/* Marks the nodes that @w must avoid for reasons other than labels. A backup runs where its
 * workload cannot, so that it is on another SD card. If there is no such node with the same system,
 * it runs beside it. */
static void mark_excluded_nodes(const struct work *work, const struct desired_workload *w,
                                struct place_node *nodes, size_t count)
{
    const struct desired_workload *backed_up =
        w->apart_from != NULL ? desired_workload(work->core->desired, w->apart_from) : NULL;
    const struct data_claim *claim = backed_up != NULL ? kept_binding(work, backed_up, 0) : NULL;
    bool elsewhere = false;

    for (size_t i = 0; i < count; i++)
        nodes[i].kept_off = nodes[i].shut_out = false;
    if (!work->placement.is_plan) /* the nodes report on the secrets that are applied */
        sealed_exclude_nodes(work, w, nodes, count);
    disks_exclude_nodes(work->flock, w, kept_binding(work, w, 0) != NULL, nodes, count);
    for (size_t i = 0; backed_up != NULL && i < count; i++) {
        nodes[i].kept_off = !systems_match(work->data, backed_up, claim, nodes[i].id);
        elsewhere |= nodes[i].usable && !nodes[i].kept_off && place_eligible(w, &nodes[i]) &&
                     !may_have_data(backed_up, claim, &nodes[i]);
    }
    for (size_t i = 0; elsewhere && i < count; i++)
        nodes[i].kept_off = nodes[i].kept_off || may_have_data(backed_up, claim, &nodes[i]);
}

/* Whether a kept instance can stay placed on @peer. A drain does not count, nor does the time that
 * a returning node gets to settle. */
static bool is_reachable(const struct work *work, const struct peer *peer)
{
    int64_t hold_down_ms = (int64_t)work->core->desired->hold_down_s * 1000;

    return !peer->quarantined &&
           (flock_present(peer) ||
            !mono_reached(work->core->now, mono_add(peer->since, hold_down_ms)));
}

/* Places the replicas of @w that have a data claim: on its node, whatever the labels say, or
 * nowhere. They come before all others, because they cannot make room. */
static void pin_replicas(struct work *work, const struct desired_workload *w,
                         struct place_node *nodes, size_t count, int *owner, bool *pinned)
{
    for (uint32_t r = 0; r < w->replicas; r++) {
        const struct data_claim *claim = kept_binding(work, w, r);

        if (claim == NULL && w->data_from == NULL)
            continue;
        pinned[r] = true;
        owner[r] = -1;
        if (claim == NULL) /* see follow_owner */
            continue;
        sealed_exclude_nodes(work, w, nodes, count);
        for (size_t i = 0; claim->state != DATA_RENAMED && i < count; i++) {
            if (!node_id_equal(nodes[i].id, claim->node) || !place_opens_secrets(w, &nodes[i]) ||
                !is_reachable(work, flock_find(work->flock, claim->node)))
                continue;
            owner[r] = (int)i;
            place_set_aside(w, &nodes[i]);
        }
        /* Any eligible node may become the standby. So a failover moves nothing else either. */
        for (size_t i = 0; w->pair != NULL && i < count; i++)
            if ((int)i != owner[r] && place_eligible(w, &nodes[i]))
                place_set_aside(w, &nodes[i]);
    }
}

static bool has_files(const struct work *work, const struct desired_workload *w, uint32_t replica)
{
    char name[INSTANCE_MAX];

    snprintf(name, sizeof name, "%s.%u", w->name, (unsigned)replica);
    return w->data != DESIRED_DATA_SCRATCH && data_find(work->data, name) != NULL;
}

/* Replicas without data leave a node that is shown to be off before its hold-down is over. One that
 * finds no other place waits as it would otherwise. */
static void leave_gone_nodes(const struct work *work, const struct desired_workload *w,
                             struct place_node *nodes, size_t count, uint32_t *scratch, int *owner)
{
    int before[DESIRED_REPLICAS_MAX];
    bool stays[DESIRED_REPLICAS_MAX];
    bool any = false;

    for (uint32_t r = 0; r < w->replicas; r++) {
        before[r] = owner[r];
        stays[r] = owner[r] < 0 || !nodes[owner[r]].gone || has_files(work, w, r);
        any = any || !stays[r];
    }
    if (!any || w->cron || w->pair != NULL)
        return;
    for (size_t i = 0; i < count; i++)
        nodes[i].usable = nodes[i].usable && !nodes[i].gone;
    place_move(w, nodes, count, scratch, stays, owner);
    for (size_t i = 0; i < count; i++)
        nodes[i].usable = nodes[i].usable || nodes[i].gone;
    for (uint32_t r = 0; r < w->replicas; r++)
        owner[r] = owner[r] < 0 ? before[r] : owner[r];
}

/* A replica that is here stays here while its owner is settling or cannot run it. That must not
 * change where any other replica goes: a node does not know that it is settling, and starts what is
 * its own. */
static void keep_until_taken(struct work *work, const struct desired_workload *w,
                             const struct place_node *nodes, size_t count, const bool *pinned,
                             int *owner)
{
    size_t self = 0;

    while (self < count && !node_id_equal(nodes[self].id, work->core->config.self))
        self++;
    if (self == count || !nodes[self].usable || !place_eligible(w, &nodes[self]))
        return;
    for (uint32_t r = 0; r < w->replicas; r++) {
        bool moves = !pinned[r] && owner[r] >= 0 && owner[r] != (int)self;
        struct instance *instance = moves ? instance_find_replica(work, w->name, r) : NULL;

        if (instance != NULL && takeover_keeps_here(work, instance, w, &nodes[owner[r]]))
            owner[r] = (int)self;
    }
}

/* Places @w, which shares a folder, with the owner of that folder if that has no claim yet. */
static void follow_owner(struct work *work, struct placement *p, const struct desired_workload *w,
                         struct place_node *nodes)
{
    const struct desired *desired = work->core->desired;
    const struct desired_workload *leader = desired_workload(desired, w->data_from);
    int *node = &p->owner[p->first[w - desired->workloads]];

    mark_excluded_nodes(work, w, nodes, p->node_count);
    if (unsaved_applies(leader) && leader->replicas > 0 && kept_binding(work, w, 0) == NULL) {
        int chosen = p->owner[p->first[leader - desired->workloads]];

        if (chosen >= 0 && place_opens_secrets(w, &nodes[chosen])) {
            *node = chosen;
            place_set_aside(w, &nodes[chosen]);
        }
    }
    if (*node < 0 && !(w->cron && w->schedule.suspend))
        add_pending(work, p, w, 1, nodes, p->node_count);
}

static void admit_last_resorts(struct place_node *nodes, size_t count, bool on)
{
    for (size_t i = 0; i < count; i++)
        if (nodes[i].last_resort)
            nodes[i].usable = on;
}

/* A node with a failing disk gives up only what another node takes. */
static bool place_singleton_anywhere(const struct work *work, const struct desired_workload *w,
                                     struct place_node *nodes, size_t count, int *standing)
{
    bool is_placed = place_singleton(work, w, nodes, count, standing);

    admit_last_resorts(nodes, count, true);
    is_placed = is_placed || place_singleton(work, w, nodes, count, standing);
    admit_last_resorts(nodes, count, false);
    return is_placed;
}

/* Places ordinary replicas first, then singletons, then the workloads that share a folder. */
static void place_workloads(struct work *work, struct placement *p, struct place_node *nodes,
                            uint32_t *scratch)
{
    for (int singletons = 0; singletons <= 1; singletons++)
        for (size_t k = 0; k < p->workload_count; k++) {
            const struct desired_workload *w = &work->core->desired->workloads[k];
            int *owner = p->owner + p->first[k];
            const bool *pinned = p->pinned + p->first[k];
            uint32_t nowhere = 0;
            if (is_placed_by_lease(w) != (singletons == 1) || w->data_from != NULL)
                continue;
            mark_excluded_nodes(work, w, nodes, p->node_count);
            if (singletons == 1) {
                nowhere = pinned[0]
                              ? owner[0] < 0
                              : !place_singleton_anywhere(work, w, nodes, p->node_count, owner);
            } else {
                place_move(w, nodes, p->node_count, scratch, pinned, owner);
                leave_gone_nodes(work, w, nodes, p->node_count, scratch, owner);
                keep_until_taken(work, w, nodes, p->node_count, pinned, owner);
                for (uint32_t r = 0; r < w->replicas; r++)
                    nowhere += owner[r] < 0;
            }
            if (w->pair != NULL && pinned[0]) /* its standby may take over */
                continue;
            if (nowhere > 0 && w->replicas > 0 && !(w->cron && w->schedule.suspend))
                add_pending(work, p, w, nowhere, nodes, p->node_count);
        }
    for (size_t k = 0; k < p->workload_count; k++) {
        const struct desired_workload *w = &work->core->desired->workloads[k];

        if (w->data_from != NULL && w->replicas > 0)
            follow_owner(work, p, w, nodes);
    }
}

bool placement_compute(struct work *work)
{
    const struct desired *d = work->core->desired;
    struct placement p = {.workload_count = d->workload_count,
                          .number = work->core->desired_number,
                          .is_plan = work->placement.is_plan};
    struct place_node *nodes = calloc(work->flock->peer_count + 1, sizeof *nodes);
    uint32_t *scratch = calloc(work->flock->peer_count + 1, sizeof *scratch);
    size_t replicas = 0;

    p.first = calloc(d->workload_count + 1, sizeof *p.first);
    for (size_t k = 0; p.first != NULL && k < d->workload_count; k++) {
        p.first[k] = replicas;
        replicas += d->workloads[k].replicas + is_placed_by_lease(&d->workloads[k]);
    }
    p.owner = calloc(replicas + 1, sizeof *p.owner);
    p.pinned = calloc(replicas + 1, sizeof *p.pinned);
    if (nodes == NULL || scratch == NULL || p.first == NULL || p.owner == NULL ||
        p.pinned == NULL) {
        free(nodes);
        free(scratch);
        placement_free(&p);
        work->outbox->no_memory = true;
        return false;
    }
    p.node_count = place_nodes(work, nodes);
    for (size_t k = 0; k < d->workload_count; k++)
        pin_replicas(work, &d->workloads[k], nodes, p.node_count, p.owner + p.first[k],
                     p.pinned + p.first[k]);
    for (size_t k = 0; k < d->workload_count; k++)
        if (!is_placed_by_lease(&d->workloads[k])) {
            mark_excluded_nodes(work, &d->workloads[k], nodes, p.node_count);
            place_home(&d->workloads[k], nodes, p.node_count, scratch, p.pinned + p.first[k],
                       p.owner + p.first[k]);
        }
    place_workloads(work, &p, nodes, scratch);
    placement_free(&work->placement);
    work->placement = p;
    free(nodes);
    free(scratch);
    return true;
}

int placement_owners(struct work *work, const struct desired_workload *w, struct place_node **nodes,
                     int **owner)
{
    size_t index = (size_t)(w - work->core->desired->workloads);
    struct placement *p = &work->placement;

    assert(w >= work->core->desired->workloads && index < work->core->desired->workload_count);
    *nodes = calloc(work->flock->peer_count + 1, sizeof **nodes);
    *owner = calloc(DESIRED_REPLICAS_MAX, sizeof **owner);
    if (*nodes == NULL || *owner == NULL ||
        ((p->number != work->core->desired_number || p->node_count != place_nodes(work, *nodes)) &&
         !placement_compute(work))) {
        free(*nodes);
        free(*owner);
        *nodes = NULL;
        *owner = NULL;
        return ERR_NOMEM;
    }
    (void)place_nodes(work, *nodes);
    memcpy(*owner, p->owner + p->first[index], w->replicas * sizeof **owner);
    return ERR_NONE;
}

bool placement_is_elsewhere(const struct work *work, const char *workload, uint32_t replica,
                            const struct peer *peer)
{
    const struct desired_workload *w = desired_workload(work->core->desired, workload);
    const struct placement *p = &work->placement;
    int index = 0;

    if (w == NULL || p->number != work->core->desired_number || is_placed_by_lease(w) ||
        w->pair != NULL || replica >= w->replicas)
        return false;
    for (const struct peer *other = work->flock->peers; other < peer; other++)
        index += other->head.role != VALUE_ROLE_WITNESS;
    return p->owner[p->first[w - work->core->desired->workloads] + replica] != index;
}

static void apply_singleton(struct work *work, const struct desired_workload *w, int standing)
{
    uint64_t id = singleton_lease(w->name);
    char name[INSTANCE_MAX];

    /* The end of its lease kills a process. So it keeps the lease through a drain, until it has
     * finished its requests and exited. */
    snprintf(name, sizeof name, "%s.0", w->name);
    if (standing == PLACE_NOT_NOW && !kept_is_open(work, name))
        lease_unwant(work->addresses, id);
    if (standing >= 0 && place_here(work, w, 0))
        takeover_seek_lease(work, instance_find(work, name), (uint32_t)standing);
}

/* Whether the folder that @w shares is on this node and may be used. */
static bool is_shared_here(const struct work *work, const struct desired_workload *w, node_id owner)
{
    return node_id_equal(owner, work->core->config.self) && !kept_is_held(work, w, "");
}

static void apply_placement(struct work *work, const struct place_node *nodes)
{
    const struct placement *p = &work->placement;

    assert(p->number == work->core->desired_number);
    for (size_t k = 0; k < p->workload_count; k++) {
        const struct desired_workload *w = &work->core->desired->workloads[k];
        const int *owner = p->owner + p->first[k];
        const bool *pinned = p->pinned + p->first[k];
        const struct pair_copy *copy = pairs_find(work, w);
        if (copy != NULL && copy->machine.mark.role != PAIR_ROLE_NONE) {
            if (w->replicas > 0 && copy->machine.wants.placed)
                place_here(work, w, 0);
            continue;
        }
        if (is_placed_by_lease(w)) {
            if (!pinned[0])
                apply_singleton(work, w, owner[0]);
            else if (owner[0] >= 0 && node_id_equal(nodes[owner[0]].id, work->core->config.self))
                apply_singleton(work, w, 0);
            continue;
        }
        for (uint32_t r = 0; r < w->replicas; r++) {
            if (owner[r] < 0)
                continue;
            assert((size_t)owner[r] < p->node_count);
            if (node_id_equal(nodes[owner[r]].id, work->core->config.self))
                place_here(work, w, r);
            else if (!pinned[r]) /* a process on another folder stops at once */
                place_away(work, w, r, nodes[owner[r]].id);
        }
        if (w->cron && owner[0] >= 0 && (!pinned[0] || is_shared_here(work, w, nodes[owner[0]].id)))
            place_runs(work, w, nodes[owner[0]].id);
    }
}

void placement_update(struct work *work)
{
    struct place_node *nodes = calloc(work->flock->peer_count + 1, sizeof *nodes);

    for (size_t i = 0; i < work->instance_count; i++)
        work->instances[i]->awaited_owner = NODE_NONE;
    if (nodes == NULL || !placement_compute(work)) {
        work->outbox->no_memory = true;
        free(nodes);
        return;
    }
    for (size_t i = 0; i < work->instance_count; i++)
        work->instances[i]->workload = NULL;
    (void)place_nodes(work, nodes);
    apply_placement(work, nodes);
    for (size_t i = 0; i < work->instance_count; i++)
        if (work->instances[i]->workload == NULL)
            work->instances[i]->placement =
                placement_state_step(work->instances[i]->placement, PLACEMENT_ON_DROPPED);
    free(nodes);
}
