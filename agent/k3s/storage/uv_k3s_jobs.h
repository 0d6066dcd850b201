/* Runs the jobs that copy and restore k3s' data on this node, one at a time: each night, before the
 * first start of a server, and when a user asks. A job's order is {verb, name, copy}, or
 * {verb, failures} at night. Its result has "progress", in the end "message", and at night
 * "folders", the ids of those that need copies. Runs on the event loop. */
#ifndef COVEY_K3S_STORAGE_UV_K3S_JOBS_H
#define COVEY_K3S_STORAGE_UV_K3S_JOBS_H

#include "agent/runtime/jobs/uv_job_table.h"
#include "agent/runtime/jobs/uv_jobs.h"
#include "agent/runtime/journal.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"
#include "proto/wire/jobs.h"

#define K3S_JOB_REQUESTED "requested" /* the subject of a job that a user has asked for */

struct k3s_jobs {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    struct uv_jobs *background;
    struct job_table *table;
    void (*may_start)(void *context); /* k3s_jobs_may_start has become true */
    void *context;

    struct queued_job job;           /* the running one, or the nightly one while it is due */
    bool fresh_start;                /* no other node has a copy, or the user has said "new" */
    char hold_reason[JOBS_TEXT_MAX]; /* why a server without a datastore waits; "": unknown yet */
    struct backup nightly;
    int64_t last_night; /* when the last successful nightly job began; 0: it must run */
    uint64_t folders[VALUE_COPIES_MAX]; /* that the nightly job has named; it may name more */
    size_t folder_count;
    bool is_overdue; /* as last reported */
};

/* Queues the nightly job if it is due, and reports whether it is overdue. Call it periodically.
 * @is_wanted: the applied commit gives this node a role in k3s. @is_ready: and k3s is ready. */
void k3s_jobs_check(struct k3s_jobs *jobs, bool is_wanted, bool is_ready);

/* Whether the cluster's only server may start here. Without a datastore it would create an empty
 * cluster, so it waits while another node has a copy; jobs->hold_reason then says what to do. */
bool k3s_jobs_may_start(struct k3s_jobs *jobs);

/* Starts a job for a user. @copy may be NULL. Errors: ERR_BUSY. */
int k3s_jobs_request(struct k3s_jobs *jobs, const char *verb, const char *name, const char *copy,
                     struct err *err);

/* What @job does now, or how it has ended. */
const char *k3s_jobs_describe(const struct agent_job *job);

#endif
