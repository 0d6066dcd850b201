/* Records which copy of a data folder is from before a new version first ran on it, as a release
 * step or as a process. The advice after a failed update names that copy. */
#ifndef COVEY_CORE_WORK_UPDATE_COPY_BEFORE_H
#define COVEY_CORE_WORK_UPDATE_COPY_BEFORE_H

#include "agent/core/work/work.h"
#include "proto/record/value_copy_before.h"

/* What the node that has the folder @name has recorded; all zero: nothing. */
struct value_copy_before copy_before_read(const struct work *work, const char *name);

/* The commit of the last release that has run on the folder @name; "": it is not known, as while a
 * release step runs. */
const char *copy_before_find_release(const struct work *work, const char *name);

/* Whether @desired has a version for the folder @name that has not run on it yet. */
bool copy_before_is_untried(const struct work *work, const struct desired *desired,
                            const char *name);

/* Call when a process or the release step of @w, a workload of @desired, starts for @instance. */
void copy_before_note_start(struct work *work, const struct desired *desired,
                            const struct desired_workload *w, const struct instance *instance);

void copy_before_load(struct work *work);   /* publishes what the store had at the start */
void copy_before_update(struct work *work); /* notes the versions that have passed */
void copy_before_forget(struct work *work, const struct instance *removed);

#endif
