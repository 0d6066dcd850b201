/* Instances: the list, and the desired run of each. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/exchange.h"
#include "agent/core/flock/waits.h"
#include "agent/core/work/pairs.h"
#include "agent/core/work/trial/trial.h"
#include "agent/core/work/update/copy_before.h"
#include "agent/core/work/update/recreate.h"
#include "agent/core/work/update/update_copy.h"
#include "agent/desired/image/container.h"

#define MOVE_CHECK_MS 500 /* interval between checks of a move that waits for a commit */

/* ---- the list ---- */

/* The index of the first instance whose name is not less than @name. */
static size_t find_place(const struct work *work, const char *name)
{
    size_t low = 0, high = work->instance_count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (strcmp(work->instances[middle]->name, name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct instance *instance_add(struct work *work, const char *name)
{
    size_t at = find_place(work, name);
    struct instance **grown;
    struct instance_trial *trial;
    struct instance *instance;

    assert(instance_find(work, name) == NULL);
    if (work->instance_count >= NODE_INSTANCES_MAX) {
        outbox_event(work->outbox, EFFECT_ERROR, "node",
                     "%s is not started: this node runs %d instances already, the limit", name,
                     NODE_INSTANCES_MAX);
        return NULL;
    }
    grown = realloc(work->instances, (work->instance_count + 1) * sizeof *grown);
    if (grown != NULL)
        work->instances = grown;
    instance = calloc(1, sizeof *instance);
    trial = trial_create_for_instance();
    if (grown == NULL || instance == NULL || trial == NULL)
        goto err_memory;
    instance->trial = trial;
    snprintf(instance->name, sizeof instance->name, "%s", name);
    instance->process = process_create(work, instance, name);
    if (instance->process == NULL)
        goto err_memory;
    instance->since = work->core->wall;
    instance->placed_at = work->core->now;
    instance->wake_at = MONO_NEVER;
    memmove(grown + at + 1, grown + at, (work->instance_count++ - at) * sizeof(struct instance *));
    grown[at] = instance;
    return instance;

err_memory:
    free(trial);
    free(instance);
    work->outbox->no_memory = true;
    return NULL;
}

/* Removes an ended instance, which has no live process, from the list and the records. */
void instance_remove(struct work *work, size_t index)
{
    struct instance *instance = work->instances[index];
    char key[RECORD_KEY_MAX];

    assert(instance->placement == PLACEMENT_ENDING && instance->next == NULL);
    assert(!supervise_alive(&instance->process->machine));
    snprintf(key, sizeof key, "instance/%.100s", instance->name);
    flock_unpublish(work->flock, key);
    singletons_release(work, instance);
    drift_forget(work, instance);
    update_copy_cancel(work, instance);
    copy_before_forget(work, instance);
    process_forget(work, instance->process);
    outbox_defer_free(work->outbox, instance->trial);
    outbox_defer_free(work->outbox, instance);
    memmove(work->instances + index, work->instances + index + 1,
            (--work->instance_count - index) * sizeof(struct instance *));
    if (instance->is_outdated)
        outdated_publish(work);
    waits_set(work->flock, instance->name, VALUE_WAIT_NONE);
}

void instance_free(struct instance *instance)
{
    process_free(instance->process);
    process_free(instance->next);
    free(instance->trial);
    free(instance);
}

struct instance *instance_find(const struct work *work, const char *name)
{
    size_t at = find_place(work, name);

    if (at < work->instance_count && strcmp(work->instances[at]->name, name) == 0)
        return work->instances[at];
    return NULL;
}

struct instance *instance_find_replica(const struct work *work, const char *workload,
                                       uint32_t replica)
{
    char name[INSTANCE_MAX];

    snprintf(name, sizeof name, "%.100s.%u", workload, (unsigned)replica);
    return instance_find(work, name);
}

bool instance_is_alive(const struct instance *instance)
{
    return supervise_alive(&instance->process->machine) ||
           (instance->next != NULL && supervise_alive(&instance->next->machine));
}

/* ---- the supervision policy ---- */

static struct supervise_policy build_policy(const struct desired_workload *w)
{
    static const enum supervise_restart restart[] = {
        [DESIRED_RESTART_ALWAYS] = SUPERVISE_ALWAYS,
        [DESIRED_RESTART_ON_FAILURE] = SUPERVISE_ON_FAILURE,
        [DESIRED_RESTART_NEVER] = SUPERVISE_NEVER,
    };
    struct supervise_policy policy = supervise_policy_default();

    policy.restart = restart[w->restart];
    policy.probed =
        w->startup.kind != DESIRED_PROBE_NONE || w->readiness.kind != DESIRED_PROBE_NONE;
    policy.needs_lease = w->singleton || w->shares_lease;
    policy.stop_timeout_ms = (int64_t)w->stop_grace_s * 1000;
    if (w->stop_signal != 0)
        policy.stop_signal = w->stop_signal;
    if (w->pair != NULL) { /* the other copy may depend on the next try */
        policy.backoff_max_ms = PAIR_BACKOFF_MAX_MS;
        policy.start_limit = 0;
    }
    return policy;
}

/* ---- the desired run ---- */

/* Whether the present version of @instance has exited with 0, and is not to run again. */
static bool has_finished(const struct instance *instance)
{
    const struct process *process = instance->process;
    bool is_present_version = process->judge_generation == 0 || /* an earlier agentd started it */
                              process->judge_generation == instance->workload->generation;

    return process->machine.state == SUPERVISE_COMPLETED && is_present_version &&
           process_exit_code(&process->machine.last_exit) == 0;
}

/* What is awaited of the workload @name, or NULL. A container may be done instead of ready, and one
 * that runs once must be. Containers share a data folder, so they are on this node. */
static const char *find_awaited(const struct work *work, const char *name)
{
    const struct instance *instance = instance_find_replica(work, name, 0);
    const struct desired_container *container =
        instance != NULL && instance->workload != NULL ? instance->workload->container : NULL;

    if (container != NULL && has_finished(instance))
        return NULL;
    if (container != NULL && container->spec->runs_once)
        return "finish";
    return work_ready(work, name) ? NULL : "be ready";
}

/* Whether @process has its data and its dependencies; if not, @reason may say why. */
static bool has_dependencies(struct work *work, struct process *process,
                             char reason[VALUE_REASON_MAX])
{
    const char *const *name = process->instance->workload->depends_on;
    const char *const *object = process->instance->workload->depends_objects;
    const struct pair_copy *copy = pairs_find(work, process->instance->workload);
    char discarded[VALUE_REASON_MAX];

    /* The mark of a pair's copy decides instead of the claim, which may lag behind it. */
    if (!kept_may_start(work, process->instance,
                        copy != NULL && copy->machine.wants.may_start ? discarded : reason,
                        VALUE_REASON_MAX) &&
        copy == NULL)
        return false;
    if (process == process->instance->process &&
        recreate_blocks_start(work, process->instance, reason, VALUE_REASON_MAX))
        return false;
    for (; object != NULL && *object != NULL; object++)
        if (!depends_ready(work, *object, reason, VALUE_REASON_MAX))
            return false;
    for (; name != NULL && *name != NULL; name++) {
        const char *awaited = find_awaited(work, *name);

        if (awaited == NULL)
            continue;
        snprintf(reason, VALUE_REASON_MAX, "waits for %s to %s", *name, awaited);
        return false;
    }
    return true;
}

static bool is_start_allowed(struct work *work, struct process *process)
{
    bool is_alive = supervise_alive(&process->machine), is_allowed = false;
    enum reason_code code = REASON_WAITS;
    char reason[VALUE_REASON_MAX] = "";

    if (process_has_reason(process,
                           REASON_BEHIND)) /* a singleton may go on waiting, for its lease */
        process->reason[0] = '\0';
    if (handover_blocks_start(process)) {
        snprintf(reason, sizeof reason, "waits for its previous process to stop");
    } else if (work->flock->disk_problem == PROBLEM_DISK_HANGS) { /* a start would block the loop */
        snprintf(reason, sizeof reason, "waits for the disk of its node, which hangs");
    } else if (trial_is_outdated(work, process->instance->workload) ||
               (work->commits->is_uninformed && !is_alive)) {
        code = REASON_BEHIND;
        snprintf(reason, sizeof reason, "waits until this node has its peers' commit");
    } else {
        is_allowed = has_dependencies(work, process, reason);
    }
    if (reason[0] != '\0' && !is_alive) /* a running process shows no wait reason */
        process_set_reason(process, code, "%s", reason);
    else if (process->machine.state == SUPERVISE_COMPLETED &&
             process_has_reason(process, REASON_WAITS)) /* no start follows that would clear it */
        process->reason[0] = '\0';
    return is_allowed;
}

static void set_permitted(struct work *work, struct process *process, bool allowed)
{
    struct supervise_event event = {.type = allowed ? SUPERVISE_PERMIT : SUPERVISE_FORBID};

    if (process->machine.permitted != allowed)
        process_step(work, process, &event);
}

static bool is_same_policy(const struct supervise_policy *a, const struct supervise_policy *b)
{
    return a->restart == b->restart && a->probed == b->probed && a->needs_lease == b->needs_lease &&
           a->stop_signal == b->stop_signal && a->stop_timeout_ms == b->stop_timeout_ms &&
           a->backoff_min_ms == b->backoff_min_ms && a->backoff_max_ms == b->backoff_max_ms &&
           a->stable_ms == b->stable_ms && a->start_limit == b->start_limit &&
           a->leave_killed == b->leave_killed;
}

void instance_want(struct work *work, struct process *process, uint64_t generation)
{
    const struct instance *instance = process->instance;
    struct supervise_event event = {.type = SUPERVISE_WANT_RUN, .generation = generation};
    bool stays =
        supervise_alive(&process->machine) && generation == process->machine.run_generation;

    event.policy = build_policy(stays && process->judge != NULL ? process->judge
                                                                : process->instance->workload);
    event.policy.leave_killed =
        !process->instance->workload->cron && process->instance->workload->pair == NULL &&
        commits_drift(work->commits, process->instance->workload->app) != DESIRED_DRIFT_CORRECT;
    if (instance->placement != PLACEMENT_WAITING &&
        instance->placement != PLACEMENT_RENEWING) /* keep the old process's */
        process->document = process->instance->workload->generation;
    if (process->machine.wanted && process->wished == generation &&
        is_same_policy(&event.policy, &process->machine.policy))
        return;
    assert(generation != 0); /* 0 means no desired run */
    process->wished = generation;
    event.notice_ms = replica_notice(work, process);
    process_step(work, process, &event);
}

void instance_end(struct work *work, struct instance *instance)
{
    instance->placement = placement_state_step(instance->placement, PLACEMENT_ON_END);
    process_dismiss(work, instance->process);
}

/* Whether what is ready on @peer, whose release is @theirs, may yet fail or be rolled back. Its
 * record of the instance @name can arrive before its record of the release. */
static bool may_yet_fail(const struct work *work, const struct peer *peer,
                         struct peer_release theirs, const char *name)
{
    return commits_awaits_verdict(work->commits) || theirs.is_on_trial || theirs.is_going_back ||
           (theirs.has_failed && outdated_read(work, peer, name));
}

/* Whether a moving instance may stop: the new node has it ready, or the time is up. A cron run is
 * always left to finish. A workload that starts first waits for the verdict on a commit, and after
 * a pause of this agent until it knows whether the new node is still there. */
static bool is_move_done(struct work *work, struct instance *instance)
{
    const struct peer *peer = flock_find(work->flock, instance->moved_to);
    bool is_present = peer != NULL && flock_present(peer);
    struct peer_release theirs = {0};
    struct value_instance value;

    assert(instance->placement == PLACEMENT_AWAY && instance->workload != NULL);
    if (instance->workload->cron || !supervise_alive(&instance->process->machine))
        return !supervise_alive(&instance->process->machine);
    if (takeover_is_being_prepared(work, instance)) {
        instance->away_since = work->core->now;
        (void)instance_reached(work, instance, mono_add(work->core->now, MOVE_CHECK_MS));
    }
    if (unsaved_applies(instance->workload))
        return unsaved_may_leave(work, instance);
    if (!is_present || !instance_read(work, instance->moved_to, instance->name, &value))
        value = (struct value_instance){.state = VALUE_WAITING};
    if (is_present)
        theirs = exchange_view_workload(work->commits, peer, instance->workload);
    if (is_present && process_counts(instance->process) && handover_starts_first(instance) &&
        (may_yet_fail(work, peer, theirs, instance->name) ||
         mono_before(work->core->now, work->flock->stale_until))) {
        instance->away_since = work->core->now;
        return instance_reached(work, instance, mono_add(work->core->now, MOVE_CHECK_MS));
    }
    /* Just after a rollback, the record may still be that of the failed version. */
    if (theirs.has_failed && handover_starts_first(instance) &&
        !instance_reached(work, instance, mono_add(instance->away_since, WORK_PROVE_AGAIN_MS)))
        return false;
    return value.state == VALUE_READY ||
           mono_reached(work->core->now, mono_add(instance->away_since, WORK_HANDOVER_MS));
}

/* Delays replacing a process whose document is unchanged but whose references now resolve to other
 * endpoints. An endpoint that returns soon, as after an agent restart, then causes no restart.
 * After a node has got a new address, the old endpoints will not return. */
static uint64_t settle_references(struct work *work, struct process *process, uint64_t rendered)
{
    uint64_t running = process->machine.run_generation;
    bool elsewhere =
        supervise_alive(&process->machine) && rendered != running &&
        rendered != process->instance->workload->generation &&
        (process->document == 0 || process->document == process->instance->workload->generation);

    if (!elsewhere || process->wished == rendered || handover_under_way(process->instance) ||
        flock_has_moved(work->flock)) {
        process->elsewhere = MONO_NEVER;
        return rendered;
    }
    if (mono_reached(work->core->now,
                     process->elsewhere)) /* stays expired until the rollout slot comes */
        return rendered;
    if (mono_is_never(process->elsewhere))
        process->elsewhere = mono_add(work->core->now, WORK_ENDPOINT_GRACE_MS);
    return running;
}

/* The generation to run now, given that @generation is the goal. A process that is serving stays
 * until this node has the rollout slot. */
static uint64_t choose_generation(struct work *work, struct instance *instance, uint64_t generation)
{
    struct process *process = instance->process;
    const struct desired_workload *w = instance->workload;
    bool awaits_dump = update_dump_is_awaited(work, instance, generation); /* beside the copy */

    if (update_copy_is_awaited(work, instance, generation) || awaits_dump ||
        (generation != process->machine.run_generation && recreate_delays_stop(work, instance))) {
        instance->placement = placement_state_step(instance->placement, PLACEMENT_ON_WAIT);
        return process->machine.run_generation;
    }
    if (handover_update(work, instance, generation))
        return instance->process->machine.run_generation;
    if (generation == process->machine.run_generation || !process_counts(process) ||
        !turn_needed(w))
        return generation;
    if (!turn_come(work, instance)) {
        instance->placement = placement_state_step(instance->placement, PLACEMENT_ON_WAIT);
        return process->machine.run_generation;
    }
    if (w->fail_early && !build_policy(w).probed) /* it will be ready as soon as it runs */
        reload_begin_proof(work, process);
    return generation;
}

/* Whether @process is replaced although it has the desired version. New probes are tried on a new
 * process if no other replica would serve while they fail. */
static bool needs_new_process(const struct process *process)
{
    const struct instance *instance = process->instance;

    return ports_return(process) ||
           (reload_changes_probes(process) && !turn_needed(instance->workload) &&
            (process_counts(process) || handover_under_way(instance)) &&
            handover_starts_first(instance));
}

/* Whether the packages and mounts are there; if not, @process shows why. */
static bool check_prerequisites(struct work *work, struct process *process)
{
    struct instance *instance = process->instance;
    char reason[VALUE_REASON_MAX] = "";
    enum prerequisite_state state =
        prerequisites_check(work, instance->workload, reason, sizeof reason);

    if (state == PREREQUISITE_MET
            ? instance->unprovided
            : state != PREREQUISITE_UNKNOWN || !supervise_alive(&process->machine))
        process_set_reason(process, REASON_WAITS, "%s", reason);
    instance->unprovided = state != PREREQUISITE_MET;
    return !instance->unprovided;
}

static void update_process(struct work *work, struct process *process)
{
    struct instance *instance = process->instance;
    const struct pair_copy *copy = pairs_find(work, instance->workload);
    bool alive = supervise_alive(&process->machine);
    uint64_t generation, document = process->document;
    int rc = check_prerequisites(work, process) ? environment_render(work, process, &generation)
                                                : ERR_NOTFOUND;
    bool ready = rc == ERR_NONE && is_start_allowed(work, process);

    if (rc == ERR_NOMEM) {
        work->outbox->no_memory = true;
        return;
    }
    if (copy != NULL && process == instance->process) {
        if (rc == ERR_NONE)
            reload_update_pair(work, process);
        pair_drive_process(work, copy, process, ready);
        process_publish(work, process);
        return;
    }
    /* A process whose endpoints are gone for now keeps running: it has its own retries. So does one
     * whose next version lacks a package. */
    if (rc != ERR_NONE) {
        process->elsewhere = MONO_NEVER;
        generation = alive ? process->machine.run_generation : instance->workload->generation;
        if (alive && prerequisites_are_lost(work, process->judge))
            generation = ~generation; /* stops it, and the next start has to wait */
    } else {
        generation = settle_references(work, process, generation);
        if (generation == process->machine.run_generation &&
            (process->stranded || (process == instance->process && needs_new_process(process))))
            generation = ~generation; /* forces a restart, which uses the rendered generation */
        if (process == instance->process) {
            generation = choose_generation(work, instance, generation);
            process = instance->process; /* the next process may have taken over */
        }
        reload_update(work, process);
    }
    if (alive && trial_must_stop(work, instance->workload))
        generation = ~process->machine.run_generation; /* stops it */
    if (alive && generation == process->machine.run_generation &&
        recreate_needs_stop(work, instance))
        generation = ~generation;
    /* Set the desired run before permitting a start, so that the start uses it. */
    if (!ready)
        set_permitted(work, process, false);
    instance_want(work, process, generation);
    /* The update has not begun. Later it must not be taken for a mere change of endpoints. */
    if (rc != ERR_NONE && alive && document != 0)
        process->document = document;
    if (ready)
        set_permitted(work, process, true);
    process_publish(work, process);
}

/* An instance that is moving away keeps its spare: the version that serves may still fail. */
static bool has_spare(const struct instance *instance)
{
    return instance->next != NULL && instance->next->spare && !instance->next->dismissed &&
           (placement_is_here(instance->placement) || instance->placement == PLACEMENT_AWAY);
}

/* Updates the second process of @instance, and removes it once it has ended. */
static void update_next(struct work *work, struct instance *instance)
{
    struct process *next = instance->next;

    if (has_spare(instance))
        return;
    if (!placement_is_here(instance->placement) || instance->workload == NULL ||
        pairs_find(work, instance->workload) != NULL)
        process_dismiss(work, next);
    else if (handover_under_way(instance))
        update_process(work, next);
    if (!next->dismissed || supervise_alive(&next->machine))
        return;
    instance->next = NULL;
    ports_released(work, instance, next);
    process_forget(work, next);
    concern_mark(work, instance->workload);
}

void instance_update(struct work *work, struct instance *instance)
{
    instance->placement = placement_state_step(instance->placement, PLACEMENT_ON_UPDATE);
    instance->wake_at = MONO_NEVER;
    assert(!placement_is_here(instance->placement) || instance->workload != NULL);
    if (has_spare(instance))
        handover_update_spare(work, instance);
    switch (instance->placement) {
    case PLACEMENT_UNMANAGED:
        if (drift_leaves_extra(work, instance))
            instance_publish(work, instance);
        else
            instance_end(work, instance);
        break;
    case PLACEMENT_HERE:
        if (instance->workload->cron)
            runs_update(work, instance);
        else
            update_process(work, instance->process);
        break;
    case PLACEMENT_AWAY:
        /* A restart would use the new document, whose results this node need not have. */
        if (!instance->workload->cron &&
            instance->process->document != instance->workload->generation)
            set_permitted(work, instance->process, false);
        if (is_move_done(work, instance))
            instance_end(work, instance);
        break;
    default:
        instance_end(work, instance);
        break;
    }
    if (instance->next != NULL)
        update_next(work, instance);
}

bool instance_reached(const struct work *work, struct instance *instance, mono_t time)
{
    if (mono_reached(work->core->now, time))
        return true;
    instance->wake_at = mono_min(instance->wake_at, time);
    return false;
}

/* When @instance must be updated again even if no event arrives. */
mono_t instance_deadline(const struct work *work, const struct instance *instance)
{
    const struct core *core = work->core;
    mono_t elsewhere = instance->process->elsewhere;

    if (core->desired == NULL || core->left)
        return MONO_NEVER;
    if (instance->placement == PLACEMENT_AWAY && unsaved_applies(instance->workload))
        return instance->wake_at;
    if (instance->placement == PLACEMENT_AWAY && !instance->workload->cron)
        return mono_min(instance->wake_at, mono_add(instance->away_since, WORK_HANDOVER_MS));
    if (!placement_is_here(instance->placement))
        return MONO_NEVER;
    if (instance->cron_valid && instance->cron_due != CRON_NEVER)
        return mono_add(core->now, (instance->cron_due - core->wall) * 1000);
    return mono_min(instance->wake_at, mono_reached(core->now, elsewhere) ? MONO_NEVER : elsewhere);
}
