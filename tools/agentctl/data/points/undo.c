#include "tools/agentctl/data/points/undo.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "tools/agentctl/data/points/decide_undo.h"
#include "tools/agentctl/data/points/points.h"

#define IMPORTED_AT_UNKNOWN_TIME 1 /* see importTime in the catalogue */

struct undo {
    const struct context *context;
    const char *app;
    bool is_dry, is_forced;
    struct undo_choice choice;
    struct undo_folder *folder;
};

/* Only the restore of a point may have changed the code. */
static int restore_point(const struct undo *undo)
{
    const struct undo_choice *choice = &undo->choice;
    const struct point_label *label = &choice->label;
    struct undo_point point = {0};

    /* That names the folder which was set aside, if its command could not. */
    if (!label_is_settled(label) && label->part_node[0] != '\0' && !undo->is_dry) {
        snprintf(point.app, sizeof point.app, "%s", undo->app);
        snprintf(point.id, sizeof point.id, "%s", label->id);
        snprintf(point.node, sizeof point.node, "%s", label->part_node);
        undo_point_settle(undo->context, &point, true);
    }
    return points_restore(
        undo->context, undo->app,
        (struct job_order){.from = undo->app,
                           .point = label->id,
                           .only = choice->database != NULL ? choice->database->name : NULL,
                           .keeps_code = label->by[0] != '\0',
                           .is_dry = undo->is_dry,
                           .is_forced = undo->is_forced});
}

/* The server exchanges the two databases, while the app runs. It may refuse because it is busy, or
 * because it has since been restored from a dump, and its status does not tell which. The point
 * lacks the writes after its dump, so only the owner may choose it. */
static int exchange(const struct undo *undo)
{
    const struct app_link *link = &undo->choice.database->link;
    const struct point_label *label = &undo->choice.label;
    char yes[] = "--yes";
    char *const consent[] = {yes, NULL};
    const struct db_script script = {.verb = "undo",
                                     .operation = "undo",
                                     .arguments = label_is_settled(label) ? consent : NULL,
                                     .input = -1,
                                     .output = STDOUT_FILENO};
    struct undo_point point;
    struct err err;
    int status = 0;

    if (undo->is_dry) {
        if (!undo->context->quiet)
            fprintf(stderr, "%s would get back what it had in %s before that. " DATA_DRY_RUN "\n",
                    undo->app, link->entry);
        return 0;
    }
    if (undo_point_keep_database(undo->context, link, "undo", &point, &err) != ERR_NONE ||
        db_try_script(undo->context, link, &script, &status, &err) != ERR_NONE)
        return fail(&err);
    undo_point_settle(undo->context, &point, status == 0);
    if (status == EXIT_FAILURE && label_find_part(label, link->entry)->dumped != 0)
        fprintf(stderr,
                "If the server no longer has the data from before, restore the dump of that time: "
                "agentctl restore %s %s --only %s\n",
                link->app, label->id, link->entry);
    return status;
}

static int refuse_for_pair(const struct undo_choice *choice)
{
    const char *name = choice->label.part,
               *node = label_find_part(&choice->label, name)->files.node;

    if (choice->folder == NULL)
        return fail_with(ERR_NOTFOUND,
                         "the folder that %s had before is not among those that %s has set aside. "
                         "If that Pi is off, start it. For the others: agentctl data list %s",
                         name, node, name);
    return fail_with(ERR_CONFLICT,
                     "%s has got another folder since its last %s. For the one from before that: "
                     "agentctl restore %s %s@%s. For the others: agentctl data list %s",
                     name, choice->what, name, choice->folder->id, node, name);
}

static int refuse(const struct undo *undo)
{
    const struct listing_entry *later = undo->choice.later;
    const char *app = undo->app, *id = undo->choice.label.id;

    if (undo->choice.kind == UNDO_NOTHING && later == NULL)
        return fail_with(ERR_NOTFOUND,
                         "no restore or import of %s is known. For its restore points, see: "
                         "agentctl restore %s --list",
                         app, app);
    if (id[0] == '\0')
        return fail_with(ERR_NOTFOUND,
                         "no %srestore or import of %s is known. To get the last folder back that "
                         "it has had: agentctl restore %s %s",
                         undo->choice.kind == UNDO_NOTHING ? "" : "later ", app, later->name,
                         later->id);
    if (later == NULL)
        return fail_with(ERR_CONFLICT,
                         "the files of %s were moved or replaced since, as after a dead Pi, and no "
                         "point takes that back. For the data from before the earlier restore: "
                         "agentctl restore %s %s",
                         app, app, id);
    return fail_with(ERR_CONFLICT,
                     "the files of %s were moved or replaced after its last restore, so choose "
                     "one. The files from before that: agentctl restore %s %s. The data "
                     "from before the restore: agentctl restore %s %s",
                     app, later->name, later->id, app, id);
}

static int take_back(const struct undo *undo)
{
    const struct undo_choice *choice = &undo->choice;
    char time[POINT_TIME_TEXT];

    if (choice->is_of_pair && (choice->kind != UNDO_PAIR || choice->folder == NULL))
        return refuse_for_pair(choice);
    if (choice->kind == UNDO_NOTHING || choice->kind == UNDO_SUPERSEDED)
        return refuse(undo);
    if (!undo->context->quiet)
        fprintf(stderr, "Taking back the %s of %s at %s%s%s\n", choice->what, undo->app,
                choice->time == IMPORTED_AT_UNKNOWN_TIME ? "a time that Covey 0.5 did not note"
                                                         : point_time_format(choice->time, time),
                choice->label.of[0] != '\0' ? ", which went to " : "", choice->label.of);
    if (choice->kind != UNDO_PAIR)
        return choice->kind == UNDO_EXCHANGE ? exchange(undo) : restore_point(undo);
    snprintf(undo->folder->name, sizeof undo->folder->name, "%s", choice->label.part);
    snprintf(undo->folder->id, sizeof undo->folder->id, "%s@%s", choice->folder->id,
             choice->folder->node);
    return 0;
}

/* The restore of a whole server is among the points of that server's app. Errors: ERR_CONFLICT. */
static int check_server(const struct undo *undo, const struct survey *own, const struct part *part,
                        struct err *err)
{
    const struct desired_workload *server = desired_workload(own->desired, part->link.server);
    struct undo_choice last = {0};
    struct survey survey = {0};
    char time[POINT_TIME_TEXT];

    if (server != NULL && survey_read(undo->context, server->app, &survey, err) == ERR_NONE)
        last = undo_decide(&survey.timeline, &survey.list);
    survey_free(&survey);
    if (server == NULL || !undo_passes_over(&undo->choice, part, &last))
        return ERR_NONE;
    return err_set(
        err, ERR_CONFLICT,
        "the last restore that has replaced data of %s was that of all of %s, at %s. To take that "
        "back: agentctl restore %s --undo. For %s alone, name a point: agentctl restore %s --list",
        undo->app, server->app, point_time_format(last.time, time), server->app, undo->app,
        undo->app);
}

int points_undo(const struct context *context, const char *app, bool is_dry, bool is_forced,
                struct undo_folder *folder)
{
    struct undo undo = {context, app, is_dry, is_forced, .folder = folder};
    struct survey survey = {0};
    struct err err;
    int status, rc = survey_read(context, app, &survey, &err);

    *folder = (struct undo_folder){0};
    for (size_t i = 0; i < survey.timeline.part_count && rc == ERR_NONE; i++)
        if (survey_read_import(context, &survey.timeline.parts[i], &err) != ERR_NONE)
            rc = err_wrap(&err,
                          "it is not known whether an import came last, so name the point to go "
                          "back to: agentctl restore %s --list. The cause",
                          app);
    if (rc == ERR_NONE)
        undo.choice = undo_decide(&survey.timeline, &survey.list);
    for (size_t i = 0; i < survey.timeline.part_count && rc == ERR_NONE; i++)
        if (!part_is_folder(&survey.timeline.parts[i]))
            rc = check_server(&undo, &survey, &survey.timeline.parts[i], &err);
    status = rc == ERR_NONE ? take_back(&undo) : fail(&err);
    survey_free(&survey);
    return status;
}
