/* Making, walking, measuring and removing folders. These functions block. */
#ifndef COVEY_SYS_OS_FOLDER_H
#define COVEY_SYS_OS_FOLDER_H

#include <glob.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

#include "proto/base/err.h"

#define WALK_DEPTH_MAX 200 /* directories inside each other */

/* Makes the missing folders above @path with @mode. With @durable, each new one is on the disk when
 * this returns. Errors: ERR_LIMIT, ERR_IO, ERR_NOSPACE. */
int os_folder_make_parents(const char *path, mode_t mode, bool durable, struct err *err);

/* Makes @path with @mode and its missing parents with @parent_mode. It may exist. Errors: as
 * os_folder_make_parents. */
int os_folder_make(const char *path, mode_t mode, mode_t parent_mode, struct err *err);

struct tree_entry {
    int dir; /* the open directory that holds it */
    const char *name;
    const char *path; /* relative to the top */
    struct stat stat;
};

/* Flags of a walk. */
#define WALK_ONE_DEVICE 1U /* a mount point is visited, but not entered */
#define WALK_LENIENT 2U    /* what cannot be read or is too deep is left out */

/* A visitor returns ERR_NONE, an error or one of these. */
#define WALK_SKIP (-1) /* do not enter this directory */
#define WALK_STOP (-2) /* end the walk without an error */

typedef int tree_visitor(void *context, const struct tree_entry *entry, struct err *err);

/* Visits everything below the open directory @top in constant memory, a directory before its
 * contents and otherwise in no particular order. It follows no symbolic link, even if another
 * process is changing the tree; what vanishes is left out. Errors: ERR_LIMIT (too deep), ERR_IO,
 * and the visitor's. */
int os_folder_walk(int top, unsigned flags, tree_visitor *visit, void *context, struct err *err);

/* As os_folder_walk, below @path. A @path that is a link or a file has nothing below it. */
int os_folder_walk_path(const char *path, unsigned flags, tree_visitor *visit, void *context,
                        struct err *err);

/* Errors: ERR_EXISTS (it has an entry), and those of the walks above. */
int os_folder_check_empty(int top);
int os_folder_check_empty_path(const char *path);

/* Bytes on the disk of what lies in @path, links not followed and other file systems left out; at
 * most @files_max entries are looked at. What cannot be read counts nothing. */
uint64_t os_folder_bytes(const char *path, size_t files_max);

/* Gives @path and everything in it on its file system to @uid and @gid, except the entry @except
 * (relative; may be NULL) with its contents. @path comes last, so its owner shows that the work is
 * complete. Files that go from one id block to another keep their place in it (id_block.h). Errors:
 * ERR_IO, ERR_LIMIT. */
int os_folder_give(const char *path, uid_t uid, gid_t gid, const char *except, struct err *err);

/* Removes @path and everything in it on its file system, if it exists; read-only folders too.
 * Errors: ERR_IO, ERR_TIMEOUT. */
int os_folder_remove(const char *path, struct err *err);

/* Finds what matches @pattern below @dir, sorted; @flags are glob's. The caller calls globfree,
 * after a failure too. Errors: ERR_NOMEM. */
int os_folder_glob(const char *dir, const char *pattern, int flags, glob_t *found, struct err *err);

/* Locks the folder @path against other callers until *@lock is closed. That is -1 after an error:
 * ERR_BUSY, ERR_DENIED, ERR_NOTFOUND, ERR_IO. */
int os_folder_lock(const char *path, int *lock, struct err *err);

/* Syncs the file system that holds @path. Errors: ERR_IO, ERR_NOSPACE. */
int os_folder_sync(const char *path, struct err *err);

/* The size of the file system that holds @path, and how much of it Covey may still fill. It leaves
 * 5 % or 512 MiB free, whichever is less, and 5 % of the inodes. Errors: ERR_IO. */
int os_folder_space(const char *path, uint64_t *size, uint64_t *usable, struct err *err);

#endif
