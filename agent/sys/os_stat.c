/* The stat functions of os_file.h. */
#include <errno.h>
#include <stdint.h>
#include <sys/sysmacros.h>

#include "agent/sys/os_file.h"

static struct timespec clamp_time(struct statx_timestamp stamp)
{
    int32_t seconds = stamp.tv_sec > INT32_MAX   ? INT32_MAX
                      : stamp.tv_sec < INT32_MIN ? INT32_MIN
                                                 : (int32_t)stamp.tv_sec;

    return (struct timespec){.tv_sec = seconds, .tv_nsec = (long)stamp.tv_nsec};
}

/* Completes a call that has returned @rc. Only a 32-bit time_t causes EOVERFLOW, since sizes and
 * inode numbers have 64 bits everywhere. */
static int complete(int rc, int dir, const char *path, struct stat *info, int flags)
{
    struct statx wide;

    if (rc == 0 || errno != EOVERFLOW)
        return rc;
    if (statx(dir, path, flags | AT_NO_AUTOMOUNT, STATX_BASIC_STATS, &wide) != 0)
        return -1;
    *info = (struct stat){.st_dev = makedev(wide.stx_dev_major, wide.stx_dev_minor),
                          .st_ino = wide.stx_ino,
                          .st_mode = wide.stx_mode,
                          .st_nlink = wide.stx_nlink,
                          .st_uid = wide.stx_uid,
                          .st_gid = wide.stx_gid,
                          .st_rdev = makedev(wide.stx_rdev_major, wide.stx_rdev_minor),
                          .st_size = (off_t)wide.stx_size,
                          .st_blksize = (blksize_t)wide.stx_blksize,
                          .st_blocks = (blkcnt_t)wide.stx_blocks,
                          .st_atim = clamp_time(wide.stx_atime),
                          .st_mtim = clamp_time(wide.stx_mtime),
                          .st_ctim = clamp_time(wide.stx_ctime)};
    return 0;
}

int os_fstatat(int dir, const char *path, struct stat *info, int flags)
{
    return complete(fstatat(dir, path, info, flags), dir, path, info, flags);
}

int os_stat(const char *path, struct stat *info)
{
    return os_fstatat(AT_FDCWD, path, info, 0);
}

int os_lstat(const char *path, struct stat *info)
{
    return os_fstatat(AT_FDCWD, path, info, AT_SYMLINK_NOFOLLOW);
}

int os_fstat(int fd, struct stat *info)
{
    return complete(fstat(fd, info), fd, "", info, AT_EMPTY_PATH);
}
