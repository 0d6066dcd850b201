/* Decides what agent-build does next for the results that this node needs, and what its output
 * means. One job runs at a time. Pure. */
#ifndef COVEY_BUILDS_PLAN_H
#define COVEY_BUILDS_PLAN_H

#include "agent/core/effect.h"
#include "agent/desired/results.h"
#include "proto/base/text.h"

#define PLAN_BLOCKED_MIN_MS 5000 /* before the first retry; it doubles with each one */
#define PLAN_BLOCKED_MAX_MS 300000
#define PLAN_FAILED_MIN_MS 60000
#define PLAN_FAILED_MAX_MS 3600000

struct plan_item {
    struct prerequisite shown; /* for NODE_PREREQUISITE */
    bool unsent;               /* .shown has changed; the caller clears this */
    bool unchecked;            /* it may be on the disk: call plan_checked */
    bool may_start;
    bool is_download;
    char id[RESULT_ID_MAX];
    char workload[NODE_NAME_MAX + 1];
    char label[NODE_NAME_MAX + 1]; /* the workload, or the name of the download */
    struct text arguments; /* for agent-build, each with its zero; empty: it cannot be made */
    char *secrets[RESULT_SECRETS_MAX]; /* malloc, by the caller: the values of its --secret */
    char refusal[VALUE_REASON_MAX];    /* why it cannot be made */
    mono_t due;
    int64_t retry_ms;
};

struct plan { /* starts as {0}, but for the first three members */
    const struct platform *platform;
    const char *node;    /* its name */
    const char *results; /* the folder that holds them */
    struct plan_item *items;
    size_t count;
    struct plan_item *running; /* NULL: no job runs, or its result is no longer needed */
    bool may_prune;
    bool untidy; /* a job has ended, or a result was dropped, since the last pruning */
};

/* Replaces the items. A running job goes on if its result is still needed. Errors: ERR_NOMEM,
 * which changes nothing. */
int plan_set(struct plan *plan, const struct effect_builds *needed);
void plan_free(struct plan *plan);

/* Call for an unchecked item that cannot be made on this node. */
void plan_refuse(struct plan *plan, struct plan_item *item, const char *why);

/* Tells whether the result of an unchecked item is on the disk. */
void plan_checked(struct plan *plan, struct plan_item *item, bool ready);

/* The first item that is to be made now, or NULL. */
struct plan_item *plan_next(const struct plan *plan, mono_t now);
mono_t plan_deadline(const struct plan *plan); /* of the next retry */

void plan_start(struct plan *plan, struct plan_item *item);
/* Takes a line "progress TEXT" of the running job, and ignores any other. */
void plan_progress(struct plan *plan, const char *line);
/* Ends the running job with its last line: "ready", "blocked TEXT" or "failed TEXT". Any other
 * text counts as blocked. */
void plan_finish(struct plan *plan, mono_t now, const char *line);

#endif
