/* Waits until an app runs on its restored data, and names an earlier point if it does not. */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/data/points/points.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/lib/suggest.h"

#define READY_S 120 /* the default of --timeout */

struct start {
    const char *app;
    char instance[INSTANCE_MAX]; /* whose crashes are counted */
    struct crash_count crashes;
};

/* The first workload of @app that is down, if there is one. */
static struct answer_workload find_unready(const json_t *status, const char *app)
{
    struct answer_workload w = {0};

    while (answer_next_workload(status, &w) && !(w.is_down && strcmp(w.app, app) == 0))
        continue;
    return w;
}

/* Errors: ERR_DEGRADED (the app cannot start, because a silent node has its files). */
static int check_files_are_present(const struct context *context, const char *app, struct err *err)
{
    struct survey survey = {0};
    int rc = ERR_NONE;

    (void)survey_read(context, app, &survey, err); /* else the wait for the app shows it */
    for (size_t i = 0; i < survey.timeline.part_count && rc == ERR_NONE; i++) {
        const struct part *part = &survey.timeline.parts[i];

        if (part_is_folder(part) && part->item.claim.exists &&
            listing_lacks(&survey.list, part->item.node))
            rc = err_set(err, ERR_DEGRADED,
                         "the data is restored, but %s waits for %s, which has its files. See: "
                         "agentctl status",
                         app, part->item.node);
    }
    survey_free(&survey);
    return rc;
}

static enum wait_state judge_start(struct start *start, const struct answer_workload *workload,
                                   struct err *err)
{
    struct answer_instance instance = {0};

    while (answer_next_instance(workload, &instance) && strcmp(instance.name, start->instance) != 0)
        continue;
    if (instance.json == NULL) {
        instance.next = 0;
        (void)answer_next_instance(workload, &instance);
        snprintf(start->instance, sizeof start->instance, "%s", instance.name);
        start->crashes = (struct crash_count){0};
    }
    if (!data_keeps_crashing(&start->crashes, &instance))
        return wait_pending(err, "the data is restored, but %s is not ready. See: agentctl logs %s",
                            start->app, start->app);
    err_set(err, ERR_DEGRADED,
            "the data is restored, but %s does not start from it: %.120s. See: agentctl logs -p %s",
            start->app, instance.reason, start->instance);
    return WAIT_FAILED;
}

static enum wait_state check_app(struct wait *wait, struct err *err)
{
    struct start *start = wait->subject;
    json_t *status = client_get(wait->context, "/v1/status", NULL);
    const struct answer_workload workload = find_unready(status, start->app);
    enum wait_state state =
        status != NULL && workload.json == NULL ? WAIT_DONE : judge_start(start, &workload, err);

    json_decref(status);
    return state;
}

static const struct point *find_before(const struct timeline *timeline, int64_t time)
{
    for (const struct point *p = timeline->points; p < timeline->points + timeline->count; p++)
        if (p->time < time && p->reason != POINT_RESTORE)
            return p;
    return NULL;
}

static void suggest_before(const struct context *context, const char *app,
                           const struct job_order *order, const json_t *result)
{
    const char *from = order->from;
    struct text command = {0};
    struct survey survey = {0};
    const struct point *point;
    char time[POINT_TIME_TEXT];
    struct err ignored; /* there is no point then */

    (void)survey_read(context, from, &survey, &ignored);
    point = find_before(&survey.timeline, answer_read_result(result).oldest_part);
    if (point != NULL) {
        text_put(&command, "agentctl restore %s %s", from, point->id);
        if (order->only != NULL)
            text_put(&command, " --only %s", order->only);
        if (order->file != NULL)
            text_put(&command, " --file %s", order->file);
        if (strcmp(from, app) != 0)
            text_put(&command, " --into %s", app);
    }
    if (command.data != NULL)
        fprintf(stderr, "The point before it is from %s: %s\n",
                point_time_format(point->time, time), command.data);
    text_free(&command);
    survey_free(&survey);
}

static int await_ready(const struct context *context, struct start *start)
{
    struct wait wait = {context, start, wait_deadline(wait_timeout_s(context, READY_S) * 1000LL),
                        .interval_ms = POINTS_POLL_MS};
    struct err err;

    if (!context->quiet)
        fprintf(stderr, "Waiting until %s is ready%s\n", start->app,
                suggest_unless_page(". Ctrl-C ends only the waiting"));
    if (wait_until(&wait, check_app, &err) != ERR_NONE)
        return fail(&err);
    if (!context->quiet)
        fprintf(stderr, "%s is ready\n", start->app);
    return 0;
}

int points_await_start(const struct context *context, const char *app,
                       const struct job_order *order, const json_t *result)
{
    const char *commit = answer_read_result(result).commit;
    struct start start = {.app = app};
    struct err err;
    int status;

    if (commit[0] != '\0')
        status = apps_await_commit(context, commit, app);
    else if (check_app(&(struct wait){context, .subject = &start}, &err) == WAIT_DONE)
        return 0;
    else if (check_files_are_present(context, app, &err) != ERR_NONE)
        return fail(&err);
    else
        status = await_ready(context, &start);
    if (status != 0)
        suggest_before(context, app, order, result);
    return status;
}
