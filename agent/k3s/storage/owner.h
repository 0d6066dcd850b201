/* Runs the jobs that copy and restore k3s' data on this node, one at a time: each night, before the
 * first start of a server, and when a user asks. A job is "agentctl k3s-data VERB [NAME [COPY]]".
 * It prints lines "- PROGRESS", then "ok MESSAGE" or "! MESSAGE". The nightly job also prints
 * "folder ID" for each folder that needs copies. Runs on the event loop. */
#ifndef COVEY_K3S_STORAGE_OWNER_H
#define COVEY_K3S_STORAGE_OWNER_H

#include "agent/jobs/uv_jobs.h"
#include "agent/runtime/journal.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"

#define K3S_JOB_TEXT 512 /* bytes of a message, terminating zero included */

enum k3s_job { K3S_JOB_NONE, K3S_JOB_NIGHTLY, K3S_JOB_CHECK, K3S_JOB_REQUESTED };

struct k3s_jobs {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    struct uv_jobs *background;
    const char *agentctl;
    void (*may_start)(void *context); /* k3s_jobs_may_start has become true */
    void *context;

    struct queued_job job; /* the running one, or the nightly one while it is due */
    enum k3s_job running;
    char result[K3S_JOB_TEXT + 3];  /* its last line; "": none yet */
    bool fresh_start;               /* no other node has a copy, or the user has said "new" */
    char hold_reason[K3S_JOB_TEXT]; /* why a server without a datastore waits; "": unknown yet */
    struct backup nightly;
    int64_t last_night; /* when the last successful nightly job began; 0: it must run */
    uint64_t folders[VALUE_COPIES_MAX]; /* that the nightly job has named; it may name more */
    size_t folder_count;
    bool is_overdue; /* as last reported */
    struct {
        uint64_t number; /* 0: none yet */
        bool is_new, failed;
        char message[K3S_JOB_TEXT];
    } requested; /* the last job that a user has asked for */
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

#endif
