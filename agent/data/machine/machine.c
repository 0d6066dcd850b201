/* The machine's timer, and what all its parts ask of the node and of io.h. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/data/machine/inside.h"
#include "proto/base/list.h"

/* ---- the node ---- */

struct status *data_status(const struct data_machine *machine)
{
    struct status *status;

    return node_status(machine->node, data_now(machine), data_wall(machine), &status) == ERR_NONE
               ? status
               : NULL;
}

const struct data_claim *data_kept_claim(const struct node *node, const char *instance)
{
    const struct data_claim *claim = node_claim(node, instance);

    return claim != NULL && (claim->state == DATA_KEPT || claim->state == DATA_RENAMED) ? claim
                                                                                        : NULL;
}

uint32_t data_epoch(const struct node *node, const char *instance)
{
    const struct data_claim *claim = data_kept_claim(node, instance);

    return claim != NULL ? claim->epoch : 0;
}

const struct desired_workload *data_owning_workload(const struct node *node, const char *instance)
{
    const struct desired *desired = node_desired(node);
    const struct desired_workload *workload;
    char name[NODE_NAME_MAX + 1];
    uint32_t replica;

    if (desired == NULL || !data_instance_parse(instance, name, &replica))
        return NULL;
    workload = desired_workload(desired, name);
    return workload != NULL && (replica < workload->replicas || workload->replicas == 0) ? workload
                                                                                         : NULL;
}

int data_find_node(const struct data_machine *machine, const char *name, node_id *id,
                   struct err *err)
{
    struct status *status = data_status(machine);
    int rc = err_set(err, ERR_NOTFOUND, "there is no node %.64s. See agentctl members", name);

    if (status == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    for (size_t i = 0; i < status->node_count && rc != ERR_NONE; i++) {
        const struct status_node *node = &status->nodes[i];
        if (strcmp(node->name, name) != 0)
            continue;
        *id = node->id;
        rc = node->self || status_is_present(node)
                 ? ERR_NONE
                 : err_set(err, ERR_UNREACHABLE, "%s does not answer", name);
    }
    status_free(status);
    return rc;
}

int data_check_root(const struct data_machine *machine, const char *name, struct err *err)
{
    const char *relocating = machine->relocating != NULL ? machine->relocating : "";

    return copy_check_relocation(machine->name, relocating, name, err);
}

void data_set_held(const struct data_machine *machine, const char *instance, bool on)
{
    struct node_event event = {.type = NODE_HOLD, .hold.on = on};

    snprintf(event.hold.instance, sizeof event.hold.instance, "%s", instance);
    machine->io->submit(machine->context, &event);
}

bool data_is_ready(const struct data_machine *machine, const char *instance, node_id node)
{
    struct status *status = data_status(machine);
    bool ready = false;

    for (size_t i = 0; status != NULL && i < status->instance_count; i++)
        if (node_id_equal(status->instances[i].node, node) &&
            strcmp(status->instances[i].name, instance) == 0)
            ready = status->instances[i].value.state == VALUE_READY ||
                    status->instances[i].value.state == VALUE_COMPLETED;
    status_free(status);
    return ready;
}

void data_report(const struct data_machine *machine, enum effect_severity severity,
                 const char *subject, const char *format, ...)
{
    char text[EFFECT_TEXT_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    machine->io->report(machine->context, severity, subject, text);
}

/* ---- time ---- */

mono_t data_now(const struct data_machine *machine)
{
    return machine->io->now(machine->context);
}

int64_t data_wall(const struct data_machine *machine)
{
    return machine->io->wall(machine->context);
}

void data_wake(struct data_machine *machine, int64_t ms)
{
    mono_t at = mono_add(data_now(machine), ms);

    if (*machine->stopping || (machine->is_ticking && mono_reached(at, machine->tick_at)))
        return;
    machine->is_ticking = true;
    machine->tick_at = at;
    machine->io->wake(machine->context, ms);
}

void data_machine_wake(struct data_machine *machine)
{
    if (machine->io != NULL) /* else the agent is still starting, and its first check follows */
        data_wake(machine, 0);
}

void data_machine_tick(struct data_machine *machine)
{
    bool has_work = false;

    machine->is_ticking = false;
    if (*machine->stopping)
        return;
    for (struct data_job *job = machine->jobs; job != NULL; job = job->next) {
        data_job_tick(job);
        has_work = undo_watch(job) || has_work || job->operation.step != OPERATION_DONE;
        if (data_job_is_urgent(job))
            data_wake(machine, DATA_QUICK_TICK_MS);
    }
    has_work = data_holds_expire(machine) || has_work;
    backups_check(machine);
    currents_check(machine);
    if (has_work)
        data_wake(machine, DATA_TICK_MS);
}

void data_machine_check(struct data_machine *machine)
{
    if (*machine->stopping)
        return;
    backups_check(machine);
    currents_check(machine);
    data_hand_back(machine);
}

void data_machine_free(struct data_machine *machine)
{
    list_free((void *)&machine->jobs, offsetof(struct data_job, next));
    holds_free(machine);
    backups_free(machine);
    currents_free(machine);
}
