/* The one place where agentd runs agentctl: it starts a job, keeps its output and result, cancels
 * it and repeats it. proto/wire/jobs.h describes the process. Loop thread only. */
#ifndef COVEY_JOBS_UV_JOB_TABLE_H
#define COVEY_JOBS_UV_JOB_TABLE_H

#include <jansson.h>

#include "agent/runtime/self.h"
#include "agent/runtime/uv_job.h"

#define AGENT_JOBS_KEPT 8         /* of one kind and subject */
#define AGENT_JOBS_POINTS_MAX 4   /* running at a time */
#define AGENT_JOBS_COMMANDS_MAX 8 /* likewise; every other kind has one */

/* A job is found only within its kind, so the route of a kind decides who may read its output. */
enum agent_job_kind {
    AGENT_JOB_POINTS,
    AGENT_JOB_OFFSITE, /* its output may be the recovery sheet */
    AGENT_JOB_OFFSITE_BACKUP,
    AGENT_JOB_K3S,
    AGENT_JOB_PAGE,
    AGENT_JOB_OPENINGS,
    AGENT_JOB_IMAGES,
    AGENT_JOB_DOCTOR,
    AGENT_JOB_COMMAND, /* of a device that has signed in to the page */
    AGENT_JOB_KINDS
};

enum agent_job_stream { AGENT_JOB_OUTPUT, AGENT_JOB_MESSAGES, AGENT_JOB_STREAMS };

struct agent_job;

struct agent_job_spec {
    enum agent_job_kind kind;
    const char *subject; /* what it works on, such as an app; one job at a time runs for it */
    json_t *order;
    /* Called once. If the process cannot be started, that is within the call that starts it. */
    void (*ended)(void *context, struct agent_job *job);
    void *context;
    void (*note)(void *context, struct agent_job *job, const char *line); /* may be NULL */
    int64_t timeout_ms; /* then it is killed; 0: never */
    bool keeps_output;  /* after .ended, for a client */
    bool is_secret;     /* only the process keeps the order */
    bool has_socket;    /* as JOBS_SOCKET_FD */
    uint64_t tag;       /* the caller's own */
    bool set_ids;       /* it runs as .uid and .gid, and not as root */
    uid_t uid;
    gid_t gid;
};

struct agent_job {
    struct agent_job *next;
    struct agent_job_spec spec;
    char id[NODE_ID_TEXT], subject[NODE_NAME_MAX + 1];
    struct uv_job *process;       /* NULL: it has ended */
    int files[AGENT_JOB_STREAMS]; /* -1: closed */
    int socket;                   /* this end, until the caller takes it and sets -1 */
    json_t *result;               /* NULL: none yet */
    struct err err;
    struct uv_job_result exit; /* its status is -1 if the process could not be started */
    bool has_reported_error;   /* .err is the process's own */
    bool is_cancelled;
    bool is_optional;   /* the caller sets it when the rest of the work may yield to another job */
    unsigned repeats;   /* the jobs with this order that the subject has had right before it */
    unsigned obstacles; /* node_obstacles at its start */
    mono_t began, ended;
};

struct job_table { /* begins with its first two members */
    const struct self *self;
    const char *agentctl;
    struct agent_job *first; /* the newest */
};

/* Takes spec->order over, which is NULL if memory has run out. The job is borrowed until the loop
 * runs again. NULL: @err, which may be NULL, has ERR_BUSY or ERR_NOMEM. */
struct agent_job *job_table_start(struct job_table *table, const struct agent_job_spec *spec,
                                  struct err *err);

/* For work that is stored, and so must be done again until it is over: as job_table_start, unless
 * the pause after the subject's last job still lasts. That pause doubles with each repetition, from
 * @first_ms to @max_ms, and ends early when an obstacle has gone. */
struct agent_job *job_table_resume(struct job_table *table, const struct agent_job_spec *spec,
                                   int64_t first_ms, int64_t max_ms);

/* The newest job of @kind that is older than @after and has @subject. Both may be NULL. */
struct agent_job *job_table_next(const struct job_table *table, const struct agent_job *after,
                                 enum agent_job_kind kind, const char *subject);
struct agent_job *job_table_find(const struct job_table *table, enum agent_job_kind kind,
                                 const char *id);

void job_table_expire(struct job_table *table); /* call periodically */
void job_table_close(struct job_table *table);  /* ends the processes, without callbacks */

bool agent_job_is_running(const struct agent_job *job); /* @job may be NULL */

/* Sends SIGTERM, if @job is running. It then ends with the error @reason, or with NULL without one.
 */
void agent_job_cancel(struct agent_job *job, const char *reason);

/* Up to @max bytes from the offset @at, and a zero after them. The caller frees them. @size may be
 * NULL. NULL: there is no memory, or @at is negative. */
char *agent_job_read(const struct agent_job *job, enum agent_job_stream stream, long at, size_t max,
                     size_t *size);

#endif
