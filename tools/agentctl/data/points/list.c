/* agentctl restore APP --list. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tools/agentctl/data/data.h"
#include "tools/agentctl/data/points/points.h"
#include "tools/agentctl/lib/limited_key.h"

#define ROWS_MAX 5 /* for each reason, without --all */
#define FIXED_COLUMNS 5
#define PART_COLUMNS_MAX (TABLE_COLUMNS_MAX - FIXED_COLUMNS)
#define DAY_LEN (sizeof "2026-01-31 " - 1)
#define PLACES_TEXT 128
#define UPDATE_MAX_S 1800 /* a later copy is a scheduled one, after the release has failed */

static bool has_restore_between(const struct timeline *timeline, int64_t from, int64_t to)
{
    for (const struct point *p = timeline->points; p < timeline->points + timeline->count; p++)
        if (p->reason == POINT_RESTORE && from <= p->time && p->time <= to)
            return true;
    return false;
}

/* Whether @point is a copy that a release has caused: it is newer than that release, and yet has
 * the data of an earlier one. */
static bool precedes_update(const struct timeline *timeline, const struct point *point)
{
    const struct answer_release *then =
        point->reason == POINT_COPY ? timeline_release(timeline, point) : NULL;

    for (size_t i = 0; then != NULL && &timeline->releases.items[i] != then; i++) {
        const struct answer_release *later = &timeline->releases.items[i];
        int64_t committed = answer_read_time(later->json); /* the copy may precede its start */

        if (committed <= point->time && point->time <= later->time + UPDATE_MAX_S &&
            !has_restore_between(timeline, committed, point->time))
            return true;
    }
    return false;
}

const char *points_describe_reason(const struct timeline *timeline, const struct point *point)
{
    static const char *const words[] = {[POINT_OTHER] = "by a newer Covey",
                                        [POINT_FIRST] = "as the first",
                                        [POINT_CREATE] = "on request",
                                        [POINT_PUSH] = "before a release step",
                                        [POINT_RESTORE] = "before a restore",
                                        [POINT_OFFSITE] = "as a snapshot",
                                        [POINT_COPY] = "as a backup of the files",
                                        [POINT_DUMP] = "as a backup of the server"};

    return precedes_update(timeline, point) ? "before an update" : words[point->reason];
}

/* Each row asks this of each copy, so only a label that contains the id is decoded. */
static bool holds_point(const struct listing_entry *copy, const struct point *point)
{
    struct point_label label;

    return copy->label != NULL && strstr(copy->label, point->id) != NULL &&
           label_read(copy, &label) && strcmp(label.id, point->id) == 0;
}

static json_t *list_places(const struct timeline *timeline, const struct point *point)
{
    json_t *places = json_array();

    if (point->label == NULL && point->copy != NULL)
        json_array_append_new(places, json_string(point->copy->node));
    for (const struct listing_entry *copy = timeline->stored.copies; copy; copy = copy->next)
        if (point->label != NULL && !copy->damaged && holds_point(copy, point))
            json_array_insert_new(places, 0, json_string(copy->node));
    for (size_t i = 0; i < json_array_size(timeline->snapshots); i++)
        if (strcmp(answer_read_snapshot(json_array_get(timeline->snapshots, i)).id, point->id) == 0)
            json_array_append_new(places, json_string("off-site"));
    return places;
}

static bool has_source(const struct restore_choice *choice)
{
    return choice->refusal == RESTORE_ACCEPTED && choice->source.kind != RESTORE_FROM_NOTHING;
}

json_t *points_describe(const struct timeline *timeline, const struct point *point)
{
    const struct answer_release *release = timeline_release(timeline, point);
    json_t *parts = json_object();
    struct restore_plan plan;

    timeline_describe(timeline, point, &plan);
    for (size_t i = 0; i < timeline->part_count; i++) {
        const struct restore_choice *choice = &plan.choices[i];

        if (has_source(choice))
            json_object_set_new(parts, timeline->parts[i].name,
                                json_pack("{s:o, s:b}", "time",
                                          listing_time(choice->moment_ms / 1000), "empty",
                                          choice->source.kind == RESTORE_FROM_EMPTY));
    }
    return json_pack("{s:s, s:o, s:s, s:s, s:o, s:s*, s:o}", "id", point->id, "time",
                     listing_time(point->time), "reason", point_reason_names[point->reason],
                     "release", release != NULL ? release->commit : "", "parts", parts, "file",
                     point_find_file(point), "on", list_places(timeline, point));
}

/* ---- the table ---- */

static const char *format_part(const struct point *point, const struct restore_choice *choice,
                               char text[POINT_TIME_TEXT])
{
    char day[POINT_TIME_TEXT];

    if (!has_source(choice))
        return "-";
    if (choice->source.kind == RESTORE_FROM_EMPTY)
        return "none";
    if (point_find_file(point) != NULL)
        return "one file";
    point_time_format(point->time, day);
    point_time_format(choice->moment_ms / 1000, text);
    text[strlen("2026-01-31 16:55")] = '\0';
    return strncmp(text, day, DAY_LEN) == 0 ? text + DAY_LEN : text;
}

/* It has a column for each part from @first on. */
static void add_row(struct table *table, const struct timeline *timeline, const struct point *point,
                    size_t first)
{
    const struct answer_release *release = timeline_release(timeline, point);
    json_t *nodes = list_places(timeline, point);
    char text[POINT_TIME_TEXT], places[PLACES_TEXT] = "";
    struct restore_plan plan;

    timeline_describe(timeline, point, &plan);
    table_cell(table, TABLE_PLAIN, "%s", point->id);
    table_cell(table, TABLE_PLAIN, "%s", point_time_format(point->time, text));
    for (size_t i = first; i < timeline->part_count; i++)
        table_cell(table, TABLE_PLAIN, "%s", format_part(point, &plan.choices[i], text));
    table_cell(table, TABLE_PLAIN, "%.10s", release != NULL ? release->commit : "-");
    for (size_t i = 0; i < json_array_size(nodes); i++)
        text_join(places, sizeof places, ",", "%s", json_string_value(json_array_get(nodes, i)));
    table_cell(table, TABLE_PLAIN, "%s", places);
    table_cell(table, TABLE_PLAIN, "%s", points_describe_reason(timeline, point));
    json_decref(nodes);
}

/* The hourly copies must not hide the point before yesterday's migration. */
size_t points_count_newer_of_kind(const struct timeline *timeline, size_t index)
{
    const char *reason = points_describe_reason(timeline, &timeline->points[index]);
    size_t count = 0;

    for (size_t i = 0; i < index; i++)
        count += strcmp(points_describe_reason(timeline, &timeline->points[i]), reason) == 0;
    return count;
}

/* Of too many parts, the first folders have no column. */
static void print_table(const struct context *context, const struct timeline *timeline,
                        bool shows_all)
{
    size_t count =
        timeline->part_count < PART_COLUMNS_MAX ? timeline->part_count : PART_COLUMNS_MAX;
    const struct part *parts = timeline->parts + timeline->part_count - count;
    bool has_folders = count > 1 && part_is_folder(&parts[1]);
    const char *columns[TABLE_COLUMNS_MAX + 1] = {"ID", "TIME"};
    size_t hidden = 0, used = 2;
    char names[PART_COLUMNS_MAX][INSTANCE_MAX];
    struct table *table;

    for (size_t i = 0; i < count; i++) {
        snprintf(names[i], sizeof names[i], "%s",
                 part_is_folder(&parts[i]) && !has_folders ? "files" : parts[i].name);
        for (char *at = names[i]; *at != '\0'; at++)
            *at = (char)toupper((unsigned char)*at);
        columns[used++] = names[i];
    }
    columns[used++] = "RELEASE";
    columns[used++] = "ON";
    columns[used] = "MADE";
    table = table_new(context, columns);
    for (size_t i = 0; i < timeline->count; i++) {
        if (shows_all || points_count_newer_of_kind(timeline, i) < ROWS_MAX)
            add_row(table, timeline, &timeline->points[i], timeline->part_count - count);
        else
            hidden++;
    }
    table_print(table);
    if (hidden > 0)
        printf("--all shows %zu more.\n", hidden);
}

/* The archive is the whole server's, so it may begin before the app. */
static void print_spans(const struct timeline *timeline, const struct part *part, int64_t until)
{
    bool is_on_one_card = part->item.standby == NULL && part->item.current.node == NULL;
    char from[POINT_TIME_TEXT], to[POINT_TIME_TEXT];

    for (size_t i = 0; i < part->span_count; i++) {
        int64_t first = part->spans[i].from;
        int64_t last = part->spans[i].to < until ? part->spans[i].to : until;

        if (first < timeline->began)
            first = timeline->began;
        if (first <= last)
            printf("%s also goes back to any time from %s to %s.\n", part->name,
                   point_time_format(first, from), point_time_format(last, to));
    }
    if (is_on_one_card && part->span_count > 0 && until == INT64_MAX)
        printf("Those times are only on the card of %s. To keep them on a second Pi too: agentctl "
               "add %s --update --pair\n",
               part->item.node, part->name);
}

/* Such a folder is in no point, and may have writes that the app lacks. */
static void print_other_folders(const char *app, const struct part *part)
{
    const struct listing_current *current = &part->item.current;
    char behind[LISTING_BEHIND_TEXT];

    if (part_is_folder(part) && part->item.state == LISTING_WAITING && current->node != NULL)
        printf("%s has the current copy of %s, which is %s. To start from it: agentctl restore "
               "%s " LISTING_CURRENT "\n",
               current->node, part->name, listing_describe_current(current, behind), part->name);
    for (const struct listing_entry *other = part->item.others; other; other = other->next)
        if (part_is_folder(part) && other->kind == LISTING_FOLDER)
            printf("%s has another folder of %s. To go back to it: agentctl restore %s %s\n",
                   other->node, part->name, app, other->id);
}

static void print_restore(const struct context *context, const char *app)
{
    json_t *states = points_ask_states(context, app, NULL); /* the status has the restore too */
    bool is_held = false;

    for (struct answer_state state = {0}; answer_next_state(states, &state);) {
        if (state.hold[0] == '\0')
            continue;
        is_held = true;
        if (state.last_error[0] != '\0')
            print_paragraph("The last attempt on %s: %s", state.node, state.last_error);
    }
    if (is_held)
        print_paragraph(
            "%s is stopped until the Pi that began its restore has finished or undone "
            "that. To start it on its data as it is: agentctl restore %s --cancel --force",
            app, app);
    json_decref(states);
}

struct listed { /* an app, and its former name unless that has no .app */
    struct survey own, former;
    bool shows_all;
};

static void print_former(const struct context *context, const struct listed *listed)
{
    const struct timeline *timeline = &listed->former.timeline;

    printf("\nFrom before it was renamed, as %s. These leave the code as it is:\n",
           listed->former.app);
    print_table(context, timeline, listed->shows_all);
    for (size_t i = 0; i < timeline->part_count; i++)
        print_spans(timeline, &timeline->parts[i], listed->own.timeline.renamed);
}

static void print_text(const struct context *context, const struct listed *listed)
{
    const struct timeline *timeline = &listed->own.timeline;
    const char *app = listed->own.app;

    if (timeline->count > 0)
        print_table(context, timeline, listed->shows_all);
    else
        printf("%s has no restore point yet. To make one: agentctl data backup %s --with-db\n", app,
               app);
    for (size_t i = 0; i < timeline->part_count; i++) {
        print_spans(timeline, &timeline->parts[i], INT64_MAX);
        print_other_folders(app, &timeline->parts[i]);
    }
    if (listed->former.timeline.count > 0)
        print_former(context, listed);
    print_restore(context, app);
}

static json_t *describe_all(const struct listed *listed)
{
    const struct timeline *own = &listed->own.timeline, *former = &listed->former.timeline;
    json_t *points = json_array();

    for (size_t i = 0; i < own->count; i++)
        json_array_append_new(points, points_describe(own, &own->points[i]));
    for (size_t i = 0; i < former->count; i++) {
        json_t *point = points_describe(former, &former->points[i]);

        json_object_set_new(point, "formerName", json_string(listed->former.app));
        json_array_append_new(points, point);
    }
    return json_pack("{s:o}", "items", points);
}

static void print_list(const struct context *context, const struct listed *listed)
{
    const struct survey *survey = &listed->own;

    data_warn_incomplete(&survey->list);
    if (survey->desired->offsite != NULL && survey->offsite == NULL && !context->quiet)
        fputs("No responding Pi has the list of off-site snapshots. See: agentctl offsite list\n",
              stderr);
    if (context->json)
        print_document(context, "RestorePointList", describe_all(listed));
    else
        print_text(context, listed);
}

static void read_spans(const struct context *context, struct timeline *timeline)
{
    struct err ignored;

    for (size_t i = 0; i < timeline->part_count; i++)
        if (survey_read_spans(context, &timeline->parts[i], &ignored) != ERR_NONE &&
            !context->quiet)
            fprintf(stderr,
                    "The log archive of %s cannot be asked, so this lists only its dumps.\n",
                    timeline->parts[i].name);
}

/* A new app may have that name by now, and a limited key sees no other app. */
static int read_former(const struct context *context, struct listed *listed, struct err *err)
{
    const struct timeline *own = &listed->own.timeline;

    if (own->former == NULL || getenv(LIMITED_KEY_VARIABLE) != NULL)
        return ERR_NONE;
    if (survey_read_source(context, own->former, &listed->former, err) != ERR_NONE)
        return err->code;
    timeline_end_at(&listed->former.timeline, own->renamed);
    read_spans(context, &listed->former.timeline);
    return ERR_NONE;
}

int points_list(const struct context *context, const char *app, struct survey_known known,
                bool shows_all)
{
    struct listed listed = {.shows_all = shows_all};
    struct timeline *timeline = &listed.own.timeline;
    struct err err;
    int rc;

    survey_begin(context, app, known, &listed.own);
    read_spans(context, timeline);
    rc = survey_end(context, &listed.own, &err);
    if (rc == ERR_NONE && timeline->part_count == 0 && timeline->count == 0)
        rc = err_set(&err, ERR_NOTFOUND, POINTS_NO_PARTS, app);
    if (rc == ERR_NONE)
        rc = read_former(context, &listed, &err);
    if (rc == ERR_NONE)
        print_list(context, &listed);
    survey_free(&listed.former);
    survey_free(&listed.own);
    return rc == ERR_NONE ? 0 : fail(&err);
}
