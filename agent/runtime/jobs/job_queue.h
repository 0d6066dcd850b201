/* Decides which of this node's background jobs starts next, which waits, and when a failed one is
 * tried again. docs/design/builds.md has the rules. Pure. */
#ifndef COVEY_JOBS_JOB_QUEUE_H
#define COVEY_JOBS_JOB_QUEUE_H

#include <stddef.h>

#include "proto/base/mono.h"

#define JOB_RETRY_MS 5000        /* before the first retry; it doubles with each one */
#define JOB_RETRY_BUILD_MS 60000 /* the same, after JOB_FAILED of a download or a build */
#define JOB_BLOCKED_MAX_MS 300000
#define JOB_FAILED_MAX_MS 3600000
#define JOB_TURN_MS 600000 /* the longest that one backup delays another */
#define JOB_PARALLEL_MAX 4 /* builds at a time, each of another app; and as many downloads */
#define JOB_MEMORY_MS 250  /* between two looks at the memory, while builds compete for it */

/* The most urgent first. The table in job_queue.c says what each kind waits for. */
enum job_kind {
    JOB_RENEWAL,     /* issues or orders a certificate */
    JOB_TRANSFER,    /* any work of agent-data, and a verification that a user waits for */
    JOB_COPY_NOW,    /* a backup that a user or an update waits for, or the copy of a new dump */
    JOB_K3S_NOW,     /* work on k3s' data that a user or the start of k3s waits for */
    JOB_OFFSITE_NOW, /* an off-site command of a user */
    JOB_SURVEY, /* looks for results on the disk, and reports their states; it has no process */
    JOB_CHECK,  /* asks whether packages are installed */
    JOB_INSTALL,
    JOB_DOWNLOAD,
    JOB_BUILD,
    JOB_PRUNE, /* removes old results */
    JOB_COPY,  /* the scheduled backup of a folder; the rest have schedules too */
    JOB_K3S_COPY,
    JOB_OFFSITE,
    JOB_VERIFY,
    JOB_KINDS
};

/* A process runs in a slot. Each kind has the slot of its own number, and the slots after those are
 * for further downloads and builds. */
#define JOB_SLOTS ((size_t)JOB_KINDS + (size_t)2 * (JOB_PARALLEL_MAX - 1))

struct job_memory { /* of this node, in bytes; all 0: unknown */
    uint64_t total, available;
};

struct queued_job { /* starts as {0}; the first member of an item of which there are several */
    struct queued_job *next;
    enum job_kind kind;
    bool is_pending;    /* it is to run, now or again */
    bool is_running;    /* from its start until its result */
    mono_t due;         /* the earliest goes first, and first tries are due at MONO_ZERO */
    mono_t turn_ends;   /* JOB_TURN_MS after its start */
    int64_t retry_ms;   /* the last delay; 0: it has not failed */
    size_t slot;        /* while it is running */
    uint64_t app;       /* of a download or a build: a hash of the app's name */
    unsigned obstacles; /* their level at its last start */
};

struct job_queue { /* starts as {0} */
    struct queued_job *first;
    bool has_process[JOB_SLOTS]; /* the caller clears it when the process has exited */
    uint64_t apps[JOB_SLOTS];    /* of those processes */
    struct job_memory memory;    /* the caller measures it while job_queue_has_rival_builds */
    unsigned obstacles;          /* from job_queue_set_obstacles */
    /* Another job may be able to start, after job_queue_set_due or job_queue_end. May be NULL. */
    void (*changed)(struct job_queue *queue);
};

/* The process of a job from JOB_CHECK to JOB_PRUNE prints lines "progress TEXT", and then one
 * result: "ready", "missing" (another job must follow), "blocked TEXT" (this node is at fault) or
 * "failed TEXT" (the commit is). */
enum job_word { JOB_PROGRESS, JOB_READY, JOB_MISSING, JOB_BLOCKED, JOB_FAILED, JOB_WORDS };

struct job_report {
    struct queued_job *job; /* NULL: the line means nothing */
    enum job_word word;
    const char *text; /* the rest of the line */
};

/* Puts @job, which is borrowed, at the end. A copy of a running job takes its place. */
void job_queue_add(struct job_queue *queue, struct queued_job *job);
void job_queue_remove(struct job_queue *queue, const struct queued_job *job); /* if it is there */

/* The job that is to start now. If there is none, *@deadline says when to ask again, unless a job
 * changes or a process exits before. */
struct queued_job *job_queue_next(const struct job_queue *queue, mono_t now, mono_t *deadline);
bool job_queue_may_start(const struct job_queue *queue, enum job_kind kind, mono_t now);

/* @job, which may start, has a process from now on. */
void job_queue_start(struct job_queue *queue, struct queued_job *job, mono_t now);

/* NULL: a process in @slot is of no use, because its job has a result or was removed. */
struct queued_job *job_queue_find_running(const struct job_queue *queue, size_t slot);

/* Takes a line that the process in @slot has printed. */
struct job_report job_queue_take_line(struct job_queue *queue, size_t slot, mono_t now,
                                      const char *line);

/* Takes the present level of agent/core/flock/obstacles.h. A job that has failed at a higher one is
 * due now. */
void job_queue_set_obstacles(struct job_queue *queue, unsigned obstacles, mono_t now);

/* ---- builds that share the memory ---- */

/* Whether a build runs while another one runs or is pending. */
bool job_queue_has_rival_builds(const struct job_queue *queue);

/* If several builds run and the memory is nearly used up, the one that has started last is pending
 * again, and is returned; its process is then of no use. The first one always goes on. */
struct queued_job *job_queue_relieve_memory(struct job_queue *queue, mono_t now);

/* ---- jobs whose owner has a schedule of its own, with its own retries ---- */

/* Says whether @job is due, unless it is running. It keeps its place while it stays due. */
void job_queue_set_due(struct job_queue *queue, struct queued_job *job, enum job_kind kind,
                       bool is_due, mono_t now);

/* As job_queue_start, for work of @kind that is not one process. @job need not be pending. */
void job_queue_begin(struct job_queue *queue, struct queued_job *job, enum job_kind kind,
                     mono_t now);

/* Takes @job out of the queue, if it is pending or running. Its process is then of no use. */
void job_queue_end(struct job_queue *queue, struct queued_job *job);

#endif
