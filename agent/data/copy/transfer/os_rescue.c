#include "agent/data/copy/transfer/os_rescue.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "agent/data/copy/instant/os_sqlite.h"
#include "agent/data/copy/os_copies.h"
#include "agent/sys/os_data_root.h"
#include "agent/sys/os_file.h"

#define CHUNK 65536
#define READ_FLAGS (O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)

struct rescue {
    char scratch[PATH_MAX];
    int previous; /* the files of the newest copy, whose links lead nowhere; or -1 */
    int64_t since;
};

/* ---- databases ---- */

/* Copies the file whose name is that of @entry and @suffix into the directory @to, if it exists. */
static int copy_file(const struct tree_entry *entry, const char *suffix, int to, struct err *err)
{
    char name[PATH_MAX];
    struct stat st;
    ssize_t sent = -1;
    int source, target;
    int rc = os_path_format(name, err, "%s%s", entry->name, suffix);

    if (rc != ERR_NONE || os_fstatat(entry->dir, name, &st, AT_SYMLINK_NOFOLLOW) != 0 ||
        !S_ISREG(st.st_mode))
        return rc;
    source = openat(entry->dir, name, READ_FLAGS);
    if (source < 0)
        return err_errno(err, ERR_IO, errno, "open %.100s", name);
    target = openat(to, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    while (target >= 0 && (sent = sendfile(target, source, NULL, CHUNK)) > 0)
        continue;
    if (sent < 0)
        rc = err_errno(err, ERR_IO, errno, "copy %.100s to check it", name);
    if (target >= 0)
        close(target);
    close(source);
    return rc;
}

/* SQLite applies a log to its database, which may be a hard link into earlier copies. So it gets
 * files of its own. */
static int check_database(const char *scratch, const struct tree_entry *entry, struct err *err)
{
    static const char *const suffixes[] = {"", "-wal", "-journal"};
    struct tree_entry copy = *entry;
    int rc = os_folder_remove(scratch, err);

    if (rc == ERR_NONE)
        rc = os_folder_make(scratch, 0700, 0700, err);
    if (rc != ERR_NONE)
        return rc;
    copy.dir = open(scratch, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (copy.dir < 0)
        return err_errno(err, ERR_IO, errno, "open %s", scratch);
    for (size_t i = 0; rc == ERR_NONE && i < sizeof suffixes / sizeof suffixes[0]; i++)
        rc = copy_file(entry, suffixes[i], copy.dir, err);
    if (rc == ERR_NONE && geteuid() == 0)
        rc = os_folder_give(scratch, entry->stat.st_uid, entry->stat.st_gid, NULL, err);
    if (rc == ERR_NONE)
        rc = os_sqlite_check(&copy, err);
    close(copy.dir);
    return rc;
}

/* ---- other files ---- */

/* False also if one of them cannot be read, which says nothing about the failed disk. */
static bool contents_differ(const struct tree_entry *a, const struct tree_entry *b)
{
    const int fds[2] = {openat(a->dir, a->name, READ_FLAGS), openat(b->dir, b->name, READ_FLAGS)};
    char chunks[2][CHUNK];
    bool differs = false;

    while (!differs && fds[0] >= 0 && fds[1] >= 0) {
        ssize_t size = os_read_all(fds[0], chunks[0], CHUNK);

        if (size <= 0 || os_read_all(fds[1], chunks[1], CHUNK) != size)
            break;
        differs = memcmp(chunks[0], chunks[1], (size_t)size) != 0;
    }
    for (size_t i = 0; i < 2; i++)
        if (fds[i] >= 0)
            close(fds[i]);
    return differs;
}

/* SQLite writes the index of a log through a mapping, which need not change its time. */
static bool seems_unchanged(const struct tree_entry *now, const struct tree_entry *before)
{
    return now->stat.st_size == before->stat.st_size &&
           now->stat.st_mtim.tv_sec == before->stat.st_mtim.tv_sec &&
           now->stat.st_mtim.tv_nsec == before->stat.st_mtim.tv_nsec &&
           !text_ends_with(now->name, "-shm");
}

static int check_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    const struct rescue *rescue = context;
    struct tree_entry before = {.dir = rescue->previous, .name = entry->path, .path = entry->path};

    if (!S_ISREG(entry->stat.st_mode) ||
        (entry->stat.st_ctime < rescue->since && !os_sqlite_has_log(entry)))
        return ERR_NONE;
    if (os_sqlite_starts_with_header(entry))
        return check_database(rescue->scratch, entry, err);
    if (before.dir < 0 ||
        os_fstatat(before.dir, before.name, &before.stat, AT_SYMLINK_NOFOLLOW) != 0)
        return ERR_NONE;
    if (os_sqlite_has_header(&before))
        return err_set(err, ERR_CORRUPT, "%.100s is no longer a SQLite file", entry->path);
    if (before.stat.st_ino != entry->stat.st_ino && seems_unchanged(entry, &before) &&
        contents_differ(entry, &before))
        return err_set(err, ERR_CORRUPT, "%.100s has changed without a write", entry->path);
    return ERR_NONE;
}

/* Leaves *@fd as it is if there is no such copy. */
static int open_newest_copy(const char *state_dir, const char *name, int *fd, struct err *err)
{
    const struct copy_info *newest = NULL;
    struct copy_info *copies;
    char path[PATH_MAX];
    size_t count;
    int rc = os_copies_list(state_dir, name, &copies, &count, err);

    if (rc != ERR_NONE)
        return rc;
    for (size_t i = 0; i < count; i++) {
        const struct copy_info *copy = &copies[i];

        if (copy->kind == COPY_FILES && !copy->damaged &&
            (newest == NULL || copy->time > newest->time))
            newest = copy;
    }
    if (newest != NULL && os_data_path(path, NULL, state_dir, "data/copies/%s/%s/%s/files", name,
                                       newest->folder, newest->id) == ERR_NONE)
        *fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    free(copies);
    return ERR_NONE;
}

int os_rescue_check(const char *state_dir, const char *source, const char *files,
                    const char *work_dir, int64_t since, struct err *err)
{
    static const char prefix[] = "instances/";
    struct rescue rescue = {.previous = -1, .since = since};
    int rc = os_path_format(rescue.scratch, err, "%s/" COPY_PART "-check", work_dir);

    if (rc == ERR_NONE && text_starts_with(source, prefix))
        rc = open_newest_copy(state_dir, source + strlen(prefix), &rescue.previous, err);
    if (rc != ERR_NONE)
        return rc;
    rc = os_folder_walk_path(files, 0, check_entry, &rescue, err);
    (void)os_folder_remove(rescue.scratch, NULL);
    if (rescue.previous >= 0)
        close(rescue.previous);
    return rc == ERR_CORRUPT ? err_wrap(err, "what arrived is damaged") : rc;
}
