/* Shared by jobs.c and runs.c alone: what this node has claimed and promised of the ticks
 * of each CronWorkload. */
#ifndef COVEY_CORE_WORK_JOBS_H
#define COVEY_CORE_WORK_JOBS_H

#include "agent/core/machine/tick.h"
#include "agent/core/work/work.h"

/* Of one CronWorkload. */
struct job {
    char name[INSTANCE_MAX];
    struct value_cron own;
    uint32_t number;   /* of the latest write */
    uint32_t promised; /* of the latest whose value binds: nothing is said or started before it is
                          durable */
    uint32_t stored;
    mono_t retry;        /* the store failed; MONO_NEVER: it has not */
    int64_t unstartable; /* the last tick whose run could not be started; it is not retried */
    bool former;         /* its runs are of an earlier life of the agent */
    bool crowded;        /* people were told that as many run as may */
    bool left;           /* the desired state does not name it; nothing is said of it */
    const char *refusal; /* why the last runs_request started nothing; NULL: it claimed a run */
};

struct job *job_find(const struct work *work, const char *name); /* NULL: none */
struct job *job_add(struct work *work, const char *name);        /* NULL: no memory */

/* Makes job->own durable; @binds: nothing is said or started before it is. */
void job_store(struct work *work, struct job *job, bool binds);
void job_publish(struct work *work, const struct job *job);

/* What the others say of it. ERR_NOMEM; job_look_end in any case. */
struct job_view {
    struct tick_view view;
    struct tick_peer *peers;
    struct value_cron *values;
};
int job_look(const struct work *work, const char *name, struct job_view *others);
void job_look_end(struct job_view *others);

/* runs.c: what became of the runs of an earlier life. */
void runs_settle(struct work *work, struct job *job);

/* runs.c: claims the present second as a tick of the CronWorkload @name, even of a suspended one,
 * and sets its job's refusal. */
void runs_request(struct work *work, const char *name);

#endif
