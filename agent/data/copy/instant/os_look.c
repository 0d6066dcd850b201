#include "agent/data/copy/instant/os_look.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "agent/data/copy/instant/os_postgres.h"
#include "agent/data/copy/instant/os_sqlite.h"
#include "agent/data/copy/os_fingerprint.h"
#include "agent/sys/os_clock.h"
#include "proto/base/array.h"
#include "proto/base/id.h"

#define NS_PER_MS 1000000
/* In a small scope, small files are staged even if they are not recent. That saves a session. */
#define SMALL_SCOPE_BYTES 4096
#define SMALL_FILE_BYTES (256 << 10)
#define TABLE_MIN_BYTES (4 << 20) /* a smaller one is staged as any file */
#define FUTURE_NS 1000000000      /* a later time is from before the clock was set back */

const char *const look_log_suffixes[LOOK_LOGS] = {"-wal", "-journal"};
static const char *const companions[] = {"-wal", "-journal", "-shm"};

/* ---- one entry ---- */

uint64_t os_look_stamp(void)
{
    struct timespec now = {0};

    (void)clock_gettime(CLOCK_REALTIME_COARSE, &now);
    return now.tv_sec > 0 ? (uint64_t)fingerprint_nanoseconds(now) : 0;
}

bool os_look_is_born_before(int dir, const char *name, uint64_t stamp)
{
    struct statx found;

    if (statx(dir, name, AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW, STATX_BTIME, &found) != 0 ||
        (found.stx_mask & STATX_BTIME) == 0)
        return false;
    return found.stx_btime.tv_sec * 1000 * NS_PER_MS + found.stx_btime.tv_nsec < (int64_t)stamp;
}

static bool has_changed_since(const struct stat *st, uint64_t stamp)
{
    return fingerprint_nanoseconds(st->st_ctim) >= (int64_t)stamp;
}

/* The clock moves in ticks, so a second change within one tick leaves the same time. */
bool os_look_may_hide_change(const struct stat *st, uint64_t stamp)
{
    return has_changed_since(st, stamp) && !has_changed_since(st, os_look_stamp() + FUTURE_NS);
}

uint64_t look_hash_name(const char *path, mode_t mode)
{
    return hash64_mix(hash64_string(path), mode & S_IFMT);
}

static uint64_t hash_status(const struct stat *st)
{
    uint64_t hash = hash64_mix((uint64_t)st->st_ino, st->st_mode);

    hash = hash64_mix(hash, (uint64_t)st->st_uid << 32 | st->st_gid);
    if (S_ISDIR(st->st_mode)) /* its times only tell of entries, which have their own versions */
        return hash;
    hash = hash64_mix(hash, (uint64_t)st->st_size);
    return hash64_mix(hash, (uint64_t)fingerprint_nanoseconds(st->st_ctim));
}

bool look_is_same_version(const struct stat *a, const struct stat *b)
{
    return hash_status(a) == hash_status(b);
}

/* Returns the type of the file whose name is that of @entry with @suffix, or 0. */
static mode_t find_sibling(const struct tree_entry *entry, const char *suffix)
{
    char name[NAME_MAX + sizeof "-journal"];
    struct stat sibling;

    snprintf(name, sizeof name, "%s%s", entry->name, suffix);
    if (os_fstatat(entry->dir, name, &sibling, AT_SYMLINK_NOFOLLOW) != 0)
        return 0;
    return sibling.st_mode & S_IFMT;
}

static bool has_companion(const struct tree_entry *entry)
{
    for (size_t i = 0; i < sizeof companions / sizeof companions[0]; i++)
        if (find_sibling(entry, companions[i]) != 0)
            return true;
    return false;
}

/* The receiver leaves out all that is named like a database's logs. If that is a directory or a
 * link, SQLite cannot use it, so the database is copied as a plain file and nothing is left out. */
static bool is_database(const struct tree_entry *entry)
{
    if (!os_sqlite_has_header(entry))
        return false;
    for (size_t i = 0; i < sizeof companions / sizeof companions[0]; i++) {
        mode_t type = find_sibling(entry, companions[i]);

        if (type != 0 && type != S_IFREG)
            return false;
    }
    return true;
}

/* Whether @entry is a log of a SQLite file, or the index of one. It goes with that file. */
bool os_look_is_companion(const struct tree_entry *entry)
{
    char name[NAME_MAX + 1] = "";
    struct tree_entry database = {.dir = entry->dir, .name = name, .path = entry->path};

    for (size_t i = 0; i < sizeof companions / sizeof companions[0]; i++)
        if (S_ISREG(entry->stat.st_mode) && text_ends_with(entry->name, companions[i]))
            memcpy(name, entry->name, strnlen(entry->name, NAME_MAX) - strlen(companions[i]));
    return name[0] != '\0' &&
           os_fstatat(entry->dir, name, &database.stat, AT_SYMLINK_NOFOLLOW) == 0 &&
           is_database(&database);
}

/* A database in WAL mode changes without a change of its own file. The log is looked for first, so
 * that no upload is opened. */
bool os_look_is_database_with_log(const struct tree_entry *entry)
{
    return os_sqlite_has_pages(entry) && os_sqlite_has_log(entry) && is_database(entry);
}

uint64_t look_hash_version(const struct tree_entry *entry)
{
    return hash64_mix(hash64_string(entry->path), hash_status(&entry->stat));
}

bool os_look_leaves_out(const struct look_source *source, const struct tree_entry *entry)
{
    return os_layer_is_cache(&source->caches, entry->path) || S_ISCHR(entry->stat.st_mode) ||
           S_ISBLK(entry->stat.st_mode);
}

/* A write through a mapping changes the times of a file only if its page was clean. The kernel
 * would write these pages within 30 s anyway. */
void os_look_clean_pages(int fd)
{
    (void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE);
}

static void clean_pages(const struct tree_entry *entry)
{
    int fd = openat(entry->dir, entry->name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);

    if (fd < 0)
        return;
    os_look_clean_pages(fd);
    close(fd);
}

void os_look_clean_recent(const struct look *look, const struct look_source *source)
{
    for (const struct look_entry *e = look->entries; e < look->entries + look->count; e++) {
        bool is_read_in_place = e->role == LOOK_PLAIN || e->role == LOOK_LARGE;
        int fd = e->is_recent && is_read_in_place ? os_tree_open(source->path, e->path) : -1;

        if (fd < 0)
            continue;
        os_look_clean_pages(fd);
        close(fd);
    }
}

/* ---- taking a look ---- */

struct walk {
    struct look *look;
    const struct look_source *source;
    const struct look_rule *rule;
    bool cleans_pages;    /* not in a pause, which must not wait for the disk */
    char moved[PATH_MAX]; /* the last directory that may have been renamed, with a slash; or "" */
    uint64_t changed_at;  /* of the present entry, by the scope */
    bool stages_table;
    size_t databases, staged_files;
    off_t staged_bytes;
};

/* Files keep their times when their directory gets another name. The directory's own status changes
 * then, and its entries do not. A layer's status also changes with each push. */
static void note_directory(struct walk *walk, const struct tree_entry *entry)
{
    const struct stat *st = &entry->stat;
    size_t layer;
    const char *inside = overlay_split_path(entry->path, &layer);
    bool is_layer = inside != NULL && inside[0] == '\0';
    bool is_in_moved = walk->moved[0] != '\0' && text_starts_with(entry->path, walk->moved);
    bool has_only_new_status =
        fingerprint_nanoseconds(st->st_ctim) != fingerprint_nanoseconds(st->st_mtim);

    if (walk->rule->known != 0 && has_changed_since(st, walk->rule->known) && has_only_new_status &&
        !is_layer && !is_in_moved)
        (void)os_path_format(walk->moved, NULL, "%s/", entry->path);
}

static bool has_changed_at_path(const struct walk *walk, const struct tree_entry *entry,
                                uint64_t stamp)
{
    bool is_in_moved = walk->moved[0] != '\0' && text_starts_with(entry->path, walk->moved);

    return is_in_moved || walk->changed_at >= stamp || has_changed_since(&entry->stat, stamp);
}

static bool is_changed(struct walk *walk, const struct tree_entry *entry)
{
    const struct look_rule *rule = walk->rule;
    const struct stat *st = &entry->stat;
    bool is_in_moved = walk->moved[0] != '\0' && text_starts_with(entry->path, walk->moved);
    bool has_older_time = fingerprint_nanoseconds(st->st_mtim) < (int64_t)rule->twin;

    if (rule->first != NULL)
        return !hashes_have(&rule->first->versions, look_hash_version(entry)) ||
               os_look_may_hide_change(st, rule->first->stamp);
    if (S_ISREG(st->st_mode) &&
        (is_in_moved || (has_changed_at_path(walk, entry, rule->twin) && has_older_time)))
        walk->look->twin_misleads = true;
    return walk->source->has_scope || has_changed_at_path(walk, entry, rule->known);
}

static enum look_role choose_database_role(const struct walk *walk, const struct tree_entry *entry)
{
    enum look_snapshots snapshots = walk->rule->snapshots;
    /* With an exclusive lock there is no index, and no other connection can read. */
    bool is_shared_wal = find_sibling(entry, "-shm") != 0;
    bool is_large = entry->stat.st_size > LOOK_LARGE_BYTES;

    if (walk->rule->first != NULL)
        return LOOK_DATABASE;
    if (snapshots == LOOK_SNAPSHOTS_ALL ||
        (is_shared_wal && (is_large || snapshots == LOOK_SNAPSHOTS_WAL)))
        return LOOK_SNAPSHOT;
    return LOOK_DATABASE;
}

/* What is not staged for the first instant is staged for the second one, if it changes. */
static enum look_role choose_recent_role(struct walk *walk, const struct tree_entry *entry)
{
    const struct stat *st = &entry->stat;
    const struct look_rule *rule = walk->rule;
    off_t bytes = look_is_mostly_holes(st) ? (off_t)st->st_blocks * 512 : st->st_size;
    bool is_large = bytes > LOOK_LARGE_BYTES;
    bool fits = walk->staged_files < LOOK_FILES_MAX &&
                walk->staged_files + walk->databases < LOOK_DATABASES_MAX &&
                (is_large || walk->staged_bytes + bytes <= LOOK_LARGE_BYTES);

    if (is_large && (rule->was_staged == NULL || !rule->was_staged(rule->context, entry)))
        return LOOK_LARGE;
    /* Hard links must stay in one session of rsync. And the receiver takes each staged file for a
     * database, and so would leave out the files that are named like its logs. */
    if (!fits || st->st_nlink > 1 || has_companion(entry))
        return is_large ? LOOK_LARGE : LOOK_PLAIN;
    walk->staged_files++;
    walk->staged_bytes += is_large ? 0 : bytes;
    return LOOK_STAGED;
}

/* A second instant can leave a table if the receiver has it as at the first look, or later. */
static enum look_role choose_table_role(struct walk *walk, const struct tree_entry *entry,
                                        int64_t checkpoint)
{
    const struct look *first = walk->rule->first;
    bool is_received;

    if (first == NULL)
        return LOOK_PLAIN;
    /* One with an earlier change has come by a rename. */
    is_received = os_look_is_born_before(entry->dir, entry->name, first->stamp) &&
                  has_changed_since(&entry->stat, first->stamp);
    if (is_received && checkpoint < (int64_t)first->stamp)
        return LOOK_TABLE;
    walk->stages_table = true;
    return LOOK_STAGED;
}

static bool is_table(const struct walk *walk, const struct tree_entry *entry, int64_t *checkpoint)
{
    return walk->rule->staging == LOOK_STAGES_ALL && S_ISREG(entry->stat.st_mode) &&
           entry->stat.st_size >= TABLE_MIN_BYTES &&
           os_postgres_logs_table(walk->source->path, entry->path, checkpoint);
}

static bool may_cut_hole(const struct walk *walk, const struct stat *st)
{
    return walk->rule->cuts_holes && look_is_mostly_holes(st) && st->st_nlink == 1;
}

static enum look_role choose_role(struct walk *walk, const struct tree_entry *entry, bool changed,
                                  bool is_recent)
{
    enum look_staging staging = walk->rule->staging;
    bool is_small = walk->source->has_scope && walk->look->scope.paths.size <= SMALL_SCOPE_BYTES &&
                    S_ISREG(entry->stat.st_mode) && entry->stat.st_size <= SMALL_FILE_BYTES;
    bool may_be_cut = changed && may_cut_hole(walk, &entry->stat);
    int64_t checkpoint;

    if (staging == LOOK_STAGES_NOTHING)
        return LOOK_PLAIN;
    if (changed && is_table(walk, entry, &checkpoint))
        return choose_table_role(walk, entry, checkpoint);
    if (changed ? is_database(entry) : os_look_is_database_with_log(entry)) {
        walk->databases++;
        return choose_database_role(walk, entry);
    }
    if (changed && walk->rule->first != NULL)
        return LOOK_STAGED;
    if (walk->rule->first != NULL || staging != LOOK_STAGES_ALL)
        return LOOK_PLAIN;
    return is_recent || is_small || may_be_cut ? choose_recent_role(walk, entry) : LOOK_PLAIN;
}

static int add_entry(const struct walk *walk, const struct tree_entry *entry, enum look_role role,
                     bool is_recent, struct err *err)
{
    struct look *look = walk->look;
    bool is_in_twin = !has_changed_at_path(walk, entry, walk->rule->twin);
    struct look_entry *entries =
        array_grow(look->entries, look->count, &look->capacity, sizeof *entries);
    char *path = entries != NULL ? strdup(entry->path) : NULL;

    if (entries != NULL)
        look->entries = entries;
    if (path == NULL)
        return err_errno(err, ERR_NOMEM, ENOMEM, "list the folder");
    entries[look->count++] = (struct look_entry){.path = path,
                                                 .role = role,
                                                 .stat = entry->stat,
                                                 .is_recent = is_recent,
                                                 .is_in_twin = is_in_twin,
                                                 .may_be_cut = may_cut_hole(walk, &entry->stat)};
    return ERR_NONE;
}

static int add_file(struct walk *walk, const struct tree_entry *entry, struct err *err)
{
    struct look *look = walk->look;
    uint64_t recent = look->stamp - (uint64_t)LOOK_RECENT_MS * NS_PER_MS;
    bool changed = is_changed(walk, entry);
    bool is_changed_file = changed && S_ISREG(entry->stat.st_mode);
    bool is_recent = is_changed_file && os_look_may_hide_change(&entry->stat, recent);
    enum look_role role = choose_role(walk, entry, changed, is_recent);
    bool is_read_in_place = role == LOOK_PLAIN || role == LOOK_LARGE;
    /* Without a stamp every file has changed, and the receiver needs no list of them. */
    bool is_listed =
        is_recent || (is_changed_file && walk->rule->known != 0) || walk->source->has_scope;

    if (walk->rule->first == NULL && walk->databases + walk->staged_files > LOOK_DATABASES_MAX)
        return err_set(err, ERR_LIMIT, "it has more than %d SQLite files: set backup.stop: true",
                       LOOK_DATABASES_MAX);
    if (walk->stages_table && walk->rule->may_decline)
        return err_set(err, ERR_CONFLICT, "%.200s must be read again", entry->path);
    if (role == LOOK_PLAIN)
        hashes_add(&look->versions, look_hash_version(entry));
    else
        hashes_add(&look->apart, hash64_string(entry->path));
    if (changed && is_read_in_place)
        look->has_plain_changes = true;
    if (is_changed_file && (is_read_in_place || role == LOOK_STAGED) && walk->cleans_pages)
        clean_pages(entry);
    return role != LOOK_PLAIN || is_listed ? add_entry(walk, entry, role, is_recent, err)
                                           : ERR_NONE;
}

static void count_entry(struct walk *walk, const struct tree_entry *entry)
{
    struct look *look = walk->look;
    const struct stat *st = &entry->stat;
    bool shares_blocks = !S_ISDIR(st->st_mode) && st->st_nlink > 1 && !walk->source->is_copy;
    uint64_t links = shares_blocks ? st->st_nlink : 1;

    look->files += !S_ISDIR(st->st_mode);
    look->bytes += S_ISREG(st->st_mode) ? (uint64_t)st->st_size / links : 0;
    look->disk_bytes += (uint64_t)st->st_blocks * 512 / links;
    look->has_holes = look->has_holes || tree_is_sparse(st);
    look->fingerprint = fingerprint_add(look->fingerprint, entry);
}

static int take_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    struct walk *walk = context;
    struct look *look = walk->look;
    const struct look *first = walk->rule->first;
    const struct stat *st = &entry->stat;

    if (os_layer_is_cache(&walk->source->caches, entry->path) || os_layer_is_whiteout(st))
        return WALK_SKIP;
    if (sizeof st->st_mtime == 4 && st->st_mtime == INT32_MAX) /* as os_stat reports a later time */
        return err_set(err, ERR_LIMIT,
                       "%.200s is dated after 2038, which the rsync of a 32-bit Debian 12 cannot "
                       "copy. Give it today's date with touch",
                       entry->path);
    if (!mono_is_zero(walk->rule->deadline) && mono_reached(os_clock_now(), walk->rule->deadline))
        return err_set(err, ERR_TIMEOUT, "the folder has too many files");
    count_entry(walk, entry);
    if (os_look_leaves_out(walk->source, entry) ||
        (walk->rule->staging != LOOK_STAGES_NOTHING && os_look_is_companion(entry)))
        return ERR_NONE;
    hashes_add(&look->names, look_hash_name(entry->path, st->st_mode));
    if (S_ISDIR(st->st_mode)) {
        if (!walk->source->has_scope)
            note_directory(walk, entry);
        hashes_add(&look->versions, look_hash_version(entry));
        look->has_plain_changes |= has_changed_since(st, walk->rule->known);
        return add_entry(walk, entry, LOOK_DIRECTORY, false, err);
    }
    if (first == NULL || !hashes_have(&first->finished, hash64_string(entry->path)))
        return add_file(walk, entry, err);
    hashes_add(&look->apart, hash64_string(entry->path));
    return ERR_NONE;
}

static int take_change(void *context, const struct tree_entry *entry, uint64_t changed_at,
                       struct err *err)
{
    struct walk *walk = context;

    walk->changed_at = changed_at;
    return take_entry(walk, entry, err);
}

static int take_scope(struct walk *walk, struct err *err)
{
    const struct look_source *source = walk->source;
    struct look *look = walk->look;
    int rc = os_scope_ask(source->watcher, source->known, walk->rule->deadline, &look->scope, err);

    if (rc != ERR_NONE)
        return rc;
    look->stamp = look->scope.stamp;
    look->fingerprint = look->scope.rest.fingerprint;
    look->files = look->scope.rest.files;
    look->disk_bytes = look->scope.rest.disk_bytes;
    return os_scope_walk(source->top, &look->scope.paths, take_change, walk, err);
}

static int take_all(struct walk *walk, struct err *err)
{
    const struct look_source *source = walk->source;

    /* After a failure the look is not followed, and a second one walks the folder again. */
    if (source->may_gain_scope && walk->rule->first == NULL)
        (void)os_scope_ask(source->watcher, SCOPE_NOW, walk->rule->deadline, &walk->look->scope,
                           NULL);
    return os_folder_walk(source->top, 0, take_entry, walk, err);
}

int os_look_take(struct look *look, const struct look_source *source, const struct look_rule *rule,
                 struct err *err)
{
    bool is_in_use = rule->staging != LOOK_STAGES_NOTHING;
    struct walk walk = {look, source, rule,
                        .cleans_pages = is_in_use && mono_is_zero(rule->deadline)};
    int rc;

    look_free(look);
    look->stamp = os_look_stamp();
    look->fingerprint = FINGERPRINT_EMPTY;
    if (os_fstat(source->top, &look->top) != 0)
        return err_errno(err, ERR_IO, errno, "read %s", source->path);
    look->has_plain_changes = has_changed_since(&look->top, rule->known);
    rc = source->has_scope ? take_scope(&walk, err) : take_all(&walk, err);
    if (rc == ERR_NONE && (look->names.failed || look->versions.failed || look->apart.failed))
        rc = err_errno(err, ERR_NOMEM, ENOMEM, "list the folder");
    look->instant = os_clock_now();
    hashes_sort(&look->names);
    hashes_sort(&look->versions);
    hashes_sort(&look->apart);
    return rc;
}

void look_free(struct look *look)
{
    for (size_t i = 0; i < look->count; i++)
        free(look->entries[i].path);
    free(look->entries);
    text_free(&look->scope.paths);
    hashes_free(&look->names);
    hashes_free(&look->versions);
    hashes_free(&look->apart);
    hashes_free(&look->finished);
    *look = (struct look){0};
}
