/* Reading, writing and replacing whole files.
 *
 * As in openat(2), a relative @path starts at the directory descriptor @dir, which may be AT_FDCWD.
 * @err may be NULL. After a failure, errno is that of the system call that failed. */
#ifndef COVEY_SYS_OS_FILE_H
#define COVEY_SYS_OS_FILE_H

#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/stat.h>
#include <sys/types.h>

#include "proto/base/err.h"
#include "proto/base/text.h"

/* Formats a path as snprintf does. Errors: ERR_LIMIT (it is too long). */
int os_path_format(char path[PATH_MAX], struct err *err, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* fstatat, stat, lstat and fstat that also work for a file dated after 2038 where time_t has 32
 * bits. Such a time is then the latest that time_t can hold. */
int os_fstatat(int dir, const char *path, struct stat *info, int flags);
int os_stat(const char *path, struct stat *info);
int os_lstat(const char *path, struct stat *info);
int os_fstat(int fd, struct stat *info);

/* Reads until @size bytes have arrived or the input ends. Returns their number, or -1. */
ssize_t os_read_all(int fd, void *bytes, size_t size);

/* Writes all @size bytes to a blocking descriptor. */
bool os_write_all(int fd, const void *bytes, size_t size);

/* The same for a socket. It raises no SIGPIPE if the peer has closed its end. */
bool os_send_all(int fd, const void *bytes, size_t size);

/* Writes @text with one write(2) to an existing file of the kernel, such as a cgroup's. */
bool os_file_set(int dir, const char *path, const char *text);

/* Appends the rest of @fd to @out; @name is for messages. Pipes and /proc work too. The caller must
 * free @out, after a failure too. Errors: ERR_LIMIT (more than @max bytes), ERR_IO, ERR_NOMEM. */
int os_fd_read(int fd, const char *name, size_t max, struct text *out, struct err *err);

/* Reads a file of at most @max bytes. Sets @out, whose data is not NULL after success and needs no
 * freeing after a failure. @flags are added to open's, for O_NOFOLLOW. Errors: ERR_NOTFOUND, and as
 * os_fd_read. */
int os_file_read(int dir, const char *path, int flags, size_t max, struct text *out,
                 struct err *err);

/* Reads a file of less than @size bytes into @buffer, zero-terminated, without allocating. Returns
 * its length, or -1; errno is EFBIG if it is longer, and @buffer then holds its beginning. */
ssize_t os_file_read_into(int dir, const char *path, int flags, char *buffer, size_t size);

enum os_durability {
    OS_VOLATILE, /* no fsync: after a power cut the file may be old, new or empty */
    OS_DURABLE,  /* the file and its directory are synced before the call returns */
};

/* Replaces a file atomically, or creates it: a reader sees the old content or the new, and so does
 * everybody after a failure or a crash of the process. The new file has exactly @mode. It is
 * written as ".NAME.new" in the same directory, so only one writer may replace a file at a time. A
 * symbolic link at either name is replaced, not followed. Errors: ERR_IO, ERR_NOSPACE, ERR_LIMIT.
 */
int os_file_replace(int dir, const char *path, const void *bytes, size_t size, mode_t mode,
                    enum os_durability durability, struct err *err);

/* os_file_replace in steps, for a caller that streams to @fd or changes the file's owner. After a
 * successful begin, call either commit or abort, once. Both close @fd. */
struct os_replacement {
    int fd;
    int dir;
    const char *path; /* borrowed */
    char temporary[PATH_MAX];
};

int os_file_begin(struct os_replacement *file, int dir, const char *path, mode_t mode,
                  struct err *err);
int os_file_commit(struct os_replacement *file, enum os_durability durability, struct err *err);
void os_file_abort(struct os_replacement *file);

/* Syncs the directory that holds @path, so that its creation, removal or new name survives a power
 * cut. Errors: ERR_IO, ERR_NOSPACE, ERR_LIMIT. */
int os_file_sync_parent(int dir, const char *path, struct err *err);

#endif
