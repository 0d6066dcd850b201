/* Finds what needs a restart after an update. A reboot follows from Debian's /run/reboot-required
 * and from the kernels in /boot. A restart follows from the deleted files in /proc/PID/maps, as in
 * needrestart. These calls block. */
#ifndef COVEY_SYSTEM_OS_OUTDATED_H
#define COVEY_SYSTEM_OS_OUTDATED_H

#include <stdint.h>

#include "agent/system/outdated.h"

#define OUTDATED_FOLDERS_MAX 4096 /* bytes of the paths of the watched folders */

struct os_outdated {
    /* Set by the caller. */
    const char *run_dir, *state_dir;
    const char *programs; /* the path of one of Covey's programs; their upgrade restarts nothing */
    int64_t since;        /* Unix seconds: older reasons for a reboot do not count; 0: all do */

    struct outdated found;
    char folders[OUTDATED_FOLDERS_MAX]; /* of the mapped files; each path ends with a zero */
    size_t folders_size;
    uint64_t folders_digest; /* of their change times */
};

/* Updates .found. Unless @is_forced, it reads the processes only if a watched folder has changed,
 * or if one of them was outdated. */
void os_outdated_check(struct os_outdated *check, bool is_forced);

#endif
