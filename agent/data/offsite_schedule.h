/* When an off-site backup is due. Pure; an int64_t time is in Unix seconds. */
#ifndef COVEY_DATA_OFFSITE_SCHEDULE_H
#define COVEY_DATA_OFFSITE_SCHEDULE_H

#include "agent/desired/backup.h"

struct offsite_schedule {
    uint64_t settings; /* the digest of the settings and the secret; never 0 */
    uint64_t proven;   /* that with which the last attempt has succeeded; 0: it has failed */
    int64_t last;      /* the last complete backup; 0: none */
    struct backup_plan plan;
    struct backup backup; /* its attempts name NODE_NONE as their target */
};

/* Whether an attempt must begin now. The last backup counts only if the present settings have
 * worked, so new settings are tried at once, and a failure is retried even after a restart. */
bool offsite_schedule_step(struct offsite_schedule *schedule, mono_t now, int64_t wall);

#endif
