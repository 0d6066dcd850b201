/* Pauses the processes of control groups, by cgroup v2's freezer. They get no signal, and a system
 * call that has begun is finished or restarted. These functions block. */
#ifndef COVEY_PROCESS_OS_FREEZER_H
#define COVEY_PROCESS_OS_FREEZER_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/mono.h"

#define FREEZER_GROUPS_MAX 64 /* the processes, workers and jobs of one data folder */

struct freezer {
    int groups[FREEZER_GROUPS_MAX]; /* their directories, locked against other freezers */
    size_t count;
};

/* Whether the directory @group is a control group that can be frozen. */
bool os_freezer_exists(const char *group);

/* Freezes those of @groups that still exist; the list ends with NULL. False: not all processes have
 * stopped by @deadline. Call os_freezer_thaw in either case. */
bool os_freezer_freeze(struct freezer *freezer, const char *const *groups, mono_t deadline);
void os_freezer_thaw(struct freezer *freezer);

/* Thaws the group @path below @dir if the process that has frozen it is gone. */
void os_freezer_thaw_abandoned(int dir, const char *path);

#endif
