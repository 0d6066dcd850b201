/* The process of a pair's copy. The pair's machine decides when it starts and stops; supervision
 * only adds its back-off. */
#include <stdio.h>

#include "agent/core/work/pairs.h"

#define TAG_MASK UINT64_C(0xffffffff)

uint64_t pair_tag_generation(const struct work *work, const struct desired_workload *w,
                             uint64_t generation)
{
    const struct pair_copy *copy = w->pair != NULL ? pairs_find(work, w) : NULL;

    if (copy == NULL || copy->machine.mark.copy == 0)
        return generation;
    return (generation & ~TAG_MASK) | (copy->machine.mark.copy & TAG_MASK);
}

void pair_mark_outdated(struct process *process)
{
    process->machine.run_generation =
        (~process->rendering.generation & ~TAG_MASK) | (process->machine.run_generation & TAG_MASK);
}

static enum pair_process classify_process(const struct process *process, uint64_t copy)
{
    const struct supervise *machine = &process->machine;

    if (!supervise_alive(machine))
        return PAIR_PROCESS_NONE;
    if (((machine->run_generation ^ copy) & TAG_MASK) != 0)
        return PAIR_PROCESS_FOREIGN;
    if (machine->state == SUPERVISE_STARTING)
        return PAIR_PROCESS_STARTING;
    if (machine->state == SUPERVISE_STOPPING)
        return PAIR_PROCESS_STOPPING;
    return process_counts(process) ? PAIR_PROCESS_READY : PAIR_PROCESS_UNREADY;
}

/* Whether an address has changed under @process, or a required mount is gone. */
static bool has_lost_ground(const struct work *work, const struct process *process)
{
    return process->stranded || prerequisites_are_lost(work, process->judge);
}

void pair_view_process(const struct work *work, const struct pair_copy *copy,
                       struct pair_view *view)
{
    const struct instance *instance = instance_find(work, copy->instance);
    const struct process *process = instance != NULL ? instance->process : NULL;
    const struct supervise_exit *exit;

    if (process == NULL)
        return;
    exit = &process->machine.last_exit;
    view->process = classify_process(process, copy->machine.mark.copy);
    /* The second process is that of a single workload, whose hand-over is still under way. */
    if (instance->next != NULL ||
        (view->process != PAIR_PROCESS_NONE && has_lost_ground(work, process)))
        view->process = PAIR_PROCESS_FOREIGN;
    view->run = process->machine.starts;
    view->exited_ok = exit->kind == SUPERVISE_EXIT_CODE && exit->value == 0;
    view->outdated =
        view->process != PAIR_PROCESS_NONE && process->rendered == work->core->desired &&
        ((process->machine.run_generation ^ process->rendering.generation) & ~TAG_MASK) != 0;
    if (process->rendered == work->core->desired && instance->workload != NULL)
        view->document = (uint32_t)instance->workload->generation;
    view->has_hooks = process->judge != NULL && process->judge->pair != NULL;
    view->port = process->port_count > 0 ? process->ports[0].port : 0;
}

bool pair_awaits_standby(const struct work *work, const struct instance *instance)
{
    const struct pair_copy *copy = pairs_find(work, instance->workload);

    return copy != NULL && copy->machine.wants.serves &&
           instance->process->machine.run_generation != instance->process->rendering.generation;
}

static void describe_wait(const struct work *work, const struct pair *m, struct process *process)
{
    const char *partner = flock_name(work->flock, m->peer.node);

    if (m->mark.role == PAIR_ROLE_NONE || m->storing)
        process_set_reason(process, REASON_WAITS, "waits for its role in the pair");
    else if (m->state == PAIR_WAITING || m->state == PAIR_SPLIT)
        process_set_reason(process, REASON_WAITS, "this copy may be stale: see agentctl status");
    else if (m->mark.role != PAIR_ROLE_SOLE)
        process_set_reason(process, REASON_WAITS, "waits for %.63s", partner);
}

/* A live process keeps its generation, because only the pair's machine may replace it (R1). */
static uint64_t choose_generation(const struct process *process, bool alive, bool allowed)
{
    if (alive)
        return process->machine.run_generation;
    return allowed ? process->rendering.generation : process->instance->workload->generation;
}

void pair_drive_process(struct work *work, const struct pair_copy *copy, struct process *process,
                        bool allowed)
{
    const struct pair *m = &copy->machine;
    const struct supervise *machine = &process->machine;
    bool alive = supervise_alive(machine);
    bool wants_start = m->wants.runs && m->wants.may_start;
    bool may_start = wants_start && allowed && !alive;

    if (machine->permitted && !may_start)
        process_step(work, process, &(struct supervise_event){.type = SUPERVISE_FORBID});
    if (m->wants.runs) {
        instance_want(work, process, choose_generation(process, alive, allowed));
    } else if (machine->wanted || machine->state == SUPERVISE_RUNNING) {
        process->wished = 0;
        process_step(work, process, &(struct supervise_event){.type = SUPERVISE_WANT_STOP});
    }
    if (may_start && !machine->permitted)
        process_step(work, process, &(struct supervise_event){.type = SUPERVISE_PERMIT});
    if (supervise_alive(machine) && machine->permitted) /* each start needs a new decision */
        process_step(work, process, &(struct supervise_event){.type = SUPERVISE_FORBID});
    if (!supervise_alive(machine) && !m->wants.may_start && machine->state != SUPERVISE_BACKOFF)
        describe_wait(work, m, process);
}

void pair_fill_start(const struct work *work, const struct process *process,
                     struct effect_start *start)
{
    const struct pair_copy *copy = pairs_find(work, process->instance->workload);
    const struct peer *primary;

    if (copy == NULL || start->workload->pair == NULL)
        return;
    start->pair.copy = copy->machine.mark.copy;
    start->folder = copy->machine.mark.folder;
    if (copy->machine.mark.role != PAIR_ROLE_STANDBY)
        return;
    primary = flock_find(work->flock, copy->machine.mark.partner);
    start->folder = 0; /* "follow" fills a folder that was emptied */
    start->pair.standby = true;
    start->pair.clean = copy->machine.mark.clean;
    if (primary != NULL)
        start->pair.primary = primary->head.addr;
    start->pair.primary.port = copy->machine.peer.said.port;
}
