/* The current copies on this node. These functions block.
 *
 *   STATE/data/current/INSTANCE/a, b   its two sides, with plain symbolic links and numeric owners
 *                              /info   which side is whole, and what it is a copy of
 *
 * A transfer patches the other side, syncs it, and then replaces "info". So one side is whole
 * whenever the power fails. If the side that "info" names is gone, it has become the data folder.
 */
#ifndef COVEY_DATA_COPY_OS_CURRENT_H
#define COVEY_DATA_COPY_OS_CURRENT_H

#include <limits.h>

#include "agent/data/copy/request.h"

#define CURRENT_SIDES 2

struct current_side {
    /* By the sender's clock, in nanoseconds: the side has each file that has not changed since.
     * 0: only sizes and times tell what it has. */
    uint64_t stamp;
    uint64_t bytes; /* on the sender's disk */
};

struct current_info {
    struct value_current copy; /* .folder 0: there is no info */
    uint64_t files;
    unsigned whole; /* the index of that side */
    struct current_side sides[CURRENT_SIDES];
};

struct current_dir { /* locked against transfers */
    char path[PATH_MAX];
    int lock;
    struct current_info info;
};

/* Creates the directory of @instance if need be, locks it and reads its info. Call
 * os_current_close after a failure too. Errors: ERR_BUSY, ERR_IO. */
int os_current_open(const char *state_dir, const char *instance, struct current_dir *dir,
                    struct err *err);
void os_current_close(struct current_dir *dir);

bool os_current_has_whole(const struct current_dir *dir);
int os_current_side(const struct current_dir *dir, unsigned side, char path[PATH_MAX],
                    struct err *err);
/* The path of the whole side. Errors: ERR_NOTFOUND. */
int os_current_whole(const struct current_dir *dir, char path[PATH_MAX], struct err *err);

/* Syncs the sides, and then stores @info durably. Errors: ERR_IO, ERR_NOSPACE. */
int os_current_commit(const struct current_dir *dir, const struct current_info *info,
                      struct err *err);

/* Removes the copy, or with @keeps_info only its sides. os_current_purge frees their space. */
int os_current_remove(const struct current_dir *dir, bool keeps_info, struct err *err);

/* Makes the data folder @folder the whole side, as @copy. Nothing may run on that folder, and
 * the time of @copy is by the clock of its origin. */
int os_current_adopt(const struct current_dir *dir, const char *folder,
                     const struct value_current *copy, struct err *err);

struct current_entry {
    char instance[DATA_INSTANCE_MAX];
    struct value_current copy;
};

/* Lists the current copies, without a lock. The caller frees *@list. Errors: ERR_NOMEM. */
int os_current_list(const char *state_dir, struct current_entry **list, size_t *count,
                    struct err *err);

/* Removes the sides that no info names, and the bases (os_bases.h) of folders that have left.
 * Best effort. */
void os_current_sweep(const char *state_dir);

/* Deletes the files of all removed sides. It needs no lock. Best effort. */
void os_current_purge(const char *state_dir);
bool os_current_needs_purge(const char *state_dir);

#endif
