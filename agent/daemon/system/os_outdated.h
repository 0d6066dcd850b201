/* Finds what needs a restart after an update. A reboot follows from Debian's /run/reboot-required,
 * from the kernels in /boot, and from the firmware that dpkg has installed since the boot. A
 * restart follows from the deleted files in /proc/PID/maps, as in needrestart. These calls block.
 */
#ifndef COVEY_SYSTEM_OS_OUTDATED_H
#define COVEY_SYSTEM_OS_OUTDATED_H

#include <stdint.h>

#include "agent/daemon/system/outdated.h"

#define OUTDATED_FOLDERS_MAX 4096 /* bytes of the paths of the watched folders */

struct os_outdated {
    /* Set by the caller. */
    const char *run_dir, *state_dir;
    const char *programs; /* the path of one of Covey's programs; their upgrade restarts nothing */
    /* 0 on a machine of its own. An agent that shares one sets its start, in Unix seconds. Older
     * reasons for a reboot then do not count, nor do processes outside its network namespace. */
    int64_t since;

    struct outdated found;
    char firmware[OUTDATED_NAME_MAX];   /* a package; "": none was installed since the boot */
    char folders[OUTDATED_FOLDERS_MAX]; /* that are watched; each path ends with a zero */
    size_t folders_size;
    uint64_t folders_digest;  /* of their change times */
    uint64_t packages_digest; /* of the change time of dpkg's folder */
};

/* Updates .found. Unless @is_forced, it reads the processes only if a watched folder has changed or
 * one of them was outdated, and dpkg's folder only if that has changed or had new firmware. */
void os_outdated_check(struct os_outdated *check, bool is_forced);

#endif
