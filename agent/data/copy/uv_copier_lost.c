/* Asks for a dump at once when all dumps of a folder on this node were lost, as with a dead card,
 * or when the newest one is on this node too, because the others were off, or is overdue.
 * The backup job makes the scheduled dumps by itself, as a CronWorkload. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/data/copy/uv_copier_inside.h"
#include "agent/sys/os_clock.h"
#include "proto/base/list.h"

#define SETTLE_S 60       /* for a tick to start its run, and for a run's dump to be published */
#define SENT_BEFORE_S 900 /* a dump that is sent and then stored here has two times, this close */

struct lost_dump {
    struct lost_dump *next;
    uint64_t folder;
    struct backup schedule;
    bool is_used;
};

/* Returns NULL without memory. */
static struct lost_dump *track_folder(struct copier *copier, uint64_t folder)
{
    struct lost_dump *dump = copier->lost_dumps;

    while (dump != NULL && dump->folder != folder)
        dump = dump->next;
    if (dump == NULL && (dump = calloc(1, sizeof *dump)) != NULL) {
        *dump = (struct lost_dump){.next = copier->lost_dumps, .folder = folder};
        copier->lost_dumps = dump;
    }
    return dump;
}

/* Whether a run is in progress, or has just ended on @node, whose dump may not be published yet. */
static bool has_recent_run(const struct status *status, const char *job, const char *node)
{
    for (const struct status_app *a = status->apps; a < status->apps + status->app_count; a++)
        if (strcmp(a->name, job) == 0 && a->run_count > 0 && !a->runs[0].unknown)
            return a->runs[0].value.state != VALUE_RUN_ENDED ||
                   (strcmp(a->runs[0].node_name, node) == 0 &&
                    llabs(status->now - a->runs[0].value.ended) < SETTLE_S);
    return false;
}

/* The node that has @job, if it is ready for a run whose dump reaches one of the @holders; else
 * NODE_NONE. With @is_sent, a dump that is made on this node does. */
static node_id find_runner(const struct copier *copier, const char *job, bool is_sent,
                           const struct backup_holder *holders, size_t count)
{
    struct status *status = self_status(copier->self);
    node_id runner = NODE_NONE;
    const char *name = NULL;

    if (status != NULL && node_cron_owner(copier->self->node, job, &name, NULL) == ERR_NONE &&
        !has_recent_run(status, job, name))
        for (size_t i = 0; i < status->node_count; i++)
            if (strcmp(status->nodes[i].name, name) == 0)
                runner = status->nodes[i].id;
    status_free(status);
    for (size_t i = 0; i < count; i++)
        if (node_id_equal(holders[i].id, runner) ||
            (is_sent && holders[i].present && node_id_equal(runner, copier->self->identity.id)))
            return runner;
    return NODE_NONE;
}

/* Makes the dumps of the @holders count as lost if they are older than this node's, of @own. */
static void ignore_older(struct backup_holder *holders, size_t count, int64_t own)
{
    for (size_t i = 0; i < count; i++)
        if (holders[i].newest != 0 && holders[i].newest < own) {
            holders[i].newest = 0;
            holders[i].partial = false;
        }
}

/* A job that has used up its tries would wait for its next tick, however soon the cause ends. */
static bool is_overdue(const struct backup_plan *plan, const struct backup_holder *holders,
                       size_t count, int64_t wall)
{
    for (size_t i = 0; i < count; i++) {
        bool is_unknown = holders[i].partial && holders[i].newest == 0;
        bool is_recent =
            holders[i].newest != 0 && wall < backup_overdue_at(plan, holders[i].newest);

        if (is_unknown || is_recent)
            return false;
    }
    return true;
}

/* Each request counts as a failed attempt: only the new copy ends the retries. */
static void request_if_lost(struct copier *copier, const struct desired_workload *w,
                            const struct data_claim *claim, struct backup *schedule)
{
    const struct node *node = copier->self->node;
    struct backup_plan plan =
        node_backup_plan(node, w->backup.schedule, w->backup.time_zone, claim->folder);
    int64_t wall = os_clock_wall_ms() / 1000;
    char job[INSTANCE_MAX], line[INSTANCE_MAX + 32];
    mono_t now = os_clock_now();
    size_t count;
    struct backup_holder *holders = node_backup_holders(node, claim->folder, now, &count);
    int64_t own = node_newest_copy(node, claim->node, claim->folder);
    bool is_sent = w->data_format != NULL; /* machine/backups.c */
    node_id runner = NODE_NONE;

    plan.since = claim->since;
    plan.waits = own == 0;
    if (holders != NULL && own <= wall + BACKUP_SKEW_S)
        ignore_older(holders, count, is_sent ? own - SENT_BEFORE_S : own);
    snprintf(job, sizeof job, "%.100s-backup", w->name);
    if (holders != NULL && backup_has_copy(holders, count) &&
        !is_overdue(&plan, holders, count, wall))
        *schedule = (struct backup){.had_copy = true};
    else if (holders != NULL &&
             backup_step(schedule, &plan, holders, count, now, wall - SETTLE_S) >= 0)
        runner = find_runner(copier, job, is_sent, holders, count);
    free(holders);
    if (node_id_none(runner))
        return;
    backup_begin(schedule, runner, wall);
    backup_end(schedule, &plan, false, now);
    snprintf(line, sizeof line, "run {\"name\":\"%s\"}", job);
    wire_query(copier->wire, runner, line, wire_ignore_answer, NULL);
}

void lost_dumps_check(struct copier *copier)
{
    const struct node *node = copier->self->node;
    const struct desired *desired = node != NULL ? node_desired(node) : NULL;

    for (size_t i = 0; desired != NULL && !copier->self->stopping && i < desired->workload_count;
         i++) {
        const struct desired_workload *w = &desired->workloads[i];
        const struct data_claim *claim;
        char instance[INSTANCE_MAX];
        struct lost_dump *dump;

        if (w->backup.folder || w->backup.restore.command == NULL || w->replicas == 0)
            continue;
        snprintf(instance, sizeof instance, "%.100s.0", w->name);
        claim = node_claim(node, instance);
        if (claim == NULL || claim->state != DATA_KEPT ||
            !node_id_equal(claim->node, copier->self->identity.id) ||
            (dump = track_folder(copier, claim->folder)) == NULL)
            continue;
        dump->is_used = true;
        request_if_lost(copier, w, claim, &dump->schedule);
        if (node_desired(node) != desired) /* the request was a step of this node */
            return;
    }
    for (struct lost_dump *dump = copier->lost_dumps, *next; dump != NULL; dump = next) {
        next = dump->next;
        if (dump->is_used) {
            dump->is_used = false;
            continue;
        }
        list_unlink((void *)&copier->lost_dumps, dump, offsetof(struct lost_dump, next));
        free(dump);
    }
}

void lost_dumps_free(struct copier *copier)
{
    list_free((void *)&copier->lost_dumps, offsetof(struct lost_dump, next));
}
