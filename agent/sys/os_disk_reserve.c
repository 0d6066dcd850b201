#include "agent/sys/os_disk_reserve.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define PATH_SIZE 4160
#define SMALL_PART 8
#define FULL_FILES 64 /* a disk with fewer free inodes is full */

static void format_path(const char *dir, int number, char path[PATH_SIZE])
{
    snprintf(path, PATH_SIZE, "%.4100s/spare.%d", dir, number);
}

/* True if less than @times the reserve is free, or almost no inodes are. */
static bool is_below(const char *dir, uint64_t times)
{
    struct statvfs disk;

    return statvfs(dir, &disk) == 0 &&
           ((uint64_t)disk.f_bfree * disk.f_frsize < times * OS_RESERVE_FILES * OS_RESERVE_BYTES ||
            (disk.f_files > 0 && disk.f_ffree < FULL_FILES));
}

/* The free blocks of ext4 include up to 16 MiB that not even root can get. So once other users
 * have no room, only an attempt shows whether root has. */
static bool is_full(const char *dir)
{
    const off_t wanted = (off_t)OS_RESERVE_FILES * OS_RESERVE_BYTES;
    struct statvfs disk;
    bool full;
    int fd;

    if (is_below(dir, 1))
        return true;
    if (statvfs(dir, &disk) != 0 || (uint64_t)disk.f_bavail * disk.f_frsize >= (uint64_t)wanted)
        return false;
    fd = open(dir, O_WRONLY | O_TMPFILE | O_CLOEXEC, 0600);
    full = (fd < 0 || fallocate(fd, 0, 0, wanted) != 0) && errno == ENOSPC;
    if (fd >= 0)
        close(fd);
    return full;
}

bool os_disk_reserve_take(const char *dir)
{
    char path[PATH_SIZE];

    for (int i = OS_RESERVE_FILES - 1; i >= OS_RESERVE_FILES / 2; i--) {
        format_path(dir, i, path);
        if (unlink(path) == 0)
            return true;
    }
    return false;
}

bool os_disk_reserve_release(const char *dir)
{
    char path[PATH_SIZE];
    bool used = false;

    if (!is_full(dir))
        return false;
    for (int i = 0; i < OS_RESERVE_FILES; i++) {
        format_path(dir, i, path);
        used = unlink(path) == 0 || used;
    }
    return used;
}

void os_disk_reserve_refill(const char *dir, bool used)
{
    char path[PATH_SIZE];

    if (!used && is_below(dir, SMALL_PART))
        return;
    for (int i = 0; i < OS_RESERVE_FILES; i++) {
        int fd;
        format_path(dir, i, path);
        fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
        if (fd < 0 && errno == EEXIST)
            continue;
        if (fd < 0)
            return;
        if (fallocate(fd, 0, 0, OS_RESERVE_BYTES) != 0) {
            close(fd);
            (void)unlink(path);
            return; /* no space, or the file system does not support fallocate */
        }
        close(fd);
    }
}
