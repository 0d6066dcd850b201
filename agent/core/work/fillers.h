/* The workloads that may not run because they were filling a disk: see proto/base/filler.h. */
#ifndef COVEY_CORE_WORK_FILLERS_H
#define COVEY_CORE_WORK_FILLERS_H

#include "agent/core/flock/flock.h"

bool fillers_include(const struct flock *flock, const struct desired_workload *w);

/* Ends this node's stops that include @w, wherever @w runs. */
void fillers_resume(struct flock *flock, const struct desired_workload *w);

#endif
