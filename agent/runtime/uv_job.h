/* Runs a process once, on the event loop. This is agentd's only caller of uv_spawn; uv_helper adds
 * restarts. */
#ifndef COVEY_RUNTIME_UV_JOB_H
#define COVEY_RUNTIME_UV_JOB_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "proto/base/err.h"

#define JOB_FILES_MAX 4
#define JOB_LINE_MAX 2048 /* bytes, terminating zero included; longer lines are cut */

struct uv_loop_s;
struct uv_job;

struct uv_job_result {
    int status; /* the exit code, if signal is 0 */
    int signal;
    bool timed_out;
    char why[56]; /* "exited with code 1" or "was killed by signal 9" */
};

struct uv_job_spec {         /* borrowed for the call */
    const char *const *args; /* the program and its arguments, NULL-terminated */
    const char *const *env;  /* NULL: agentd's */
    const char *cwd;         /* NULL: agentd's */
    bool set_ids;            /* run as uid and gid */
    uid_t uid;
    gid_t gid;
    bool own_group;     /* it leads a process group, and signals go to the whole group */
    int64_t timeout_ms; /* then it gets SIGKILL; 0: no deadline */
    const int *files;   /* become its descriptors 3, 4 and so on; the caller still owns them */
    size_t file_count;
    /* Receives each complete line of standard output, without the newline. Standard error is then
     * agentd's, and standard input is a socket for uv_job_write that closes when agentd exits.
     * Without this callback, all three are /dev/null. */
    void (*line)(void *context, const char *line);
    const int *output; /* without a line callback: a descriptor for standard output and error */
    /* Called once, after the process has exited and all that it wrote has been delivered. The job
     * must not be used from then on. */
    void (*done)(void *context, const struct uv_job_result *result);
    void *context;
};

/* No callback runs within this call, and none at all after a failure. Errors: ERR_NOMEM; ERR_IO,
 * with the system's reason alone as its text ("no such file or directory"). */
int uv_job_start(struct uv_loop_s *loop, const struct uv_job_spec *spec, struct uv_job **job,
                 struct err *err);

pid_t uv_job_pid(const struct uv_job *job);

/* Queues a copy of @text for standard input. Errors: ERR_NOMEM. */
int uv_job_write(struct uv_job *job, const char *text, size_t len);

/* Sends @signal. The callbacks go on until the process exits. */
void uv_job_kill(struct uv_job *job, int signal);

/* Sends @signal and frees the job without another callback; NULL is allowed. Nobody reaps the
 * process then, so this is for shutdown. */
void uv_job_close(struct uv_job *job, int signal);

#endif
