/* Who uses the layers of a data folder. Two mounts of one layer would share neither locks nor
 * caches, so its processes find each other by locks on the empty file STATE/overlays/INSTANCE/lock.
 * The locks end with their processes, so a crash leaves nothing to clean up. */
#ifndef COVEY_OVERLAY_OS_LOCKS_H
#define COVEY_OVERLAY_OS_LOCKS_H

#include "agent/sys/os_file.h"

#define LOCKS_POLL_MS 10 /* between two looks at a layer that is awaited */

/* Formats STATE/overlays/INSTANCE/@place@name for the data folder @home. Errors: ERR_LIMIT,
 * ERR_INVALID. */
int os_locks_format_path(const char *home, const char *place, const char *name, char path[PATH_MAX],
                         struct err *err);

/* Opens the lock file of @place in @home. Closing *@locks ends all locks. Errors: ERR_DENIED (the
 * disk is read-only), ERR_IO, ERR_NOSPACE. */
int os_locks_open(const char *home, const char *place, int *locks, struct err *err);

/* Only the process that has the turn may begin to use a layer. A turn and a hold belong to the open
 * file, so a child can take them for its parent. Errors: ERR_IO. */
int os_locks_await_turn(int locks, struct err *err);
void os_locks_end_turn(int locks);

/* A layer that is held is neither mounted again nor reconciled. Errors: ERR_IO. */
int os_locks_hold(int locks, size_t layer, struct err *err);
bool os_locks_is_held(int locks, size_t layer);

/* A process offers a layer while it is in the mount namespace that has the layer's overlay. Errors:
 * ERR_IO. */
int os_locks_offer(int locks, size_t layer, bool is_job, struct err *err);
void os_locks_withdraw(int locks);

/* A process that offers @layer, or 0. It is a job only if all of them are. */
pid_t os_locks_find_offer(int locks, size_t layer, bool *is_job);

/* Opens /proc/PID/@path of such a process. Needs the turn. Errors: ERR_BUSY (it has just left; try
 * again), ERR_IO, ERR_LIMIT. */
int os_locks_open_offered(int locks, size_t layer, const char *path, int *fd, struct err *err);

#endif
