/* The jobs of agent-build for the results that this node needs, and what their output means.
 * Pure. */
#ifndef COVEY_BUILDS_PLAN_H
#define COVEY_BUILDS_PLAN_H

#include "agent/core/effect.h"
#include "agent/desired/results.h"
#include "agent/runtime/jobs/job_queue.h"
#include "proto/base/text.h"

#define PLAN_CACHE_MAX (NODE_NAME_MAX + sizeof ".0123456789abcdef")

struct plan_item {
    struct queued_job job;     /* JOB_DOWNLOAD or JOB_BUILD */
    struct prerequisite shown; /* for NODE_PREREQUISITE */
    bool unsent;               /* .shown has changed; the caller clears this */
    bool may_start;
    bool is_image;
    bool awaits_peer; /* the caller sets it: its job leaves the work to another Pi, until it reports
                       */
    char id[RESULT_ID_MAX];
    char cache[PLAN_CACHE_MAX]; /* of a build; else "" */
    char app[NODE_NAME_MAX + 1];
    char workload[NODE_NAME_MAX + 1];
    char label[NODE_NAME_MAX + 1]; /* the workload, or the name of the download */
    struct text arguments; /* for agent-build, each with its zero; empty: it cannot be made */
    char *secrets[RESULT_SECRETS_MAX]; /* malloc, by the caller: the values of its --secret */
    char refusal[VALUE_REASON_MAX];    /* why it cannot be made */
    mono_t started;                    /* by the caller */
};

struct plan { /* starts as {0}, but for the first four members */
    struct job_queue *queue;
    const struct platform *platform;
    const char *node;    /* its name */
    const char *results; /* the folder that holds them */
    struct plan_item *items;
    size_t count;
    struct queued_job survey, prune;
    bool is_checked; /* the items have been looked for on the disk */
    bool may_prune;
    bool untidy; /* a job has ended, or a result was dropped, since the last pruning */
};

/* Replaces the items. A running job goes on if its result is still needed. Errors: ERR_NOMEM,
 * which changes nothing. */
int plan_set(struct plan *plan, const struct effect_builds *needed);
void plan_free(struct plan *plan);

bool plan_is_running(const struct plan *plan, const char *id);

/* Call after plan_set, or instead of plan_start, for an item that cannot be made on this node. */
void plan_refuse(struct plan *plan, struct plan_item *item, const char *why);

/* Does the job .survey, which follows every change. The caller then sends the unsent items. */
void plan_survey(struct plan *plan, bool (*is_on_disk)(void *context, const char *id),
                 void *context);

/* Call when the job of @item starts, and with each report about it. */
void plan_start(struct plan *plan, struct plan_item *item);
void plan_take_report(struct plan *plan, const struct job_report *report);

#endif
