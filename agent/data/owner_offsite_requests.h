/* Runs "agentctl offsite-work" as root: for a client that is not root or may lose its connection,
 * and for the stored request that an interruption has left. docs/design/offsite.md has the rules.
 * Loop thread only. */
#ifndef COVEY_DATA_OWNER_OFFSITE_REQUESTS_H
#define COVEY_DATA_OWNER_OFFSITE_REQUESTS_H

#include <jansson.h>

#include "agent/jobs/uv_jobs.h"
#include "proto/base/id.h"

#define OFFSITE_RUNS_MAX 4 /* whose output is kept for their clients */

struct offsite_run {
    char id[NODE_ID_TEXT]; /* "": unused */
    int output, messages;  /* files in memory, with its standard output and standard error */
    bool is_running;
    int status; /* its exit status afterwards */
};

struct offsite_requests {                      /* starts as {0} */
    struct offsite_run runs[OFFSITE_RUNS_MAX]; /* the newest first; only that one may be running */
    struct queued_job job;
    mono_t resume_at;
    int64_t retry_ms;
};

struct offsite_runner;

/* Begins a run for the @size bytes of @request, unless one is running. Returns {"id", "accepted"}
 * of the run that is running then, or NULL and @err. */
json_t *offsite_requests_submit(struct offsite_runner *runner, const char *request, size_t size,
                                struct err *err);

/* Returns {"running", "status", "output", "messages"} of the run @id. The last two are the next
 * bytes from the given offsets, in base64. Errors: ERR_NOTFOUND, ERR_NOMEM. */
json_t *offsite_requests_read(const struct offsite_requests *requests, const char *id,
                              long output_at, long messages_at, struct err *err);

/* Resumes the stored request when that is due. Returns whether there is one. */
bool offsite_requests_resume(struct offsite_runner *runner);

#endif
