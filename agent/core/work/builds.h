/* Decides which builds and downloads this node makes, and when old results may be removed. Their
 * states are prerequisites (prerequisites.c); agent/builds makes them. */
#ifndef COVEY_CORE_WORK_BUILDS_H
#define COVEY_CORE_WORK_BUILDS_H

#include "agent/core/work/work.h"
#include "agent/desired/results.h"

struct builds {      /* starts as {0} */
    uint64_t number; /* changes with the applied and with the held commit */
    uint64_t sent;   /* hash of the last EFFECT_BUILDS; 0: it had no results, or there was none */
    bool troubled;
    uint64_t failing; /* the key of the held commit's result that cannot be made; 0: none */
    mono_t failing_since;
};

/* At the end of a step, before a held commit is released. */
void builds_update(struct builds *builds, struct work *work);

/* Keeps a commit on probation from becoming good while a present node lacks one of its results. */
void builds_view(const struct work *work, struct commit_view *view);

/* ---- in prerequisites.c ---- */

/* Whether this node needs @result, for the applied or the held commit. */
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
