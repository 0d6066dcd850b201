/* A look is one walk over a folder that is to be sent, or over its scope (os_scope.h). From the
 * status of the files alone, it tells what has changed since the receiver's copy, and which files
 * must be staged because their program may write them again. These functions block.
 *
 * A *stamp* is a time in nanoseconds by the clock from which the kernel takes the times of files.
 * No program can set the time of a file's last change of status, so a file has changed since a
 * stamp exactly if that time is not earlier. */
#ifndef COVEY_DATA_COPY_INSTANT_OS_LOOK_H
#define COVEY_DATA_COPY_INSTANT_OS_LOOK_H

#include "agent/data/copy/instant/hashes.h"
#include "agent/data/copy/instant/os_scope.h"
#include "agent/data/copy/os_tree.h"
#include "agent/supervisor/overlay/os_layer.h"
#include "proto/base/mono.h"

#define LOOK_RECENT_MS 10000 /* a file that has not changed for so long is not being written */
#define LOOK_LARGE_BYTES ((off_t)64 << 20)
#define LOOK_DATABASES_MAX 1000  /* staged for the first instant, with the other files */
#define LOOK_FILES_MAX 200       /* of those others; together they are not large either */
#define LOOK_PAUSE_PATHS_MAX 500 /* a look at more paths is avoided in a pause */
#define LOOK_LOGS 2

extern const char *const look_log_suffixes[LOOK_LOGS]; /* "-wal" and "-journal" */

struct look_source {
    const char *path;
    int top; /* the same directory */
    struct layer_caches caches;
    bool is_copy;    /* its files are shared with other copies */
    bool has_layers; /* it is a data folder, so a directory in it may be under an overlay */
    bool has_scope;  /* the receiver has all that has not changed since .known */
    int watcher;     /* which tells that scope */
    uint64_t known;
    bool may_gain_scope; /* the receiver takes one for what changes during the transfer */
};

enum look_staging {
    LOOK_STAGES_NOTHING,   /* no program uses the folder */
    LOOK_STAGES_DATABASES, /* nobody can pause its programs, and no instant is promised */
    LOOK_STAGES_ALL,
};

enum look_snapshots {                       /* the databases that go through SQLite's backup API */
                      LOOK_SNAPSHOTS_LARGE, /* large ones in WAL mode, which would need too long a
                                               pause */
                      LOOK_SNAPSHOTS_WAL,
                      LOOK_SNAPSHOTS_ALL, /* writers wait for the snapshot of a database without WAL
                                           */
};

struct look_rule {
    uint64_t known; /* the receiver has each file that has not changed since this stamp; 0: none */
    uint64_t twin;  /* likewise the other side of a current copy, from which it takes new files */
    enum look_staging staging;
    enum look_snapshots snapshots;
    bool cuts_holes; /* the receiver can add the hole at a file's end, so rsync need not read it */
    /* Whether an earlier copy had to stage that large file with the same size. Its program
     * then overwrites it, so rsync would read it in vain. May be NULL. */
    bool (*was_staged)(const void *context, const struct tree_entry *entry);
    const void *context;
    /* For the second instant: the look of the first. All that differs from it is staged. */
    const struct look *first;
    bool may_decline; /* rather than stage one of PostgreSQL, that look fails with ERR_CONFLICT */
    mono_t deadline;  /* MONO_ZERO: none */
};

enum look_role {
    LOOK_DIRECTORY,
    LOOK_PLAIN, /* rsync reads it from the folder, so it must not change meanwhile */
    LOOK_LARGE, /* likewise, but it is in use and may grow at its end */
    LOOK_STAGED,
    LOOK_DATABASE, /* a SQLite file that is staged together with its logs */
    LOOK_SNAPSHOT,
    LOOK_TABLE, /* of PostgreSQL, which a second instant leaves as it was read: see os_postgres.h */
};

struct look_entry {
    char *path;
    enum look_role role;
    struct stat stat;
    struct stat logs[LOOK_LOGS]; /* of a database; a mode of 0: there is none */
    bool is_recent;
    bool is_in_twin;            /* the other side of the current copy has it as it is */
    bool is_open;               /* for writing, at the last os_writers_check */
    bool may_be_cut;            /* see .cuts_holes */
    off_t cut_size;             /* of its staged file, if that lacks the hole at its end; else 0 */
    struct tree_digest content; /* of a large file, up to the size in .stat */
};

struct look {       /* starts as {0} */
    uint64_t stamp; /* when it began */
    mono_t instant; /* when the folder was as it says; building the stage may take long after */
    uint64_t fingerprint;
    uint64_t files, bytes, disk_bytes;
    bool has_plain_changes; /* more has changed than the staged files */
    bool twin_misleads;     /* a file has changed since that stamp, but may have kept its time */
    bool has_holes;         /* a file is sparse */
    bool lacks_snapshot;    /* SQLite has rejected a database */
    bool is_outdated;       /* names have changed before its files were staged: it is no instant */
    struct stat top;
    /* If the source has one, all that follows is only of its paths. Otherwise it has no paths. Its
     * stamp is 0 unless the watcher can tell what changes after this look. */
    struct scope scope;
    struct look_entry *entries; /* the directories, and the files that have changed */
    size_t count, capacity;
    struct hashes names;    /* of all entries: look_hash_name */
    struct hashes versions; /* of the directories and the plain files */
    struct hashes apart;    /* the paths of all other files */
    struct hashes finished; /* the paths of those that a second instant leaves as they are */
};

uint64_t os_look_stamp(void);
/* Of @name in the directory @dir, or with "" of @dir itself. False if its disk does not tell. */
bool os_look_is_born_before(int dir, const char *name, uint64_t stamp);
uint64_t look_hash_name(const char *path, mode_t mode);
bool look_is_same_version(const struct stat *a, const struct stat *b);

static inline bool look_is_staged(const struct look_entry *entry)
{
    return entry->role == LOOK_STAGED || entry->role == LOOK_DATABASE;
}

/* Such as LMDB's file, which has the size of its whole mapping. */
static inline bool look_is_mostly_holes(const struct stat *st)
{
    off_t data = (off_t)st->st_blocks * 512;

    return S_ISREG(st->st_mode) && st->st_size - data > LOOK_LARGE_BYTES && data < st->st_size / 2;
}

static inline bool look_is_followed(const struct look *look)
{
    return look->scope.stamp != 0;
}

/* Replaces @look, which the caller frees after an error too. Errors: ERR_LIMIT, ERR_NOMEM,
 * ERR_TIMEOUT, ERR_CONFLICT, and those of os_folder_walk and os_scope_ask. */
int os_look_take(struct look *look, const struct look_source *source, const struct look_rule *rule,
                 struct err *err);
void look_free(struct look *look); /* leaves {0} */

/* How a look judges one entry. */
uint64_t look_hash_version(const struct tree_entry *entry); /* as in .versions */
bool os_look_may_hide_change(const struct stat *st, uint64_t stamp);
bool os_look_leaves_out(const struct look_source *source, const struct tree_entry *entry);
bool os_look_is_companion(const struct tree_entry *entry);
bool os_look_is_database_with_log(const struct tree_entry *entry);

/* Makes the next write through a mapping of @fd change the times of that file. */
void os_look_clean_pages(int fd);
/* The same for the recent files that are not staged. A look with a deadline leaves that undone. */
void os_look_clean_recent(const struct look *look, const struct look_source *source);

#endif
