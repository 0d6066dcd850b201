/* Has agent-build make the results that this node needs, and remove old ones. Loop thread only. */
#ifndef COVEY_BUILDS_UV_BUILDER_H
#define COVEY_BUILDS_UV_BUILDER_H

#include "agent/deploy/builds/plan.h"
#include "agent/deploy/builds/uv_registry.h"
#include "agent/deploy/git/os_git.h"
#include "agent/runtime/jobs/uv_jobs.h"
#include "agent/runtime/journal.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"

struct builder {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    struct uv_jobs *jobs;
    const char *program; /* agent-build */
    const struct git_repo *repo;
    /* Called before a build of @app starts. An error fails the build. */
    int (*admit)(void *context, const char *app, bool builds_image, struct err *err);
    void *admit_context;
    const char *layers_program; /* agent-layers */
    /* Returns the job's end of a socket on which another Pi's image arrives, or which ends if this
     * Pi is to make it. -1: there is none. */
    int (*ask_peers)(void *context, const struct plan_item *item);
    void *peers_context;

    struct registry_client registries;
    struct platform platform;
    char results[PATH_MAX]; /* for the plan */
    struct plan plan;
};

/* Call after setting the first eleven members of a zeroed @builder. */
void builder_open(struct builder *builder);
void builder_close(struct builder *builder);
void builder_set(struct builder *builder, const struct effect_builds *needed);

/* The workload for which the result @id was last made; "": unknown. */
void builder_read_workload(const struct builder *builder, const char *id,
                           char workload[NODE_NAME_MAX + 1]);

#endif
