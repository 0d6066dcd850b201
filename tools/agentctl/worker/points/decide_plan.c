#include "tools/agentctl/worker/points/decide_plan.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/rfc3339.h"
#include "tools/agentctl/data/points/points.h"

#define ONLY_MAX 128

const char *plan_format_command(const struct decision *d, const char *point, int64_t time,
                                char text[SOURCE_COMMAND_TEXT])
{
    char utc[RFC3339_TEXT];

    rfc3339_format(time * RFC3339_SECOND, 0, utc);
    snprintf(text, SOURCE_COMMAND_TEXT, "agentctl restore %s %s%s", d->from_app,
             point != NULL ? "" : "--at ", point != NULL ? point : utc);
    if (d->order->only != NULL)
        text_join(text, SOURCE_COMMAND_TEXT, " ", "--only %s", d->order->only);
    if (d->file != NULL)
        text_join(text, SOURCE_COMMAND_TEXT, " ", "--file %s", d->file);
    if (plan_fills_other(d))
        text_join(text, SOURCE_COMMAND_TEXT, " ", "--into %s", d->app);
    if (d->order->keeps_code)
        text_join(text, SOURCE_COMMAND_TEXT, " ", "--keep-code");
    return text;
}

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

static bool is_wanted(const struct decision *d, const struct part *part)
{
    if (d->file != NULL)
        return part_is_folder(part) && part == d->from->parts;
    return d->order->only == NULL || plan_list_has(d->order->only, name_for_only(part)) ||
           plan_list_has(d->order->only, part->name);
}

static int check_only(const struct decision *d, struct err *err)
{
    const struct timeline *timeline = d->from;
    char words[ONLY_MAX], known[ONLY_MAX] = "code", *rest = words;

    snprintf(words, sizeof words, "%s", d->order->only);
    for (size_t i = 0; i < timeline->part_count; i++)
        if (!plan_list_has(known, name_for_only(&timeline->parts[i])))
            text_join(known, sizeof known, ",", "%s", name_for_only(&timeline->parts[i]));
    for (const char *word; (word = strsep(&rest, ",")) != NULL;)
        if (!plan_list_has(known, word) && timeline_find_part(d->from, word) == NULL)
            return err_set(err, ERR_USAGE, "%s has no part \"%s\". --only takes some of %s",
                           d->from_app, word, known);
    return ERR_NONE;
}

/* ---- the point ---- */

int plan_decide_point(struct decision *d, struct err *err)
{
    const struct job_order *order = d->order;
    const char *id = order->point, *app = d->from_app;
    const struct point *point = timeline_find(d->from, id);
    const char *own_file = point_find_file(point);

    if (d->from->part_count == 0)
        return err_set(err, ERR_NOTFOUND, POINTS_NO_PARTS, app);
    if (order->only != NULL && check_only(d, err) != ERR_NONE)
        return err->code;
    if (id != NULL && point == NULL && d->absent != NULL)
        return err_set(err, ERR_NOTFOUND,
                       "the point %.40s is on no Pi that answers; it may be on %s. For those that "
                       "can be used now, see: agentctl restore %s --list",
                       id, d->absent, app);
    if (id != NULL && point == NULL)
        return err_set(err, ERR_NOTFOUND,
                       "%s has no point %.40s. A time needs --at. For the ids, see: agentctl "
                       "restore %s --list",
                       app, id, app);
    if (own_file != NULL && (order->file != NULL || order->only != NULL))
        return err_set(err, ERR_USAGE, "that point has only %.100s: leave --file and --only out",
                       own_file);
    d->point = point != NULL ? *point : (struct point){.time = order->time};
    d->file = own_file != NULL ? own_file : order->file;
    return ERR_NONE;
}

/* ---- the parts ---- */

/* Two apps' folders correspond by their order. */
const struct part *plan_find_target(const struct decision *d, size_t index)
{
    const struct part *part = &d->from->parts[index];
    const struct timeline *own = d->own;

    if (!part_is_folder(part))
        return timeline_find_part(d->own, part->name);
    return index < own->part_count && part_is_folder(&own->parts[index]) ? &own->parts[index]
                                                                         : NULL;
}

static int refuse_missing(const struct decision *d, const struct part *part, struct err *err)
{
    const struct timeline *timeline = d->from;
    int64_t oldest = timeline->count > 0 ? timeline->points[timeline->count - 1].time : 0;
    char time[POINT_TIME_TEXT];

    if (d->absent != NULL)
        return err_set(err, ERR_NOTFOUND,
                       "no responding Pi has the %s of %s from then, and %s does not answer. Wait "
                       "for it, or name the other parts with --only",
                       name_for_only(part), d->from_app, d->absent);
    if (d->point.time < oldest)
        return err_set(err, ERR_NOTFOUND,
                       "no backup has the %s of %s from then. Its oldest point is from %s. See: "
                       "agentctl restore %s --list",
                       name_for_only(part), d->from_app, point_time_format(oldest, time),
                       d->from_app);
    return err_set(err, ERR_NOTFOUND,
                   "no backup has the %s of %s from then. Name the other parts with --only, or "
                   "choose another point: agentctl restore %s --list",
                   name_for_only(part), d->from_app, d->from_app);
}

static int refuse(const struct decision *d, struct err *err)
{
    const struct timeline *timeline = d->from;
    const struct part *part = &timeline->parts[d->chosen.refused_part];
    const struct restore_choice *choice = &d->chosen.choices[d->chosen.refused_part];
    const struct restore_source *before = &choice->before;
    bool may_return = choice->refusal == RESTORE_DAMAGED && d->absent != NULL;
    const char *point = before->point;
    char text[SOURCE_COMMAND_TEXT];

    if (choice->refusal == RESTORE_NOT_ARCHIVED)
        return err_set(err, ERR_NOTFOUND,
                       "the log archive of %s has nothing from then. It has every time since %s. "
                       "For earlier times and dumps, see: agentctl restore %s --list",
                       part->name, point_time_format(choice->other.since, text), d->from_app);
    if (choice->refusal != RESTORE_NO_MEMORY &&
        (before->kind == RESTORE_FROM_NOTHING || may_return))
        return refuse_missing(d, part, err);
    if (point == NULL && before->id != NULL && timeline_find(timeline, before->id) != NULL)
        point = before->id;
    return source_refuse_unsound(choice, part->item.name,
                                 plan_format_command(d, point, before->time, text), err);
}

static bool is_taken(const struct decision *d, size_t index)
{
    return is_wanted(d, &d->from->parts[index]) && plan_find_target(d, index) != NULL;
}

bool plan_may_replay(const struct decision *d, size_t index)
{
    return is_taken(d, index) && (d->point.label == NULL || d->point.label->has_steps);
}

static enum part_fate find_fate(const struct decision *d, size_t index)
{
    const struct part *target = plan_find_target(d, index);
    enum restore_kind kind = d->chosen.choices[index].source.kind;

    if (!is_wanted(d, &d->from->parts[index]))
        return PART_UNWANTED;
    if (target == NULL)
        return PART_NO_TARGET;
    if (kind == RESTORE_FROM_NOTHING)
        return PART_NOT_IN_POINT;
    return kind == RESTORE_FROM_EMPTY && part_is_empty(target) ? PART_STAYS_EMPTY : PART_RESTORED;
}

static void assert_rules(const struct decision *d, size_t index)
{
    const struct restore_source *source = &d->chosen.choices[index].source;
    const struct part *part = &d->from->parts[index], *target = plan_find_target(d, index);

    if (d->fates[index] != PART_RESTORED) {
        assert(d->fates[index] == PART_STAYS_EMPTY || source->kind == RESTORE_FROM_NOTHING);
        return;
    }
    /* Files replace only files, and a database only the one in the same kind of server. */
    assert(target != NULL && part_is_folder(target) == part_is_folder(part));
    assert(part_is_folder(part) || strcmp(target->name, part->name) == 0);
    assert(part_is_folder(part) ? source->kind != RESTORE_FROM_ARCHIVE
                                : source->kind != RESTORE_FROM_EMPTY);
    assert(!source->is_damaged);
    assert(d->file == NULL || (index == 0 && part_is_folder(part)));
}

int plan_decide_parts(struct decision *d, struct err *err)
{
    d->request = timeline_request(d->from, &d->point, &d->sources);
    for (size_t i = 0; i < d->from->part_count; i++)
        d->request.parts[i].is_unwanted = !is_taken(d, i);
    if (restore_plan_make(&d->request, &d->chosen) != RESTORE_ACCEPTED)
        return refuse(d, err);
    for (size_t i = 0; i < d->from->part_count; i++) {
        d->fates[i] = find_fate(d, i);
        assert_rules(d, i);
    }
    return ERR_NONE;
}

bool plan_restores_any(const struct decision *d)
{
    for (size_t i = 0; i < d->from->part_count; i++)
        if (d->fates[i] == PART_RESTORED)
            return true;
    return false;
}

/* ---- what the owner must confirm ---- */

/* Only the owner knows whether the parts must fit together, or each must be as new as it can be. */
static int ask_for_moment(const struct decision *d, struct err *err)
{
    int64_t common = restore_find_common_moment(&d->request, d->chosen.moment);
    char mixed[SOURCE_COMMAND_TEXT], whole[SOURCE_COMMAND_TEXT];

    plan_format_command(d, NULL, d->point.time, mixed);
    if (common == 0)
        return err_set(err, ERR_CONFLICT,
                       "the parts would be from different moments. To take them all the same: %s "
                       "--yes. Or name some with --only",
                       mixed);
    return err_set(err, ERR_CONFLICT,
                   "the parts would be from different moments, so choose. All from one earlier "
                   "moment: %s. Each from its own: %s --yes",
                   plan_format_command(d, NULL, common, whole), mixed);
}

/* A log archive is the past of one folder. If its server had another one at that time or later, as
 * before --accept-loss, the archive may lack what the database had then. */
const struct listing_entry *plan_find_other_past(const struct decision *d, size_t index)
{
    const struct restore_choice *choice = &d->chosen.choices[index];
    const struct listing_entry *other = d->from->parts[index].item.others;

    if (d->fates[index] != PART_RESTORED || choice->source.kind != RESTORE_FROM_ARCHIVE)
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

int plan_check_consent(const struct decision *d, struct err *err)
{
    const struct job_order *order = d->order;
    char command[SOURCE_COMMAND_TEXT];

    if (!order->needs_one_moment || order->point != NULL || order->is_dry)
        return ERR_NONE;
    for (size_t i = 0; i < d->from->part_count; i++)
        if (plan_find_other_past(d, i) != NULL)
            return err_set(
                err, ERR_CONFLICT,
                "the log archive may lack what the database had at that time. To take it all the "
                "same: %s --yes",
                plan_format_command(d, NULL, d->point.time, command));
    return d->chosen.is_one_moment ? ERR_NONE : ask_for_moment(d, err);
}
