#include "agent/supervisor/image/os_archive.h"

#include <archive.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/supervisor/image/interface.h"
#include "agent/sys/os_file.h"

#define READ_BYTES (128 << 10)
#define PIPE_BYTES (1 << 20)
#define NAME_SHOWN 60 /* characters of a path in a message */

static int explain(const struct layer_archive *a, struct err *err)
{
    const char *why = archive_error_string(a->reader);

    return err_set(err, ERR_INVALID, "a layer is no tar archive, or a damaged one: %.100s",
                   why != NULL ? why : "it is cut off");
}

/* ---- beginning and end ---- */

/* As for Docker, the content decides on the compression, and not the media type. The exit status is
 * an enum err_code. */
__attribute__((noreturn)) static void become_decompressor(int file, int output)
{
    struct archive *reader = archive_read_new();
    struct archive_entry *whole;
    int result;

    if (reader == NULL)
        _exit(ERR_NOMEM);
    (void)archive_read_support_filter_gzip(reader);
    (void)archive_read_support_filter_zstd(reader);
    (void)archive_read_support_format_raw(reader);
    (void)archive_read_support_format_empty(reader);
    result = archive_read_open_fd(reader, file, READ_BYTES);
    if (result == ARCHIVE_OK)
        result = archive_read_next_header(reader, &whole);
    if (result == ARCHIVE_OK)
        result = archive_read_data_into_fd(reader, output);
    if (result == ARCHIVE_OK || result == ARCHIVE_EOF)
        _exit(ERR_NONE);
    _exit(archive_errno(reader) == EIO || archive_errno(reader) == ENOMEM ? ERR_IO : ERR_INVALID);
}

/* The decompressor is another process, so that it has a core of its own. */
int layer_archive_open(struct layer_archive *a, int file, struct err *err)
{
    int ends[2];

    *a = (struct layer_archive){.reader = archive_read_new(), .stream = -1};
    if (a->reader == NULL || pipe2(ends, O_CLOEXEC) != 0)
        return err_errno(err, ERR_IO, errno, "decompress a layer");
    a->stream = ends[0];
    (void)fcntl(a->stream, F_SETPIPE_SZ, PIPE_BYTES);
    a->decompressor = fork();
    if (a->decompressor == 0) {
        close(a->stream);
        become_decompressor(file, ends[1]);
    }
    close(ends[1]);
    if (a->decompressor < 0)
        return err_errno(err, ERR_IO, errno, "decompress a layer");
    (void)archive_read_support_format_tar(a->reader);
    (void)archive_read_support_format_empty(a->reader);
    return archive_read_open_fd(a->reader, a->stream, READ_BYTES) == ARCHIVE_OK ? ERR_NONE
                                                                                : explain(a, err);
}

/* A decompressor that has failed may have ended between two entries, so its status counts. It has
 * one only when all its output is read. */
int layer_archive_close(struct layer_archive *a, int rc, struct err *err)
{
    char rest[PIPE_BUF];
    int status = 0;

    (void)archive_read_free(a->reader);
    while (rc == ERR_NONE && os_read_all(a->stream, rest, sizeof rest) > 0)
        continue;
    if (a->stream >= 0)
        close(a->stream);
    if (a->decompressor > 0 && waitpid(a->decompressor, &status, 0) != a->decompressor)
        status = -1;
    if (rc != ERR_NONE || status == 0)
        return rc;
    rc = WIFEXITED(status) && WEXITSTATUS(status) == ERR_INVALID ? ERR_INVALID : ERR_IO;
    return err_set(err, rc, "a layer cannot be decompressed");
}

/* ---- entries ---- */

static int clean_path(const char *path, char clean[PATH_MAX], struct err *err)
{
    size_t size = 0;

    if (path == NULL)
        path = "";
    if (strlen(path) >= PATH_MAX)
        return err_set(err, ERR_INVALID, "a path has more than %d bytes", PATH_MAX - 1);
    for (const char *part = path; *(part += strspn(part, "/")) != '\0';) {
        size_t length = strcspn(part, "/");

        if (length == 2 && part[0] == '.' && part[1] == '.')
            return err_set(err, ERR_INVALID, "a path leads out of the image: %.*s", NAME_SHOWN,
                           path);
        if (length > 1 || part[0] != '.') {
            if (size > 0)
                clean[size++] = '/';
            memcpy(clean + size, part, length);
            size += length;
        }
        part += length;
    }
    clean[size] = '\0';
    return ERR_NONE;
}

int layer_archive_next(struct layer_archive *a, struct err *err)
{
    int result = a->has_ended ? ARCHIVE_EOF : archive_read_next_header(a->reader, &a->entry);
    /* libarchive cannot convert a name outside ASCII to the locale, and so keeps its bytes. */
    bool has_raw_name = result == ARCHIVE_WARN && archive_errno(a->reader) == EILSEQ;
    int rc;

    if (result != ARCHIVE_OK && !has_raw_name) {
        a->entry = NULL;
        return result == ARCHIVE_EOF ? ERR_NONE : explain(a, err);
    }
    a->size = (uint64_t)archive_entry_size(a->entry);
    if (a->size > IMAGE_BYTES_MAX) /* which also keeps the caller's sums small */
        a->size = IMAGE_BYTES_MAX;
    rc = clean_path(archive_entry_pathname(a->entry), a->path, err);
    return rc == ERR_NONE ? clean_path(archive_entry_hardlink(a->entry), a->hard_link, err) : rc;
}

bool layer_archive_copy(struct layer_archive *a, int file)
{
    const la_int64_t size = (la_int64_t)a->size;
    la_int64_t end = 0, offset;
    const void *bytes;
    size_t count;

    while (end < size) {
        int result = archive_read_data_block(a->reader, &bytes, &count, &offset);

        if (result == ARCHIVE_EOF) /* a sparse file ends with a hole */
            return ftruncate(file, size) == 0;
        errno = ENODATA;
        if (result != ARCHIVE_OK || offset < end || offset > size - (la_int64_t)count)
            return false;
        if ((offset > end && lseek(file, offset, SEEK_SET) < 0) ||
            !os_write_all(file, bytes, count))
            return false;
        end = offset + (la_int64_t)count;
    }
    /* Only the padding is left. Some programs write none after the last file, which Docker accepts.
     */
    a->has_ended = archive_read_data_skip(a->reader) != ARCHIVE_OK;
    return true;
}
