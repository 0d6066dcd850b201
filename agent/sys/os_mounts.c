#include "agent/sys/os_mounts.h"

#include <mntent.h>
#include <string.h>

#include "proto/base/path.h"

#define MOUNT_LINE_MAX 4096 /* only the options of a longer line are lost */

struct needed_mount os_mounts_find_needed(const char *folder)
{
    FILE *fstab = setmntent("/etc/fstab", "re");
    struct needed_mount needed = {0};
    char line[MOUNT_LINE_MAX];
    struct mntent entry;

    while (fstab != NULL && getmntent_r(fstab, &entry, line, sizeof line) != NULL)
        if (path_is_at_or_below(folder, entry.mnt_dir) &&
            strlen(entry.mnt_dir) > strlen(needed.path))
            snprintf(needed.path, sizeof needed.path, "%s", entry.mnt_dir);
    if (fstab != NULL)
        (void)endmntent(fstab);
    if (needed.path[0] != '\0')
        return needed;
    needed.takes_parent =
        path_is_at_or_below(folder, "/mnt") || path_is_at_or_below(folder, "/media");
    snprintf(needed.path, sizeof needed.path, "%s", needed.takes_parent ? folder : "/");
    return needed;
}

/* Some systems keep their mount points on a tmpfs, which is no share. */
static bool holds_only_mount_points(const struct mntent *entry)
{
    bool is_top = strcmp(entry->mnt_dir, "/mnt") == 0 || strcmp(entry->mnt_dir, "/media") == 0;

    return is_top && strcmp(entry->mnt_type, "tmpfs") == 0;
}

static bool provides(const struct mntent *entry, const struct needed_mount *needed)
{
    if (needed->takes_parent)
        return path_is_at_or_below(needed->path, entry->mnt_dir) && !holds_only_mount_points(entry);
    return strcmp(entry->mnt_dir, needed->path) == 0;
}

bool os_mounts_have(FILE *table, const struct needed_mount *needed)
{
    char line[MOUNT_LINE_MAX];
    struct mntent entry;
    bool is_found = false;

    if (fseek(table, 0, SEEK_SET) != 0)
        return false;
    /* It reads to the end, or the next seek could stay in the stream's outdated buffer. */
    while (getmntent_r(table, &entry, line, sizeof line) != NULL)
        is_found = is_found || provides(&entry, needed);
    return is_found;
}
