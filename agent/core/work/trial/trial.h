/* The instances' part in the probation of a commit; work_judge is its main entry point. The limits
 * apply to workloads with fail_early. */
#ifndef COVEY_CORE_WORK_TRIAL_H
#define COVEY_CORE_WORK_TRIAL_H

#include "agent/core/work/work.h"

#define TRIAL_EXITS 3        /* a new version that exits so often has failed, */
#define TRIAL_EXITS_MS 4000  /* but not sooner than this after its first exit */
#define TRIAL_WATCH_MS 10000 /* it must run so long if it has no probe, or has exited before */

/* Counts an exit of @process against the commit. Call it before the supervisor gets the exit. */
void trial_exited(const struct work *work, const struct process *process,
                  const struct supervise_exit *exit);

/* Whether a present peer runs @group, and has a ready replica of @w. */
bool trial_runs_on_peer(const struct work *work, const struct desired_workload *w,
                        const struct group *group);

/* Whether a present peer serves a newer version of @w, for which this node is not ready yet. */
bool trial_is_outdated(const struct work *work, const struct desired_workload *w);
/* The same, if that version is proven and this node still has to build it. */
bool trial_must_stop(const struct work *work, const struct desired_workload *w);

/* ---- state.c; NULL: no memory ---- */

struct trials *trials_create(void);
void trials_free(struct trials *trials);
struct instance_trial *trial_create_for_instance(void); /* the caller frees it */
struct process_trial *trial_create_for_process(void);   /* the caller frees it */

/* ---- describe.c ---- */

const char *trial_describe_start(const struct process *process); /* "": it is not starting */
/* Why the standby of a pair's primary does not run, which the primary waits for; "": not known. */
const char *trial_describe_standby(const struct work *work, const struct instance *instance,
                                   char text[VALUE_REASON_MAX]);
/* What the next version of @instance is doing while the old one runs; NULL: there is none. */
const char *trial_describe_next(const struct instance *instance);
/* Whether the old version runs on, because the next lacks a prerequisite or a service's address. */
bool trial_is_stalled(const struct work *work, const struct instance *instance);
#define TRIAL_UNRENDERED_TEXT "its new version waits for a service that it names"
/* Writes what an instance that is starting or being replaced is doing; "": neither is the case. */
void trial_describe(const struct instance *instance, char text[VALUE_REASON_MAX]);

#endif
