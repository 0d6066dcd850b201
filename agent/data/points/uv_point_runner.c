/* Starts the jobs that are due, and answers the requests of agentctl. */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/data/copy/os_copies.h"
#include "agent/data/points/uv_point_runner_inside.h"
#include "agent/desired/points.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_clock.h"
#include "proto/base/shorten.h"
#include "proto/base/unicode.h"

#define CHECK_MS 500  /* while something waits */
#define RETRY_MS 1000 /* before a job is repeated; it doubles each time */
#define FIRST_RETRY_MAX_MS 256000
#define RESUME_RETRY_MAX_MS 16000
#define QUIET_REPEATS 2         /* a link's database may come a moment after its server is ready */
#define OUTPUT_MAX 8192         /* bytes that a client gets */
#define PUSH_TIMEOUT_MS 1800000 /* for the point that a release step waits for */
#define TIMEOUT_MS 86400000

/* ---- a job ---- */

/* A job's subject is its app. Its tag is the number of the release step's request, until that step
 * begins; or 0. It is optional while it only tests its point. */
static struct agent_job *next_job(const struct point_runner *runner, const struct agent_job *after,
                                  const char *app)
{
    return job_table_next(runner->table, after, AGENT_JOB_POINTS, app);
}

struct agent_job *point_jobs_find(const struct point_runner *runner, const char *app)
{
    return next_job(runner, NULL, app);
}

static void answer_step(const struct point_runner *runner, const struct agent_job *job,
                        const char *problem)
{
    struct node_event event = {.type = NODE_POINT,
                               .point = {.kind = NODE_POINT_MADE, .number = job->spec.tag}};

    if (job->spec.tag == 0)
        return;
    snprintf(event.point.name, sizeof event.point.name, "%s",
             listing_text(job->spec.order, "workload"));
    shorten_format(event.point.problem, sizeof event.point.problem, "%s", problem);
    queue_submit(runner->queue, &event);
}

static void tell_step(struct agent_job *job, int64_t began_ms)
{
    char line[24];

    job->spec.tag = 0;
    snprintf(line, sizeof line, "%" PRId64 "\n", began_ms);
    if (uv_job_write(job->process, line, strlen(line)) != ERR_NONE)
        uv_job_kill(job->process, SIGKILL); /* the point is stored, without that time */
}

static void on_note(void *context, struct agent_job *job, const char *line)
{
    if (strcmp(line, POINTS_STORED) == 0)
        answer_step(context, job, "");
    else if (strcmp(line, POINTS_TESTING) == 0)
        job->is_optional = true;
}

static bool rolls_files_back(const struct agent_job *job)
{
    return text_equals(listing_text(job->spec.order, "type"), POINTS_ROLL_BACK);
}

/* After a failure, the previous release starts on the files as they are. */
static void answer_file_request(const struct point_runner *runner, const struct agent_job *job)
{
    struct node_event event = {.type = NODE_POINT, .point.kind = NODE_POINT_FILES};

    snprintf(event.point.name, sizeof event.point.name, "%s", job->subject);
    queue_submit(runner->queue, &event);
}

static void on_ended(void *context, struct agent_job *job)
{
    struct point_runner *runner = context;
    const char *event = listing_text(job->result, "message");
    const char *type = listing_text(job->spec.order, "type");
    bool is_repeated = text_equals(type, "first") || text_equals(type, "resume");
    bool is_news = !is_repeated || job->is_optional || job->repeats == QUIET_REPEATS;

    if (job->err.code != ERR_NONE && is_news)
        journal_report(runner->journal, EFFECT_WARNING, job->subject, "restore point of %s: %s",
                       job->subject, job->err.text);
    else if (event[0] != '\0')
        journal_report(runner->journal, EFFECT_INFO, job->subject, "%s", event);
    answer_step(runner, job, job->err.text);
    job->spec.tag = 0;
    if (rolls_files_back(job))
        answer_file_request(runner, job);
    point_runner_wake(runner);
}

static struct agent_job_spec specify_job(struct point_runner *runner, json_t *order)
{
    return (struct agent_job_spec){
        AGENT_JOB_POINTS, listing_text(order, "app"), order, on_ended, runner,
        on_note,          .timeout_ms = TIMEOUT_MS};
}

/* ---- jobs that nobody has typed ---- */

static void start_push(struct point_runner *runner, const struct point_request *request)
{
    struct agent_job_spec spec =
        specify_job(runner, json_pack("{s:s, s:s, s:s}", "type", "push", "app", request->app,
                                      "workload", request->workload));

    spec.timeout_ms = PUSH_TIMEOUT_MS;
    spec.tag = request->number;
    (void)job_table_start(runner->table, &spec, NULL);
}

/* Takes @order over. False: its last job is running, or has ended too recently. */
static bool repeat_job(struct point_runner *runner, json_t *order, int64_t retry_max_ms)
{
    const struct agent_job_spec spec = specify_job(runner, order);

    return job_table_resume(runner->table, &spec, RETRY_MS, retry_max_ms) != NULL;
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

    for (struct agent_job *job = NULL; (job = next_job(runner, job, NULL)) != NULL;)
        if (job->spec.tag != 0 && !is_requested(node, job->spec.tag))
            tell_step(job, 0);
    for (size_t at = 0; node_next_point_request(node, &at, &request);) {
        waits = true;
        if (!request.is_made && hold_find(runner->data, request.app, true) == NULL)
            start_push(runner, &request);
    }
    return waits;
}

static bool roll_files_back(struct point_runner *runner)
{
    struct file_request request;
    bool waits = false;

    for (size_t at = 0; node_next_file_request(runner->self->node, &at, &request);) {
        waits = true;
        if (hold_find(runner->data, request.app, true) == NULL)
            (void)repeat_job(runner,
                             json_pack("{s:s, s:s, s:s, s:I}", "type", POINTS_ROLL_BACK, "app",
                                       request.app, "part", request.folder, "copyTime",
                                       (json_int_t)request.copy_time),
                             RESUME_RETRY_MAX_MS);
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
        if (state == FIRST_POINT_DUE && hold_find(runner->data, w->app, true) == NULL)
            (void)repeat_job(runner, json_pack("{s:s, s:s}", "type", "first", "app", w->app),
                             FIRST_RETRY_MAX_MS);
    }
    return waits;
}

static json_t *order_resumption(const struct data_hold *hold)
{
    return json_pack("{s:s, s:s, s:s, s:b}", "type", "resume", "app", hold->name, "restore",
                     hold->id, "wasAway", hold->is_inherited);
}

static bool resume_restores(struct point_runner *runner)
{
    bool waits = false;

    for (struct data_hold *hold = NULL; (hold = hold_next_stored(runner->data, hold)) != NULL;) {
        bool is_own = node_id_equal(hold->owner, runner->self->identity.id);

        waits = waits || is_own;
        if (!is_own)
            point_hold_ask_owner(runner, hold);
        else if (point_hold_is_for_other(runner, hold) ||
                 !repeat_job(runner, order_resumption(hold), RESUME_RETRY_MAX_MS))
            point_hold_extend(runner, hold);
    }
    return waits;
}

static void on_timer(uv_timer_t *timer)
{
    struct point_runner *runner = timer->data;
    bool waits;

    if (runner->self->stopping || node_desired(runner->self->node) == NULL)
        return;
    waits = resume_restores(runner);
    waits = serve_release_steps(runner) || waits;
    waits = roll_files_back(runner) || waits;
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
    for (struct agent_job *job = NULL; (job = next_job(runner, job, NULL)) != NULL;) {
        const char *workload = listing_text(job->spec.order, "workload");

        if (job->spec.tag != 0 && points_is_step_of(process, workload))
            tell_step(job, os_clock_wall_ms());
    }
}

bool point_runner_is_busy(const struct point_runner *runner)
{
    const struct desired *desired = node_desired(runner->self->node);

    for (struct agent_job *job = NULL; (job = next_job(runner, job, NULL)) != NULL;)
        if (agent_job_is_running(job))
            return true;
    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        const struct agent_job *last = point_jobs_find(runner, w->app);
        bool keeps_failing = last != NULL && last->err.code != ERR_NONE && last->repeats > 0;

        if (!keeps_failing && node_check_first_point(runner->self->node, w) == FIRST_POINT_DUE)
            return true;
    }
    return hold_next_stored(runner->data, NULL) != NULL;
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
}

/* ---- requests ---- */

bool point_runner_is_order_alone(const json_t *request)
{
    return text_equals(listing_text(request, "verb"), "start") &&
           text_equals(listing_text(request, "type"), "restore") &&
           json_is_true(json_object_get(request, "isAlone"));
}

struct call {
    struct point_runner *runner;
    const json_t *request;
    const char *app;
    struct agent_job *job; /* the newest of that app; it may be NULL, like its hold */
    struct data_hold *hold;
};

static bool is_working(const struct agent_job *job)
{
    return agent_job_is_running(job) && !job->is_optional;
}

/* NULL: the last job of the app was no rollback of its files, and none is due. */
static json_t *describe_file_rollback(const struct call *call)
{
    struct file_request request;

    for (size_t at = 0; node_next_file_request(call->runner->self->node, &at, &request);)
        if (strcmp(request.app, call->app) == 0)
            return json_pack("{s:b}", "done", false);
    if (call->job == NULL || !rolls_files_back(call->job))
        return NULL;
    return json_pack("{s:b, s:s, s:O*}", "done", !agent_job_is_running(call->job), "error",
                     call->job->err.text, "commit", json_object_get(call->job->result, "failed"));
}

static json_t *verb_state(const struct call *call, struct err *err)
{
    const struct node *node = call->runner->self->node;
    const struct desired *desired = node_desired(node);
    const struct data_hold *hold = hold_find(call->runner->data, call->app, true);
    const struct agent_job *ended = call->job;
    char digest[NODE_ID_TEXT];

    (void)err;
    node_id_format((node_id){desired != NULL ? points_digest(desired, call->app) : 0}, digest);
    if (agent_job_is_running(ended))
        ended = next_job(call->runner, ended, call->app);
    return json_pack("{s:s, s:s, s:b, s:s, s:s, s:b, s:b, s:o*}", "job",
                     is_working(call->job) ? call->job->id : "", "hold",
                     hold != NULL ? hold->id : "", "stopped",
                     hold != NULL && hold->is_written && node_has_stopped_app(node, call->app),
                     "digest", digest, "lastError", ended != NULL ? ended->err.text : "", "keeps",
                     true, "takesFolders", true, "fileRollback", describe_file_rollback(call));
}

static json_t *describe_job(const struct agent_job *job)
{
    char *output = agent_job_read(job, AGENT_JOB_OUTPUT, 0, OUTPUT_MAX, NULL);
    bool is_done = !agent_job_is_running(job);
    json_t *answer =
        json_pack("{s:s, s:b, s:s, s:O*, s:i, s:s}", "id", job->id, "done", is_done, "output",
                  output != NULL ? utf8_repair(output) : NULL, "result", job->result, "code",
                  is_done ? job->err.code : 0, "error", job->err.text);

    free(output);
    return answer;
}

/* Nothing else that is under way for its app must keep a lost folder from being restored. */
static const struct agent_job *start_alone(const struct call *call, struct err *err)
{
    struct agent_job_spec spec = specify_job(call->runner, json_deep_copy(call->request));

    spec.subject =
        listing_text(json_array_get(json_object_get(call->request, "folders"), 0), "name");
    spec.keeps_output = true;
    return job_table_start(call->runner->table, &spec, err);
}

static const struct agent_job *start_for_client(const struct call *call, struct err *err)
{
    struct agent_job_spec spec = specify_job(call->runner, json_deep_copy(call->request));
    const struct agent_job *job;

    spec.keeps_output = true;
    job = job_table_start(call->runner->table, &spec, err);
    if (job != NULL || err->code != ERR_BUSY)
        return job;
    if (agent_job_is_running(call->job))
        err_set(err, ERR_BUSY, "another command works on the restore points of %s", call->app);
    else
        err_set(err, ERR_BUSY, "%s works on the restore points of %d apps already",
                call->runner->self->name, AGENT_JOBS_POINTS_MAX);
    return NULL;
}

static json_t *verb_start(const struct call *call, struct err *err)
{
    static const char *const types[] = {"create", "fetch", "keep", "restore", NULL};
    const struct agent_job *job = NULL;

    if (!text_list_has(types, listing_text(call->request, "type")))
        err_set(err, ERR_INVALID, "expected the type create, fetch, keep or restore");
    else if (point_runner_is_order_alone(call->request))
        job = start_alone(call, err);
    else if (is_working(call->job) && json_equal(call->job->spec.order, call->request))
        job = call->job;
    else if (call->hold != NULL)
        err_set(err, ERR_BUSY, "a restore of %s has not ended. See: agentctl restore %s --list",
                call->app, call->app);
    else
        job = start_for_client(call, err);
    return job != NULL ? describe_job(job) : NULL;
}

static json_t *verb_progress(const struct call *call, struct err *err)
{
    const struct agent_job *job =
        job_table_find(call->runner->table, AGENT_JOB_POINTS, listing_text(call->request, "id"));

    if (job != NULL)
        return describe_job(job);
    err_set(err, ERR_NOTFOUND, "the agent of %s was restarted", call->runner->self->name);
    return NULL;
}

static json_t *verb_cancel(const struct call *call, struct err *err)
{
    json_t *before = verb_state(call, err);

    if (is_working(call->job)) /* it first stops its command in the server */
        agent_job_cancel(call->job, "it was cancelled");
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
                              hold_find(runner->data, app, true)};
    json_t *answer = NULL;
    struct err err;

    if (runner->is_open && !runner->self->stopping)
        answer = answer_verb(&call, &err);
    else
        err_set(&err, ERR_UNREACHABLE, "the agent of %s is stopping", runner->self->name);
    return answer != NULL ? answer : json_pack("{s:i, s:s}", "code", err.code, "error", err.text);
}
