/* Has a job store what db import, or its undo, is about to replace. */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/data/data.h"
#include "tools/agentctl/data/points/points.h"
#include "tools/agentctl/data/points/undo.h"

/* Releases @order. Standard output belongs to the command, so the job's lines go to stderr. */
static int run_keep_job(const struct context *context, const struct undo_point *point,
                        json_t *order, json_t **result, struct err *err)
{
    struct context aside = *context;

    aside.json = true;
    json_object_set_new(order, "type", json_string("keep"));
    return points_run_job(&aside, point->app, point->node, order, result, err);
}

/* A new server has nothing to keep. A restore must not need a card that has failed. */
static bool needs_point(const struct context *context, const struct part *part)
{
    const char *node = part->item.node;

    return node[0] != '\0' && !data_has_disk_failure(context, node);
}

int undo_point_keep_database(const struct context *context, const struct app_link *link,
                             const char *by, struct undo_point *point, struct err *err)
{
    const char *name = link->entry;
    bool is_forced = option_given(context, "--force");
    struct survey survey = {0};
    const struct part *part;
    json_t *result = NULL;
    int rc;

    *point = (struct undo_point){0};
    snprintf(point->app, sizeof point->app, "%s", link->app);
    rc = survey_read(context, point->app, &survey, err);
    part = rc == ERR_NONE ? timeline_find_part(&survey.timeline, name) : NULL;
    if (part != NULL && needs_point(context, part)) {
        snprintf(point->node, sizeof point->node, "%s", part->item.node);
        if (!context->quiet)
            fprintf(stderr, "Keeping the present database of %s as a restore point\n", point->app);
        rc = run_keep_job(context, point,
                          json_pack("{s:s, s:s, s:b}", "part", name, "by", by, "force", is_forced),
                          &result, err);
    }
    snprintf(point->id, sizeof point->id, "%s", answer_read_result(result).point);
    json_decref(result);
    survey_free(&survey);
    if (rc != ERR_NONE && !is_forced)
        return err_wrap(err, "nothing was replaced");
    if (rc != ERR_NONE)
        fprintf(stderr, "No point has what this replaces: %s\n", err->text);
    return ERR_NONE;
}

void undo_point_settle(const struct context *context, const struct undo_point *point,
                       bool succeeded)
{
    struct err ignored; /* undo.c also reads a point that was never settled */

    if (point->id[0] == '\0')
        return;
    (void)run_keep_job(context, point,
                       json_pack("{s:s, s:b}", "point", point->id, "succeeded", succeeded), NULL,
                       &ignored);
}
