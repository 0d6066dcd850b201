#include "agent/data/copy/instant/os_review.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/data/copy/instant/os_postgres.h"
#include "agent/data/copy/os_fingerprint.h"
#include "agent/sys/os_file.h"
#include "proto/base/id.h"

/* ---- names, directories and plain files ---- */

static bool is_same_directory(const struct look *look, int top, const char *path,
                              const struct stat *before)
{
    struct stat now;

    return os_fstatat(top, path, &now, AT_SYMLINK_NOFOLLOW) == 0 && now.st_ino == before->st_ino &&
           fingerprint_nanoseconds(now.st_ctim) == fingerprint_nanoseconds(before->st_ctim) &&
           !os_look_may_hide_change(&now, look->stamp);
}

static bool has_same_namings(const struct look *look, const struct look_source *source,
                             mono_t deadline)
{
    struct scope now;
    int rc = os_scope_ask(source->watcher, SCOPE_NOW, deadline, &now, NULL);

    text_free(&now.paths);
    return rc == ERR_NONE && now.namings == look->scope.namings;
}

bool os_look_has_same_names(const struct look *look, const struct look_source *source,
                            mono_t deadline)
{
    if (look_is_followed(look))
        return has_same_namings(look, source, deadline);
    for (const struct look_entry *e = look->entries; e < look->entries + look->count; e++)
        if (e->role == LOOK_DIRECTORY && !is_same_directory(look, source->top, e->path, &e->stat))
            return false;
    return is_same_directory(look, source->top, ".", &look->top);
}

bool os_look_has_same_checkpoints(const struct look *look, const struct look_source *source,
                                  const struct look *first)
{
    int64_t checkpoint;

    for (const struct look_entry *e = look->entries; e < look->entries + look->count; e++)
        if (e->role == LOOK_TABLE && (!os_postgres_logs_table(source->path, e->path, &checkpoint) ||
                                      checkpoint >= (int64_t)first->stamp))
            return false;
    return true;
}

struct comparison {
    const struct look *look;
    const struct look_source *source;
    struct look_review *review;
    size_t unchanged;
};

static int compare_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    struct comparison *c = context;
    bool is_directory = S_ISDIR(entry->stat.st_mode);
    bool is_same = hashes_have(&c->look->versions, look_hash_version(entry));

    (void)err;
    if (os_look_leaves_out(c->source, entry) || os_look_is_companion(entry))
        return WALK_SKIP;
    if (!is_directory && hashes_have(&c->look->apart, hash64_string(entry->path)))
        return ERR_NONE;
    if (is_same && !is_directory)
        is_same = !os_look_may_hide_change(&entry->stat, c->look->stamp) &&
                  !os_look_is_database_with_log(entry);
    if (is_same) {
        c->unchanged++;
        return ERR_NONE;
    }
    c->review->holds = false;
    snprintf(c->review->changed, sizeof c->review->changed, "%.100s", entry->path);
    return ERR_NONE;
}

static int compare_change(void *context, const struct tree_entry *entry, uint64_t changed_at,
                          struct err *err)
{
    (void)changed_at;
    return compare_entry(context, entry, err);
}

/* A scope only grows. So if the rest has as many entries as before, none of them has changed. */
static int review_scope(struct comparison *c, struct err *err)
{
    const struct look_source *source = c->source;
    struct scope now;
    int rc = os_scope_ask(source->watcher, source->known, MONO_ZERO, &now, err);

    c->review->holds = now.rest.entries == c->look->scope.rest.entries;
    if (rc == ERR_NONE)
        rc = os_scope_walk(source->top, &now.paths, compare_change, c, err);
    text_free(&now.paths);
    return rc;
}

int os_look_review(const struct look *look, const struct look_source *source,
                   struct look_review *review, struct err *err)
{
    struct comparison c = {look, source, review, 0};
    int rc;

    *review = (struct look_review){.holds = true};
    rc = source->has_scope ? review_scope(&c, err)
                           : os_folder_walk(source->top, 0, compare_entry, &c, err);
    review->holds = review->holds && c.unchanged == look->versions.count;
    return rc;
}

/* ---- large files ---- */

/* Reads as many bytes as @entry had in the look. False: it is another file now, or shorter. */
static bool read_large(const struct look_source *source, const struct look_entry *entry,
                       struct tree_digest *content)
{
    int fd = os_tree_open(source->path, entry->path);
    struct stat now;
    bool is_read;

    if (fd < 0)
        return false;
    is_read = os_fstat(fd, &now) == 0 && now.st_ino == entry->stat.st_ino &&
              now.st_size >= entry->stat.st_size &&
              os_tree_hash_file(fd, entry->stat.st_size, content);
    close(fd);
    return is_read;
}

void os_look_read_large(struct look *look, const struct look_source *source)
{
    for (struct look_entry *e = look->entries; e < look->entries + look->count; e++)
        if (e->role == LOOK_LARGE)
            (void)read_large(source, e, &e->content); /* else the review finds another content */
}

static bool has_only_grown(const struct look_source *source, const struct look_entry *entry,
                           const struct stat *now)
{
    struct tree_digest content = {{0}};

    return now->st_size > entry->stat.st_size && read_large(source, entry, &content) &&
           memcmp(&content, &entry->content, sizeof content) == 0;
}

bool os_look_review_large(struct look *look, const struct look_source *source)
{
    bool are_whole = true;

    for (const struct look_entry *e = look->entries; e < look->entries + look->count; e++) {
        const struct tree_entry as_seen = {.path = e->path, .stat = e->stat};
        struct stat now;
        bool exists;

        if (e->role != LOOK_LARGE)
            continue;
        exists = os_tree_stat(source->path, e->path, &now);
        if (exists && look_is_same_version(&now, &e->stat) &&
            !os_look_may_hide_change(&now, look->stamp))
            hashes_add(&look->versions, look_hash_version(&as_seen));
        else if (exists && has_only_grown(source, e, &now))
            hashes_add(&look->finished, hash64_string(e->path));
        else
            are_whole = false;
    }
    hashes_sort(&look->versions);
    hashes_sort(&look->finished);
    return are_whole;
}
