/* Which mount a folder needs, so that an empty mount point does not pass for it. */
#ifndef COVEY_SYS_OS_MOUNTS_H
#define COVEY_SYS_OS_MOUNTS_H

#include <stdbool.h>
#include <stdio.h>

#define MOUNT_TABLE "/proc/self/mounts"
#define MOUNT_PATH_MAX 512

struct needed_mount {
    char path[MOUNT_PATH_MAX];
    bool takes_parent; /* any mount above the path will do, but that of the root */
};

/* /etc/fstab says which mount @folder needs. Below /mnt and /media, which are only for mounts, it
 * needs one in any case. */
struct needed_mount os_mounts_find_needed(const char *folder);

/* Reads the open MOUNT_TABLE @table from its beginning. */
bool os_mounts_have(FILE *table, const struct needed_mount *needed);

#endif
