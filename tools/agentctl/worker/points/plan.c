/* Has the restore of a point or a time decided, and fetches its sources while the app still runs.
 */
#include <string.h>

#include "tools/agentctl/data/data.h"
#include "tools/agentctl/data/db/db.h"
#include "tools/agentctl/worker/points/plan_inside.h"

/* ---- fetching ---- */

static int fetch_dump(struct plan *plan, size_t index, struct err *err)
{
    const struct part *part = &plan->decision.from->parts[index];
    struct restore_choice *choice = &plan->decision.chosen.choices[index];
    struct text path = {0};
    int rc;

    if (choice->source.kind == RESTORE_FROM_ARCHIVE) {
        job_say("Replaying the log archive of %s", part->name);
        rc = job_dump(plan->job, part, choice->moment_ms, JOB_LOAD, err);
        if (rc == ERR_NONE || choice->other.kind == RESTORE_FROM_NOTHING)
            return rc;
        job_say("That has failed (%s). Instead:", err->text);
        restore_plan_fall_back(&plan->decision.chosen, index);
        plan_say_source(plan, index);
        plan_note_moments(plan);
    }
    db_name_dump(&part->link, choice->source.origin, &path);
    if (path.data == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    rc = job_export(plan->job, choice->source.origin, path.data, err);
    if (rc == ERR_NONE)
        rc = job_take_dump(JOB_SCRATCH, path.data, part, JOB_LOAD, err);
    text_free(&path);
    return rc;
}

static int add_file(const struct plan *plan, const struct part *target,
                    const struct restore_source *source, struct err *err)
{
    if (target->item.state != LISTING_IN_USE || strcmp(target->item.node, plan->job->node) != 0)
        return err_set(err, ERR_CONFLICT, "the folder of %s is not available. See: agentctl data",
                       target->name);
    (void)LABEL_COPY(plan->journal->file_instance, target->name);
    return file_fetch(plan->job, source, plan->decision.file, plan->journal, err);
}

static int add_folder(const struct plan *plan, const struct part *target,
                      const struct restore_source *source, struct err *err)
{
    const struct listing_item *item = &target->item;
    const struct listing_entry *entry = source->origin;
    struct journal_folder *folder;
    const char *node;

    if (item->claim.exists && listing_lacks(&plan->job->survey.list, item->node))
        return err_set(err, ERR_CONFLICT,
                       "the present files are on %s, which does not answer. Wait for it. If its "
                       "card is dead, first run: agentctl restore %s",
                       item->node, item->name);
    node = choose_node(item, NULL, plan->job->node, err);
    if (node == NULL)
        return err->code;
    if (entry != NULL && !plan->job->task.restore.is_dry &&
        job_check_source(plan->job, entry, err) != ERR_NONE)
        return err->code;
    folder = journal_add_folder(plan->journal, item->name, node);
    if (folder == NULL)
        return err_set(err, ERR_LIMIT, JOURNAL_FULL);
    folder->source = entry != NULL ? json_incref(entry->json) : NULL;
    return ERR_NONE;
}

static int fetch_part(struct plan *plan, size_t index, struct err *err)
{
    const struct part *target = plan_find_target(&plan->decision, index);
    const struct restore_source *source = &plan->decision.chosen.choices[index].source;

    /* A dry run makes the checks of the files too. It fetches no dump and no snapshot. */
    if (plan->job->task.restore.is_dry &&
        (!part_is_folder(target) || source->kind == RESTORE_FROM_SNAPSHOT))
        return ERR_NONE;
    if (source->kind == RESTORE_FROM_SNAPSHOT)
        return err_set(err, ERR_CONFLICT, "the snapshot is not on the Pis yet. Run this again");
    if (plan->decision.file != NULL)
        return add_file(plan, target, source, err);
    if (part_is_folder(target))
        return add_folder(plan, target, source, err);
    if (!journal_add_database(plan->journal, target->name))
        return err_set(err, ERR_LIMIT, JOURNAL_FULL);
    return fetch_dump(plan, index, err);
}

/* ---- the plan ---- */

/* @from is the timeline of the decision, whose parts get their spans here. */
static int decide(const struct job *job, struct timeline *from, struct decision *d, struct err *err)
{
    if (d->absent != NULL)
        job_say("%s does not answer, so its copies cannot be used.", d->absent);
    if (plan_decide_point(d, err) != ERR_NONE)
        return err->code;
    if (d->point.id != NULL && d->order->time != 0)
        job_say("The Pis have nothing from that time, so this takes the last snapshot before it.");
    for (size_t i = 0; i < from->part_count; i++)
        if (plan_may_replay(d, i) &&
            survey_read_spans(job->context, &from->parts[i], err) != ERR_NONE)
            return err->code;
    return plan_decide_parts(d, err);
}

static int make_plan(struct plan *plan, struct survey *from, struct err *err)
{
    const struct job *job = plan->job;
    struct decision *d = &plan->decision;
    int rc;

    *d =
        (struct decision){&job->task.restore,
                          from->app,
                          job->app,
                          &from->timeline,
                          &job->survey.timeline,
                          .absent = from->list.problems != NULL ? from->list.problems->node : NULL};
    if (decide(job, &from->timeline, d, err) != ERR_NONE)
        return err->code;
    plan_say_parts(plan);
    if (!plan_restores_any(d))
        return err_set(err, ERR_NOTFOUND, "that leaves no data to restore");
    if (plan_choose_code(plan, err) != ERR_NONE)
        return err->code;
    plan_note_moments(plan);
    plan_say_other_pasts(d);
    rc = plan_check_consent(d, err);
    for (size_t i = 0; i < d->from->part_count && rc == ERR_NONE; i++)
        if (d->fates[i] == PART_RESTORED)
            rc = fetch_part(plan, i, err);
    return rc;
}

int plan_restore(struct job *job, struct job_journal *journal, struct err *err)
{
    const char *from = job->task.restore.from;
    bool fills_other = strcmp(from, job->app) != 0;
    struct plan plan = {job, journal, .times = json_object()};
    struct survey other = {0};
    int rc = fills_other ? survey_read_source(job->context, from, &other, err) : ERR_NONE;

    json_object_set(job->result, "parts", plan.times);
    if (rc == ERR_NONE)
        rc = make_plan(&plan, fills_other ? &other : &job->survey, err);
    restore_sources_free(&plan.decision.sources);
    survey_free(&other);
    json_decref(plan.times);
    return rc;
}
