/* Gives an agent the order to restore a point, or to cancel that, and prints what its job says. */
#include <stdio.h>
#include <string.h>

#include "proto/base/text.h"
#include "tools/agentctl/data/points/points.h"

struct submission { /* has the texts that the order gets */
    char node[NODE_NAME_MAX + 1], former[NODE_NAME_MAX + 1], snapshot[INSTANCE_MAX];
};

/* The snapshot that is asked for, by its id or because the Pis have nothing as old; or NULL. */
static const struct point *find_snapshot(const struct timeline *timeline,
                                         const struct job_order *order)
{
    const struct point *found = timeline_find(timeline, order->point);

    for (size_t i = timeline->count; i-- > 0;) {
        const struct point *point = &timeline->points[i];

        if (point->time > order->time)
            break;
        if (point->reason != POINT_OFFSITE)
            return NULL;
        found = point;
    }
    return found != NULL && found->snapshot != NULL ? found : NULL;
}

/* A snapshot first becomes a point on the Pis, which changes nothing of the app. */
static int fetch_snapshot(const struct context *context, const struct survey *survey,
                          struct job_order *order, struct submission *to, struct err *err)
{
    const struct point *point = find_snapshot(&survey->timeline, order);

    if (point == NULL)
        return ERR_NONE;
    snprintf(to->snapshot, sizeof to->snapshot, "%s", point->id);
    order->point = to->snapshot;
    if (order->is_dry)
        return ERR_NONE;
    return points_run_job(context, survey->app, answer_read_index(survey->offsite).node,
                          json_pack("{s:s, s:s}", "type", "fetch", "point", point->id), NULL, err);
}

/* What is from before the app was renamed is among the points of its former name. */
static bool is_before_rename(const struct timeline *timeline, const struct job_order *order)
{
    if (timeline->former == NULL)
        return false;
    return order->point != NULL ? timeline_find(timeline, order->point) == NULL
                                : order->time < timeline->renamed;
}

/* A Pi that needs signatures loads no dump for another, so the owner chooses the Pi there. */
static bool stays_here(const struct context *context, bool is_one_file)
{
    json_t *repository = client_get(context, "/v1/repository", NULL);
    bool needs_signatures = answer_read_repository(repository).needs_signatures;

    json_decref(repository);
    return needs_signatures && !is_one_file;
}

/* Beside the first database, its three dumps need not cross the network. Only the node of the files
 * can replace one of them. */
static const char *choose_job_node(const struct timeline *timeline, bool is_one_file)
{
    for (size_t i = 0; i < timeline->part_count && !is_one_file; i++)
        if (!part_is_folder(&timeline->parts[i]))
            return timeline->parts[i].item.node;
    return timeline->part_count > 0 ? timeline->parts[0].item.node : "";
}

static int prepare(const struct context *context, const char *target, struct job_order *order,
                   struct submission *to, struct err *err)
{
    json_t *states = NULL, *status = client_get(context, "/v1/status", err);
    struct survey survey = {0};
    int rc = status != NULL ? survey_read(context, order->from, &survey, err) : err->code;
    bool is_one_file = order->file != NULL ||
                       point_find_file(timeline_find(&survey.timeline, order->point)) != NULL;
    const char *node;

    if (rc == ERR_NONE && is_before_rename(&survey.timeline, order)) {
        snprintf(to->former, sizeof to->former, "%s", survey.timeline.former);
        order->from = to->former;
    } else if (rc == ERR_NONE) {
        rc = fetch_snapshot(context, &survey, order, to, err);
    }
    if (rc == ERR_NONE && !text_equals(target, survey.app))
        rc = survey_read(context, target, &survey, err);
    if (rc == ERR_NONE)
        rc = points_ask(context, "state", target, NULL, json_object(), &states, err);
    node = choose_job_node(&survey.timeline, is_one_file);
    if (answer_find_state(states, node).node == NULL || stays_here(context, is_one_file))
        node = answer_read_self(status).name;
    snprintf(to->node, sizeof to->node, "%s", node);
    json_decref(states);
    json_decref(status);
    survey_free(&survey);
    return rc;
}

int points_submit(const struct context *context, const char *app, const struct job_order *order,
                  json_t **result, struct err *err)
{
    struct job_order prepared = *order;
    struct submission to;
    int rc = prepare(context, app, &prepared, &to, err);

    *result = NULL;
    if (rc == ERR_NONE)
        rc = points_run_job(context, app, to.node, job_order_encode(&prepared), result, err);
    json_object_del(*result, "operation");
    return rc;
}

int points_restore(const struct context *context, const char *app, struct job_order order)
{
    json_t *result;
    struct err err;
    int status = 0;

    if (!order.is_dry && !confirm_node_is_gone(context))
        return err_exit_status(ERR_CONFLICT);
    if (points_submit(context, app, &order, &result, &err) != ERR_NONE)
        return fail(&err);
    if (!order.is_dry)
        status = points_await_start(context, app, &order, result);
    if (context->json)
        print_document(context, "Restore", json_incref(result));
    json_decref(result);
    return status;
}

int points_cancel(const struct context *context, const char *app, bool is_forced,
                  struct points_work *work, struct err *err)
{
    json_t *states;
    int rc = points_ask(context, "cancel", app, NULL, json_pack("{s:b}", "force", is_forced),
                        &states, err);

    *work = (struct points_work){0};
    for (struct answer_state state = {0}; answer_next_state(states, &state);) {
        work->has_job = work->has_job || state.job[0] != '\0';
        work->is_held = work->is_held || state.hold[0] != '\0';
    }
    json_decref(states);
    return rc;
}
