#include "tools/agentctl/data/points/undo.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/rfc3339.h"
#include "tools/agentctl/data/points/points.h"
#include "tools/agentctl/lib/stored_points.h"

/* ---- which one is the last. Pure ---- */

static bool is_of_restore_job(const json_t *label)
{
    return json_object_get(label, "part") == NULL;
}

static bool is_settled(const json_t *label)
{
    return json_object_get(label, "of") != NULL || member_true(label, "hasReplaced");
}

static bool has_replaced(const json_t *label, const char *database)
{
    return member_is(label, "part", database) ||
           json_object_get(json_object_get(label, "dumps"), database) != NULL;
}

/* The job of a restore always settles its point. Another command may have lost its connection
 * first, and then the folder tells. A database does not, but its dump is right in either case. */
static bool may_have_replaced(const struct survey *survey, const json_t *label)
{
    const struct part *part = survey_find_part(survey, member_string(label, "part"));

    if (is_settled(label) || part == NULL)
        return is_settled(label);
    return !part_is_folder(part) ||
           keep_find_aside(&part->item, json_object_get(label, "folder")) != NULL;
}

/* The label of the newest replacement before the point @before, or with NULL of all. With
 * @database, only those of that part count. A Pi that was off may have a label that is not settled,
 * so this reads all copies. The caller releases the result, which may be NULL. */
static json_t *find_last(const struct survey *survey, const char *database, const char *before)
{
    json_t *last = NULL;

    for (const struct listing_entry *copy = survey->timeline.stored.copies; copy != NULL;
         copy = copy->next) {
        json_t *label = stored_point_label(copy);
        const char *id = member_string(label, "id");
        int order = strcmp(id, member_string(last, "id")); /* an id is a time */
        bool is_wanted = member_is(label, "reason", "restore") &&
                         (database == NULL || has_replaced(label, database)) &&
                         (before == NULL || strcmp(id, before) < 0);
        bool is_better = order > 0 || (order == 0 && is_settled(label));

        if (is_wanted && is_better && may_have_replaced(survey, label)) {
            json_decref(last);
            last = json_incref(label);
        }
        json_decref(label);
    }
    return last;
}

/* Whether the server has what @label's command has replaced, with the writes after the dump. If
 * that command may not have taken effect, the server must not have an older import instead. */
static bool is_kept_by_server(const struct survey *survey, const json_t *label, const char *part)
{
    json_t *earlier = find_last(survey, part, member_string(label, "id"));
    bool follows_restore_job = earlier != NULL && is_of_restore_job(earlier);

    json_decref(earlier);
    return !is_of_restore_job(label) && (is_settled(label) || !follows_restore_job);
}

/* A folder that was set aside after the point @label, and not by its command; or NULL. A move, a
 * takeover and Covey 0.6 store no point, and only the owner knows whether to take that back. */
static const struct listing_entry *find_later_aside(const struct survey *survey,
                                                    const json_t *label)
{
    const struct timeline *timeline = &survey->timeline;

    for (size_t i = 0; i < timeline->part_count && part_is_folder(&timeline->parts[i]); i++) {
        const struct part *part = &timeline->parts[i];
        const json_t *files = json_object_get(json_object_get(label, "files"), part->name);
        const struct listing_entry *own =
            member_is(label, "part", part->name)
                ? keep_find_aside(&part->item, json_object_get(label, "folder"))
                : NULL;

        for (const struct listing_entry *e = part->item.others; e != NULL; e = e->next) {
            bool is_later = e->time_us / RFC3339_SECOND > member_integer(label, "time");

            if (e->kind == LISTING_ASIDE && is_later && e != own && !member_is(files, "id", e->id))
                return e;
        }
    }
    return NULL;
}

/* Whether a folder was moved or replaced after the command of @label had ended. Without the epochs,
 * which a label gets when it is settled, only a folder that was set aside shows that. */
static bool is_superseded(const struct survey *survey, const json_t *label)
{
    const struct timeline *timeline = &survey->timeline;
    const json_t *epochs = json_object_get(label, "epochs");

    if (epochs == NULL)
        return find_later_aside(survey, label) != NULL;
    for (const struct part *p = timeline->parts; p < timeline->parts + timeline->part_count; p++)
        if (json_object_get(epochs, p->name) != NULL &&
            member_integer(epochs, p->name) != p->item.claim.epoch)
            return true;
    return false;
}

/* ---- taking it back ---- */

static void say_what(const struct context *context, const char *app, const json_t *label)
{
    char time[POINT_TIME_TEXT];

    if (!context->quiet)
        fprintf(stderr, "Taking back the %s of %s at %s\n",
                is_of_restore_job(label) ? "restore" : member_string(label, "by"), app,
                point_time_format(member_integer(label, "time"), time));
}

/* With @only, the other parts and the code stay. */
static int restore_point(const struct context *context, const char *app, const json_t *label,
                         const char *only)
{
    return points_restore(context, app,
                          json_pack("{s:s, s:s*, s:b}", "point", member_string(label, "id"), "only",
                                    only, "keepCode", only != NULL || !is_of_restore_job(label)));
}

/* The server exchanges the two databases, while the app runs. @label may be NULL. The server may
 * refuse because it is busy, or because it has since been restored from a dump, and its status does
 * not tell which. The point lacks the writes after its dump, so only the owner may choose it. */
static int exchange(const struct context *context, const struct app_link *link, const json_t *label)
{
    char yes[] = "--yes";
    char *const consent[] = {yes, NULL};
    const struct db_script script = {.verb = "undo",
                                     .operation = "undo",
                                     .arguments = is_settled(label) ? consent : NULL,
                                     .input = -1,
                                     .output = STDOUT_FILENO};
    bool has_dump = json_object_get(json_object_get(label, "dumps"), link->entry) != NULL;
    struct undo_point point;
    struct err err;
    int status = 0;

    if (undo_point_keep_database(context, link, "db undo", &point, &err) != ERR_NONE ||
        db_try_script(context, link, &script, &status, &err) != ERR_NONE)
        return fail(&err);
    undo_point_settle(context, &point, status == 0);
    if (status == EXIT_FAILURE && has_dump)
        fprintf(stderr,
                "If the server no longer has the data from before, restore the dump of that time: "
                "agentctl restore %s %s --only %s\n",
                link->app, member_string(label, "id"), link->entry);
    return status;
}

static int undo_database(const struct context *context, const struct survey *survey,
                         const struct app_link *link, const json_t *label)
{
    size_t parts = json_object_size(json_object_get(label, "files")) +
                   json_object_size(json_object_get(label, "dumps"));

    if (label == NULL || is_kept_by_server(survey, label, link->entry))
        return exchange(context, link, label);
    if (parts > 1 && !context->quiet)
        fprintf(stderr,
                "That restore has replaced other parts too, which stay as they are. For all of "
                "them: agentctl restore %s %s\n",
                link->app, member_string(label, "id"));
    return restore_point(context, link->app, label, link->entry);
}

/* Names the folder that was set aside in the point, if its command could not. */
static int undo_folder(const struct context *context, const char *app, const json_t *label)
{
    struct undo_point point = {0};

    if (!is_settled(label)) {
        snprintf(point.app, sizeof point.app, "%s", app);
        snprintf(point.id, sizeof point.id, "%s", member_string(label, "id"));
        snprintf(point.node, sizeof point.node, "%s",
                 member_string(json_object_get(label, "folder"), "node"));
        undo_point_settle(context, &point, true);
    }
    return restore_point(context, app, label, NULL);
}

static int undo_last(const struct context *context, const struct survey *survey,
                     const json_t *label)
{
    const struct listing_entry *later = find_later_aside(survey, label);
    const struct part *part = survey_find_part(survey, member_string(label, "part"));
    const char *app = survey->app;

    if (label == NULL && later != NULL)
        return fail_with(ERR_NOTFOUND,
                         "no restore or import of %s is known. To get the last folder back that "
                         "was set aside: agentctl restore %s %s",
                         app, later->name, later->id);
    if (label == NULL)
        return fail_with(ERR_NOTFOUND,
                         "no restore or import of %s is known. For its restore points, see: "
                         "agentctl restore %s --list",
                         app, app);
    if (is_superseded(survey, label) && later == NULL)
        return fail_with(ERR_CONFLICT,
                         "the files of %s were moved or replaced since, as after a dead Pi, and no "
                         "point takes that back. For the data from before the earlier restore: "
                         "agentctl restore %s %s",
                         app, app, member_string(label, "id"));
    if (is_superseded(survey, label))
        return fail_with(ERR_CONFLICT,
                         "the files of %s were moved or replaced after its last restore, so choose "
                         "one. The files from before that: agentctl restore %s %s. The data "
                         "from before the restore: agentctl restore %s %s",
                         app, later->name, later->id, app, member_string(label, "id"));
    say_what(context, app, label);
    if (part == NULL)
        return restore_point(context, app, label, NULL);
    return part_is_folder(part) ? undo_folder(context, app, label)
                                : undo_database(context, survey, &part->link, label);
}

/* @link is NULL for all parts. */
static int undo(const struct context *context, const char *app, const struct app_link *link)
{
    struct survey survey = {0};
    json_t *label = NULL;
    struct err err;
    int status;

    if (survey_read(context, app, &survey, &err) != ERR_NONE) {
        status = fail(&err);
    } else if (link != NULL) {
        label = find_last(&survey, link->entry, NULL);
        if (label != NULL)
            say_what(context, app, label);
        status = undo_database(context, &survey, link, label);
    } else {
        label = find_last(&survey, NULL, NULL);
        status = undo_last(context, &survey, label);
    }
    json_decref(label);
    survey_free(&survey);
    return status;
}

int points_undo(const struct context *context, const char *app)
{
    return undo(context, app, NULL);
}

int points_undo_database(const struct context *context, const struct app_link *link)
{
    return undo(context, link->app, link);
}
