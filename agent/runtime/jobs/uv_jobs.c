#include "agent/runtime/jobs/uv_jobs.h"

#include <signal.h>
#include <string.h>

#include "agent/sys/os_clock.h"
#include "agent/sys/os_host.h"
#include "proto/base/shorten.h"

static void report_to_owner(const struct uv_jobs *jobs, const struct job_report *report)
{
    const struct job_owner *owner = report->job != NULL ? &jobs->owners[report->job->kind] : NULL;

    if (owner != NULL)
        owner->report(owner->context, report);
}

/* Returns when to look again. */
static mono_t watch_memory(struct uv_jobs *jobs, mono_t now)
{
    struct job_report stopped = {NULL, JOB_PROGRESS, "waiting for memory to build"};

    if (!job_queue_has_rival_builds(&jobs->queue))
        return MONO_NEVER;
    os_host_read_memory(&jobs->queue.memory.total, &jobs->queue.memory.available);
    stopped.job = job_queue_relieve_memory(&jobs->queue, now);
    report_to_owner(jobs, &stopped);
    return mono_add(now, JOB_MEMORY_MS);
}

static void on_timer(uv_timer_t *timer)
{
    struct uv_jobs *jobs = timer->data;
    mono_t now = os_clock_now(), deadline;
    mono_t next_look = watch_memory(jobs, now);
    struct queued_job *job = job_queue_next(&jobs->queue, now, &deadline);

    deadline = mono_min(deadline, next_look);
    for (size_t slot = 0; slot < JOB_SLOTS; slot++)
        if (jobs->slots[slot].process != NULL && job_queue_find_running(&jobs->queue, slot) == NULL)
            uv_job_kill(jobs->slots[slot].process, SIGTERM);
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

static struct job_slot *take_slot(struct uv_jobs *jobs, struct queued_job *job)
{
    job_queue_start(&jobs->queue, job, os_clock_now());
    return &jobs->slots[job->slot];
}

static struct uv_job *start_process(struct uv_jobs *jobs, struct job_slot *slot,
                                    const struct uv_job_spec *spec)
{
    struct uv_job_result failure = {.status = -1};
    struct uv_job_spec own = *spec;
    struct err err;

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

struct uv_job *uv_jobs_run(struct uv_jobs *jobs, struct queued_job *job,
                           const struct uv_job_spec *spec)
{
    return start_process(jobs, take_slot(jobs, job), spec);
}

/* ---- processes that print the queue's words ---- */

static void take_line(void *context, const char *line)
{
    const struct job_slot *slot = context;
    struct uv_jobs *jobs = slot->jobs;
    size_t index = (size_t)(slot - jobs->slots);
    const struct job_report report = job_queue_take_line(&jobs->queue, index, os_clock_now(), line);

    uv_jobs_wake(jobs);
    report_to_owner(jobs, &report);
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
    return uv_jobs_spawn_with_file(jobs, job, args, -1);
}

struct uv_job *uv_jobs_spawn_with_file(struct uv_jobs *jobs, struct queued_job *job,
                                       const char *const *args, int file)
{
    struct job_slot *slot = take_slot(jobs, job);
    const struct uv_job_spec spec = {.args = args,
                                     .files = &file,
                                     .file_count = file >= 0 ? 1 : 0,
                                     .line = take_line,
                                     .done = take_exit,
                                     .context = slot};

    return start_process(jobs, slot, &spec);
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
    for (size_t slot = 0; slot < JOB_SLOTS; slot++)
        uv_job_close(jobs->slots[slot].process, SIGTERM);
    uv_close((uv_handle_t *)&jobs->timer, NULL);
}
