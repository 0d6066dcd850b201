#include "agent/data/folders/os_marks.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "agent/data/folders/os_folders.h"
#include "agent/sys/os_file.h"

#define SPARE_AT 4096 /* the offset of the second copy */

static int format_path(char path[PATH_MAX], const char *state_dir, const char *instance,
                       struct err *err)
{
    return os_path_format(path, err, "%s/data/marks/%s", state_dir, instance);
}

static bool read_at(int fd, off_t at, struct pair_mark *mark)
{
    uint8_t bytes[PAIR_MARK_BYTES];

    return pread(fd, bytes, sizeof bytes, at) == (ssize_t)sizeof bytes &&
           pair_mark_decode(bytes, mark);
}

struct pair_mark os_marks_load(const char *state_dir, const char *instance)
{
    struct pair_mark mark = {.role = PAIR_ROLE_DAMAGED};
    char path[PATH_MAX];
    int fd;

    if (format_path(path, state_dir, instance, NULL) != ERR_NONE)
        return (struct pair_mark){0};
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? (struct pair_mark){0} : mark;
    /* A read-only file system has nothing to sync. */
    if ((fdatasync(fd) == 0 || errno == EROFS) && !read_at(fd, 0, &mark))
        (void)read_at(fd, SPARE_AT, &mark);
    close(fd);
    return mark;
}

static bool write_at(int fd, off_t at, const uint8_t bytes[PAIR_MARK_BYTES])
{
    return pwrite(fd, bytes, PAIR_MARK_BYTES, at) == PAIR_MARK_BYTES && fdatasync(fd) == 0;
}

int os_marks_save(const char *state_dir, const char *instance, const struct pair_mark *mark,
                  struct err *err)
{
    uint8_t bytes[SPARE_AT + PAIR_MARK_BYTES] = {0};
    char path[PATH_MAX];
    int rc = format_path(path, state_dir, instance, err);
    int fd;

    if (rc != ERR_NONE)
        return rc;
    if (mark->role == PAIR_ROLE_NONE) {
        if (unlink(path) == 0)
            return os_file_sync_parent(AT_FDCWD, path, err);
        return errno == ENOENT ? ERR_NONE : err_errno(err, ERR_IO, errno, "remove %s", path);
    }
    pair_mark_encode(mark, bytes);
    fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0 && errno == ENOENT) {
        memcpy(bytes + SPARE_AT, bytes, PAIR_MARK_BYTES);
        return os_folders_write_file(path, bytes, sizeof bytes, err);
    }
    /* The spare comes first, so that it is never older than the copy that it stands in for. */
    if (fd < 0 || !write_at(fd, SPARE_AT, bytes) || !write_at(fd, 0, bytes))
        rc = err_errno(err, ERR_IO, errno, "write %s", path);
    if (fd >= 0)
        close(fd);
    return rc;
}
