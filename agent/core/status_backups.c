/* Finds the backups that are overdue. Every node computes this from the records, so the answer does
 * not depend on the node that fails to make them. */
#include <string.h>

#include "agent/core/data/current.h"
#include "agent/core/points.h"
#include "agent/core/status_parts.h"
#include "agent/desired/policy/policy.h"

#define FIRST_COPY_S 60 /* after a change of the claims, for the first copy of a new folder */

struct backup_plan status_backup_plan(const struct work *work, const char *schedule,
                                      const char *time_zone)
{
    struct backup_plan plan = {0};

    (void)cron_parse(schedule, &plan.schedule, NULL); /* the push has checked it */
    if (runs_zone(work->core, time_zone, &plan.zone, NULL) != ERR_NONE)
        plan.zone = (struct cron_zone){0};
    return plan;
}

static void note_backup(struct status_app *app, int64_t newest)
{
    if (!app->has_backups || newest < app->last_backup)
        app->last_backup = newest;
    app->has_backups = true;
}

static void judge(struct status_app *app, const struct backup_plan *plan, int64_t newest,
                  int64_t now)
{
    int64_t overdue = backup_overdue_at(plan, newest);

    if (overdue <= now && (app->backup_overdue == 0 || overdue < app->backup_overdue)) {
        app->backup_overdue = overdue;
        app->backup_newest = newest;
    }
}

/* An idle folder with a current copy gets no further backups. An agent that has just started does
 * not know yet whether its folder is idle, and makes one more. Dumps are made in any case. */
static bool may_be_idle(const struct data *data, const struct data_claim *claim, int64_t now)
{
    const struct value_folder folder = current_read_folder(data, claim->node, claim->instance);
    uint32_t replica;
    const struct desired_workload *w = data_workload(data, claim->instance, &replica);

    return w->backup.folder && w->backup.current &&
           (folder.watched_since == 0 || now - folder.watched_since < BACKUP_GRACE_MIN_S);
}

/* A node that is off still has its copies. One whose record is full may have any copy. */
static void judge_copies(const struct data *data, const struct data_claim *claim,
                         struct backup_plan plan, struct status_app *app, int64_t now)
{
    bool may_have_copy = false;
    int64_t newest = 0;
    uint32_t replica;

    for (size_t i = 0; i < data->flock->peer_count; i++) {
        node_id member = data->flock->peers[i].id;
        int64_t time = data_newest_copy(data, member, claim->folder);

        if (time == 0 && data_copies_are_partial(data, member))
            return;
        if (time > newest)
            newest = time;
        may_have_copy = may_have_copy || status_lacks_records(&data->flock->peers[i]);
    }
    newest = current_extend_backup(data, claim, newest);
    note_backup(app, newest);
    if (newest != 0 && may_be_idle(data, claim, now))
        return;
    if (newest == 0 && may_have_copy)
        app->is_backup_unknown = true;
    /* A new claim can have the time at which its program started, long before the first file. */
    if (newest == 0 && unsaved_applies(data_workload(data, claim->instance, &replica)) &&
        data->stored_at <= now && now - data->stored_at < FIRST_COPY_S)
        return;
    plan.since = claim->since;
    judge(app, &plan, newest, now);
}

/* Only a few runs of a @job are remembered. If all of those have failed, its last success may be of
 * any age. */
static void judge_runs(const struct status_app *job, size_t remembered, struct backup_plan plan,
                       struct status_app *app, int64_t now)
{
    for (size_t i = 0; i < job->run_count; i++) {
        const struct value_run *run = &job->runs[i].value;

        if (run->state == VALUE_RUN_ENDED && run->exit_code == 0) {
            note_backup(app, run->ended);
            judge(app, &plan, run->ended, now);
            return;
        }
        plan.since = run->tick - 1;
    }
    judge(app, &plan, 0, now);
    if (app->backup_overdue == 0 && job->run_count >= remembered)
        app->backup_overdue = plan.since;
}

/* The first copy of a pushed app's files follows its first file at once. */
static bool lacks_first_copy(const struct desired_workload *w, const struct status_app *app)
{
    return w->data == DESIRED_DATA_ONCE_WRITTEN && w->backup.before_update && app->has_backups &&
           app->last_backup == 0 && !app->is_backup_unknown && app->backup_overdue == 0;
}

void status_fill_backups(const struct work *work, struct status *status)
{
    const struct desired *desired = work->core->desired;

    for (size_t i = 0; i < desired->workload_count; i++) { /* status->apps has the same order */
        const struct desired_workload *w = &desired->workloads[i];
        const struct desired_workload *dumped =
            w->apart_from != NULL ? desired_workload(desired, w->apart_from) : NULL;
        const struct desired_workload *database = policy_linked_database(desired, w);
        bool has_copies = w->backup.folder || w->backup.restore.command != NULL;

        /* The time of its dump is not the app's: the link may be newer than that. */
        status->apps[i].database = database != NULL ? database->name : NULL;
        /* A CronWorkload is taken for a backup by its name, and judged by its own schedule. */
        if (w->cron && !status->apps[i].off && strstr(w->name, "backup") != NULL)
            judge_runs(&status->apps[i], SIZE_MAX,
                       status_backup_plan(work, w->schedule.expression, w->schedule.time_zone),
                       &status->apps[i], status->now);
        /* Without backup.restore, a job may store its dump elsewhere, so its runs count. */
        if (dumped != NULL && dumped->replicas > 0 && dumped->backup.restore.command == NULL)
            judge_runs(&status->apps[i], w->schedule.history_limit,
                       status_backup_plan(work, dumped->backup.schedule, dumped->backup.time_zone),
                       &status->apps[dumped - desired->workloads], status->now);
        for (uint32_t r = 0; has_copies && r < (w->backup.folder ? w->replicas : w->replicas > 0);
             r++) {
            const struct data_claim *claim = kept_binding(work, w, r);

            if (claim != NULL && claim->state == DATA_KEPT &&
                current_makes_backups(work->data, claim, w))
                judge_copies(work->data, claim,
                             status_backup_plan(work, w->backup.schedule, w->backup.time_zone),
                             &status->apps[i], status->now);
        }
        status->apps[i].lacks_point =
            points_lack_first(work, w) || lacks_first_copy(w, &status->apps[i]);
    }
}
