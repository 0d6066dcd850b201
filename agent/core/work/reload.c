/* Rolls out the changes that restart nothing: files with another onChange than Restart, and probes.
 *
 * Such a change can break a replica as a new version can, so it takes the same rollout slot. The
 * replica keeps the slot until it has proven that it still works. A file that changes without a
 * commit, because an endpoint has moved, is delivered at once. */
#include <stdio.h>
#include <string.h>

#include "agent/core/work/work.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"

#define NO_FILES 1 /* rendering.contents without such files */
#define REFUSAL_MS                                                                                 \
    1000 /* a hook that died with its process has refused nothing; the exit follows */

static bool is_same_probe(const struct desired_probe *a, const struct desired_probe *b)
{
    bool has_same_target =
        a->kind == b->kind && text_equals(a->path, b->path) && text_equals(a->port, b->port);
    bool has_same_times = a->initial_delay_s == b->initial_delay_s && a->period_s == b->period_s &&
                          a->timeout_s == b->timeout_s;
    bool has_same_thresholds = a->success_threshold == b->success_threshold &&
                               a->failure_threshold == b->failure_threshold;

    if (!has_same_target || !has_same_times || !has_same_thresholds)
        return false;
    for (size_t i = 0; a->kind == DESIRED_PROBE_EXEC; i++) {
        if (!text_equals(a->command[i], b->command[i]))
            return false;
        if (a->command[i] == NULL)
            break;
    }
    return true;
}

bool reload_changes_probes(const struct process *process)
{
    const struct desired_workload *old = process->judge;
    const struct desired_workload *w = process->instance->workload;

    if (!supervise_alive(&process->machine) || old == NULL || old == w)
        return false;
    if (w->cron || w->pair != NULL)
        return false;
    return !(is_same_probe(&old->startup, &w->startup) &&
             is_same_probe(&old->readiness, &w->readiness) &&
             is_same_probe(&old->liveness, &w->liveness) && is_same_probe(&old->write, &w->write));
}

bool reload_has_files(const struct desired_workload *w, enum desired_change change)
{
    for (size_t i = 0; i < w->file_count; i++)
        if (w->files[i].change == change)
            return true;
    return false;
}

/* The files of an adopted process are unknown. They count as outdated during its trial. */
static bool changes_files(const struct work *work, const struct process *process)
{
    if (process->delivered != 0)
        return process->rendering.contents != process->delivered;
    return process->rendering.contents != NO_FILES &&
           commits_find_trial(work->commits, process->instance->workload) != NULL;
}

/* ---- checking files before a process gets them ---- */

/* Until the hook answers, ended_at is its timeout: a process that has just died gives no answer. */
static bool is_hook_running(const struct work *work, const struct file_check *check)
{
    return check->state == CHECK_RUNS && mono_before(work->core->now, check->ended_at);
}

/* Starts the hook preReload once for each desired state. If it applies the files, it waits for
 * the run of an earlier state, which could otherwise disturb it or undo its work. */
static bool passes_check(struct work *work, struct process *process)
{
    const struct desired_workload *w = process->instance->workload;
    uint64_t number = work->core->desired_number;

    if (w->pre_reload.command == NULL || w->cron)
        return true;
    if (process->check.desired_number != number && process->machine.state != SUPERVISE_STARTING) {
        mono_t timeout = mono_add(work->core->now, (int64_t)w->pre_reload.timeout_s * 1000);

        if (process->check.state == CHECK_RUNS && reload_has_files(w, DESIRED_CHANGE_HOOK) &&
            !instance_reached(work, process->instance, process->check.ended_at))
            return false;
        process->check =
            (struct file_check){.desired_number = number, .state = CHECK_RUNS, .ended_at = timeout};
        environment_try(work, process, (uint32_t)number);
    }
    return process->check.desired_number == number && process->check.state == CHECK_PASSED;
}

bool reload_awaits_hook(const struct work *work, const struct process *process)
{
    const struct desired_workload *w = process->instance->workload;

    return w != NULL && supervise_alive(&process->machine) &&
           reload_has_files(w, DESIRED_CHANGE_HOOK) && changes_files(work, process);
}

void reload_checked(struct work *work, struct process *process,
                    const struct node_event_probe *event)
{
    struct file_check *check = &process->check;
    char text[EFFECT_TEXT_MAX];

    if (event->ticket != (uint32_t)check->desired_number)
        return;
    check->state = event->success ? CHECK_PASSED : CHECK_REFUSED;
    check->ended_at = work->core->now;
    concern_mark(work, process->instance->workload);
    if (event->success || check->desired_number != work->core->desired_number)
        return;
    snprintf(text, sizeof text, "preReload of %.40s failed: %.170s", process->instance->name,
             event->reason);
    outbox_app_event(work->outbox, EFFECT_WARNING, process->instance->name, "%s", text);
    /* A checker names the first error first. */
    snprintf(check->reason, sizeof check->reason, "%.*s",
             (int)utf8_prefix(text, strlen(text), sizeof check->reason - 1), text);
}

bool reload_examine_check(const struct work *work, const struct process *process,
                          struct evidence *item)
{
    const struct file_check *check = &process->check;
    bool awaits_run = is_hook_running(work, check) && reload_awaits_hook(work, process);
    bool is_relevant = check->desired_number == work->core->desired_number || awaits_run;

    if (!is_relevant || check->state == CHECK_PASSED ||
        process->commit_number == work->core->desired_number)
        return false;
    if (check->state == CHECK_RUNS) {
        item->why = WHY_STARTING;
        snprintf(item->text, sizeof item->text, "the preReload hook of %.60s has not ended",
                 process->instance->name);
        return true;
    }
    item->why = WHY_REFUSED;
    item->at = mono_add(check->ended_at, REFUSAL_MS);
    memcpy(item->text, check->reason, sizeof item->text);
    return true;
}

/* ---- proving that a replica works ---- */

/* An adopted process may have been signalled by the previous agentd. A file that the hook has
 * applied needs no further proof. */
bool reload_is_unproven(const struct work *work, const struct process *process)
{
    const struct desired_workload *w = process->instance->workload;
    bool may_be_unread =
        reload_has_files(w, DESIRED_CHANGE_SIGNAL) || reload_has_files(w, DESIRED_CHANGE_NOTHING);

    return process->rendering.contents != NO_FILES && may_be_unread &&
           mono_before(process->machine.started_at,
                       mono_max(process->signalled_at, work->core->config.now));
}

void reload_begin_proof(struct work *work, struct process *process)
{
    process->proof = (struct proof){.pending = true, .since = work->core->now};
}

/* The probe whose success is the proof; HEALTH_PROBES: none. */
static enum health_probe choose_probe(const struct process *process)
{
    if (process->health.probe[HEALTH_READINESS].policy.present)
        return HEALTH_READINESS;
    return process->health.probe[HEALTH_LIVENESS].policy.present ? HEALTH_LIVENESS : HEALTH_PROBES;
}

void reload_probe_passed(struct work *work, struct process *process, enum health_probe which)
{
    if (process->proof.pending && process->proof.asked && which == choose_probe(process)) {
        process->proof.pending = false;
        concern_mark(work, process->instance->workload);
    }
}

/* A process has proven itself when it stays ready for a while and then passes a probe. */
static void continue_proof(struct work *work, struct process *process)
{
    const struct supervise *m = &process->machine;
    struct proof *proof = &process->proof;
    enum health_probe probe = choose_probe(process);
    int64_t wait_ms = WORK_PROVE_MS;

    if (m->failures > 0)
        wait_ms = WORK_PROVE_AGAIN_MS;
    else if (probe == HEALTH_PROBES)
        wait_ms = WORK_PROVE_UNPROBED_MS;
    if (m->state != SUPERVISE_READY) {
        proof->asked = false;
        proof->pending = m->state != SUPERVISE_COMPLETED && (m->leased || !m->policy.needs_lease);
    } else if (!proof->asked &&
               instance_reached(work, process->instance,
                                mono_add(mono_max(proof->since, m->since), wait_ms))) {
        proof->asked = true;
        proof->pending = probe != HEALTH_PROBES;
        if (proof->pending)
            health_hurry(&process->health, work->core->now, probe);
    }
}

/* ---- interface ---- */

/* Gives @process the files and probes of the applied commit. False: it has to wait. */
static bool catch_up(struct work *work, struct process *process)
{
    struct instance *instance = process->instance;
    const struct desired_workload *w = instance->workload;
    bool serves = process == instance->process && process_counts(process);
    bool changed = changes_files(work, process) || reload_changes_probes(process);

    /* A process that is about to be replaced keeps the files of its own version. */
    if (process->rendering.generation != process->machine.run_generation ||
        (process == instance->process && instance->placement != PLACEMENT_HERE))
        return !changed;
    if (changes_files(work, process) && !passes_check(work, process))
        return false;
    if (changed && serves && turn_needed(w) && !turn_come(work, instance)) {
        instance->placement = placement_state_step(instance->placement, PLACEMENT_ON_WAIT);
        return false;
    }
    process->judge_generation = w->generation;
    if (!changed)
        return true;
    if (changes_files(work, process))
        process->signalled_at = work->core->now;
    process_bind_probes(work, process);
    if (process == instance->process && (turn_needed(w) || w->fail_early))
        reload_begin_proof(work, process);
    concern_mark(work, w); /* the probes are part of the supervision policy */
    return true;
}

void reload_update(struct work *work, struct process *process)
{
    struct instance *instance = process->instance;

    if (!supervise_alive(&process->machine) ||
        process->commit_number == work->core->desired_number || catch_up(work, process)) {
        process->commit_number = work->core->desired_number;
        environment_deliver(work, process);
    }
    if (process != instance->process || instance->placement != PLACEMENT_HERE)
        return;
    if (process->proof.pending)
        continue_proof(work, process);
    if (process->proof.pending)
        instance->placement = placement_state_step(instance->placement, PLACEMENT_ON_RENEW);
}

void reload_update_pair(struct work *work, struct process *process)
{
    bool keeps_running = process->rendering.generation == process->machine.run_generation;

    if (keeps_running && reload_awaits_hook(work, process) && !passes_check(work, process))
        return;
    process->commit_number = work->core->desired_number;
    environment_deliver(work, process);
}

void reload_clear_backoff(struct work *work)
{
    const struct desired *desired = work->core->desired;
    bool rolled_back = commits_find_failed(work->commits) != NULL;

    for (size_t i = 0; desired != NULL && i < work->instance_count; i++) {
        struct instance *instance = work->instances[i];
        const struct desired_workload *old = instance->workload;
        const struct desired_workload *w =
            old != NULL ? desired_workload(desired, old->name) : NULL;

        /* After a rollback, also a workload that failed only because another one was down. */
        if (w == NULL || w->cron || (!rolled_back && w->digest == old->digest))
            continue;
        supervise_clear_backoff(&instance->process->machine, work->core->now);
        if (instance->next != NULL) {
            supervise_clear_backoff(&instance->next->machine, work->core->now);
            instance->next->relapsed = false;
        }
    }
}
