#include "agent/data/copy/transfer/os_holes.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "agent/data/copy/os_tree.h"
#include "agent/data/copy/request.h"
#include "agent/supervisor/overlay/os_layer.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define CHUNK (1 << 20)

/* Returns the new file, or -1 if @target has that name, or something else than a directory above
 * it. rsync gives the new directories their owners and permissions. */
static int create_file(const char *target, const char *path)
{
    int dir = os_layer_open(AT_FDCWD, target), fd;

    for (const char *end; dir >= 0 && (end = strchr(path, '/')) != NULL; path = end + 1) {
        char name[NAME_MAX + 1];
        int parent = dir;

        snprintf(name, sizeof name, "%.*s", (int)(end - path), path);
        (void)mkdirat(parent, name, 0700);
        dir = os_layer_open(parent, name);
        close(parent);
    }
    if (dir < 0)
        return -1;
    fd = openat(dir, path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    close(dir);
    return fd;
}

static bool copy_data(int from, int to)
{
    off_t at = 0;

    while ((at = lseek(from, at, SEEK_DATA)) >= 0) {
        off_t end = lseek(from, at, SEEK_HOLE);

        if (end < 0 || lseek(to, at, SEEK_SET) < 0)
            return false;
        while (at < end)
            if (sendfile(to, from, &at, end - at < CHUNK ? (size_t)(end - at) : CHUNK) <= 0)
                return false;
    }
    return errno == ENXIO;
}

static int copy_entry(void *target, const struct tree_entry *entry, struct err *err)
{
    const struct timespec times[2] = {entry->stat.st_mtim, entry->stat.st_mtim};
    int to = tree_is_sparse(&entry->stat) ? create_file(target, entry->path) : -1, from;
    int rc = ERR_NONE;

    if (to < 0)
        return ERR_NONE;
    from = openat(entry->dir, entry->name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (from < 0 || !copy_data(from, to) || ftruncate(to, entry->stat.st_size) != 0 ||
        futimens(to, times) != 0)
        rc = err_errno(err, errno == ENOSPC ? ERR_NOSPACE : ERR_IO, errno, "copy %.200s",
                       entry->path);
    if (from >= 0)
        close(from);
    close(to);
    return rc;
}

int os_holes_copy(const char *previous, const char *target, struct err *err)
{
    int rc = os_folder_make(target, 0700, 0700, err);

    return rc == ERR_NONE ? os_folder_walk_path(previous, 0, copy_entry, (void *)target, err) : rc;
}

/* ---- the hole at a file's end ---- */

struct cut {
    uint64_t cut_size, size;
    const char *path;
};

static bool read_cut(const char *at, struct cut *cut)
{
    bool has_sizes = copy_read_number(&at, &cut->cut_size) && copy_read_number(&at, &cut->size);

    cut->path = at;
    return has_sizes && copy_path_is_below(at);
}

static bool resize(const char *target, const char *path, uint64_t size)
{
    int fd = os_tree_open_to_patch(target, path);
    struct stat st;
    bool is_resized = fd >= 0 && os_fstat(fd, &st) == 0 && ftruncate(fd, (off_t)size) == 0 &&
                      futimens(fd, (struct timespec[]){st.st_mtim, st.st_mtim}) == 0;

    if (fd >= 0)
        close(fd);
    return is_resized;
}

void os_holes_cut(const char *target, const struct text *cuts)
{
    struct cut cut;

    for (size_t at = 0; at < cuts->size; at += strlen(cuts->data + at) + 1)
        if (read_cut(cuts->data + at, &cut))
            (void)resize(target, cut.path, cut.cut_size);
}

int os_holes_append(const char *target, const struct text *cuts, struct err *err)
{
    struct cut cut;

    for (size_t at = 0; at < cuts->size; at += strlen(cuts->data + at) + 1) {
        if (!read_cut(cuts->data + at, &cut))
            return err_set(err, ERR_INVALID, "the list of sparse files is malformed");
        if (!resize(target, cut.path, cut.size))
            return err_errno(err, ERR_IO, errno, "extend %.200s in the copy", cut.path);
    }
    return ERR_NONE;
}
