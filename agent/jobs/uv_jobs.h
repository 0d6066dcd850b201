/* Runs the processes of the job queue. While no job is pending, it has no process and no timer.
 * Loop thread only. */
#ifndef COVEY_JOBS_UV_JOBS_H
#define COVEY_JOBS_UV_JOBS_H

#include <uv.h>

#include "agent/jobs/job_queue.h"
#include "agent/runtime/uv_job.h"

struct job_owner {
    /* Calls uv_jobs_spawn, or clears job->is_pending. It is never called within a step of the node
     * or another callback. */
    void (*start)(void *context, struct queued_job *job);
    /* A process that ends without a result, or cannot be started, is reported as JOB_BLOCKED. */
    void (*report)(void *context, const struct job_report *report);
    void *context;
};

struct uv_jobs {
    struct job_queue queue;
    struct job_owner owners[JOB_KINDS]; /* each owner sets those of its kinds */
    struct job_slot {
        struct uv_jobs *jobs;
        const char *program;
        struct uv_job *process;
    } slots[JOB_KINDS];
    uv_timer_t timer;
};

void uv_jobs_open(struct uv_jobs *jobs, uv_loop_t *loop);
void uv_jobs_wake(struct uv_jobs *jobs); /* call after changing the queue or a job */

/* args[0] must outlive the process. Returns NULL, after the report, if it cannot be started. */
struct uv_job *uv_jobs_spawn(struct uv_jobs *jobs, struct queued_job *job, const char *const *args);

void uv_jobs_close(struct uv_jobs *jobs); /* ends all processes */

#endif
