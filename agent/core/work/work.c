/* The entry points of work/, which update all instances of this node together. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/data/replaced.h"
#include "agent/core/flock/obstacles.h"
#include "agent/core/work/current/current.h"
#include "agent/core/work/fillers.h"
#include "agent/core/work/one_off.h"
#include "agent/core/work/pairs.h"
#include "agent/core/work/release/release.h"
#include "agent/core/work/trial/trial.h"
#include "agent/core/work/update/copy_before.h"

#define PAIR_ROUNDS_MAX 8

bool work_create(struct work *work, const struct core *core, struct outbox *outbox,
                 struct flock *flock, struct commits *commits, struct addresses *addresses,
                 struct data *data)
{
    work->core = core;
    work->outbox = outbox;
    work->flock = flock;
    work->commits = commits;
    work->addresses = addresses;
    work->data = data;
    jobs_create(work);
    copy_before_load(work);
    work->trials = trials_create();
    return work->trials != NULL && releases_create(work);
}

void work_free(struct work *work)
{
    for (size_t i = 0; i < work->instance_count; i++)
        instance_free(work->instances[i]);
    free(work->instances);
    releases_free(work->releases);
    free(work->builds);
    free(work->prerequisites);
    free(work->successors);
    free(work->one_offs);
    trials_free(work->trials);
    free(work->turns);
    free(work->jobs);
    free(work->pairs);
    placement_free(&work->placement);
}

static bool references_state(const struct process *process, const struct desired *state)
{
    return process != NULL && (process->judge_state == state || process->rendered == state);
}

bool work_references(const struct work *work, const struct desired *state)
{
    for (size_t i = 0; i < work->instance_count; i++)
        if (references_state(work->instances[i]->process, state) ||
            references_state(work->instances[i]->next, state))
            return true;
    return false;
}

static void update_concerned(struct work *work)
{
    struct concern concern = concern_take(work);

    for (size_t i = 0; i < work->instance_count; i++)
        if (concern_has_instance(&concern, work->instances[i]))
            stranded_update(work, work->instances[i]);
    for (size_t i = 0; i < work->instance_count; i++) {
        struct instance *instance = work->instances[i];

        if (!concern_has_instance(&concern, instance) || shutdown_controls(work, instance))
            continue;
        work->examined++;
        instance_update(work, instance);
        /* A client whose service has moved may need a rollout slot now. */
        if (instance->workload != NULL)
            concern_add_app(&concern, instance->workload->app);
    }
    singletons_apply_changes(work);
    turns_update(work, &concern);
    jobs_update(work);
}

static void update_instances(struct work *work)
{
    if (work->place_dirty) {
        work->place_dirty = false;
        work->dirty = true;
        work->endpoints_number++;
        placement_update(work);
        prerequisites_update(work);
        addresses_rank(work->addresses);
        singletons_apply_changes(work);
    }
    /* One instance may wait for what another publishes. The dependency depth bounds the rounds. */
    for (int round = 0; round < DESIRED_DEPENDS_MAX && concern_is_pending(work); round++)
        update_concerned(work);
    for (size_t i = work->instance_count; i-- > 0;) {
        const struct instance *instance = work->instances[i];
        assert(instance->process->instance == instance);
        assert(instance->next == NULL || instance->next->instance == instance);
        if (instance->placement == PLACEMENT_ENDING && instance->next == NULL &&
            !supervise_alive(&instance->process->machine))
            instance_remove(work, i);
    }
}

void work_update(struct work *work)
{
    struct data *data = work->data;
    bool changed;

    singletons_apply_changes(work);
    /* Until the first desired state arrives, the stored members may not be admitted yet. */
    if (work->core->desired != NULL && !work->core->left)
        replaced_update(data);
    changed = concern_is_pending(work) || work->place_dirty || data->changed;
    /* Also without a desired state: this node's folders count before it stores a proposal. */
    if (changed)
        kept_adopt(work);
    unsaved_update(work);
    work->place_dirty = work->place_dirty || data->changed;
    data->changed = false;
    if (work->core->desired == NULL || work->core->left)
        return;
    update_instances(work);
    /* A replica that leaves restarts its clients, which may then leave too. */
    for (int round = 0; round < DESIRED_DEPENDS_MAX; round++) {
        takeover_update(work);
        if (!work->place_dirty)
            break;
        update_instances(work);
    }
    /* A pair decides by the state of its process, and its decisions change that state. */
    for (int round = 0; round < PAIR_ROUNDS_MAX && work->pair_count > 0; round++) {
        pairs_update(work);
        if (!concern_is_pending(work) && !work->place_dirty && !data->changed)
            break;
        work->place_dirty = work->place_dirty || data->changed;
        data->changed = false;
        update_instances(work);
    }
    current_update_moves(work);
    failover_update(work);
    shutdown_update(work);
    copy_before_update(work);
    if (changed)
        kept_propose(work); /* the NODE_CLAIMS that follows a proposal updates the placement */
}

void work_desired(struct work *work)
{
    work->place_dirty = true;
    work->dirty = true;
    work->desired_at = work->core->now;
    reload_clear_backoff(work);
    sealed_publish(work);
    pairs_desired(work);
    singletons_drop(work);
}

void work_found(struct work *work, const struct node_event_instance *event)
{
    struct process *process = process_find(work, event->instance);
    struct instance *instance;
    char base[INSTANCE_MAX];

    if (release_take_event(work, NODE_FOUND, event) || one_off_take_event(work, NODE_FOUND, event))
        return;
    (void)effect_base(event->instance, base);
    replaced_note_use(work->data, base);
    instance = instance_find(work, base);
    if (process == NULL && instance != NULL && instance->next == NULL) {
        handover_found(work, instance, event);
        return;
    }
    if (instance == NULL)
        instance = instance_add(work, base);
    if (instance == NULL)
        return;
    if (process == NULL) { /* only the instance's second process is left */
        process = instance->process;
        snprintf(process->name, sizeof process->name, "%s", event->instance);
    }
    if (work->core->desired != NULL && instance->placement == PLACEMENT_NONE)
        instance->placement = PLACEMENT_UNMANAGED;
    process_adopt(work, process, event);
}

/* Makes @process look outdated, so that it is replaced like any old version: in its rollout slot,
 * and by hand-over if the document asks for that. */
static void mark_outdated(struct process *process)
{
    process->machine.run_generation = ~process->machine.generation;
    process->wished = process->machine.run_generation;
    process->document = ~process->instance->workload->generation;
}

/* @name is that of a workload or an instance, which need not be on this node. */
static void resume_filler(struct work *work, const char *name)
{
    uint32_t replica;
    const struct desired_workload *w = data_workload(work->data, name, &replica);

    if (w == NULL && work->core->desired != NULL)
        w = desired_workload(work->core->desired, name);
    if (w == NULL || !fillers_include(work->flock, w))
        return;
    fillers_resume(work->flock, w);
    work->dirty = true;
}

/* A replica that has yet to prove a reload is renewing, but nothing replaces it. */
static bool is_restartable(const struct instance *instance)
{
    bool stays = instance->placement == PLACEMENT_HERE ||
                 (instance->placement == PLACEMENT_RENEWING && instance->next == NULL);

    return stays && instance->workload != NULL && !instance->workload->cron;
}

void work_restart(struct work *work, const char *name)
{
    resume_filler(work, name);
    for (size_t i = 0; i < work->instance_count; i++) {
        struct instance *instance = work->instances[i];
        const struct supervise *machine = &instance->process->machine;

        if (!is_restartable(instance))
            continue;
        if (strcmp(instance->name, name) != 0 && strcmp(instance->workload->name, name) != 0)
            continue;
        if (machine->state == SUPERVISE_STARTING || machine->state == SUPERVISE_STOPPING ||
            machine->state == SUPERVISE_WAITING || machine->state == SUPERVISE_STOPPED)
            continue; /* already restarting, or not running (a standby singleton) */
        if (instance->workload->pair != NULL && supervise_alive(machine))
            pair_mark_outdated(instance->process);
        else
            mark_outdated(instance->process);
        concern_mark(work, instance->workload);
        outbox_app_event(work->outbox, EFFECT_INFO, instance->name, "%s is restarted on request",
                         instance->name);
    }
}

void work_begin_tick(struct work *work)
{
    work->starts = 0;
    jobs_clock(work);
}

/* All failures are forgotten, because a database that it needs may still be starting. A job's tries
 * are counted, a trial is judged by them, and a pair has short delays anyway. *@obstacles is
 * measured for the first process that needs it, since in most ticks none does. */
static void review_backoff(const struct work *work, struct process *process, int64_t *obstacles)
{
    const struct desired_workload *w = process->instance->workload;
    struct supervise *m = &process->machine;
    bool waits = m->state == SUPERVISE_BACKOFF || m->state == SUPERVISE_FAILED;

    if (!waits || w == NULL || w->cron || w->pair != NULL)
        return;
    if (*obstacles < 0)
        *obstacles = obstacles_measure(work->flock);
    if (*obstacles < process->obstacles && commits_find_trial(work->commits, w) == NULL)
        supervise_clear_backoff(m, work->core->now);
}

void work_tick(struct work *work)
{
    int64_t obstacles = -1;

    if (mono_reached(work->core->now, jobs_deadline(work)))
        work->dirty = true;
    for (size_t i = 0; i < work->instance_count; i++) {
        struct instance *instance = work->instances[i];
        review_backoff(work, instance->process, &obstacles);
        process_tick(work, instance->process);
        if (instance->next != NULL)
            process_tick(work, instance->next);
        if (mono_reached(work->core->now, instance_deadline(work, instance)) ||
            ((instance->placement == PLACEMENT_HERE || instance->placement == PLACEMENT_RENEWING) &&
             mono_reached(work->core->now, instance->process->elsewhere)))
            concern_mark(work, instance->workload);
    }
}

mono_t work_deadline(const struct work *work)
{
    mono_t next = mono_min(jobs_deadline(work), pairs_deadline(work));

    for (size_t i = 0; i < work->instance_count; i++) {
        const struct instance *instance = work->instances[i];
        next = mono_min(next, process_deadline(work, instance->process));
        if (instance->next != NULL)
            next = mono_min(next, process_deadline(work, instance->next));
        if (!shutdown_controls(work, instance))
            next = mono_min(next, instance_deadline(work, instance));
    }
    return mono_min(next, shutdown_deadline(work));
}
