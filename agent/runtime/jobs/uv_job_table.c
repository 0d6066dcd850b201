#include "agent/runtime/jobs/uv_job_table.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/core/node_troubles.h"
#include "agent/sys/os_clock.h"
#include "proto/base/backoff.h"
#include "proto/base/shorten.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"
#include "proto/wire/jobs.h"

#define MINUTE_MS INT64_C(60000)

static const struct {
    const char *name;
    size_t running_max;
    int64_t remember_ms; /* after its end; longer than the longest pause of job_table_resume */
    bool own_group;      /* its children end with it, and the next agentd resumes the work */
} kinds[AGENT_JOB_KINDS] = {
    [AGENT_JOB_POINTS] = {JOBS_POINTS, AGENT_JOBS_POINTS_MAX, 10 * MINUTE_MS, true},
    [AGENT_JOB_OFFSITE] = {JOBS_OFFSITE, 1, 120 * MINUTE_MS, false},
    [AGENT_JOB_OFFSITE_BACKUP] = {JOBS_OFFSITE_BACKUP, 1, 0, false},
    [AGENT_JOB_K3S] = {JOBS_K3S, 1, 1440 * MINUTE_MS, false},
    [AGENT_JOB_PAGE] = {JOBS_PAGE, 1, 0, false},
    [AGENT_JOB_OPENINGS] = {JOBS_OPENINGS, 1, 0, true},
    [AGENT_JOB_IMAGES] = {JOBS_IMAGES, 1, 0, true},
    [AGENT_JOB_DOCTOR] = {JOBS_DOCTOR, 1, MINUTE_MS, true},
    [AGENT_JOB_COMMAND] = {JOBS_LOGIN, AGENT_JOBS_COMMANDS_MAX, 60 * MINUTE_MS, false},
};

/* ---- finding and reading ---- */

bool agent_job_is_running(const struct agent_job *job)
{
    return job != NULL && job->process != NULL;
}

struct agent_job *job_table_next(const struct job_table *table, const struct agent_job *after,
                                 enum agent_job_kind kind, const char *subject)
{
    for (struct agent_job *job = after != NULL ? after->next : table->first; job != NULL;
         job = job->next)
        if (job->spec.kind == kind && (subject == NULL || strcmp(job->subject, subject) == 0))
            return job;
    return NULL;
}

struct agent_job *job_table_find(const struct job_table *table, enum agent_job_kind kind,
                                 const char *id)
{
    struct agent_job *job = job_table_next(table, NULL, kind, NULL);

    while (job != NULL && !text_equals(job->id, id))
        job = job_table_next(table, job, kind, NULL);
    return job;
}

char *agent_job_read(const struct agent_job *job, enum agent_job_stream stream, long at, size_t max,
                     size_t *size)
{
    char *bytes = malloc(max + 1);
    ssize_t count = 0;

    if (bytes != NULL && job->files[stream] >= 0)
        count = pread(job->files[stream], bytes, max, at);
    if (bytes == NULL || count < 0) {
        free(bytes);
        return NULL;
    }
    bytes[count] = '\0';
    if (size != NULL)
        *size = (size_t)count;
    return bytes;
}

/* ---- forgetting ---- */

static void close_files(struct agent_job *job)
{
    for (size_t i = 0; i < AGENT_JOB_STREAMS; i++) {
        if (job->files[i] >= 0)
            close(job->files[i]);
        job->files[i] = -1;
    }
}

static void remove_job(struct job_table *table, struct agent_job *job)
{
    struct agent_job **at = &table->first;

    while (*at != job)
        at = &(*at)->next;
    *at = job->next;
    uv_job_close(job->process, kinds[job->spec.kind].own_group ? SIGKILL : SIGTERM);
    close_files(job);
    if (job->socket >= 0)
        close(job->socket);
    json_decref(job->spec.order);
    json_decref(job->result);
    free(job);
}

static void forget_oldest(struct job_table *table, struct agent_job *newest)
{
    struct agent_job *job = newest;

    for (size_t i = 0; i < AGENT_JOBS_KEPT && job != NULL; i++)
        job = job_table_next(table, job, newest->spec.kind, newest->subject);
    if (job != NULL)
        remove_job(table, job);
}

void job_table_expire(struct job_table *table)
{
    for (struct agent_job *job = table->first, *next; job != NULL; job = next) {
        next = job->next;
        if (!agent_job_is_running(job) &&
            mono_diff(os_clock_now(), job->ended) >= kinds[job->spec.kind].remember_ms)
            remove_job(table, job);
    }
}

void job_table_close(struct job_table *table)
{
    while (table->first != NULL)
        remove_job(table, table->first);
}

/* ---- the process ---- */

static void take_result(struct agent_job *job, const char *text)
{
    if (job->result == NULL)
        job->result = json_object();
    (void)json_object_update_new(job->result, json_loads(text, 0, NULL)); /* or it stays */
}

static void take_error(struct agent_job *job, const char *text)
{
    char *rest;
    long code = strtol(text, &rest, 10);

    err_set(&job->err, code > ERR_NONE && code < ERR_CODES ? (int)code : ERR_INTERNAL, "%s",
            rest + strspn(rest, " "));
    utf8_repair(job->err.text); /* it may quote a file's name, and clients get it as JSON */
    job->has_reported_error = true;
}

static void on_line(void *context, const char *line)
{
    struct agent_job *job = context;

    if (text_starts_with(line, JOBS_RESULT))
        take_result(job, line + strlen(JOBS_RESULT));
    else if (text_starts_with(line, JOBS_ERROR))
        take_error(job, line + strlen(JOBS_ERROR));
    else if (job->spec.note != NULL)
        job->spec.note(job->spec.context, job, line);
}

static void on_done(void *context, const struct uv_job_result *result)
{
    struct agent_job *job = context;
    bool has_failed = result->signal != 0 || result->status != 0;

    job->process = NULL;
    job->ended = os_clock_now();
    job->exit = *result;
    if (has_failed && job->err.code == ERR_NONE && !job->is_cancelled)
        err_set(&job->err, ERR_IO, "the job %s",
                result->timed_out ? "has taken too long" : result->why);
    job->spec.ended(job->spec.context, job);
    if (!job->spec.keeps_output)
        close_files(job);
}

/* Returns the end for the process, or -1. */
static int open_socket(struct agent_job *job)
{
    int ends[2] = {-1, -1};

    if (job->spec.has_socket)
        (void)socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends);
    job->socket = ends[0];
    return ends[1];
}

static int spawn_process(const struct job_table *table, struct agent_job *job, struct err *err)
{
    int order = memfd_create("order", MFD_CLOEXEC), far_end = open_socket(job), rc;
    char socket[PATH_MAX];
    const char *const args[] = {
        table->agentctl, "--socket", socket, JOBS_COMMAND, kinds[job->spec.kind].name,
        job->id,         NULL};
    const int files[] = {order, job->files[AGENT_JOB_OUTPUT], job->files[AGENT_JOB_MESSAGES],
                         far_end};
    const struct uv_job_spec spec = {.args = args,
                                     .set_ids = job->spec.set_ids,
                                     .uid = job->spec.uid,
                                     .gid = job->spec.gid,
                                     .own_group = kinds[job->spec.kind].own_group,
                                     .timeout_ms = job->spec.timeout_ms,
                                     .files = files,
                                     .file_count =
                                         sizeof files / sizeof files[0] - !job->spec.has_socket,
                                     .line = on_line,
                                     .done = on_done,
                                     .context = job};
    bool has_files =
        files[0] >= 0 && files[1] >= 0 && files[2] >= 0 && (far_end >= 0 || !job->spec.has_socket);

    snprintf(socket, sizeof socket, "%.4000s/agent.sock", table->self->config->run_dir);
    if (has_files && json_dumpfd(job->spec.order, order, JSON_COMPACT) == 0 &&
        lseek(order, 0, SEEK_SET) == 0)
        rc = uv_job_start(table->self->loop, &spec, &job->process, err);
    else
        rc = err_set(err, ERR_IO, "%s", strerror(errno));
    if (order >= 0)
        close(order);
    if (far_end >= 0)
        close(far_end);
    return rc;
}

static void start_process(const struct job_table *table, struct agent_job *job)
{
    struct uv_job_result failure = {.status = -1};
    struct err err;
    int rc;

    job->files[AGENT_JOB_OUTPUT] = memfd_create("output", MFD_CLOEXEC);
    job->files[AGENT_JOB_MESSAGES] = memfd_create("messages", MFD_CLOEXEC);
    rc = spawn_process(table, job, &err);
    if (job->spec.is_secret) {
        json_decref(job->spec.order);
        job->spec.order = NULL;
    }
    if (rc == ERR_NONE)
        return;
    shorten_format(failure.why, sizeof failure.why, "cannot be started: %s", err.text);
    on_done(job, &failure);
}

/* ---- starting and cancelling ---- */

void agent_job_cancel(struct agent_job *job, const char *reason)
{
    if (!agent_job_is_running(job))
        return;
    job->is_cancelled = true;
    if (reason != NULL)
        err_set(&job->err, ERR_CONFLICT, "%s", reason);
    uv_job_kill(job->process, SIGTERM);
}

/* An optional job that is in the way is cancelled, so that a later call finds room. */
static bool make_room(const struct job_table *table, const struct agent_job_spec *spec)
{
    struct agent_job *own = job_table_next(table, NULL, spec->kind, spec->subject);
    struct agent_job *oldest_optional = NULL, *job = NULL;
    size_t running = 0;

    if (agent_job_is_running(own)) {
        if (own->is_optional)
            agent_job_cancel(own, NULL);
        return false;
    }
    while ((job = job_table_next(table, job, spec->kind, NULL)) != NULL) {
        running += agent_job_is_running(job);
        if (agent_job_is_running(job) && job->is_optional)
            oldest_optional = job;
    }
    if (running < kinds[spec->kind].running_max)
        return true;
    agent_job_cancel(oldest_optional, NULL);
    return false;
}

static unsigned count_obstacles(const struct job_table *table)
{
    return table->self->node != NULL ? node_obstacles(table->self->node) : 0;
}

struct agent_job *job_table_start(struct job_table *table, const struct agent_job_spec *spec,
                                  struct err *err)
{
    const struct agent_job *last = job_table_next(table, NULL, spec->kind, spec->subject);
    bool has_room = !table->self->stopping && make_room(table, spec);
    struct agent_job *job = has_room && spec->order != NULL ? malloc(sizeof *job) : NULL;
    node_id id;

    if (job == NULL) {
        json_decref(spec->order);
        if (has_room)
            err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        else
            err_set(err, ERR_BUSY, "another job is running");
        return NULL;
    }
    *job = (struct agent_job){table->first, *spec, .obstacles = count_obstacles(table),
                              .began = os_clock_now()};
    snprintf(job->subject, sizeof job->subject, "%s", spec->subject);
    job->spec.subject = job->subject;
    if (last != NULL && json_equal(last->spec.order, spec->order))
        job->repeats = last->repeats + 1;
    keys_random(&id, sizeof id);
    node_id_format(id, job->id);
    table->first = job;
    forget_oldest(table, job);
    start_process(table, job);
    return job;
}

struct agent_job *job_table_resume(struct job_table *table, const struct agent_job_spec *spec,
                                   int64_t first_ms, int64_t max_ms)
{
    const struct agent_job *last = job_table_next(table, NULL, spec->kind, spec->subject);
    bool is_due = last == NULL;

    if (last != NULL && !agent_job_is_running(last)) {
        mono_t pause_ends = mono_add(last->ended, backoff_after(first_ms, last->repeats, max_ms));

        is_due =
            mono_reached(os_clock_now(), pause_ends) || count_obstacles(table) < last->obstacles;
    }
    if (is_due)
        return job_table_start(table, spec, NULL);
    json_decref(spec->order);
    return NULL;
}
