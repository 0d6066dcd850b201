/* Starts the jobs that are due, and answers the requests of agentctl. */
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/node_troubles.h"
#include "agent/data/copy/os_copies.h"
#include "agent/data/points/owner_inside.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_clock.h"

#define CHECK_MS 500  /* while something waits */
#define RETRY_MS 1000 /* before a job is repeated; it doubles each time */
#define FIRST_DOUBLINGS_MAX 8
#define RESUME_DOUBLINGS_MAX 4

/* ---- jobs that nobody has typed ---- */

static bool may_start(const struct point_runner *runner, const char *app, unsigned doublings_max)
{
    const struct point_job *last = point_jobs_find(runner, app);
    unsigned doublings;

    if (last == NULL || point_job_is_running(last))
        return last == NULL;
    if (node_obstacles(runner->self->node) < last->obstacles)
        return true;
    doublings = last->repeats < doublings_max ? last->repeats : doublings_max;
    return mono_diff(os_clock_now(), last->ended) >= (int64_t)RETRY_MS << doublings;
}

static bool is_requested(const struct node *node, uint64_t number)
{
    struct point_request request;

    for (size_t at = 0; node_next_point_request(node, &at, &request);)
        if (request.number == number)
            return true;
    return false;
}

/* Each of these returns whether something still waits. A job that finds no room is started by a
 * later call. */
static bool serve_release_steps(struct point_runner *runner)
{
    const struct node *node = runner->self->node;
    struct point_request request;
    bool waits = false;

    for (struct point_job *job = runner->jobs; job != NULL; job = job->next)
        if (job->request != 0 && !is_requested(node, job->request))
            point_job_tell_step(job, 0);
    for (size_t at = 0; node_next_point_request(node, &at, &request);) {
        waits = true;
        if (!request.is_made && point_holds_find(runner, request.app) == NULL)
            (void)point_job_start(runner,
                                  json_pack("{s:s, s:s, s:s}", "type", "push", "app", request.app,
                                            "workload", request.workload),
                                  request.number, NULL);
    }
    return waits;
}

static bool make_first_points(struct point_runner *runner)
{
    const struct desired *desired = node_desired(runner->self->node);
    bool waits = false;

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        enum first_point state = node_check_first_point(runner->self->node, w);

        waits = waits || state != FIRST_POINT_NOT_HERE;
        if (state == FIRST_POINT_DUE && point_holds_find(runner, w->app) == NULL &&
            may_start(runner, w->app, FIRST_DOUBLINGS_MAX))
            (void)point_job_start(runner, json_pack("{s:s, s:s}", "type", "first", "app", w->app),
                                  0, NULL);
    }
    return waits;
}

static bool resume_restores(struct point_runner *runner)
{
    bool waits = false;

    for (const struct point_hold *hold = runner->holds; hold != NULL; hold = hold->next) {
        bool is_own = node_id_equal(hold->owner, runner->self->identity.id);

        waits = waits || is_own;
        if (!is_own)
            point_hold_ask_owner(runner, hold);
        else if (!may_start(runner, hold->app, RESUME_DOUBLINGS_MAX))
            point_hold_extend(runner, hold);
        else
            (void)point_job_start(runner,
                                  json_pack("{s:s, s:s, s:s, s:b}", "type", "resume", "app",
                                            hold->app, "restore", hold->id, "wasAway",
                                            hold->is_inherited),
                                  0, NULL);
    }
    return waits;
}

static void on_timer(uv_timer_t *timer)
{
    struct point_runner *runner = timer->data;
    bool waits;

    if (runner->self->stopping || node_desired(runner->self->node) == NULL)
        return;
    point_jobs_expire(runner);
    waits = resume_restores(runner);
    waits = serve_release_steps(runner) || waits;
    waits = make_first_points(runner) || waits;
    if (waits)
        uv_timer_start(timer, on_timer, CHECK_MS, 0);
}

void point_runner_wake(struct point_runner *runner)
{
    if (runner->is_open)
        uv_timer_start(&runner->timer, on_timer, 0, 0);
}

void point_runner_note_start(struct point_runner *runner, const char *process)
{
    for (struct point_job *job = runner->jobs; job != NULL; job = job->next) {
        const char *workload = listing_text(job->order, "workload");

        if (job->request != 0 && points_is_step_of(process, workload))
            point_job_tell_step(job, os_clock_wall_ms());
    }
}

bool point_runner_is_busy(const struct point_runner *runner)
{
    const struct desired *desired = node_desired(runner->self->node);

    for (const struct point_job *job = runner->jobs; job != NULL; job = job->next)
        if (point_job_is_running(job))
            return true;
    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        const struct point_job *last = point_jobs_find(runner, w->app);
        bool keeps_failing = last != NULL && last->err.code != ERR_NONE && last->repeats > 0;

        if (!keeps_failing && node_check_first_point(runner->self->node, w) == FIRST_POINT_DUE)
            return true;
    }
    return runner->holds != NULL;
}

void point_runner_open(struct point_runner *runner)
{
    uv_timer_init(runner->self->loop, &runner->timer);
    runner->timer.data = runner;
    runner->is_open = true;
    point_holds_load(runner);
}

void point_runner_close(struct point_runner *runner)
{
    if (!runner->is_open)
        return;
    runner->is_open = false;
    uv_close((uv_handle_t *)&runner->timer, NULL);
    point_jobs_expire(runner);
    point_holds_free(runner);
}

/* ---- requests ---- */

struct call {
    struct point_runner *runner;
    const json_t *request;
    const char *app;
    struct point_job *job; /* the newest of that app; it may be NULL, like its hold */
    struct point_hold *hold;
};

static bool is_working(const struct point_job *job)
{
    return job != NULL && point_job_is_running(job) && !job->is_testing;
}

static json_t *verb_state(const struct call *call, struct err *err)
{
    const struct node *node = call->runner->self->node;
    const struct desired *desired = node_desired(node);
    const struct point_hold *hold = point_holds_find(call->runner, call->app);
    const struct point_job *ended = call->job;
    char digest[NODE_ID_TEXT];
    uint64_t sum = 0;

    (void)err;
    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++)
        if (strcmp(desired->workloads[i].app, call->app) == 0)
            sum += desired->workloads[i].generation;
    node_id_format((node_id){sum}, digest);
    while (ended != NULL && (point_job_is_running(ended) || strcmp(ended->app, call->app) != 0))
        ended = ended->next;
    return json_pack(
        "{s:s, s:s, s:b, s:s, s:s, s:b}", "job", is_working(call->job) ? call->job->id : "", "hold",
        hold != NULL ? hold->id : "", "stopped",
        hold != NULL && hold->is_stored && node_has_stopped_app(node, call->app), "digest", digest,
        "lastError", ended != NULL ? ended->err.text : "", "keeps", true);
}

static json_t *verb_start(const struct call *call, struct err *err)
{
    static const char *const types[] = {"create", "fetch", "keep", "restore", NULL};
    const struct point_job *job = NULL;

    if (!text_list_has(types, listing_text(call->request, "type")))
        err_set(err, ERR_INVALID, "expected the type create, fetch, keep or restore");
    else if (is_working(call->job) && json_equal(call->job->order, call->request))
        job = call->job;
    else if (call->hold != NULL)
        err_set(err, ERR_BUSY, "a restore of %s has not ended. See: agentctl points list %s",
                call->app, call->app);
    else
        job = point_job_start(call->runner, json_deep_copy(call->request), 0, err);
    return job != NULL ? point_job_describe(job) : NULL;
}

static json_t *verb_progress(const struct call *call, struct err *err)
{
    for (const struct point_job *job = call->job; job != NULL; job = job->next)
        if (strcmp(job->id, listing_text(call->request, "id")) == 0)
            return point_job_describe(job);
    err_set(err, ERR_NOTFOUND, "the agent of %s was restarted", call->runner->self->name);
    return NULL;
}

static json_t *verb_cancel(const struct call *call, struct err *err)
{
    json_t *before = verb_state(call, err);

    if (is_working(call->job)) {
        err_set(&call->job->err, ERR_CONFLICT, "it was cancelled");
        uv_job_kill(call->job->process, SIGTERM); /* it first stops its command in the server */
    }
    if (call->hold != NULL && json_is_true(json_object_get(call->request, "force")))
        point_hold_end(call->runner, call->hold);
    return before;
}

static json_t *verb_hold(const struct call *call, struct err *err)
{
    if (point_hold_begin(call->runner, call->request, err) != ERR_NONE)
        return NULL;
    if (call->hold == NULL)
        point_runner_wake(call->runner);
    return verb_state(call, err);
}

static json_t *verb_release(const struct call *call, struct err *err)
{
    if (call->hold != NULL && strcmp(call->hold->id, listing_text(call->request, "id")) == 0)
        point_hold_end(call->runner, call->hold);
    return verb_state(call, err);
}

struct label_task {
    const struct point_runner *runner;
    char copy[COPY_PATH_MAX], label[POINTS_LABEL_MAX];
    struct err err;
};

static void write_label(void *value, struct store *store)
{
    struct label_task *task = value;

    (void)store;
    task->err.code = os_copies_set_label(task->runner->self->config->state_dir, task->copy,
                                         task->label, &task->err);
}

static void on_labelled(void *value)
{
    const struct label_task *task = value;

    if (task->err.code != ERR_NONE && task->runner->is_open)
        journal_report(task->runner->journal, EFFECT_WARNING, "data",
                       "a restore point is incomplete: %s", task->err.text);
}

static json_t *verb_label(const struct call *call, struct err *err)
{
    struct label_task task = {.runner = call->runner};

    snprintf(task.copy, sizeof task.copy, "%s", listing_text(call->request, "copy"));
    snprintf(task.label, sizeof task.label, "%s", listing_text(call->request, "label"));
    if (task_start(*call->runner->worker, write_label, on_labelled, &task, sizeof task, err) != 0)
        return NULL;
    return json_object();
}

static json_t *verb_step(const struct call *call, struct err *err)
{
    struct node_event event = {.type = NODE_POINT, .point.kind = NODE_POINT_STEP};
    node_id version;

    if (node_id_parse(listing_text(call->request, "version"), &version) != ERR_NONE) {
        err_set(err, ERR_INVALID, "expected the version of a release step");
        return NULL;
    }
    snprintf(event.point.name, sizeof event.point.name, "%s",
             listing_text(call->request, "workload"));
    event.point.number = version.v;
    event.point.on = json_is_true(json_object_get(call->request, "done"));
    queue_submit(call->runner->queue, &event);
    return json_object();
}

static json_t *answer_verb(const struct call *call, struct err *err)
{
    static const struct {
        const char *name;
        json_t *(*answer)(const struct call *call, struct err *err);
    } verbs[] = {{"start", verb_start}, {"progress", verb_progress}, {"cancel", verb_cancel},
                 {"state", verb_state}, {"hold", verb_hold},         {"release", verb_release},
                 {"label", verb_label}, {"step", verb_step}};

    err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    for (size_t i = 0; i < sizeof verbs / sizeof verbs[0] && name_valid(call->app); i++)
        if (strcmp(verbs[i].name, listing_text(call->request, "verb")) == 0)
            return verbs[i].answer(call, err);
    err_set(err, ERR_INVALID, "expected a verb and an app");
    return NULL;
}

json_t *point_runner_answer(struct point_runner *runner, const json_t *request)
{
    const char *app = listing_text(request, "app");
    const struct call call = {runner, request, app, point_jobs_find(runner, app),
                              point_holds_find(runner, app)};
    json_t *answer = NULL;
    struct err err;

    if (runner->is_open && !runner->self->stopping)
        answer = answer_verb(&call, &err);
    else
        err_set(&err, ERR_UNREACHABLE, "the agent of %s is stopping", runner->self->name);
    return answer != NULL ? answer : json_pack("{s:i, s:s}", "code", err.code, "error", err.text);
}
