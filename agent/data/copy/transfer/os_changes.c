#include "agent/data/copy/transfer/os_changes.h"

#include <string.h>
#include <time.h>
#include <unistd.h>

#include "agent/data/copy/os_fingerprint.h"
#include "agent/data/copy/transfer/os_sqlite.h"

/* A log grows all the time, and any beginning of it is consistent. Files that are created, replaced
 * or removed may belong together, as those of Redis do, so they get more passes. */
#define PASSES_FOR_CONTENTS 2
#define PASSES_FOR_NAMES 6

static const char *const logs[] = {"-wal", "-shm", "-journal"};

/* The kernel takes the times of files from this clock. */
static uint64_t read_stamp(void)
{
    struct timespec now = {0};

    (void)clock_gettime(CLOCK_REALTIME_COARSE, &now);
    return now.tv_sec > 0 ? (uint64_t)fingerprint_nanoseconds(now) : 0;
}

static bool has_new_status(const struct stat *st, uint64_t stamp)
{
    return fingerprint_nanoseconds(st->st_ctim) >= (int64_t)stamp;
}

static bool has_changed_since(const struct tree_entry *entry, uint64_t stamp)
{
    return S_ISREG(entry->stat.st_mode) && !fingerprint_ignores(entry) &&
           has_new_status(&entry->stat, stamp);
}

/* The length of the suffix by which @name would be a log of a SQLite file, or 0. */
static size_t measure_log_suffix(const char *name)
{
    for (size_t i = 0; i < sizeof logs / sizeof logs[0]; i++)
        if (text_ends_with(name, logs[i]))
            return strlen(logs[i]);
    return 0;
}

static uint64_t digest_name(const struct tree_entry *entry)
{
    return measure_log_suffix(entry->name) == 0
               ? hash64_mix(hash64_string(entry->path), (uint64_t)entry->stat.st_ino)
               : 0;
}

/* Whether @entry, without a suffix of that length, names a SQLite file. */
static bool is_of_database(const struct tree_entry *entry, size_t suffix)
{
    char name[NAME_MAX + 1] = "";
    struct tree_entry database = {.dir = entry->dir, .name = name, .path = entry->path};

    memcpy(name, entry->name, strnlen(entry->name, NAME_MAX) - suffix);
    return os_fstatat(entry->dir, name, &database.stat, AT_SYMLINK_NOFOLLOW) == 0 &&
           os_sqlite_has_header(&database);
}

/* ---- the plan ---- */

void os_changes_begin(struct changes *changes, int top)
{
    uint64_t now = read_stamp();
    struct stat st;

    /* After the clock was set back, a changed file may be older than the stamp. */
    *changes = (struct changes){.known = changes->known <= now ? changes->known : 0,
                                .stamp = now,
                                .twin = changes->twin,
                                .fingerprint = FINGERPRINT_EMPTY,
                                .pass_stamp = now};
    changes->has_others = os_fstat(top, &st) != 0 || has_new_status(&st, changes->known);
}

/* A write through a mapping changes the times of a file only if its page was clean. The kernel
 * would write these pages within 30 s anyway. */
static void clean_pages(const struct tree_entry *entry)
{
    int fd = openat(entry->dir, entry->name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);

    if (fd < 0)
        return;
    (void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE);
    close(fd);
}

int os_changes_add(struct changes *changes, const struct tree_entry *entry, struct relay *relay,
                   bool *is_changed, struct err *err)
{
    changes->fingerprint = fingerprint_add(changes->fingerprint, entry);
    changes->names += digest_name(entry);
    if (has_changed_since(entry, changes->twin) &&
        fingerprint_nanoseconds(entry->stat.st_mtim) < (int64_t)changes->twin)
        changes->twin_misleads = true;
    if (!changes->has_others && has_new_status(&entry->stat, changes->known))
        changes->has_others = !S_ISREG(entry->stat.st_mode) ||
                              !is_of_database(entry, measure_log_suffix(entry->name));
    *is_changed = has_changed_since(entry, changes->known);
    if (!*is_changed)
        return ERR_NONE;
    clean_pages(entry);
    return changes->known != 0 ? relay_send(relay, RELAY_CHANGED, entry->path, err) : ERR_NONE;
}

/* ---- after a pass ---- */

struct review {
    const struct changes *changes;
    const struct layer_caches *caches;
    const struct text *databases;
    uint64_t names;
    bool has_new_contents;
};

static bool has_snapshot(const struct text *databases, const char *path, size_t length)
{
    for (size_t at = 0; at < databases->size; at += strlen(databases->data + at) + 1)
        if (strncmp(databases->data + at, path, length) == 0 && databases->data[at + length] == 0)
            return true;
    return false;
}

static int review_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    struct review *review = context;
    size_t suffix = measure_log_suffix(entry->name);

    if (os_layer_is_cache(review->caches, entry->path) || os_layer_is_whiteout(&entry->stat))
        return WALK_SKIP;
    review->names += digest_name(entry);
    if (!has_changed_since(entry, review->changes->pass_stamp) ||
        has_snapshot(review->databases, entry->path, strlen(entry->path) - suffix))
        return ERR_NONE;
    if (is_of_database(entry, suffix))
        return err_set(err, ERR_BUSY, "%.100s was written while it was copied", entry->path);
    review->has_new_contents = true;
    return ERR_NONE;
}

int os_changes_review(struct changes *changes, int top, const struct layer_caches *caches,
                      const struct text *databases, bool *needs_pass, struct err *err)
{
    struct review review = {.changes = changes, .caches = caches, .databases = databases};
    uint64_t now = read_stamp();
    int rc = os_folder_walk(top, 0, review_entry, &review, err);

    changes->passes++;
    *needs_pass = (review.has_new_contents && changes->passes < PASSES_FOR_CONTENTS) ||
                  (review.names != changes->names && changes->passes < PASSES_FOR_NAMES);
    changes->names = review.names;
    changes->pass_stamp = now;
    return rc;
}
