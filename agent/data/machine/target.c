/* The step OPERATION_AWAIT: whatever the instance needs on this node is ready before it is stopped
 * on another one, and before a hook runs here. */
#include <string.h>

#include "agent/core/status_disk.h"
#include "agent/data/machine/inside.h"
#include "proto/base/unicode.h"

#define AWAIT_MS 7200000 /* so that an operation does not take effect days after its command */

/* False if there is nothing to keep running: the instance is down, or its card has failed. The data
 * is then brought here at once. */
static bool stops_service(const struct data_job *job)
{
    struct status *status;
    bool serves;

    if (node_id_equal(job->owner, job->machine->id))
        return false;
    status = data_status(job->machine);
    serves = status == NULL || !problem_is_disk_failure(status_disk_problem(status, job->owner));
    for (size_t i = 0; status != NULL && i < status->instance_count; i++) {
        const struct status_instance *instance = &status->instances[i];
        enum value_instance_state state = instance->value.state;
        bool is_down = state == VALUE_WAITING || state == VALUE_BACKOFF || state == VALUE_FAILED;

        if (is_down && node_id_equal(instance->node, job->owner) &&
            strcmp(instance->name, job->name) == 0)
            serves = false;
    }
    status_free(status);
    return serves;
}

static enum prerequisite_state check_needs(struct data_job *job)
{
    const struct node *node = job->machine->node;
    const struct desired_workload *workload = data_owning_workload(node, job->name);
    enum operation_type type = job->operation.type;

    if (workload == NULL || workload->replicas == 0 ||
        !node_may_run(node, workload, job->machine->id))
        return PREREQUISITE_MET;
    /* It is not taken back, because a restart or a backup also stops the instance for a moment. */
    job->stops_service = job->stops_service || stops_service(job);
    if (job->stops_service)
        return node_check_takeover(node, workload, job->awaited, sizeof job->awaited);
    if (type == OPERATION_RESTORE_DUMP || type == OPERATION_UPGRADE)
        return node_check_prerequisites(node, workload, job->awaited, sizeof job->awaited);
    return PREREQUISITE_MET;
}

int target_await(struct data_job *job, struct err *err)
{
    enum prerequisite_state state = check_needs(job);
    bool is_late = data_now(job->machine).ms - job->began_ms >= AWAIT_MS;

    utf8_repair(job->awaited); /* it goes into JSON, and may quote a compiler */
    if (state == PREREQUISITE_MET || job->operation.cancelled)
        data_job_finish_step(job, ERR_NONE, NULL);
    else if (state == PREREQUISITE_BLOCKED || state == PREREQUISITE_FAILED || is_late)
        return err_set(err, ERR_IO, "%s cannot run it yet: %s", job->machine->name, job->awaited);
    return ERR_NONE;
}
