/* Handles the executor's reports about a process: its start, its end, and warnings. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/work/one_off.h"
#include "agent/core/work/release/release.h"
#include "agent/core/work/trial/serving.h"
#include "agent/core/work/trial/trial.h"

static struct process *find_or_warn(struct work *work, enum node_event_type type,
                                    const struct node_event_instance *event, const char *what)
{
    const char *name = event->instance;
    struct process *process = process_find(work, name);

    if (process == NULL && !release_take_event(work, type, event) &&
        !one_off_take_event(work, type, event))
        outbox_app_event(work->outbox, EFFECT_WARNING, name,
                         "%s %s, but this node does not know that instance; ignored", name, what);
    return process;
}

void work_started(struct work *work, const struct node_event_instance *event)
{
    struct process *process = find_or_warn(work, NODE_STARTED, event, "has started");
    struct supervise_event step = {.type = SUPERVISE_STARTED, .pid = event->pid};

    if (process == NULL)
        return;
    process->port_count = event->port_count;
    memcpy(process->ports, event->ports, sizeof process->ports);
    process->probe_port = event->probe_port;
    work->endpoints_number += process->port_count > 0;
    concern_mark(work, process->instance->workload);
    process_step(work, process, &step);
    ports_check(work, process);
}

static void describe_exit(struct process *process, const struct node_event_instance *event)
{
    const char *more = event->reason != NULL ? event->reason : "";

    switch (event->exit.kind) {
    case SUPERVISE_EXIT_CODE:
        if (event->quotes_error)
            process_set_reason(process, REASON_OTHER, "failed: %s", more);
        else
            process_set_reason(process, REASON_OTHER, "exited with code %d%s%s", event->exit.value,
                               more[0] != '\0' ? " " : "", more);
        break;
    case SUPERVISE_EXIT_SIGNAL:
        process_set_reason(process, REASON_OTHER, "was killed by signal %d (%s)%s%s",
                           event->exit.value, strsignal(event->exit.value),
                           more[0] != '\0' ? " " : "", more);
        break;
    case SUPERVISE_EXIT_FAILED:
        process_set_reason(process, REASON_OTHER, "could not be started: %.137s",
                           event->reason != NULL ? event->reason : strerror(event->exit.value));
        break;
    case SUPERVISE_EXIT_LEASE:
        process_set_reason(process, REASON_OTHER, "was stopped because its lease expired");
        break;
    default:
        process_set_reason(process, REASON_OTHER, "%s",
                           more[0] != '\0' ? more : "exited with an unknown status");
        break;
    }
}

void work_exited(struct work *work, const struct node_event_instance *event)
{
    struct process *process = find_or_warn(work, NODE_EXITED, event, "has ended");
    struct supervise_event step = {.type = event->exit.kind == SUPERVISE_EXIT_FAILED
                                               ? SUPERVISE_START_FAILED
                                               : SUPERVISE_EXITED,
                                   .exit = event->exit,
                                   .starved = event->starved};
    bool has_succeeded = event->exit.kind == SUPERVISE_EXIT_CODE && event->exit.value == 0;
    bool has_cause = event->reason != NULL && !event->quotes_error;
    bool expected;

    if (process == NULL)
        return;
    expected = !has_cause && (process->machine.state == SUPERVISE_STOPPING || has_succeeded);
    concern_mark(work, process->instance->workload);
    describe_exit(process, event);
    trial_exited(work, process, &event->exit);
    serving_exited(work, process, event);
    if (event->port_in_use)
        handover_stop_first(work, process, "does not listen on $PORT");
    else if (event->exit.kind == SUPERVISE_EXIT_FAILED && event->exit.value == EBUSY)
        handover_stop_first(work, process, "has data beside its code");
    process->note[0] = '\0';
    process->outside[0] = '\0';
    snprintf(process->before, sizeof process->before, "%s", expected ? "" : process->reason);
    process->before_generation = process->machine.run_generation;
    if (!expected || process->instance->workload == NULL || !process->instance->workload->cron)
        outbox_app_event(work->outbox, expected ? EFFECT_INFO : EFFECT_WARNING,
                         process->instance->name, "%s %s", process->instance->name,
                         process->reason);
    /* A start that the previous agentd began can fail while this one waits to start it. */
    if (step.type != SUPERVISE_START_FAILED || supervise_alive(&process->machine))
        process_step(work, process, &step);
    else
        process_publish(work, process);
    runs_exited(work, process->instance,
                event->exit.kind == SUPERVISE_EXIT_LOST ? -1 : process_exit_code(&event->exit));
}

void work_note(struct work *work, const struct node_event_instance *event)
{
    struct process *process = process_find(work, event->instance);
    const char *note = event->reason != NULL ? event->reason : "";

    if (process == NULL || !supervise_alive(&process->machine))
        return;
    if (note[0] != '\0' && (process->note[0] == '\0' || event->starved))
        outbox_app_event(work->outbox, EFFECT_WARNING, process->instance->name, "%s: %s",
                         process->instance->name, note);
    snprintf(process->note, sizeof process->note, "%s", note);
    process_publish(work, process);
}
