/* Runs the processes of the job queue. While no job is pending, it has no process and no timer.
 * Loop thread only. */
#ifndef COVEY_JOBS_UV_JOBS_H
#define COVEY_JOBS_UV_JOBS_H

#include <uv.h>

#include "agent/runtime/jobs/job_queue.h"
#include "agent/runtime/uv_job.h"

struct job_owner {
    /* Starts @job, or makes it no longer pending. It is never called within a step of the node or
     * another callback. */
    void (*start)(void *context, struct queued_job *job);
    /* For uv_jobs_spawn. A process that ends without a result is reported as JOB_BLOCKED. */
    void (*report)(void *context, const struct job_report *report);
    void *context;
};

struct uv_jobs {
    struct job_queue queue;             /* the first member */
    const bool *stopping;               /* while it is true, no pending job starts */
    struct job_owner owners[JOB_KINDS]; /* each owner sets those of its kinds */
    struct job_slot {
        struct uv_jobs *jobs;
        const char *program;
        struct uv_job *process;
        void (*line)(void *context, const char *line);
        void (*done)(void *context, const struct uv_job_result *result);
        void *context;
    } slots[JOB_SLOTS];
    uv_timer_t timer;
};

void uv_jobs_open(struct uv_jobs *jobs, uv_loop_t *loop, const bool *stopping);
void uv_jobs_wake(struct uv_jobs *jobs); /* call after changing a job by hand */

/* Starts the process of @job; spec->done calls job_queue_end. If it cannot be started, this calls
 * spec->done with a status of -1, and returns NULL. The process gets SIGTERM if @job ends first. */
struct uv_job *uv_jobs_run(struct uv_jobs *jobs, struct queued_job *job,
                           const struct uv_job_spec *spec);

/* The same for a process that prints the words of job_queue.h. args[0] must outlive it. */
struct uv_job *uv_jobs_spawn(struct uv_jobs *jobs, struct queued_job *job, const char *const *args);

/* Likewise, and @file becomes its descriptor 3, unless that is -1. */
struct uv_job *uv_jobs_spawn_with_file(struct uv_jobs *jobs, struct queued_job *job,
                                       const char *const *args, int file);

void uv_jobs_close(struct uv_jobs *jobs); /* ends all processes */

#endif
