/* Decides which builds and downloads this node makes, and when old results may be removed. Their
 * states are prerequisites (prerequisites.c); agent/deploy/builds makes them. */
#ifndef COVEY_CORE_WORK_BUILDS_BUILDS_H
#define COVEY_CORE_WORK_BUILDS_BUILDS_H

#include "agent/core/work/work.h"
#include "agent/desired/results.h"

void builds_update(struct work *work); /* at the end of a step */

/* The plan of @group if this node needs its results, though it does not run it yet; else NULL. */
const struct desired *builds_find_plan(const struct group *group);
/* Whether the results of @w, which is of the state that @group runs or plans, count for @group. */
bool builds_concern(const struct work *work, const struct group *group,
                    const struct desired_workload *w);

/* Keeps a group on trial from becoming good while a present node lacks one of its results. */
void builds_view(const struct work *work, struct commit_view *view);

/* ---- in prerequisites.c ---- */

/* Whether this node needs @result, for what runs or for a group at a gate. */
bool prerequisites_has_result(const struct work *work, const struct desired_result *result);
/* The state of the packages and downloads that making @result needs. */
enum prerequisite_state prerequisites_check_tools(const struct work *work,
                                                  const struct desired_result *result, char *reason,
                                                  size_t size);
/* The state of @result, or of those while it waits for them. */
enum prerequisite_state prerequisites_check_result(const struct work *work,
                                                   const struct desired_result *result,
                                                   char *reason, size_t size);

#endif
