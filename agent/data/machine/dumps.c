/* Follows the runs of backup jobs, whose dumps backups.c then stores, and starts a run on request.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/data/machine/backup_task.h"
#include "agent/desired/archive.h"

#define DUMP_START_S 600 /* the longest wait for a dump that a user has asked for to start */
#define DUMP_SUFFIX "-backup.0"

/* Returns NULL unless @process may be a backup job. */
static struct backup_task *track_dump(struct data_machine *machine, const char *process)
{
    size_t len = strlen(process), suffix = strlen(DUMP_SUFFIX);
    const struct desired_workload *job = node_workload_of(machine->node, process);
    bool has_suffix = len > suffix && strcmp(process + len - suffix, DUMP_SUFFIX) == 0;
    bool is_other_workload = job != NULL && job->apart_from == NULL;
    struct backup_task *b;

    if (!has_suffix || len >= DATA_INSTANCE_MAX || is_other_workload)
        return NULL;
    b = backups_add(machine, process);
    if (b != NULL) {
        b->is_dump = true;
        snprintf(b->instance, sizeof b->instance, "%.*s.0", (int)(len - suffix), process);
    }
    return b;
}

static void set_dump_state(struct backup_task *b, enum backup_state state)
{
    if (b->state == BACKUP_STOPPING) /* the last dump was about to be stored */
        backups_end_attempt(b, true);
    b->state = state;
}

void data_machine_note_start(struct data_machine *machine, const char *process)
{
    struct backup_task *b = track_dump(machine, process);

    if (b == NULL)
        return;
    if (b->job != NULL)
        b->machine->io->cancel(b->job);
    set_dump_state(b, BACKUP_DUMPING);
    b->folder = backups_find_folder(machine, b->instance);
}

static void report_failed_dump(struct backup_task *b, const struct node_event_instance *event)
{
    struct copy_result result = {0};

    copy_explain_exit("backup.exec", event, &result.err);
    backups_tell_watcher(b, &result);
}

void data_machine_note_exit(struct data_machine *machine, const struct node_event_instance *event)
{
    struct backup_task *b = track_dump(machine, event->instance);

    if (b == NULL)
        return;
    set_dump_state(b, event->exit.kind == SUPERVISE_EXIT_CODE && event->exit.value == 0
                          ? BACKUP_DUMPED
                          : BACKUP_IDLE);
    b->schedule.retry_at = MONO_ZERO;
    b->is_sent = false;
    if (b->state == BACKUP_IDLE && b->watcher.done != NULL)
        report_failed_dump(b, event);
    data_wake(machine, 0);
}

/* A run that has failed is tried again by itself, and its next attempt then answers the request. */
int dumps_request(struct data_machine *machine, const struct desired_workload *w,
                  const struct copy_watcher *watcher, struct err *err)
{
    char job[INSTANCE_MAX], process[INSTANCE_MAX];
    struct value_run run = {0};
    const char *refusal;
    struct backup_task *b;
    int64_t tick = 0;

    snprintf(job, sizeof job, "%.100s-backup", w->name);
    snprintf(process, sizeof process, "%.100s" DUMP_SUFFIX, w->name);
    b = track_dump(machine, process);
    if (b == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    b->folder = b->state == BACKUP_IDLE ? backups_find_folder(machine, b->instance) : b->folder;
    if (b->folder == 0)
        return err_set(err, ERR_CONFLICT,
                       "only the dumps of a kept folder become copies. Add data: keep to its spec");
    if ((b->state != BACKUP_IDLE && b->state != BACKUP_DUMPED) || b->schedule.running)
        return err_set(err, ERR_BUSY, "a backup of %s is running already", w->name);
    machine->io->submit(machine->context,
                        &(struct node_event){.type = NODE_RUN, .cron.workload = job});
    refusal = node_requested_run(machine->node, job, &tick);
    node_find_run(machine->node, job, tick, &run);
    if (refusal != NULL && run.state != VALUE_RUN_RUNNING && run.state != VALUE_RUN_CLAIMED)
        return err_set(err, ERR_CONFLICT, "%s was not started: %s", job, refusal);
    if (b->state == BACKUP_DUMPED) /* the new dump replaces the one that could not be stored */
        b->state = BACKUP_IDLE;
    b->watcher = *watcher;
    b->requested = data_wall(b->machine);
    backup_note_request(&b->schedule);
    return ERR_NONE;
}

void dumps_expire_request(struct backup_task *b, bool is_wanted)
{
    const struct data_machine *machine = b->machine;
    const struct desired_workload *job = node_workload_of(b->machine->node, b->source);
    struct copy_result result = {0};
    bool is_under_way = b->state == BACKUP_DUMPING || b->schedule.running;
    bool will_be_stored = is_wanted && b->state != BACKUP_IDLE;
    const char *node;

    if (b->watcher.done == NULL || is_under_way || will_be_stored)
        return;
    if (!is_wanted || data_wall(b->machine) - b->requested >= DUMP_START_S)
        err_set(&result.err, ERR_TIMEOUT, "no dump was stored. See agentctl cron");
    else if (job != NULL && node_cron_owner(machine->node, job->name, &node, NULL) == ERR_NONE &&
             strcmp(node, machine->name) != 0)
        err_set(&result.err, ERR_CONFLICT, "%s has moved to %s. Run this again", job->name, node);
    else
        return;
    backups_tell_watcher(b, &result);
}

/* Whether a dump that is made now is newer than @older. It gets this node's time, or the second
 * after its last dump. While that clock is behind, each dump would be followed by another. */
static bool would_dump_count(const struct data_machine *machine, const char *instance,
                             int64_t older)
{
    return data_wall(machine) > older ||
           node_newest_copy(machine->node, machine->id, backups_find_folder(machine, instance)) >=
               older;
}

static bool may_dump_again(const struct backup_task *b, int64_t older)
{
    return b->state == BACKUP_IDLE && b->schedule.copied <= older &&
           mono_reached(data_now(b->machine), b->schedule.retry_at);
}

static bool runs_job(const struct data_machine *machine, const struct desired_workload *w)
{
    char job[INSTANCE_MAX];
    const char *node;

    snprintf(job, sizeof job, "%.100s-backup", w->name);
    return node_cron_owner(machine->node, job, &node, NULL) == ERR_NONE &&
           strcmp(node, machine->name) == 0;
}

void dumps_start_for_update(struct data_machine *machine, const struct desired_workload *w,
                            const char *instance, int64_t older)
{
    const struct copy_watcher nobody = {0};
    char source[INSTANCE_MAX];
    const struct backup_task *b;

    if (!would_dump_count(machine, instance, older))
        return;
    snprintf(source, sizeof source, "%.100s" DUMP_SUFFIX, w->name);
    b = backups_find(machine, source);
    if (b != NULL && !may_dump_again(b, older))
        return;
    if (runs_job(machine, w))
        (void)dumps_request(machine, w, &nobody, NULL);
}

/* A log archive has every moment already, on the server's own node. */
void dumps_start_alone(struct data_machine *machine, const struct desired_workload *w)
{
    const struct copy_watcher nobody = {0};
    char process[INSTANCE_MAX];
    struct backup_holder *holders;
    struct backup_task *b;
    size_t count;
    bool has_dumps = !w->backup.folder && w->backup.schedule != NULL, is_due;

    snprintf(process, sizeof process, "%.100s" DUMP_SUFFIX, w->name);
    b = has_dumps && !archive_is_used(w) ? track_dump(machine, process) : NULL;
    if (b == NULL || b->state != BACKUP_IDLE)
        return;
    b->folder = backups_find_folder(machine, b->instance);
    holders = node_backup_holders(machine->node, b->folder, data_now(machine), &count);
    is_due = holders != NULL && alone_check(b, holders, count, false) && !b->alone.has_dumped &&
             node_newest_copy(machine->node, machine->id, b->folder) < b->alone.since;
    free(holders);
    if (is_due && b->watcher.done == NULL && runs_job(machine, w))
        b->alone.has_dumped = dumps_request(machine, w, &nobody, NULL) == ERR_NONE;
}
