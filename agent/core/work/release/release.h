/* The release step, spec.lifecycle.preUpdate: a command that runs once in the cluster for each
 * version of a workload, before any process of that version. To a commit it is one more result.
 * docs/design/builds.md has the rules. */
#ifndef COVEY_CORE_WORK_RELEASE_RELEASE_H
#define COVEY_CORE_WORK_RELEASE_RELEASE_H

#include "agent/core/commit/gates/gates.h"
#include "agent/core/work/work.h"

/* ---- release.c: when and where a step runs ---- */

bool releases_create(struct work *work); /* false: no memory */
void releases_free(struct releases *releases);
bool releases_exist(const struct work *work); /* this node knows of any step */

/* At the end of a step of the node. @is_settled: no rollback can bring a removed workload back. */
void releases_update(struct work *work, bool is_settled);
void releases_forget_failures(struct work *work);

/* Whether the step that the applied workload @w waits for is done; if not, @reason says why. */
enum prerequisite_state releases_check(const struct work *work, const struct desired_workload *w,
                                       char *reason, size_t size);
/* Whether @w waits for a node that is absent or awaits a canary, so that it cannot be tried. */
bool releases_is_stalled(const struct work *work, const struct desired_workload *w);
/* Sets @progress, which is met, to the worst step of @group that is under way or has failed. */
void releases_find_progress(const struct work *work, const struct group *group,
                            struct unbuilt_progress *progress);

/* Whether a step runs here on the data folder @name, or on any for NULL. */
bool releases_use_folder(const struct work *work, const char *name);

/* ---- step.c: its process ---- */

#define RELEASE_SUFFIX ".0.release" /* after a workload's name: the process of its step */

bool release_lists(const struct value_release *value, uint64_t version);
/* Whether this node knows that the step of that @version of @workload has succeeded. */
bool release_is_done(const struct work *work, const char *workload, uint64_t version);
/* Whether this node runs the steps of @workload, and that of @version has not failed. */
bool release_is_due_here(const struct work *work, const char *workload, uint64_t version);

/* Takes NODE_FOUND, NODE_STARTED or NODE_EXITED. False: it is not about a step. */
bool release_take_event(struct work *work, enum node_event_type type,
                        const struct node_event_instance *event);

#endif
