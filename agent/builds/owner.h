/* Has agent-build make the results that this node needs, one at a time, and remove old ones. Once
 * all are there, it has no process and no timer. Loop thread only. */
#ifndef COVEY_BUILDS_OWNER_H
#define COVEY_BUILDS_OWNER_H

#include "agent/builds/plan.h"
#include "agent/git/os_git.h"
#include "agent/runtime/journal.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"
#include "agent/runtime/uv_job.h"

struct builder {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    const char *program; /* agent-build */
    const struct git_repo *repo;

    struct platform platform;
    char results[PATH_MAX]; /* for the plan */
    struct plan plan;
    struct uv_job *job; /* NULL: none */
    bool pruning;       /* the job removes results */
    mono_t started_at;
    char last_line[ERR_TEXT_MAX];
    uv_timer_t *timer; /* NULL until first needed */
};

/* Call after setting the first five members of a zeroed or closed @builder. */
void builder_open(struct builder *builder);
void builder_set(struct builder *builder, const struct effect_builds *needed);

/* The workload for which the result @id was last made; "": unknown. */
void builder_read_workload(const struct builder *builder, const char *id,
                           char workload[NODE_NAME_MAX + 1]);

/* Cancels the running job. */
void builder_close(struct builder *builder);

#endif
