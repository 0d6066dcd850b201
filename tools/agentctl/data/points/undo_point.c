/* Has a job store what db import, db restore, db undo or data restore is about to replace. */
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
    json_object_set_new(order, "node", json_string(point->node));
    return points_run_job(&aside, point->app, order, result, err);
}

/* Whether the node of @part can run the job. A restore must not need a card that has failed. */
static bool can_keep(const struct context *context, const char *app, const struct part *part)
{
    const char *node = part->item.node;
    json_t *states;
    struct err ignored; /* the node then counts as silent */
    bool is_able;

    (void)points_ask(context, "state", app, json_object(), &states, &ignored);
    is_able = member_true(json_object_get(states, node), "keeps");
    if (!is_able && json_object_get(states, node) != NULL && !context->quiet)
        fprintf(stderr, "%s has Covey 0.6, so what this replaces is kept only there.\n", node);
    json_decref(states);
    return is_able && !data_has_disk_failure(context, node);
}

static int keep(const struct context *context, const char *name, const char *by,
                struct undo_point *point, struct err *err)
{
    bool is_forced = option_given(context, "--force");
    struct survey survey = {0};
    const struct part *part;
    json_t *result = NULL;
    int rc = ERR_NONE;

    (void)survey_read(context, point->app, &survey, err); /* else the command itself fails */
    part = survey_find_part(&survey, name);
    if (part != NULL && can_keep(context, point->app, part)) {
        snprintf(point->node, sizeof point->node, "%s", part->item.node);
        rc = run_keep_job(context, point,
                          json_pack("{s:s, s:s, s:b}", "part", name, "by", by, "force", is_forced),
                          &result, err);
    }
    snprintf(point->id, sizeof point->id, "%s", member_string(result, "id"));
    json_decref(result);
    survey_free(&survey);
    if (rc != ERR_NONE && !is_forced)
        return err_wrap(err, "nothing was replaced");
    if (rc != ERR_NONE)
        fprintf(stderr, "No point has what this replaces: %s\n", err->text);
    return ERR_NONE;
}

int undo_point_keep_database(const struct context *context, const struct app_link *link,
                             const char *by, struct undo_point *point, struct err *err)
{
    *point = (struct undo_point){0};
    snprintf(point->app, sizeof point->app, "%s", link->app);
    return keep(context, link->entry, by, point, err);
}

int undo_point_keep_folder(const struct context *context, const struct listing_item *item,
                           const char *by, struct undo_point *point, struct err *err)
{
    json_t *status;
    const json_t *workload;

    *point = (struct undo_point){0};
    if (item->state != LISTING_IN_USE)
        return ERR_NONE;
    status = client_get(context, "/v1/status", err);
    if (status == NULL)
        return err->code;
    workload = member_find(json_object_get(status, "apps"), "name", item->workload);
    snprintf(point->app, sizeof point->app, "%s", member_string(workload, "app"));
    json_decref(status);
    return name_valid(point->app) ? keep(context, item->name, by, point, err) : ERR_NONE;
}

void undo_point_settle(const struct context *context, const struct undo_point *point,
                       bool succeeded)
{
    json_t *result = NULL;
    struct err ignored; /* undo.c also reads a point that was never settled */

    if (point->id[0] == '\0')
        return;
    (void)run_keep_job(context, point,
                       json_pack("{s:s, s:b}", "point", point->id, "succeeded", succeeded), &result,
                       &ignored);
    json_decref(result);
}
