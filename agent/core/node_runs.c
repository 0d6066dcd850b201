/* What the API asks about runs of CronWorkloads, and other one-off processes. */
#include <stdlib.h>

#include "agent/core/node_one_off.h"
#include "agent/core/node_parts.h"
#include "agent/core/work/jobs.h"

int node_render(struct node *node, const struct desired_workload *workload, const char *name,
                void (*start)(void *context, const struct effect_start *effect), void *context,
                struct err *err)
{
    return environment_render_once(&node->work, workload, name, start, context, err);
}

int node_place_one_off(const struct node *node, const struct desired *desired,
                       const struct desired_workload *w, struct one_off_place *place,
                       struct err *err)
{
    return one_off_place(&node->work, desired, w, place, err);
}

const char *node_find_one_off_obstacle(const struct node *node, const char *process)
{
    return one_off_find_obstacle(&node->work, process);
}

int node_cron_owner(struct node *node, const char *workload, const char **name, struct err *err)
{
    const struct desired_workload *w = desired_workload(node->desired, workload);
    struct place_node *nodes;
    int *owner;
    int rc = ERR_NONE;

    if (w == NULL || !w->cron)
        return err_set(err, ERR_NOTFOUND, "there is no CronWorkload %s. See agentctl cron",
                       workload);
    if (placement_owners(&node->work, w, &nodes, &owner) != ERR_NONE)
        return err_set(err, ERR_NOMEM, "place %s: %s", workload, err_text(ERR_NOMEM));
    if (owner[0] >= 0)
        *name = flock_name(&node->flock, nodes[owner[0]].id);
    else
        rc = err_set(err, ERR_CONFLICT, "no node can run %s now. See agentctl describe %s",
                     workload, workload);
    free(nodes);
    free(owner);
    return rc;
}

const char *node_requested_run(const struct node *node, const char *workload, int64_t *tick)
{
    const struct job *job = job_find(&node->work, workload);

    if (job == NULL)
        return "this node has no CronWorkload of that name";
    *tick = job->own.runs[0].tick;
    return job->refusal;
}

void node_find_run(const struct node *node, const char *workload, int64_t tick,
                   struct value_run *run)
{
    const struct job *job = job_find(&node->work, workload);

    for (size_t i = job != NULL ? job->own.count : 0; i-- > 0;) /* the last attempt counts */
        if (job->own.runs[i].tick == tick)
            *run = job->own.runs[i];
}
