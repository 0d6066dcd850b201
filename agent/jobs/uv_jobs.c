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

static void on_line(void *context, const char *line)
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
static void end_process(struct job_slot *slot, const char *how, const char *why)
{
    const char *slash = strrchr(slot->program, '/');
    char line[ERR_TEXT_MAX];

    slot->process = NULL;
    slot->jobs->queue.has_process[slot - slot->jobs->slots] = false;
    shorten_format(line, sizeof line, "blocked %s %s%s", slash != NULL ? slash + 1 : slot->program,
                   how, why);
    on_line(slot, line);
}

static void on_done(void *context, const struct uv_job_result *result)
{
    end_process(context, "", result->why);
}

struct uv_job *uv_jobs_spawn(struct uv_jobs *jobs, struct queued_job *job, const char *const *args)
{
    struct job_slot *slot = &jobs->slots[job->kind];
    const struct uv_job_spec spec = {
        .args = args, .line = on_line, .done = on_done, .context = slot};
    struct err err;

    *slot = (struct job_slot){.jobs = jobs, .program = args[0]};
    job_queue_start(&jobs->queue, job);
    if (uv_job_start(jobs->timer.loop, &spec, &slot->process, &err) != ERR_NONE)
        end_process(slot, "cannot be started: ", err.text);
    return slot->process;
}

void uv_jobs_open(struct uv_jobs *jobs, uv_loop_t *loop)
{
    uv_timer_init(loop, &jobs->timer);
    jobs->timer.data = jobs;
}

void uv_jobs_close(struct uv_jobs *jobs)
{
    for (size_t kind = 0; kind < JOB_KINDS; kind++)
        uv_job_close(jobs->slots[kind].process, SIGTERM);
    uv_close((uv_handle_t *)&jobs->timer, NULL);
}
