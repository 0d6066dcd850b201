/* Reports drift of the workloads on this node. The code that detects drift also corrects it. */
#include <stdio.h>
#include <string.h>

#include "agent/core/work/work.h"

#define SUBJECT_MAX (INSTANCE_MAX + 8)

/* The workload that @instance belongs to, or that its name suggests; NULL: none. */
static const struct desired_workload *find_workload(const struct work *work,
                                                    const struct instance *instance)
{
    char name[INSTANCE_MAX];
    char *dot;

    if (instance->workload != NULL)
        return instance->workload;
    snprintf(name, sizeof name, "%s", instance->name);
    dot = strrchr(name, '.');
    if (dot != NULL)
        *dot = '\0';
    return desired_workload(work->core->desired, name);
}

static const char *find_app(const struct work *work, const struct instance *instance)
{
    const struct desired_workload *w = find_workload(work, instance);

    return w != NULL ? w->app : "";
}

bool drift_leaves_extra(const struct work *work, const struct instance *instance)
{
    return instance->placement == PLACEMENT_UNMANAGED &&
           supervise_alive(&instance->process->machine) &&
           commits_drift(work->commits, find_app(work, instance)) != DESIRED_DRIFT_CORRECT;
}

void work_drift(struct work *work, const struct node_event_drift *event)
{
    struct process *process = process_find(work, event->instance);

    if (process == NULL || process->instance->workload == NULL)
        return;
    if (process->differ != (event->differs && event->left))
        concern_mark(work, process->instance->workload);
    process->differ = event->differs && event->left;
    if (!event->differs || event->left)
        return;
    outbox_app_event(work->outbox, EFFECT_WARNING, event->instance,
                     "the files of %s were edited; they were restored from the repository",
                     event->instance);
}

static enum drift_kind classify_drift(const struct work *work, const struct instance *instance)
{
    const struct process *process = instance->process;

    if (drift_leaves_extra(work, instance))
        return DRIFT_EXTRA;
    if (!placement_is_here(instance->placement))
        return DRIFT_NONE;
    if (supervise_left(&process->machine))
        return DRIFT_KILLED;
    return process->differ && supervise_alive(&process->machine) ? DRIFT_FILES : DRIFT_NONE;
}

void drift_forget(struct work *work, struct instance *instance)
{
    char subject[SUBJECT_MAX];

    snprintf(subject, sizeof subject, "app/%s", instance->name);
    commits_show_drift(work->commits, subject, "", DRIFT_NONE, &instance->drift);
}

void work_show_drift(struct work *work)
{
    char subject[SUBJECT_MAX];

    for (size_t i = 0; i < work->instance_count; i++) {
        struct instance *instance = work->instances[i];
        enum drift_kind kind = classify_drift(work, instance);

        if (kind != DRIFT_NONE &&
            commits_drift(work->commits, find_app(work, instance)) != DESIRED_DRIFT_WARN)
            kind = DRIFT_NONE;
        if (kind == instance->drift)
            continue;
        snprintf(subject, sizeof subject, "app/%s", instance->name);
        commits_show_drift(work->commits, subject, find_app(work, instance), kind,
                           &instance->drift);
    }
}
