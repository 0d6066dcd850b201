/* Returns a process to a declared port that was in use when it started. Meanwhile it listens on
 * another port, which only the reverse proxy knows. Once the declared port has been free for a
 * while, the process is replaced as for a new version: by hand-over, or in its rollout slot.
 *
 * Also checks that the incoming process of a hand-over listens before it takes over. */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/work/work.h"

#define CHECK_MS 5000 /* interval between checks */
#define FREE_CHECKS 3 /* consecutive checks must find it free: its user may only be restarting */
#define LISTEN_MS 100 /* interval between checks whether an incoming process listens */

static_assert(VALUE_PORTS_MAX <= 32, "each port has a bit in process.listens");

/* The first declared port that @process did not get; 0: it has them all. */
static uint16_t find_missing_port(const struct process *process)
{
    const struct desired_workload *w = process->instance->workload;

    for (size_t i = 0; w != NULL && !w->cron && w->pair == NULL && i < w->port_count; i++)
        for (uint8_t k = 0; k < process->port_count; k++)
            if (w->ports[i].port != 0 && w->ports[i].port != process->ports[k].port &&
                strcmp(w->ports[i].name, process->ports[k].name) == 0)
                return w->ports[i].port;
    return 0;
}

bool process_has_port(const struct process *process, uint16_t port)
{
    for (uint8_t i = 0; process != NULL && i < process->port_count; i++)
        if (process->ports[i].port == port)
            return true;
    return false;
}

/* Whether another local instance has @port, even while restarting, or returns to it first. */
static bool is_reserved(const struct work *work, const struct process *process, uint16_t port)
{
    for (size_t i = 0; i < work->instance_count; i++) {
        const struct instance *other = work->instances[i];

        if (other == process->instance)
            continue;
        if (process_has_port(other->process, port) || process_has_port(other->next, port))
            return true;
        if (find_missing_port(other->process) == port && strcmp(other->name, process->name) < 0)
            return true;
    }
    return false;
}

static void ask(struct work *work, const struct process *process, uint16_t port)
{
    outbox_add(work->outbox, EFFECT_PORT)->port =
        (struct effect_port){process->name, process->instance->workload, port};
}

/* A return to the port that was under way is called off. */
static void note_taken(struct work *work, struct process *process)
{
    if (ports_return(process))
        concern_mark(work, process->instance->workload);
    process->port_free = 0;
}

/* Checks a missing port periodically, unless the app is suspended. */
void ports_check(struct work *work, struct process *process)
{
    uint16_t port = find_missing_port(process);
    const struct desired_workload *w = process->instance->workload;

    process->port_at = MONO_NEVER;
    if (!supervise_alive(&process->machine) || process->dismissed || (w != NULL && port == 0))
        return;
    process->port_at = mono_add(work->core->now, CHECK_MS);
    if (w == NULL || process != process->instance->process ||
        commits_suspended(work->commits, w->app) != NULL || is_reserved(work, process, port)) {
        note_taken(work, process);
        return;
    }
    /* The process that replaces this one may have the port already. */
    if (!process_has_port(process->instance->next, port))
        ask(work, process, port);
}

void ports_released(struct work *work, struct instance *instance, const struct process *ended)
{
    uint16_t port = find_missing_port(instance->process);

    if (port == 0 || !ended->spare || !process_has_port(ended, port))
        return;
    instance->process->port_free = FREE_CHECKS - 1; /* its user is known to be gone for good */
    ports_check(work, instance->process);
}

bool ports_next_listens(struct work *work, struct instance *instance)
{
    const struct process *old = instance->process;
    const struct process *next = instance->next;
    bool is_due = mono_reached(work->core->now, instance->listen_at);
    bool listens = true;

    for (uint8_t i = 0; i < next->port_count; i++)
        for (uint8_t k = 0; k < old->port_count; k++) {
            if (strcmp(next->ports[i].name, old->ports[k].name) != 0 ||
                (next->listens >> i & 1) != 0 || (old->silent >> k & 1) != 0)
                continue;
            listens = false;
            if (is_due)
                ask(work, next, next->ports[i].port);
            if (is_due && (old->listens >> k & 1) == 0)
                ask(work, old, old->ports[k].port);
        }
    if (listens)
        return true;
    if (is_due)
        instance->listen_at = mono_add(work->core->now, LISTEN_MS);
    (void)instance_reached(work, instance, instance->listen_at);
    return false;
}

/* Takes the answer about a port that @process has itself. */
static void note_listening(struct work *work, struct process *process,
                           const struct node_event_port *event)
{
    bool is_incoming = process == process->instance->next;

    for (uint8_t i = 0; i < process->port_count; i++) {
        if (process->ports[i].port != event->port)
            continue;
        process->loopback = (process->loopback & ~(1u << i)) | (uint32_t)event->loopback << i;
        process->listens |= (uint32_t)!event->free << i;
        process->silent = (process->silent & ~(1u << i)) | (uint32_t)(event->free && !is_incoming)
                                                               << i;
    }
    if (is_incoming && event->free && process->machine.state == SUPERVISE_READY)
        process_set_reason(process, REASON_WAITS,
                           "does not listen on port %u, which it was given in $PORT",
                           (unsigned)event->port);
    else
        concern_mark(work, process->instance->workload);
    process_publish(work, process);
}

void work_port(struct work *work, const struct node_event_port *event)
{
    struct process *process = process_find(work, event->instance);

    if (process == NULL || process->instance->workload == NULL)
        return;
    if (process_has_port(process, event->port)) {
        note_listening(work, process, event);
        return;
    }
    if (!event->free || find_missing_port(process) != event->port) {
        note_taken(work, process);
        return;
    }
    if (process->port_free >= FREE_CHECKS)
        return;
    if (++process->port_free < FREE_CHECKS)
        return;
    outbox_app_event(work->outbox, EFFECT_INFO, process->instance->name,
                     "%s moves back to port %u, which is free now", process->instance->name,
                     (unsigned)event->port);
    concern_mark(work, process->instance->workload);
}

bool ports_return(const struct process *process)
{
    return process->port_free >= FREE_CHECKS && supervise_alive(&process->machine);
}
