/* The processes that work on restore points, at most one for each app. */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/node_troubles.h"
#include "agent/data/points/owner_inside.h"
#include "agent/sys/os_clock.h"
#include "proto/base/shorten.h"
#include "proto/base/unicode.h"

#define RUNNING_MAX 4
#define OUTPUT_MAX 8192         /* bytes; later lines are dropped */
#define REMEMBER_MS 600000      /* how long a job that has ended can be asked for */
#define PUSH_TIMEOUT_MS 1800000 /* for the point that a release step waits for */
#define TIMEOUT_MS 86400000
#define QUIET_REPEATS 2 /* a link's database may come a moment after its server is ready */

struct point_job *point_jobs_find(const struct point_runner *runner, const char *app)
{
    struct point_job *job = runner->jobs;

    while (job != NULL && strcmp(job->app, app) != 0)
        job = job->next;
    return job;
}

bool point_job_is_running(const struct point_job *job)
{
    return job != NULL && job->process != NULL;
}

json_t *point_job_describe(const struct point_job *job)
{
    bool is_done = !point_job_is_running(job);

    return json_pack("{s:s, s:b, s:s, s:O*, s:i, s:s}", "id", job->id, "done", is_done, "output",
                     job->output.data != NULL ? job->output.data : "", "result", job->result,
                     "code", is_done ? (int)job->err.code : 0, "error", job->err.text);
}

/* ---- the release step ---- */

static void answer_request(const struct point_job *job, const char *problem)
{
    struct node_event event = {.type = NODE_POINT,
                               .point = {.kind = NODE_POINT_MADE, .number = job->request}};

    if (job->request == 0)
        return;
    snprintf(event.point.name, sizeof event.point.name, "%s", listing_text(job->order, "workload"));
    shorten_format(event.point.problem, sizeof event.point.problem, "%s", problem);
    queue_submit(job->runner->queue, &event);
}

void point_job_tell_step(struct point_job *job, int64_t began_ms)
{
    char line[24];

    job->request = 0;
    snprintf(line, sizeof line, "%" PRId64 "\n", began_ms);
    if (uv_job_write(job->process, line, strlen(line)) != ERR_NONE)
        uv_job_kill(job->process, SIGKILL); /* the point is stored, without that time */
}

/* ---- the process ---- */

static void on_line(void *context, const char *line)
{
    struct point_job *job = context;

    if (text_starts_with(line, POINTS_SAY) && job->output.size < OUTPUT_MAX) {
        text_put(&job->output, "%s\n", line + strlen(POINTS_SAY));
        if (job->output.data != NULL)
            utf8_repair(job->output.data);
    } else if (text_starts_with(line, POINTS_RESULT) && job->result == NULL) {
        job->result = json_loads(line + strlen(POINTS_RESULT), 0, NULL);
    } else if (text_starts_with(line, POINTS_ERROR)) {
        (void)copy_read_error(line + strlen(POINTS_ERROR), &job->err);
    } else if (strcmp(line, POINTS_STORED) == 0) {
        answer_request(job, "");
    } else if (strcmp(line, POINTS_TESTING) == 0) {
        job->is_testing = true;
    }
}

static void report_end(const struct point_job *job)
{
    struct journal *journal = job->runner->journal;
    const char *event = listing_text(job->result, "message");
    bool is_repeated = text_equals(job->type, "first") || text_equals(job->type, "resume");
    bool is_news = !is_repeated || job->is_testing || job->repeats == QUIET_REPEATS;

    if (job->err.code != ERR_NONE && is_news)
        journal_report(journal, EFFECT_WARNING, job->app, "restore point of %s: %s", job->app,
                       job->err.text);
    else if (event[0] != '\0')
        journal_report(journal, EFFECT_INFO, job->app, "%s", event);
}

static void end_job(struct point_job *job)
{
    job->process = NULL;
    job->ended = os_clock_now();
    report_end(job);
    answer_request(job, job->err.text);
    job->request = 0;
    point_runner_wake(job->runner);
}

static void on_done(void *context, const struct uv_job_result *result)
{
    struct point_job *job = context;
    bool has_failed = result->signal != 0 || result->status != 0;

    if (job->err.code == ERR_NONE && has_failed && !job->is_displaced)
        err_set(&job->err, ERR_IO, "the job %s",
                result->timed_out ? "has taken too long" : result->why);
    end_job(job);
}

static void start_process(struct point_job *job)
{
    const struct self *self = job->runner->self;
    char socket[PATH_MAX], *order = json_dumps(job->order, JSON_COMPACT);
    const char *const args[] = {
        job->runner->agentctl, "--socket", socket, "-q", "points", "work", job->id, order, NULL};
    const struct uv_job_spec spec = {.args = args,
                                     .own_group = true,
                                     .timeout_ms = job->request != 0 ? PUSH_TIMEOUT_MS : TIMEOUT_MS,
                                     .line = on_line,
                                     .done = on_done,
                                     .context = job};

    snprintf(socket, sizeof socket, "%.4000s/agent.sock", self->config->run_dir);
    if (uv_job_start(self->loop, &spec, &job->process, &job->err) != ERR_NONE) {
        err_wrap(&job->err, "the job cannot be started");
        end_job(job);
    }
    free(order);
}

/* No push or restore waits for the test of an earlier point. */
static void displace_test(struct point_job *job)
{
    if (!point_job_is_running(job) || !job->is_testing)
        return;
    job->is_displaced = true;
    uv_job_kill(job->process, SIGTERM);
}

static int check_room(const struct point_runner *runner, const char *app, struct err *err)
{
    struct point_job *testing = NULL;
    size_t running = 0;

    for (struct point_job *job = runner->jobs; job != NULL; job = job->next) {
        running += point_job_is_running(job);
        testing = point_job_is_running(job) && job->is_testing ? job : testing;
    }
    displace_test(point_jobs_find(runner, app));
    if (running >= RUNNING_MAX)
        displace_test(testing);
    if (point_job_is_running(point_jobs_find(runner, app)))
        return err_set(err, ERR_BUSY, "another command works on the restore points of %s", app);
    if (running >= RUNNING_MAX)
        return err_set(err, ERR_BUSY, "%s works on the restore points of %d apps already",
                       runner->self->name, RUNNING_MAX);
    return ERR_NONE;
}

struct point_job *point_job_start(struct point_runner *runner, json_t *order, uint64_t request,
                                  struct err *err)
{
    const char *app = listing_text(order, "app"), *type = listing_text(order, "type");
    const struct point_job *last = point_jobs_find(runner, app);
    struct point_job *job = NULL;
    node_id id;

    err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (order != NULL && check_room(runner, app, err) == ERR_NONE)
        job = malloc(sizeof *job);
    if (job == NULL) {
        json_decref(order);
        return NULL;
    }
    *job = (struct point_job){runner->jobs, runner, order, app, type, .request = request};
    if (last != NULL && text_equals(last->type, type))
        job->repeats = last->repeats + 1;
    job->obstacles = node_obstacles(runner->self->node);
    keys_random(&id, sizeof id);
    node_id_format(id, job->id);
    runner->jobs = job;
    start_process(job);
    return job;
}

void point_jobs_expire(struct point_runner *runner)
{
    for (struct point_job **at = &runner->jobs, *job; (job = *at) != NULL;) {
        bool is_needed =
            point_job_is_running(job) || mono_diff(os_clock_now(), job->ended) < REMEMBER_MS;

        if (is_needed && runner->is_open) {
            at = &job->next;
            continue;
        }
        *at = job->next;
        uv_job_close(job->process, SIGKILL);
        json_decref(job->order);
        json_decref(job->result);
        text_free(&job->output);
        free(job);
    }
}
