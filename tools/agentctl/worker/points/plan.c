/* Decides what a restore takes from where, says so, and fetches it while the app still runs. */
#include <stdio.h>
#include <string.h>

#include "proto/base/rfc3339.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/data/db/db.h"
#include "tools/agentctl/worker/points/plan_inside.h"

#define ONLY_MAX 128
#define MOMENTS_TEXT 256

/* ---- --only ---- */

static const char *name_for_only(const struct part *part)
{
    if (part_is_folder(part))
        return "files";
    return tree_get(part->link.spec, "default") != NULL ? "db" : part->name;
}

bool plan_list_has(const char *list, const char *word)
{
    char all[ONLY_MAX + 2], one[ONLY_MAX + 2];

    snprintf(all, sizeof all, ",%.127s,", list);
    snprintf(one, sizeof one, ",%.127s,", word);
    return strstr(all, one) != NULL;
}

static bool is_wanted(const struct plan *plan, const struct part *part)
{
    if (plan->file != NULL)
        return part_is_folder(part) && part == plan->from->timeline.parts;
    return plan->only == NULL || plan_list_has(plan->only, name_for_only(part)) ||
           plan_list_has(plan->only, part->name);
}

static int check_only(const struct plan *plan, struct err *err)
{
    const struct timeline *timeline = &plan->from->timeline;
    char words[ONLY_MAX], known[ONLY_MAX] = "code", *rest = words;

    snprintf(words, sizeof words, "%s", plan->only);
    for (size_t i = 0; i < timeline->part_count; i++)
        if (!plan_list_has(known, name_for_only(&timeline->parts[i])))
            text_join(known, sizeof known, ",", "%s", name_for_only(&timeline->parts[i]));
    for (const char *word; (word = strsep(&rest, ",")) != NULL;)
        if (!plan_list_has(known, word) && timeline_find_part(&plan->from->timeline, word) == NULL)
            return err_set(err, ERR_USAGE, "%s has no part \"%s\". --only takes some of %s",
                           plan->from->app, word, known);
    return ERR_NONE;
}

/* ---- the data ---- */

/* Two apps' folders correspond by their order. */
static const struct part *find_target(const struct plan *plan, size_t index)
{
    const struct part *part = &plan->from->timeline.parts[index];
    const struct timeline *own = &plan->job->survey.timeline;

    if (!part_is_folder(part))
        return timeline_find_part(&plan->job->survey.timeline, part->name);
    return index < own->part_count && part_is_folder(&own->parts[index]) ? &own->parts[index]
                                                                         : NULL;
}

static int refuse_missing(const struct plan *plan, const struct part *part, struct err *err)
{
    const struct listing_entry *absent = plan->from->list.problems;
    const struct timeline *timeline = &plan->from->timeline;
    int64_t oldest = timeline->count > 0 ? timeline->points[timeline->count - 1].time : 0;
    char time[POINT_TIME_TEXT];

    if (absent != NULL)
        return err_set(err, ERR_NOTFOUND,
                       "no responding Pi has the %s of %s from then, and %s does not answer. Wait "
                       "for it, or name the other parts with --only",
                       name_for_only(part), plan->from->app, absent->node);
    if (plan->point.time < oldest)
        return err_set(err, ERR_NOTFOUND,
                       "no backup has the %s of %s from then. Its oldest point is from %s. See: "
                       "agentctl restore %s --list",
                       name_for_only(part), plan->from->app, point_time_format(oldest, time),
                       plan->from->app);
    return err_set(err, ERR_NOTFOUND,
                   "no backup has the %s of %s from then. Name the other parts with --only, or "
                   "choose another point: agentctl restore %s --list",
                   name_for_only(part), plan->from->app, plan->from->app);
}

/* The same restore with another point, or with NULL at @time. */
static const char *format_command(const struct plan *plan, const char *point, int64_t time,
                                  char text[SOURCE_COMMAND_TEXT])
{
    char utc[RFC3339_TEXT];

    rfc3339_format(time * RFC3339_SECOND, 0, utc);
    snprintf(text, SOURCE_COMMAND_TEXT, "agentctl restore %s %s%s", plan->from->app,
             point != NULL ? "" : "--at ", point != NULL ? point : utc);
    if (plan->only != NULL)
        text_join(text, SOURCE_COMMAND_TEXT, " ", "--only %s", plan->only);
    if (plan->file != NULL)
        text_join(text, SOURCE_COMMAND_TEXT, " ", "--file %s", plan->file);
    if (fills_other(plan))
        text_join(text, SOURCE_COMMAND_TEXT, " ", "--into %s", plan->job->app);
    if (plan->job->task.restore.keeps_code)
        text_join(text, SOURCE_COMMAND_TEXT, " ", "--keep-code");
    return text;
}

static int refuse(const struct plan *plan, struct err *err)
{
    const struct timeline *timeline = &plan->from->timeline;
    const struct part *part = &timeline->parts[plan->chosen.refused_part];
    const struct restore_choice *choice = &plan->chosen.choices[plan->chosen.refused_part];
    const struct restore_source *before = &choice->before;
    bool may_return = choice->refusal == RESTORE_DAMAGED && plan->from->list.problems != NULL;
    const char *point = before->point;
    char text[SOURCE_COMMAND_TEXT];

    if (choice->refusal == RESTORE_NOT_ARCHIVED)
        return err_set(err, ERR_NOTFOUND,
                       "the log archive of %s has nothing from then. It has every time since %s. "
                       "For earlier times and dumps, see: agentctl restore %s --list",
                       part->name, point_time_format(choice->other.since, text), plan->from->app);
    if (choice->refusal != RESTORE_NO_MEMORY &&
        (before->kind == RESTORE_FROM_NOTHING || may_return))
        return refuse_missing(plan, part, err);
    if (point == NULL && before->id != NULL && timeline_find(timeline, before->id) != NULL)
        point = before->id;
    return source_refuse_unsound(choice, part->item.name,
                                 format_command(plan, point, before->time, text), err);
}

static const char *title_of(const struct plan *plan, size_t index)
{
    const struct part *part = &plan->from->timeline.parts[index];

    return part_is_folder(part) && index == 0 ? "files" : part->name;
}

static void say_source(const struct plan *plan, size_t index)
{
    const struct part *part = &plan->from->timeline.parts[index];
    const struct restore_choice *choice = &plan->chosen.choices[index];
    const struct listing_entry *entry = choice->source.origin;
    const char *title = plan->file != NULL ? plan->file : title_of(plan, index);
    int64_t time = choice->moment_ms / 1000;
    long long minutes = (plan->point.time - time) / 60;
    char text[POINT_TIME_TEXT], gap[POINT_TIME_TEXT] = "", warning[ERR_TEXT_MAX];

    point_time_format(time, text);
    if (minutes >= 2)
        snprintf(gap, sizeof gap, " (%lld %s earlier)", minutes < 120 ? minutes : minutes / 60,
                 minutes < 120 ? "minutes" : "hours");
    if (choice->source.kind == RESTORE_FROM_ARCHIVE)
        job_say(ROW "as of %s, from the log archive", title, text);
    else if (choice->source.kind == RESTORE_FROM_EMPTY)
        job_say(ROW "as of %s%s, when there were none", title, text, gap);
    else if (choice->source.kind == RESTORE_FROM_SNAPSHOT)
        job_say(ROW "as of %s%s, from the snapshot", title, text, gap);
    else
        job_say(ROW "as of %s%s, from a %s on %s", title, text, gap,
                part_is_folder(part) ? "copy" : "dump", entry->node);
    if (source_format_warning(choice, warning))
        job_say(ROW "%s", "", warning);
    if (part_is_folder(part) && data_find_warning(part->name, "restore", warning))
        job_say(ROW "%s", "", warning);
    json_object_set_new(plan->times, part->name, listing_time(time));
}

static void say_no_target(const struct plan *plan, const char *title, const struct part *part)
{
    const char *app = plan->job->app;

    if (part_is_folder(part))
        job_say(ROW "left out: %s has no data folder before its first push", title, app);
    else
        job_say(ROW "left out. To give %s one: agentctl add %s --for %s", title, app, part->name,
                app);
}

static void say_part(struct plan *plan, size_t index)
{
    const struct part *part = &plan->from->timeline.parts[index];
    const struct part *target = find_target(plan, index);
    enum restore_kind kind = plan->chosen.choices[index].source.kind;
    const char *title = title_of(plan, index);

    if (!is_wanted(plan, part)) {
        job_say(ROW "left as it is now", title);
    } else if (target == NULL) {
        say_no_target(plan, title, part);
    } else if (kind == RESTORE_FROM_NOTHING) {
        job_say(ROW "left as it is now: this point was made without it", title);
    } else {
        say_source(plan, index);
        if (kind != RESTORE_FROM_EMPTY || !part_is_empty(target))
            plan->targets[index] = target;
    }
}

/* An app that was removed or unlinked lacks parts that the filled app has. */
static void say_other_parts(const struct plan *plan)
{
    const struct timeline *own = &plan->job->survey.timeline;

    for (size_t i = 0; i < own->part_count; i++) {
        const struct part *part = &own->parts[i];
        bool has_source = false;

        for (size_t k = 0; k < plan->from->timeline.part_count; k++)
            has_source = has_source || find_target(plan, k) == part;
        if (!has_source)
            job_say(ROW "left as it is now: %s has no such part now",
                    part_is_folder(part) && i == 0 ? "files" : part->name, plan->from->app);
    }
}

static int choose_sources(struct plan *plan, struct err *err)
{
    struct timeline *timeline = &plan->from->timeline;
    bool may_replay = plan->point.label == NULL || plan->point.label->has_steps;
    bool is_taken[PARTS_MAX] = {false};

    for (size_t i = 0; i < timeline->part_count; i++) {
        is_taken[i] = is_wanted(plan, &timeline->parts[i]) && find_target(plan, i) != NULL;
        if (is_taken[i] && may_replay &&
            survey_read_spans(plan->job->context, &timeline->parts[i], err) != ERR_NONE)
            return err->code;
    }
    plan->request = timeline_request(timeline, &plan->point, &plan->sources);
    for (size_t i = 0; i < timeline->part_count; i++)
        plan->request.parts[i].is_unwanted = !is_taken[i];
    return restore_plan_make(&plan->request, &plan->chosen) == RESTORE_ACCEPTED ? ERR_NONE
                                                                                : refuse(plan, err);
}

/* ---- the moment ---- */

static void say_heading(const struct plan *plan)
{
    const char *app = plan->from->app;
    char time[POINT_TIME_TEXT];

    point_time_format(plan->chosen.moment != 0 ? plan->chosen.moment : plan->point.time, time);
    if (!plan->chosen.is_one_moment && fills_other(plan))
        job_say("Filling %s with data that %s had at different moments:", plan->job->app, app);
    else if (!plan->chosen.is_one_moment)
        job_say("Taking the parts of %s back to different moments:", app);
    else if (fills_other(plan))
        job_say("Filling %s with the data that %s had at %s:", plan->job->app, app, time);
    else
        job_say("Taking %s back to %s:", app, time);
}

/* The journal's "of" is what the result says that the app has gone back to. */
static void note_moments(const struct plan *plan)
{
    const struct restore_plan *chosen = &plan->chosen;
    char time[POINT_TIME_TEXT], moments[MOMENTS_TEXT] = "", command[SOURCE_COMMAND_TEXT];
    json_t *result = plan->job->result;
    int64_t common;

    json_object_set_new(result, "oneMoment", json_boolean(chosen->is_one_moment));
    if (chosen->is_one_moment) {
        (void)LABEL_COPY(plan->journal->of, point_time_format(chosen->moment, time));
        return;
    }
    for (size_t i = 0; i < plan->request.part_count; i++)
        if (chosen->choices[i].source.kind != RESTORE_FROM_NOTHING)
            text_join(moments, sizeof moments, ", ", "%s as of %s", title_of(plan, i),
                      point_time_format(chosen->choices[i].moment_ms / 1000, time));
    snprintf(plan->journal->of, sizeof plan->journal->of, "different moments (%s)", moments);
    common = restore_find_common_moment(&plan->request, chosen->moment);
    if (common == 0) {
        job_say("These parts may not fit together, and no earlier backup has all of them from one "
                "moment. To make one that has, before a risky change: agentctl data backup %s "
                "--with-db",
                plan->from->app);
        return;
    }
    job_say("These parts may not fit together. For all of them as of %s: %s",
            point_time_format(common, time), format_command(plan, NULL, common, command));
    json_object_set_new(result, "commonMoment",
                        json_pack("{s:o, s:s}", "time", listing_time(common), "command", command));
}

/* Only the owner knows whether the parts must fit together, or each must be as new as it can be. */
static int ask_for_moment(const struct plan *plan, struct err *err)
{
    int64_t common = restore_find_common_moment(&plan->request, plan->chosen.moment);
    char mixed[SOURCE_COMMAND_TEXT], whole[SOURCE_COMMAND_TEXT];

    format_command(plan, NULL, plan->point.time, mixed);
    if (common == 0)
        return err_set(err, ERR_CONFLICT,
                       "the parts would be from different moments. To take them all the same: %s "
                       "--yes. Or name some with --only",
                       mixed);
    return err_set(err, ERR_CONFLICT,
                   "the parts would be from different moments, so choose. All from one earlier "
                   "moment: %s. Each from its own: %s --yes",
                   format_command(plan, NULL, common, whole), mixed);
}

/* A log archive is the past of one folder. If its server had another one at that time or later, as
 * before --accept-loss, the archive may lack what the database had then. */
static const struct listing_entry *find_other_past(const struct plan *plan, size_t index)
{
    const struct restore_choice *choice = &plan->chosen.choices[index];
    const struct listing_entry *other = plan->from->timeline.parts[index].item.others;

    if (plan->targets[index] == NULL || choice->source.kind != RESTORE_FROM_ARCHIVE)
        return NULL;
    for (; other != NULL; other = other->next) {
        bool was_in_use =
            other->kind == LISTING_FOLDER ||
            (other->kind == LISTING_ASIDE && other->time_us / 1000 >= choice->moment_ms);

        if (was_in_use && !other->empty)
            return other;
    }
    return NULL;
}

static int check_other_pasts(const struct plan *plan, bool must_ask, struct err *err)
{
    char command[SOURCE_COMMAND_TEXT];
    bool has_doubt = false;

    for (size_t i = 0; i < plan->request.part_count; i++) {
        const struct listing_entry *other = find_other_past(plan, i);
        const char *server = plan->from->timeline.parts[i].item.workload;

        if (other == NULL)
            continue;
        has_doubt = true;
        job_say("%s has also run on the folder %s of %s. What was written only there is not in the "
                "log archive. To see that folder: agentctl data list %s",
                server, other->id, other->node, server);
    }
    if (!has_doubt || !must_ask)
        return ERR_NONE;
    return err_set(
        err, ERR_CONFLICT,
        "the log archive may lack what the database had at that time. To take it all the "
        "same: %s --yes",
        format_command(plan, NULL, plan->point.time, command));
}

/* ---- fetching ---- */

static int fetch_dump(struct plan *plan, size_t index, struct err *err)
{
    const struct part *part = &plan->from->timeline.parts[index];
    struct restore_choice *choice = &plan->chosen.choices[index];
    struct text path = {0};
    int rc;

    if (choice->source.kind == RESTORE_FROM_ARCHIVE) {
        job_say("Replaying the log archive of %s", part->name);
        rc = job_dump(plan->job, part, choice->moment_ms, JOB_LOAD, err);
        if (rc == ERR_NONE || choice->other.kind == RESTORE_FROM_NOTHING)
            return rc;
        job_say("That has failed (%s). Instead:", err->text);
        restore_plan_fall_back(&plan->chosen, index);
        say_source(plan, index);
        note_moments(plan);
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
    return file_fetch(plan->job, source, plan->file, plan->journal, err);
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
    const struct part *target = plan->targets[index];
    const struct restore_source *source = &plan->chosen.choices[index].source;

    /* A dry run makes the checks of the files too. It fetches no dump and no snapshot. */
    if (plan->job->task.restore.is_dry &&
        (!part_is_folder(target) || source->kind == RESTORE_FROM_SNAPSHOT))
        return ERR_NONE;
    if (source->kind == RESTORE_FROM_SNAPSHOT)
        return err_set(err, ERR_CONFLICT, "the snapshot is not on the Pis yet. Run this again");
    if (plan->file != NULL)
        return add_file(plan, target, source, err);
    if (part_is_folder(target))
        return add_folder(plan, target, source, err);
    if (!journal_add_database(plan->journal, target->name))
        return err_set(err, ERR_LIMIT, JOURNAL_FULL);
    return fetch_dump(plan, index, err);
}

/* ---- the plan ---- */

static int choose_point(struct plan *plan, struct err *err)
{
    const char *id = plan->job->task.restore.point, *app = plan->from->app;
    const struct point *point = id != NULL ? timeline_find(&plan->from->timeline, id) : NULL;
    const struct listing_entry *absent = plan->from->list.problems;
    const char *own_file;

    if (absent != NULL)
        job_say("%s does not answer, so its copies cannot be used.", absent->node);
    if (plan->from->timeline.part_count == 0)
        return err_set(err, ERR_NOTFOUND, POINTS_NO_PARTS, app);
    if (id != NULL && point == NULL && absent != NULL)
        return err_set(err, ERR_NOTFOUND,
                       "the point %.40s is on no Pi that answers; it may be on %s. For those that "
                       "can be used now, see: agentctl restore %s --list",
                       id, absent->node, app);
    if (id != NULL && point == NULL)
        return err_set(err, ERR_NOTFOUND,
                       "%s has no point %.40s. A time needs --at. For the ids, see: agentctl "
                       "restore %s --list",
                       app, id, app);
    plan->point = point != NULL ? *point : (struct point){.time = plan->job->task.restore.time};
    own_file = point_find_file(point);
    if (own_file != NULL && (plan->file != NULL || plan->only != NULL))
        return err_set(err, ERR_USAGE, "that point has only %.100s: leave --file and --only out",
                       own_file);
    plan->file = own_file != NULL ? own_file : plan->file;
    if (point != NULL && plan->job->task.restore.time != 0)
        job_say("The Pis have nothing from that time, so this takes the last snapshot before it.");
    return ERR_NONE;
}

static int make_plan(struct plan *plan, struct err *err)
{
    size_t count = plan->from->timeline.part_count;
    const struct job_order *order = &plan->job->task.restore;
    bool must_ask = order->needs_one_moment && order->point == NULL && !order->is_dry;
    bool has_target = false;
    int rc = plan->only != NULL && count > 0 ? check_only(plan, err) : ERR_NONE;

    if (rc == ERR_NONE)
        rc = choose_point(plan, err);
    if (rc == ERR_NONE)
        rc = choose_sources(plan, err);
    if (rc != ERR_NONE)
        return rc;
    say_heading(plan);
    for (size_t i = 0; i < count; i++) {
        say_part(plan, i);
        has_target = has_target || plan->targets[i] != NULL;
    }
    if (fills_other(plan))
        say_other_parts(plan);
    if (!has_target)
        return err_set(err, ERR_NOTFOUND, "that leaves no data to restore");
    rc = plan_choose_code(plan, err);
    if (rc == ERR_NONE)
        note_moments(plan);
    if (rc == ERR_NONE)
        rc = check_other_pasts(plan, must_ask, err);
    if (rc == ERR_NONE && !plan->chosen.is_one_moment && must_ask)
        rc = ask_for_moment(plan, err);
    for (size_t i = 0; i < count && rc == ERR_NONE; i++)
        if (plan->targets[i] != NULL)
            rc = fetch_part(plan, i, err);
    return rc;
}

int plan_restore(struct job *job, struct job_journal *journal, struct err *err)
{
    const char *from = job->task.restore.from;
    struct plan plan = {.job = job,
                        .from = &job->survey,
                        .only = job->task.restore.only,
                        .file = job->task.restore.file,
                        .journal = journal,
                        .times = json_object()};
    struct survey other = {0};
    int rc = ERR_NONE;

    json_object_set(job->result, "parts", plan.times);
    if (strcmp(from, job->app) != 0) {
        plan.from = &other;
        rc = survey_read_source(job->context, from, &other, err);
    }
    if (rc == ERR_NONE)
        rc = make_plan(&plan, err);
    restore_sources_free(&plan.sources);
    survey_free(&other);
    json_decref(plan.times);
    return rc;
}
