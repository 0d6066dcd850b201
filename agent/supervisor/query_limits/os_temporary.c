/* Keeps the temporary files of queries from filling the disk. PostgreSQL's temp_file_limit is for
 * one process, and does not follow the free space. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include "agent/supervisor/query_limits/os_server.h"

#define STEP_BYTES MIB /* a session writes this much between two checks */
#define PLENTY_BYTES                                                                               \
    (2048 * MIB)    /* twice the default diskReserve; with more free, all may write                \
                     */
#define FREE_PART 4 /* with less, a query's files may have this part of it */

/* The leader's pid and a dot follow. A parallel query has folders of such names. */
#define PREFIX "/pgsql_tmp/pgsql_tmp"

static _Thread_local int64_t unchecked_bytes;

ssize_t limited_pwrite(int fd, const void *data, size_t size, off_t offset)
    REPLACES("pwrite" LARGE_FILE);

/* The bytes of all temporary files of the query that writes to @fd. 0: it is another file. */
static int64_t measure_query(int fd)
{
    static const char any_file[] = ".{*,*.fileset/*}";
    char link[32], pattern[PATH_MAX + sizeof any_file] = "", *at;
    glob_t files = {0};
    int64_t bytes = 0;

    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    at = readlink(link, pattern, PATH_MAX) > 0 ? strstr(pattern, PREFIX) : NULL;
    if (at == NULL)
        return 0;
    memcpy(at + strcspn(at, "."), any_file, sizeof any_file);
    (void)glob(pattern, GLOB_BRACE | GLOB_NOSORT, NULL, &files);
    for (size_t i = 0; i < files.gl_pathc; i++) {
        struct statx file;

        if (statx(AT_FDCWD, files.gl_pathv[i], 0, STATX_SIZE, &file) == 0)
            bytes += (int64_t)file.stx_size;
    }
    globfree(&files);
    return bytes;
}

static bool has_room(int fd)
{
    struct statvfs disk;
    int64_t available;

    if (fstatvfs(fd, &disk) != 0)
        return true;
    available = (int64_t)(disk.f_bavail * disk.f_frsize);
    return available >= PLENTY_BYTES || measure_query(fd) <= available / FREE_PART;
}

ssize_t limited_pwrite(int fd, const void *data, size_t size, off_t offset)
{
    const struct iovec part = {(void *)data, size};
    int saved_errno = errno; /* PostgreSQL reads it after a short write */

    unchecked_bytes += (int64_t)size;
    if (unchecked_bytes >= STEP_BYTES && os_server_database() != 0) {
        unchecked_bytes = 0;
        if (!has_room(fd)) {
            os_server_report(SERVER_DISK);
            errno = EDQUOT;
            return -1;
        }
    }
    errno = saved_errno;
    return pwritev(fd, &part, 1, offset);
}
