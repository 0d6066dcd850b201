/* Hand-over: the next process of an instance is ready before the old one stops.
 *
 * The new version starts as a second process of the same instance (its name plus '_'). Once ready,
 * it takes over the instance's record. A version that never becomes ready changes nothing.
 *
 * With handOver, both processes accept on the same sockets, so the old one is stopped at once. With
 * the order StartFirst, the new one has other ports, and the reverse proxies follow the record. The
 * old one then stays as a spare for a while, and serves again if the new one fails.
 * docs/design/updates.md has the rules. */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/work/work.h"

#define SPARE_CHECK_MS 250 /* interval between checks whether the spare is still needed */

/* Swaps the two processes of an instance. Its name and record stay the same. */
static void swap_processes(struct work *work, struct instance *instance)
{
    struct process *former = instance->process;

    instance->process = instance->next;
    instance->process->spare = false;
    instance->next = former;
    instance->next_reason[0] = '\0';
    concern_mark(work, instance->workload);
    instance_publish(work, instance);
}

static struct process *add_next(struct work *work, struct instance *instance)
{
    const char *name = instance->name;
    char other[INSTANCE_MAX];

    assert(instance->next == NULL);
    if (strcmp(instance->process->name, name) == 0) {
        snprintf(other, sizeof other, "%.*s_", INSTANCE_MAX - 2, name);
        name = other;
    }
    instance->next = process_create(work, instance, name);
    if (instance->next != NULL && instance->workload != NULL)
        process_bind_probes(work, instance->next);
    return instance->next;
}

bool handover_under_way(const struct instance *instance)
{
    return instance->next != NULL && !instance->next->dismissed && !instance->next->spare;
}

struct process *instance_newest(const struct instance *instance)
{
    return handover_under_way(instance) ? instance->next : instance->process;
}

/* A restarted agent finds the two processes in any order, and does not know whether the younger one
 * had taken over. The older one serves until the younger one has proven ready. */
void handover_found(struct work *work, struct instance *instance,
                    const struct node_event_instance *event)
{
    const struct supervise *first = &instance->process->machine;

    if (add_next(work, instance) == NULL)
        return;
    process_adopt(work, instance->next, event);
    if (!event->stopping && (first->state == SUPERVISE_STOPPING || !supervise_alive(first) ||
                             mono_before(event->started_at, first->started_at)))
        swap_processes(work, instance);
}

/* ---- whether two processes may run ---- */

static bool shares_sockets(const struct instance *instance)
{
    return instance->workload->hand_over && instance->process->probe_port != 0;
}

/* The folder changes its owner with the user, and a singleton's process ends with its lease. */
static bool can_run_beside(const struct desired_workload *old, const struct desired_workload *w)
{
    return old != NULL && !old->singleton && old->pair == NULL && !old->cron &&
           strcmp(old->user != NULL ? old->user : "", w->user != NULL ? w->user : "") == 0;
}

bool handover_starts_first(const struct instance *instance)
{
    const struct desired_workload *w = instance->workload;

    return w->order == DESIRED_ORDER_START_FIRST && can_run_beside(instance->process->judge, w) &&
           instance->ignores_port != w->generation;
}

bool handover_blocks_start(const struct process *process)
{
    const struct instance *instance = process->instance;

    return process == instance->process && instance->next != NULL &&
           supervise_alive(&instance->next->machine) && !instance->workload->hand_over &&
           !handover_starts_first(instance);
}

void handover_stop_first(struct work *work, const struct process *process, const char *why)
{
    struct instance *instance = process->instance;

    if (process != instance->next || !handover_under_way(instance) || instance->workload == NULL ||
        shares_sockets(instance) || process->judge_generation != instance->workload->generation)
        return;
    instance->ignores_port = process->judge_generation;
    concern_mark(work, instance->workload);
    outbox_app_event(work->outbox, EFFECT_WARNING, instance->name,
                     "%s %s, so its old version is stopped first", instance->name, why);
}

/* ---- taking over ---- */

/* Whether the second process may take over: it has the desired generation and is ready. */
static bool is_next_ready(struct work *work, struct instance *instance)
{
    const struct process *next = instance->next;

    if (next->machine.state != SUPERVISE_READY || next->stranded || next->wished == 0 ||
        next->machine.run_generation != next->wished || next->rendered != work->core->desired ||
        next->machine.run_generation != next->rendering.generation)
        return false;
    if (shares_sockets(instance))
        return true;
    if (next->relapsed &&
        !instance_reached(work, instance, mono_add(next->machine.since, WORK_PROVE_AGAIN_MS)))
        return false;
    return ports_next_listens(work, instance);
}

static void take_over(struct work *work, struct instance *instance)
{
    struct process *old = instance->process;
    bool keep = !shares_sockets(instance) && process_counts(old);

    if (supervise_alive(&old->machine))
        outbox_app_event(work->outbox, EFFECT_INFO, instance->name,
                         "%s was handed over to its next version", instance->name);
    instance->next->relapsed = false;
    if (process_counts(instance->next))
        instance->next->reason[0] = '\0';
    swap_processes(work, instance);
    if (!keep) {
        process_dismiss(work, old);
        return;
    }
    if (old->machine.run_generation == old->rendering.generation) {
        /* It was replaced for another reason than its version, and must not count as current. */
        old->machine.run_generation = ~old->machine.run_generation;
        old->wished = old->machine.run_generation;
    }
    old->spare = true;
    old->spare_since = work->core->now;
    old->reason[0] = '\0';
    process_step(work, old, &(struct supervise_event){.type = SUPERVISE_FORBID});
}

static void cancel(struct work *work, struct instance *instance)
{
    if (handover_under_way(instance))
        process_dismiss(work, instance->next);
    if (instance->next_reason[0] != '\0') {
        instance->next_reason[0] = '\0';
        instance_publish(work, instance);
    }
}

/* An old process that fails a probe in mid-switch is not replaced: it may recover. */
static bool is_wanted(const struct instance *instance, uint64_t generation)
{
    const struct process *process = instance->process;

    return generation != process->machine.run_generation &&
           (shares_sockets(instance) || handover_starts_first(instance)) &&
           (process_counts(process) ||
            (process->stranded && process->machine.state == SUPERVISE_READY) ||
            (process->machine.state == SUPERVISE_RUNNING && handover_under_way(instance)));
}

/* After a rollback the spare has the desired version already. Otherwise it is replaced, but only
 * when the process that serves has lasted for a while. */
static bool may_reuse_spare(const struct work *work, struct instance *instance)
{
    const struct process *spare = instance->next;
    int64_t wait_ms =
        instance->process->machine.policy.probed && !instance->workload->has_dependents
            ? ROLLOUT_STABLE_MS
            : WORK_PROVE_AGAIN_MS;

    return !spare->dismissed &&
           (spare->judge_generation == instance->workload->generation ||
            instance_reached(work, instance, mono_add(spare->spare_since, wait_ms)));
}

bool handover_update(struct work *work, struct instance *instance, uint64_t generation)
{
    bool wanted = is_wanted(instance, generation);
    bool under_way = handover_under_way(instance);

    if (under_way && (supervise_alive(&instance->process->machine)
                          ? wanted && is_next_ready(work, instance)
                          : supervise_alive(&instance->next->machine))) {
        take_over(work, instance);
        return true;
    }
    if (!wanted) {
        cancel(work, instance);
        return false;
    }
    /* A hand-over causes no downtime, but still needs a rollout slot: it uses the resources of an
     * extra replica, and a bad version must not be tried everywhere at once. */
    if (!under_way && !instance->process->stranded && turn_needed(instance->workload) &&
        !turn_come(work, instance)) {
        instance->placement = placement_state_step(instance->placement, PLACEMENT_ON_WAIT);
        return true;
    }
    instance->placement = placement_state_step(instance->placement, PLACEMENT_ON_RENEW);
    if (instance->next == NULL) {
        instance->process->silent = 0;
        if (add_next(work, instance) != NULL)
            concern_mark(work, instance->workload);
    } else if (instance->next->spare && may_reuse_spare(work, instance)) {
        instance->next->spare = false;
        concern_mark(work, instance->workload);
    }
    return true;
}

/* ---- the spare ---- */

bool handover_is_unproven(const struct work *work, const struct instance *instance)
{
    uint64_t serving = instance->process->judge_generation;

    return commits_may_undo(work->commits, instance->workload) ||
           (serving != 0 && serving != instance->workload->generation);
}

static bool is_spare_needed(const struct work *work, const struct instance *instance)
{
    int64_t age = mono_diff(work->core->now, instance->next->spare_since);

    return handover_starts_first(instance) &&
           ((age < WORK_HANDOVER_MS && handover_is_unproven(work, instance)) ||
            (age < WORK_DEPENDENTS_MS && instance->workload->has_dependents));
}

void handover_update_spare(struct work *work, struct instance *instance)
{
    struct process *spare = instance->next;

    assert(spare != NULL && spare->spare && !spare->dismissed);
    if (process_counts(spare) && !process_counts(instance->process) &&
        handover_starts_first(instance)) {
        instance->process->relapsed = true;
        swap_processes(work, instance);
        outbox_app_event(
            work->outbox, EFFECT_WARNING, instance->name,
            "%s is served by its previous version again: the new one is no longer ready",
            instance->name);
    } else if (process_counts(spare) && is_spare_needed(work, instance)) {
        (void)instance_reached(work, instance, mono_add(work->core->now, SPARE_CHECK_MS));
    } else {
        process_dismiss(work, spare);
    }
}
