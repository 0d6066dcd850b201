#include "agent/sys/os_file.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define READ_CHUNK 4096

/* Reports errno and leaves it as it is. */
static int fail(struct err *err, int code, const char *verb, const char *path)
{
    int saved = errno;

    code = err_errno(err, code, saved, "%s %s", verb, path);
    errno = saved;
    return code;
}

static void close_keeping_errno(int fd)
{
    int saved = errno;

    close(fd);
    errno = saved;
}

/* The length of the directory part of @path, with its last slash. */
static int directory_length(const char *path)
{
    const char *slash = strrchr(path, '/');

    return slash != NULL ? (int)(slash - path) + 1 : 0;
}

int os_path_format(char path[PATH_MAX], struct err *err, const char *format, ...)
{
    va_list args;
    int len;

    va_start(args, format);
    len = vsnprintf(path, PATH_MAX, format, args);
    va_end(args);
    if (len >= 0 && len < PATH_MAX)
        return ERR_NONE;
    err_set(err, ERR_LIMIT, "the path %.100s… is too long", path);
    errno = ENAMETOOLONG;
    return ERR_LIMIT;
}

ssize_t os_read_all(int fd, void *bytes, size_t size)
{
    size_t done = 0;

    while (done < size) {
        ssize_t n = read(fd, (char *)bytes + done, size - done);

        if (n == 0)
            break;
        if (n < 0 && errno != EINTR)
            return -1;
        done += n > 0 ? (size_t)n : 0;
    }
    return (ssize_t)done;
}

bool os_write_all(int fd, const void *bytes, size_t size)
{
    for (size_t done = 0; done < size;) {
        ssize_t n = write(fd, (const char *)bytes + done, size - done);

        if (n == 0)
            errno = EIO;
        if (n <= 0 && errno != EINTR)
            return false;
        done += n > 0 ? (size_t)n : 0;
    }
    return true;
}

bool os_send_all(int fd, const void *bytes, size_t size)
{
    for (size_t done = 0; done < size;) {
        ssize_t n = send(fd, (const char *)bytes + done, size - done, MSG_NOSIGNAL);

        if (n == 0)
            errno = EIO;
        if (n <= 0 && errno != EINTR)
            return false;
        done += n > 0 ? (size_t)n : 0;
    }
    return true;
}

bool os_file_set(int dir, const char *path, const char *text)
{
    int fd = openat(dir, path, O_WRONLY | O_CLOEXEC);
    ssize_t written;

    if (fd < 0)
        return false;
    /* Any signal interrupts the write of a memory limit of cgroup v1, despite SA_RESTART. */
    do
        written = write(fd, text, strlen(text));
    while (written < 0 && errno == EINTR);
    close(fd);
    return written == (ssize_t)strlen(text);
}

int os_fd_read(int fd, const char *name, size_t max, struct text *out, struct err *err)
{
    struct stat info;
    size_t start = out->size, chunk = READ_CHUNK;

    /* A regular file takes one allocation of its size. The extra byte finds its end. */
    if (os_fstat(fd, &info) == 0 && info.st_size > 0 && (unsigned long long)info.st_size < max)
        chunk = (size_t)info.st_size + 1;
    for (;; chunk = READ_CHUNK) {
        ssize_t n;

        if (!text_reserve(out, chunk))
            return err_set(err, ERR_NOMEM, "read %s: %s", name, err_text(ERR_NOMEM));
        n = os_read_all(fd, out->data + out->size, chunk);
        out->size += n > 0 ? (size_t)n : 0;
        out->data[out->size] = '\0';
        if (n < 0)
            return fail(err, ERR_IO, "read", name);
        if (out->size - start > max)
            return err_set(err, ERR_LIMIT, "%s is larger than %zu bytes", name, max);
        if ((size_t)n < chunk)
            return ERR_NONE;
    }
}

int os_file_read(int dir, const char *path, int flags, size_t max, struct text *out,
                 struct err *err)
{
    int fd = openat(dir, path, O_RDONLY | O_CLOEXEC | flags);
    int rc;

    *out = (struct text){0};
    if (fd < 0)
        return fail(err, errno == ENOENT ? ERR_NOTFOUND : ERR_IO, "read", path);
    rc = os_fd_read(fd, path, max, out, err);
    close_keeping_errno(fd);
    if (rc != ERR_NONE)
        text_free(out);
    return rc;
}

ssize_t os_file_read_into(int dir, const char *path, int flags, char *buffer, size_t size)
{
    int fd = openat(dir, path, O_RDONLY | O_CLOEXEC | flags);
    ssize_t len = fd >= 0 ? os_read_all(fd, buffer, size) : -1;

    if (fd >= 0)
        close_keeping_errno(fd);
    if (len >= 0 && (size_t)len == size) {
        buffer[size - 1] = '\0';
        errno = EFBIG;
        return -1;
    }
    buffer[len > 0 ? len : 0] = '\0';
    return len;
}

int os_file_begin(struct os_replacement *file, int dir, const char *path, mode_t mode,
                  struct err *err)
{
    int split = directory_length(path);
    int rc = os_path_format(file->temporary, err, "%.*s.%s.new", split, path, path + split);

    if (rc != ERR_NONE)
        return rc;
    file->dir = dir;
    file->path = path;
    /* The directory may belong to a less privileged user, who could have put a link there. */
    (void)unlinkat(dir, file->temporary, 0);
    file->fd = openat(dir, file->temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (file->fd < 0)
        return fail(err, ERR_IO, "write", path);
    /* This undoes the umask. FAT has no modes and refuses, which leaves no more than was asked. */
    (void)fchmod(file->fd, mode);
    return ERR_NONE;
}

void os_file_abort(struct os_replacement *file)
{
    int saved = errno;

    if (file->fd >= 0)
        close(file->fd);
    (void)unlinkat(file->dir, file->temporary, 0);
    errno = saved;
}

int os_file_commit(struct os_replacement *file, enum os_durability durability, struct err *err)
{
    bool written = durability == OS_VOLATILE || fsync(file->fd) == 0;

    if (written) {
        written = close(file->fd) == 0;
        file->fd = -1;
    }
    if (!written || renameat(file->dir, file->temporary, file->dir, file->path) != 0) {
        os_file_abort(file);
        return fail(err, ERR_IO, "write", file->path);
    }
    return durability == OS_DURABLE ? os_file_sync_parent(file->dir, file->path, err) : ERR_NONE;
}

int os_file_replace(int dir, const char *path, const void *bytes, size_t size, mode_t mode,
                    enum os_durability durability, struct err *err)
{
    struct os_replacement file;
    int rc = os_file_begin(&file, dir, path, mode, err);

    if (rc != ERR_NONE)
        return rc;
    if (os_write_all(file.fd, bytes, size))
        return os_file_commit(&file, durability, err);
    os_file_abort(&file);
    return fail(err, ERR_IO, "write", path);
}

int os_file_sync_parent(int dir, const char *path, struct err *err)
{
    char parent[PATH_MAX];
    int rc = os_path_format(parent, err, "%.*s.", directory_length(path), path);
    int fd;

    if (rc != ERR_NONE)
        return rc;
    fd = openat(dir, parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    /* EINVAL: this file system cannot sync a directory. */
    if (fd < 0 || (fsync(fd) != 0 && errno != EINVAL))
        rc = fail(err, ERR_IO, "sync the directory of", path);
    if (fd >= 0)
        close_keeping_errno(fd);
    return rc;
}
