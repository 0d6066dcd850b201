/* Takes a move or an upgrade back if its program, which was ready before, does not start on this
 * node. The previous node then restores the folder that it has kept. As in any restore, the folder
 * here is set aside. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/status_disk.h"
#include "agent/data/machine/inside.h"
#include "proto/base/unicode.h"

#define WATCH_MS 900000 /* after which a program that has neither started nor failed stays */

void undo_prepare(struct data_job *job)
{
    enum operation_type type = job->operation.type;
    struct status *status;

    if ((type != OPERATION_MOVE && type != OPERATION_UPGRADE) ||
        !data_is_ready(job->machine, job->name, job->owner))
        return;
    status = data_status(job->machine);
    if (status != NULL && status_disk_problem(status, job->owner) == PROBLEM_GENERAL)
        job->undo.state = UNDO_POSSIBLE;
    status_free(status);
}

static void note_cause(struct data_job *job)
{
    struct status *status = data_status(job->machine);

    for (size_t i = 0; status != NULL && i < status->instance_count; i++)
        if (node_id_equal(status->instances[i].node, job->machine->id) &&
            strcmp(status->instances[i].name, job->name) == 0)
            memcpy(job->undo.cause, status->instances[i].value.reason, sizeof job->undo.cause);
    status_free(status);
    utf8_repair(job->undo.cause);
}

static void on_answer(void *context, int code, uint8_t *data, size_t size, const char *reason)
{
    struct data_job *job = context;

    data_ignore_answer(job, code, data, size, reason);
    job->undo.state = code == ERR_NONE ? UNDO_BEGUN : UNDO_NEVER;
    if (*job->machine->stopping)
        return;
    if (code == ERR_UNREACHABLE) { /* it may have just booted */
        job->undo.state = UNDO_POSSIBLE;
        data_wake(job->machine, DATA_CHECK_MS);
        return;
    }
    if (code == ERR_NONE)
        data_report(job->machine, EFFECT_WARNING, job->name,
                    "%s does not start on %s, so it goes back to its folder on %s: %s", job->name,
                    job->machine->name, job->owner_name, job->undo.cause);
    else
        data_report(job->machine, EFFECT_WARNING, job->name,
                    "%s does not start on %s, and %s cannot take it back: %s", job->name,
                    job->machine->name, job->owner_name, reason);
}

static void ask_previous_node(struct data_job *job, uint32_t epoch)
{
    char source[COPY_PATH_MAX], folder[DATA_FOLDER_TEXT], line[2 * COPY_PATH_MAX];

    if (data_job_keeps_copy(job))
        snprintf(source, sizeof source, COPY_CURRENT_AREA "/%s", job->name);
    else
        snprintf(source, sizeof source, "data/aside/%s/%lld", job->name,
                 (long long)job->undo.aside_time);
    data_folder_format(job->folder, folder);
    snprintf(line, sizeof line,
             "data {\"verb\":\"start\",\"type\":\"restore\",\"undoes\":true,\"name\":\"%s\","
             "\"epoch\":%u,\"sourceNode\":\"%s\",\"source\":\"%s\",\"folder\":\"%s\"}",
             job->name, (unsigned)epoch, job->owner_name, source, folder);
    note_cause(job);
    job->undo.state = UNDO_ASKING;
    job->machine->io->ask(job->machine->context, job->owner, line, on_answer, job);
}

/* The epoch that the job leads to. A pair's new primary raises it once more, to its term. */
static uint32_t final_epoch(const struct data_job *job)
{
    const struct desired_workload *workload = data_owning_workload(job->machine->node, job->name);

    return job->epoch + (workload != NULL && workload->pair != NULL ? 2 : 1);
}

bool undo_watch(struct data_job *job)
{
    const struct data_machine *machine = job->machine;
    bool has_previous = data_job_keeps_copy(job) || job->undo.aside_time > 0;
    mono_t now = data_now(machine);
    enum start_verdict verdict;
    bool awaits_owner, can_undo, is_settled;
    uint32_t epoch;

    if (job->undo.state != UNDO_POSSIBLE || job->operation.step != OPERATION_DONE)
        return false;
    if (job->undo.since_ms == 0)
        job->undo.since_ms = now.ms;
    epoch = data_epoch(machine->node, job->name);
    verdict = node_judge_start(machine->node, now, job->name, job->epoch + 1);
    /* A drain would move it here again, or be followed by a shutdown. So its end is awaited. */
    awaits_owner = job->is_automatic && !node_takes_work(machine->node, job->owner);
    if (awaits_owner && verdict == START_FAILED)
        job->undo.since_ms = now.ms;
    /* A later epoch is another operation's choice, which an undo must not overrule. */
    can_undo = !job->operation.failed && has_previous && epoch <= final_epoch(job);
    is_settled = verdict == START_PASSED || now.ms - job->undo.since_ms >= WATCH_MS;
    if (!can_undo || is_settled)
        job->undo.state = UNDO_NEVER;
    else if (verdict == START_FAILED && epoch == final_epoch(job) && !awaits_owner)
        ask_previous_node(job, epoch);
    return job->undo.state == UNDO_POSSIBLE;
}
