/* Says what an instance that is not ready is doing. */
#include <stdio.h>

#include "agent/core/work/pairs.h"
#include "agent/core/work/trial/trial.h"

const char *trial_describe_start(const struct process *process)
{
    const struct desired_workload *w = process->instance->workload;

    if (process->machine.state == SUPERVISE_STARTING && w->pre_start.command != NULL)
        return "runs its preStart hook";
    if (process->machine.state == SUPERVISE_STARTING)
        return "is being started";
    if (process->machine.state != SUPERVISE_RUNNING)
        return "";
    if (w->startup.kind != DESIRED_PROBE_NONE && !process->health.started)
        return "waits for its startup probe to pass";
    return w->readiness.kind != DESIRED_PROBE_NONE ? "waits for its readiness probe to pass"
                                                   : "is starting";
}

bool trial_is_stalled(const struct work *work, const struct instance *instance)
{
    const struct process *process = instance->process;
    const struct desired_workload *w = instance->workload;

    if (w == NULL || w->cron || w->pair != NULL || !supervise_alive(&process->machine))
        return false;
    if (process->document == 0 || process->document == w->generation)
        return false;
    return instance->unprovided || process->rendered != work->core->desired;
}

const char *trial_describe_next(const struct instance *instance)
{
    const struct process *newest = instance_newest(instance);

    if (instance->workload == NULL || instance->workload->cron)
        return NULL;
    if (newest != instance->process)
        return trial_describe_start(newest)[0] != '\0' ? trial_describe_start(newest)
                                                       : "is starting";
    if (instance->placement == PLACEMENT_WAITING)
        return "waits for its turn";
    return instance->placement == PLACEMENT_RENEWING &&
                   newest->machine.run_generation != newest->rendering.generation
               ? "waits for an earlier process to stop"
               : NULL;
}

void trial_describe(const struct instance *instance, char text[VALUE_REASON_MAX])
{
    const char *next = trial_describe_next(instance);

    if (next != NULL)
        snprintf(text, VALUE_REASON_MAX, "its next version: %s", next);
    else if (instance->workload != NULL && !instance->workload->cron)
        snprintf(text, VALUE_REASON_MAX, "%s", trial_describe_start(instance->process));
}

const char *trial_describe_standby(const struct work *work, const struct instance *instance,
                                   char text[VALUE_REASON_MAX])
{
    const struct pair_copy *copy = pairs_find(work, instance->workload);
    const struct peer *peer =
        copy != NULL ? flock_find(work->flock, copy->machine.peer.node) : NULL;
    struct value_pair standby;

    if (peer == NULL || !pairs_read(work, peer, copy->workload, &standby) ||
        standby.role != PAIR_ROLE_STANDBY || standby.detail[0] == '\0')
        return "";
    snprintf(text, VALUE_REASON_MAX, "its standby %.140s", standby.detail);
    return text;
}
