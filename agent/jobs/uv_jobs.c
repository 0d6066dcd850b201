#include "agent/jobs/uv_jobs.h"

#include <signal.h>
#include <string.h>

#include "agent/sys/os_clock.h"
#include "proto/base/shorten.h"

static void on_timer(uv_timer_t *timer)
{
    struct uv_jobs *jobs = timer->data;
    mono_t now = os_clock_now(), deadline;
    struct queued_job *job = job_queue_next(&jobs->queue, now, &deadline);

    for (enum job_kind kind = 0; kind < JOB_KINDS; kind++)
        if (jobs->slots[kind].process != NULL && job_queue_find_running(&jobs->queue, kind) == NULL)
            uv_job_kill(jobs->slots[kind].process, SIGTERM);
    if (*jobs->stopping)
        return;
    if (job != NULL) {
        uv_jobs_wake(jobs);
        jobs->owners[job->kind].start(jobs->owners[job->kind].context, job);
    } else if (!mono_is_never(deadline)) {
        uv_timer_start(timer, on_timer, (uint64_t)mono_diff(deadline, now), 0);
    }
}

void uv_jobs_wake(struct uv_jobs *jobs)
{
    uv_timer_start(&jobs->timer, on_timer, 0, 0);
}

static void on_changed(struct job_queue *queue)
{
    uv_jobs_wake((struct uv_jobs *)queue);
}

/* ---- processes ---- */

static void on_line(void *context, const char *line)
{
    const struct job_slot *slot = context;

    slot->line(slot->context, line);
}

static void on_done(void *context, const struct uv_job_result *result)
{
    struct job_slot *slot = context;

    slot->process = NULL;
    slot->jobs->queue.has_process[slot - slot->jobs->slots] = false;
    uv_jobs_wake(slot->jobs);
    slot->done(slot->context, result);
}

struct uv_job *uv_jobs_run(struct uv_jobs *jobs, struct queued_job *job,
                           const struct uv_job_spec *spec)
{
    struct job_slot *slot = &jobs->slots[job->kind];
    struct uv_job_result failure = {.status = -1};
    struct uv_job_spec own = *spec;
    struct err err;

    job_queue_start(&jobs->queue, job, os_clock_now());
    *slot = (struct job_slot){jobs, spec->args[0], NULL, spec->line, spec->done, spec->context};
    own.line = spec->line != NULL ? on_line : NULL;
    own.done = on_done;
    own.context = slot;
    if (uv_job_start(jobs->timer.loop, &own, &slot->process, &err) == ERR_NONE)
        return slot->process;
    shorten_format(failure.why, sizeof failure.why, "cannot be started: %s", err.text);
    on_done(slot, &failure);
    return NULL;
}

/* ---- processes that print the queue's words ---- */

static void take_line(void *context, const char *line)
{
    const struct job_slot *slot = context;
    struct uv_jobs *jobs = slot->jobs;
    enum job_kind kind = (enum job_kind)(slot - jobs->slots);
    const struct job_report report = job_queue_take_line(&jobs->queue, kind, os_clock_now(), line);

    uv_jobs_wake(jobs);
    if (report.job != NULL)
        jobs->owners[kind].report(jobs->owners[kind].context, &report);
}

/* The line that this adds means nothing if the job has a result. */
static void take_exit(void *context, const struct uv_job_result *result)
{
    const struct job_slot *slot = context;
    const char *slash = strrchr(slot->program, '/');
    char line[ERR_TEXT_MAX];

    shorten_format(line, sizeof line, "blocked %s %s", slash != NULL ? slash + 1 : slot->program,
                   result->why);
    take_line(context, line);
}

struct uv_job *uv_jobs_spawn(struct uv_jobs *jobs, struct queued_job *job, const char *const *args)
{
    const struct uv_job_spec spec = {
        .args = args, .line = take_line, .done = take_exit, .context = &jobs->slots[job->kind]};

    return uv_jobs_run(jobs, job, &spec);
}

void uv_jobs_open(struct uv_jobs *jobs, uv_loop_t *loop, const bool *stopping)
{
    jobs->queue.changed = on_changed;
    jobs->stopping = stopping;
    uv_timer_init(loop, &jobs->timer);
    jobs->timer.data = jobs;
}

void uv_jobs_close(struct uv_jobs *jobs)
{
    for (size_t kind = 0; kind < JOB_KINDS; kind++)
        uv_job_close(jobs->slots[kind].process, SIGTERM);
    uv_close((uv_handle_t *)&jobs->timer, NULL);
}
