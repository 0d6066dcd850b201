#include "agent/core/work/trial/writes.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/trouble_subjects.h"
#include "proto/record/value_finding.h"

void writes_take_probe(struct work *work, const struct process *process,
                       const struct node_event_probe *event)
{
    const struct instance *instance = process->instance;
    char subject[RECORD_KEY_MAX];
    struct problem problem = {0};

    if (process != instance->process || instance->workload == NULL)
        return;
    if (event->success || !health_refuses_writes(&process->health)) {
        writes_end_reports(work);
        return;
    }
    snprintf(subject, sizeof subject, TROUBLE_WRITES "%s", instance->name);
    problem_describe(&problem, "%s takes no writes: %s", instance->workload->name,
                     event->reason != NULL ? event->reason : "its writeProbe fails");
    flock_problem(work->flock, subject, &problem);
}

static bool find_ended(const struct work *work, char subject[RECORD_KEY_MAX])
{
    struct records_walk walk = records_walk(work->flock->records, work->core->config.self,
                                            VALUE_TROUBLE_KEY TROUBLE_WRITES);

    while (records_next(&walk)) {
        const struct instance *instance = instance_find(work, walk.record.key + walk.prefix_len);

        if (instance == NULL || !health_refuses_writes(&instance->process->health)) {
            snprintf(subject, RECORD_KEY_MAX, "%s", walk.record.key + strlen(VALUE_TROUBLE_KEY));
            return true;
        }
    }
    return false;
}

void writes_end_reports(struct work *work)
{
    size_t left = records_count(work->flock->records, work->core->config.self,
                                VALUE_TROUBLE_KEY TROUBLE_WRITES);
    char subject[RECORD_KEY_MAX];

    /* The records must not change during a walk, so each one takes a new walk. */
    while (left-- > 0 && find_ended(work, subject))
        flock_problem(work->flock, subject, &(struct problem){0});
}
