/* What the replicas of one workload are doing on all present nodes. Private to trial/. */
#ifndef COVEY_CORE_WORK_TRIAL_SURVEY_H
#define COVEY_CORE_WORK_TRIAL_SURVEY_H

#include "agent/core/work/work.h"

struct survey {
    bool served;   /* a replica is ready on a peer that runs the surveyed group */
    bool placed;   /* a process runs or has run, and is not just leaving its node */
    bool tried;    /* the same, on a node that runs the group */
    bool passed;   /* the same, and that peer has found the group ready */
    bool starting; /* a process runs that is not ready yet */
    bool outdated; /* a process serves while its next version is not ready */
};

/* @group may be NULL. Otherwise @app is the app of @workload. */
struct survey survey_group(const struct work *work, const char *workload, const char *app,
                           const struct group *group);
struct survey survey_workload(const struct work *work, const char *name);

#endif
