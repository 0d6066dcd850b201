#include "agent/data/copy/instant/os_stage.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/data/copy/instant/os_sqlite.h"
#include "agent/data/copy/os_bases.h"
#include "agent/data/copy/os_fingerprint.h"
#include "agent/supervisor/overlay/os_overlay.h"
#include "agent/sys/os_clock.h"
#include "proto/base/id.h"

#define CHUNK ((size_t)128 << 10)
#define BLOCK 4096
#define KEY_MAX 48
#define DATABASE "db" /* its name while SQLite applies its logs */
/* One write sets the times of its file when it begins, and may take this long. */
#define WRITE_MAX_NS INT64_C(2000000000)

static void format_key(const struct stat *st, char key[KEY_MAX])
{
    snprintf(key, KEY_MAX, "%" PRIx64 "-%" PRIx64 "-%x", (uint64_t)st->st_dev, (uint64_t)st->st_ino,
             (unsigned)(st->st_mode & S_IFMT));
}

static int fail_to_stage(const char *path, struct err *err)
{
    if (errno == ENOSPC || errno == EDQUOT || errno == ENOTSUP)
        return err_set(
            err, ERR_NOSPACE,
            "the disk has no room for a snapshot of %.60s. agentctl data move needs none", path);
    return err_errno(err, ERR_IO, errno, "take a snapshot of %.100s", path);
}

static int open_stage(struct stage *stage, struct err *err)
{
    char path[PATH_MAX];
    int rc;

    if (stage->inodes >= 0)
        return ERR_NONE;
    rc = os_path_format(path, err, "%s/inodes", stage->dir);
    if (rc == ERR_NONE)
        rc = os_folder_make(path, 0700, 0700, err);
    if (rc == ERR_NONE && (stage->inodes = os_layer_open(AT_FDCWD, path)) < 0)
        rc = err_errno(err, ERR_IO, errno, "open %s", path);
    return rc;
}

void os_stage_clear(struct stage *stage)
{
    if (stage->inodes >= 0)
        close(stage->inodes);
    stage->inodes = -1;
    (void)os_folder_remove(stage->dir, NULL);
}

int os_stage_open(const struct stage *stage, const struct look_entry *entry)
{
    char key[KEY_MAX];

    format_key(&entry->stat, key);
    return look_is_staged(entry) ? openat(stage->inodes, key, O_RDONLY | O_CLOEXEC) : -1;
}

/* ---- refreshing ---- */

struct refreshing {
    struct stage *stage;
    const struct look_source *source;
    mono_t deadline;
    const struct look_entry *entry;
    struct stage_refresh *result;
};

static off_t find_data(int fd, off_t at, off_t size)
{
    off_t found = lseek(fd, at, SEEK_DATA);

    if (found >= 0)
        return found;
    return errno == ENXIO ? size : at;
}

/* Writes only the blocks that differ. So holes stay holes, and a second call is a comparison. */
static int patch_content(struct refreshing *r, int from, int to, off_t size, struct err *err)
{
    static uint8_t wanted[CHUNK], staged[CHUNK];

    if (ftruncate(to, size) != 0)
        return fail_to_stage(r->entry->path, err);
    for (off_t at = 0;;) {
        off_t in_source = find_data(from, at, size), in_stage = find_data(to, at, size);
        ssize_t length;

        at = in_source < in_stage ? in_source : in_stage;
        if (at >= size)
            return ERR_NONE;
        if (mono_reached(os_clock_now(), r->deadline))
            return err_set(err, ERR_TIMEOUT, "%.60s is too large", r->entry->path);
        length = pread(from, wanted, size - at < (off_t)CHUNK ? (size_t)(size - at) : CHUNK, at);
        if (length == 0) /* it has become shorter, which its status will show */
            return ERR_NONE;
        if (length < 0 || pread(to, staged, (size_t)length, at) != length)
            return fail_to_stage(r->entry->path, err);
        for (ssize_t i = 0; i < length; i += BLOCK) {
            size_t part = length - i < BLOCK ? (size_t)(length - i) : BLOCK;

            if (memcmp(wanted + i, staged + i, part) == 0)
                continue;
            r->result->differs = r->entry;
            errno = ENOSPC; /* after a short write */
            if (pwrite(to, wanted + i, part, at + i) != (ssize_t)part)
                return fail_to_stage(r->entry->path, err);
        }
        at += length;
    }
}

static uint64_t measure(const struct stat *st)
{
    return (uint64_t)st->st_blocks * 512;
}

/* Once a file's times would show any further write, its staged copy gets the time of its last
 * change of status as a mark. It is then not read again. SQLite writes one page at a time. */
static int refresh_content(struct refreshing *r, int from, int to, const struct stat *st,
                           struct err *err)
{
    int64_t margin = r->entry->role == LOOK_DATABASE ? 0 : WRITE_MAX_NS;
    bool is_settled = fingerprint_nanoseconds(st->st_ctim) + margin < (int64_t)os_look_stamp();
    struct timespec mark[2] = {{0}, {0}};
    struct stat staged, after;
    int rc;

    if (os_fstat(to, &staged) != 0)
        return fail_to_stage(r->entry->path, err);
    if (fingerprint_nanoseconds(staged.st_mtim) == fingerprint_nanoseconds(st->st_ctim) &&
        staged.st_size == st->st_size && is_settled)
        return ERR_NONE;
    rc = patch_content(r, from, to, st->st_size, err);
    if (rc == ERR_NONE && !os_tree_copy_attributes(from, to))
        rc = fail_to_stage(r->entry->path, err);
    if (os_fstat(from, &after) != 0 || !look_is_same_version(st, &after)) {
        r->result->differs = r->entry;
        r->result->was_written = true;
    } else if (is_settled) {
        mark[1] = st->st_ctim;
    }
    (void)futimens(to, mark);
    return rc;
}

/* Sets @st to the status of what was staged. Its mode is 0 if there is no regular file at @path. */
static int refresh_file(struct refreshing *r, const char *path, struct stat *st, struct err *err)
{
    const struct stat before = *st;
    int from = os_tree_open(r->source->path, path), to;
    char key[KEY_MAX];
    int rc;

    if (from >= 0 && r->entry->is_open)
        os_look_clean_pages(from);
    if (from < 0 || os_fstat(from, st) != 0)
        *st = (struct stat){0};
    if (!look_is_same_version(&before, st))
        r->result->differs = r->entry;
    if (from < 0)
        return ERR_NONE;
    format_key(st, key);
    if (faccessat(r->stage->inodes, key, F_OK, 0) != 0)
        (void)os_bases_link(r->stage->bases, path, st, r->stage->inodes, key);
    to = openat(r->stage->inodes, key, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    rc = to >= 0 ? refresh_content(r, from, to, st, err) : fail_to_stage(path, err);
    if (to >= 0)
        close(to);
    close(from);
    return rc;
}

/* A symbolic link, a pipe or a socket. None of them changes without becoming another file. */
static int refresh_node(struct refreshing *r, struct look_entry *entry, struct err *err)
{
    char key[KEY_MAX], target[PATH_MAX] = "";
    const char *name;
    int parent = os_tree_open_parent(r->source->path, entry->path, &name);
    bool is_link = S_ISLNK(entry->stat.st_mode);
    struct stat now;
    bool is_same = parent >= 0 &&
                   (!is_link || readlinkat(parent, name, target, PATH_MAX - 1) > 0) &&
                   os_fstatat(parent, name, &now, AT_SYMLINK_NOFOLLOW) == 0 &&
                   look_is_same_version(&now, &entry->stat);

    if (parent >= 0)
        close(parent);
    r->result->was_replaced |= !is_same;
    if (!is_same)
        return ERR_NONE;
    format_key(&now, key);
    (void)unlinkat(r->stage->inodes, key, 0);
    if (is_link ? symlinkat(target, r->stage->inodes, key) != 0
                : mknodat(r->stage->inodes, key, now.st_mode, 0) != 0)
        return fail_to_stage(entry->path, err);
    return ERR_NONE;
}

static int refresh_entry(struct refreshing *r, struct look_entry *entry, struct err *err)
{
    ino_t inode = entry->stat.st_ino;
    char path[PATH_MAX];
    int rc;

    r->entry = entry;
    if (!S_ISREG(entry->stat.st_mode))
        return refresh_node(r, entry, err);
    rc = refresh_file(r, entry->path, &entry->stat, err);
    r->result->was_replaced |= entry->stat.st_ino != inode;
    for (size_t i = 0; rc == ERR_NONE && entry->role == LOOK_DATABASE && i < LOOK_LOGS; i++) {
        rc = os_path_format(path, err, "%s%s", entry->path, look_log_suffixes[i]);
        if (rc == ERR_NONE)
            rc = refresh_file(r, path, &entry->logs[i], err);
    }
    return rc;
}

int os_stage_refresh(struct stage *stage, struct look *look, const struct look_source *source,
                     mono_t deadline, struct stage_refresh *refresh, struct err *err)
{
    struct refreshing r = {stage, source, deadline, .result = refresh};
    int rc = ERR_NONE;

    *refresh = (struct stage_refresh){0};
    stage->bytes = 0;
    for (struct look_entry *e = look->entries; rc == ERR_NONE && e < look->entries + look->count;
         e++) {
        if (!look_is_staged(e))
            continue;
        errno = ENOSPC;
        rc = stage->bytes + measure(&e->stat) <= stage->budget ? open_stage(stage, err)
                                                               : fail_to_stage(e->path, err);
        if (rc == ERR_NONE)
            rc = refresh_entry(&r, e, err);
        stage->bytes += measure(&e->stat) + measure(&e->logs[0]) + measure(&e->logs[1]);
    }
    return rc;
}

/* ---- SQLite files in the folder ---- */

/* A program's locks are on the files of its overlay. In the layer itself, SQLite would think that
 * it is alone, and would remove the write-ahead log from under the program. The caller closes
 * @view, after an error too. */
static int open_shared(const struct look_source *source, const struct look_entry *entry,
                       struct overlay_view *view, struct tree_entry *shared, struct err *err)
{
    size_t layer = 0;
    const char *inside = overlay_split_path(entry->path, &layer);
    int rc = ERR_NONE;

    *shared = (struct tree_entry){.path = entry->path, .stat = entry->stat};
    *view = (struct overlay_view){os_tree_open_parent(source->path, entry->path, &shared->name),
                                  .locks = -1};
    if (inside != NULL && inside[0] != '\0' && source->has_layers) {
        os_overlay_close_view(view);
        rc = os_overlay_open_view(source->path, entry->path, view, err);
    }
    shared->dir = view->dir;
    return rc == ERR_NONE && view->dir < 0 ? ERR_NOTFOUND : rc;
}

bool os_stage_is_in_commit(const struct look_source *source, const struct look_entry *entry)
{
    struct overlay_view view;
    struct tree_entry shared;
    struct err err;
    bool is_locked = open_shared(source, entry, &view, &shared, &err) == ERR_NONE &&
                     os_sqlite_is_locked(&shared);

    os_overlay_close_view(&view);
    return is_locked;
}

static int take_snapshot(struct stage *stage, struct look *look, const struct look_source *source,
                         struct look_entry *entry, const char *tree, struct err *err)
{
    uint64_t budget = stage->budget > stage->bytes ? stage->budget - stage->bytes : 0,
             left = budget;
    struct overlay_view view;
    struct tree_entry shared;
    bool is_made = false;
    int rc = open_shared(source, entry, &view, &shared, err);

    if (rc == ERR_NONE)
        rc = os_sqlite_snapshot(&shared, tree, stage->bases, &left, &is_made, err);
    os_overlay_close_view(&view);
    stage->bytes += budget - left;
    if (is_made) {
        hashes_add(&look->finished, hash64_string(entry->path));
    } else {
        entry->role = LOOK_PLAIN;
        look->lacks_snapshot = look->has_plain_changes = true;
    }
    return rc == ERR_NOTFOUND ? ERR_NONE : rc; /* the program has just removed the directory */
}

/* ---- the tree ---- */

static bool set_status(int dir, const char *name, const struct stat *st)
{
    const struct timespec times[2] = {st->st_mtim, st->st_mtim};
    mode_t mode = st->st_mode & (S_ISDIR(st->st_mode) ? 03777 : 01777); /* as in os_rsync.c */

    return (geteuid() != 0 ||
            fchownat(dir, name, st->st_uid, st->st_gid, AT_SYMLINK_NOFOLLOW) == 0) &&
           (S_ISLNK(st->st_mode) || fchmodat(dir, name, mode, 0) == 0) &&
           utimensat(dir, name, times, AT_SYMLINK_NOFOLLOW) == 0;
}

/* Gives the staged file of @st the name @dir/@path@suffix. */
static int link_file(const struct stage *stage, const struct stat *st, const char *dir,
                     const char *path, const char *suffix, struct err *err)
{
    char key[KEY_MAX], name[PATH_MAX];
    int rc = os_path_format(name, err, "%s/%s%s", dir, path, suffix);

    format_key(st, key);
    if (rc == ERR_NONE)
        rc = os_folder_make_parents(name, 0700, false, err);
    if (rc == ERR_NONE &&
        (!set_status(stage->inodes, key, st) || linkat(stage->inodes, key, AT_FDCWD, name, 0) != 0))
        rc = fail_to_stage(path, err);
    return rc;
}

static int link_database(const struct stage *stage, const struct look_entry *entry, const char *dir,
                         const char *path, struct err *err)
{
    int rc = link_file(stage, &entry->stat, dir, path, "", err);

    for (size_t i = 0; rc == ERR_NONE && i < LOOK_LOGS; i++)
        if (entry->logs[i].st_size > 0)
            rc = link_file(stage, &entry->logs[i], dir, path, look_log_suffixes[i], err);
    return rc;
}

/* A copy with the logs would be as good. But the receiver would write each page twice, and a single
 * file could not be restored by itself. If SQLite rejects the files, they stay as they are. */
static int apply_logs(const struct stage *stage, struct look_entry *entry, struct err *err)
{
    struct tree_entry copy = {.name = DATABASE, .path = entry->path, .stat = entry->stat};
    char dir[PATH_MAX];
    bool is_applied = false;
    int rc = os_path_format(dir, err, "%s/recovery", stage->dir);

    if (rc == ERR_NONE)
        rc = link_database(stage, entry, dir, DATABASE, err);
    if (rc != ERR_NONE)
        return rc;
    copy.dir = os_layer_open(AT_FDCWD, dir);
    if (copy.dir < 0 || (geteuid() == 0 && fchown(copy.dir, entry->stat.st_uid, (gid_t)-1) != 0))
        rc = fail_to_stage(entry->path, err);
    else
        rc = os_sqlite_recover(&copy, &is_applied, err);
    if (copy.dir >= 0)
        close(copy.dir);
    (void)os_folder_remove(dir, NULL);
    if (!is_applied)
        return rc;
    /* With the time of its last write, an unchanged database is the same file in each copy. */
    if (fingerprint_nanoseconds(entry->logs[0].st_mtim) >
        fingerprint_nanoseconds(entry->stat.st_mtim))
        entry->stat.st_mtim = entry->logs[0].st_mtim;
    memset(entry->logs, 0, sizeof entry->logs);
    return rc;
}

static int place_database(const struct stage *stage, struct look *look, struct look_entry *entry,
                          const char *tree, struct err *err)
{
    bool has_logs = entry->logs[0].st_size > 0 || entry->logs[1].st_size > 0;
    int rc = has_logs ? apply_logs(stage, entry, err) : ERR_NONE;
    char path[PATH_MAX];

    for (size_t i = 0; rc == ERR_NONE && i < LOOK_LOGS; i++) {
        rc = os_path_format(path, err, "%s%s", entry->path, look_log_suffixes[i]);
        if (rc == ERR_NONE && entry->logs[i].st_size > 0)
            hashes_add(&look->names, look_hash_name(path, S_IFREG));
    }
    return rc == ERR_NONE ? link_database(stage, entry, tree, entry->path, err) : rc;
}

static off_t find_end_of_data(int fd)
{
    off_t end = 0, at;

    while (end >= 0 && (at = lseek(fd, end, SEEK_DATA)) >= 0)
        end = lseek(fd, at, SEEK_HOLE);
    return errno == ENXIO ? end : -1;
}

/* rsync reads holes on both nodes, which takes seconds for each gigabyte. One byte stays, because
 * a cut size of 0 means that there was no cut. After a failure the file stays whole. */
static void cut_last_hole(const struct stage *stage, struct look_entry *entry)
{
    char key[KEY_MAX];
    off_t end;
    int fd;

    format_key(&entry->stat, key);
    fd = openat(stage->inodes, key, O_RDWR | O_CLOEXEC);
    if (fd < 0)
        return;
    end = find_end_of_data(fd);
    if (end >= 0 && end + 1 < entry->stat.st_size && ftruncate(fd, end + 1) == 0)
        entry->cut_size = end + 1;
    close(fd);
}

static int place_file(const struct stage *stage, struct look_entry *entry, const char *tree,
                      struct err *err)
{
    if (entry->may_be_cut)
        cut_last_hole(stage, entry);
    return link_file(stage, &entry->stat, tree, entry->path, "", err);
}

/* Its attributes are read after the instant. */
static int finish_directory(const struct look_source *source, const char *tree, const char *path,
                            const struct stat *st, struct err *err)
{
    const char *name;
    int parent = os_tree_open_parent(source->path, path, &name);
    int from = parent >= 0 ? os_layer_open(parent, name) : -1;
    char staged[PATH_MAX];
    int rc = os_path_format(staged, err, "%s/%s", tree, path);
    int to = rc == ERR_NONE ? os_layer_open(AT_FDCWD, staged) : -1;
    const int fds[] = {parent, from, to};

    if (rc == ERR_NONE &&
        (to < 0 || (from >= 0 && !os_tree_copy_attributes(from, to)) || !set_status(to, ".", st)))
        rc = fail_to_stage(path, err);
    for (size_t i = 0; i < sizeof fds / sizeof fds[0]; i++)
        if (fds[i] >= 0)
            close(fds[i]);
    return rc;
}

static int make_directories(const struct look *look, const char *tree, struct err *err)
{
    char path[PATH_MAX];
    int rc = ERR_NONE;

    for (size_t i = 0; rc == ERR_NONE && i < look->count; i++) {
        if (look->entries[i].role != LOOK_DIRECTORY)
            continue;
        rc = os_path_format(path, err, "%s/%s", tree, look->entries[i].path);
        if (rc == ERR_NONE)
            rc = os_folder_make(path, 0700, 0700, err);
    }
    return rc;
}

/* Backwards, so that each directory can still be entered when those in it are finished. */
static int finish_directories(const struct look *look, const struct look_source *source,
                              const char *tree, struct err *err)
{
    int rc = ERR_NONE;

    for (size_t i = look->count; rc == ERR_NONE && i-- > 0;)
        if (look->entries[i].role == LOOK_DIRECTORY)
            rc = finish_directory(source, tree, look->entries[i].path, &look->entries[i].stat, err);
    return rc == ERR_NONE ? finish_directory(source, tree, ".", &look->top, err) : rc;
}

int os_stage_build(struct stage *stage, struct look *look, const struct look_source *source,
                   bool has_directories, struct err *err)
{
    char tree[PATH_MAX];
    int rc = os_path_format(tree, err, "%s/" STAGE_TREE, stage->dir);

    if (rc == ERR_NONE)
        rc = os_folder_make(tree, 0700, 0700, err);
    /* Only then are there symbolic links. Since all directories come first, no path leads through
     * one of them. */
    if (rc == ERR_NONE && has_directories)
        rc = make_directories(look, tree, err);
    for (struct look_entry *e = look->entries; rc == ERR_NONE && e < look->entries + look->count;
         e++) {
        if (e->role == LOOK_STAGED)
            rc = place_file(stage, e, tree, err);
        else if (e->role == LOOK_DATABASE)
            rc = place_database(stage, look, e, tree, err);
        else if (e->role == LOOK_SNAPSHOT)
            rc = take_snapshot(stage, look, source, e, tree, err);
    }
    if (rc == ERR_NONE && look->names.failed)
        rc = err_errno(err, ERR_NOMEM, ENOMEM, "list the folder");
    hashes_sort(&look->names);
    hashes_sort(&look->finished);
    return rc == ERR_NONE && has_directories ? finish_directories(look, source, tree, err) : rc;
}
