/* The record that each instance publishes. */
#include <stdio.h>
#include <string.h>

#include "agent/core/flock/waits.h"
#include "agent/core/work/trial/page_search.h"
#include "agent/core/work/trial/trial.h"
#include "proto/base/shorten.h"

static uint8_t map_state(const struct work *work, const struct process *process)
{
    static const uint8_t shown[SUPERVISE_STATES] = {
        [SUPERVISE_STOPPED] = VALUE_WAITING,     [SUPERVISE_WAITING] = VALUE_WAITING,
        [SUPERVISE_STARTING] = VALUE_STARTING,   [SUPERVISE_RUNNING] = VALUE_RUNNING,
        [SUPERVISE_READY] = VALUE_READY,         [SUPERVISE_STOPPING] = VALUE_STOPPING,
        [SUPERVISE_BACKOFF] = VALUE_BACKOFF,     [SUPERVISE_FAILED] = VALUE_FAILED,
        [SUPERVISE_COMPLETED] = VALUE_COMPLETED,
    };
    const struct supervise_exit *exit = &process->machine.last_exit;

    if (process->stranded && process->machine.state == SUPERVISE_READY)
        return VALUE_RUNNING;
    if (draining_serves(work, process))
        return VALUE_READY;
    if (process->machine.state == SUPERVISE_COMPLETED &&
        (exit->kind != SUPERVISE_EXIT_CODE || exit->value != 0))
        return VALUE_FAILED;
    if (process_counts(process) && process->instance->placement != PLACEMENT_UNMANAGED)
        return VALUE_READY;
    return shown[process->machine.state];
}

void process_set_reason(struct process *process, enum reason_code code, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    shorten_vformat(process->reason, sizeof process->reason, format, args);
    va_end(args);
    process->reason_code = code;
}

bool process_has_reason(const struct process *process, enum reason_code code)
{
    return process->reason[0] != '\0' && process->reason_code == code;
}

static enum value_wait find_wait(const struct work *work, const struct instance *instance)
{
    const struct desired_workload *w = instance->workload;
    bool waits = process_has_reason(instance_newest(instance), REASON_WAITS) ||
                 process_has_reason(instance->process, REASON_NO_MAJORITY);

    if (takeover_is_prepared(work, instance))
        return VALUE_WAIT_PREPARED;
    if (w == NULL || !waits)
        return VALUE_WAIT_NONE;
    if (prerequisites_awaits_packages(work, w))
        return VALUE_WAIT_PACKAGES;
    return w->cron ? VALUE_WAIT_OTHER : VALUE_WAIT_NONE;
}

/* Picks the most important message about @process. */
static void format_reason(const struct process *process, char text[VALUE_REASON_MAX])
{
    if (process->reason[0] != '\0')
        snprintf(text, VALUE_REASON_MAX, "%s", process->reason);
    else if (process->instance->next_reason[0] != '\0')
        shorten_format(text, VALUE_REASON_MAX, "its next version: %s",
                       process->instance->next_reason);
    else if (process->stranded)
        snprintf(text, VALUE_REASON_MAX, "was started with an address that has changed");
    else if (process->note[0] != '\0')
        snprintf(text, VALUE_REASON_MAX, "%s", process->note);
    else if (process->outside[0] != '\0')
        snprintf(text, VALUE_REASON_MAX, "%s", process->outside);
    else if (process->before[0] != '\0' && supervise_alive(&process->machine) &&
             process->before_generation == process->machine.run_generation)
        snprintf(text, VALUE_REASON_MAX, "last run %.*s", VALUE_REASON_MAX - 10, process->before);
    else
        trial_describe(process->instance, text);
}

/* A process that starts shows the last exit only if that was a failure of its own version. After a
 * rollback or a restart, the exit of the process before it would make it look as if it crashed. */
static int32_t find_exit_code(const struct process *process, uint8_t state)
{
    const struct desired_workload *w = process->instance->workload;
    bool is_starting = state == VALUE_STARTING || state == VALUE_RUNNING;
    bool is_first_attempt = is_starting && process->machine.failures == 0 && w != NULL && !w->cron;

    return is_first_attempt ? -1 : process_exit_code(&process->machine.last_exit);
}

/* Whether the reverse proxy or the network rules can tell the two records apart. */
static bool changes_endpoints(const struct value_instance *a, const struct value_instance *b)
{
    bool has_ports = a->port_count > 0 || b->port_count > 0;
    bool has_same_page = strcmp(a->ports[0].name, b->ports[0].name) == 0;

    return has_ports && (a->state != b->state || a->pid != b->pid || !has_same_page);
}

void instance_publish(struct work *work, struct instance *instance)
{
    const struct process *process = instance->process;
    struct value_instance value = {.state = map_state(work, process)};
    bool was_outdated = instance->is_outdated;
    char key[RECORD_KEY_MAX];

    if (value.state != instance->published.state)
        instance->since = work->core->wall;
    value.generation = process->machine.run_generation;
    value.pid = (uint32_t)process->machine.pid;
    /* Cron runs do not count as restarts. */
    if (instance->workload == NULL || !instance->workload->cron)
        value.restarts = (uint32_t)process->machine.restarts;
    value.since = instance->since;
    value.exit_code = find_exit_code(process, value.state);
    value.port_count = process->port_count;
    memcpy(value.ports, process->ports, sizeof value.ports);
    page_search_order_ports(process, &value);
    format_reason(process, value.reason);
    work->endpoints_number += changes_endpoints(&instance->published, &value);
    if (value.reason[0] == '\0' && !instance->unprovided && trial_is_stalled(work, instance))
        snprintf(value.reason, sizeof value.reason, TRIAL_UNRENDERED_TEXT);
    instance->published = value;
    snprintf(key, sizeof key, "instance/%.100s", instance->name);
    /* In this order, no peer takes an old version for the new one. */
    instance->is_outdated = process->reason[0] == '\0' && (instance->next_reason[0] != '\0' ||
                                                           trial_describe_next(instance) != NULL);
    instance->is_outdated |= reload_awaits_hook(work, process) || trial_is_stalled(work, instance);
    if (instance->is_outdated && !was_outdated)
        outdated_publish(work);
    waits_set(work->flock, instance->name, find_wait(work, instance));
    flock_publish_value(work->flock, key, &value_instance_codec, &value);
    if (was_outdated && !instance->is_outdated)
        outdated_publish(work);
}

void process_publish(struct work *work, struct process *process)
{
    struct instance *instance = process->instance;
    uint8_t state = map_state(work, process);

    if (state != process->shown) {
        process->shown = state;
        work->processes_number++;
        if (state == VALUE_READY)
            file_rollback_note_ready(work, instance);
        work->endpoints_number += process->port_count > 0;
        if (process->machine.state == SUPERVISE_READY || state == VALUE_STARTING)
            process->reason[0] = '\0';
        if (process == instance->process)
            instance->next_reason[0] = '\0';
        concern_mark(work, instance->workload);
    }
    if (process == instance->next) { /* it is published only after it has taken over */
        if (!handover_under_way(instance) || process->reason[0] == '\0')
            return;
        memcpy(instance->next_reason, process->reason, sizeof instance->next_reason);
        instance->process->reason[0] = '\0';
    }
    instance_publish(work, instance);
}
