/* The copies and the staged directories on this node. These functions block.
 *
 *   STATE/data/copies/NAME/FOLDER/TIME/files     the files, with their numeric owners
 *                                     /info      kind, origin, size, checksum and release
 *                                     /stamp     when its sender began to look (os_look.h)
 *                                     /damaged   exists once a verification has failed
 *                                     /label     exists if the copy is a part of a restore point
 *                                /verified       the result of the folder's last test restore
 *   STATE/data/copies/NAME/FOLDER.short          exists while maxSize shortens the history
 *   STATE/data/staging/NAME/files                a complete staged directory
 *
 * For a workload on a disk, its data root stands in place of STATE (sys/os_data_root.h).
 *
 * A directory gets such a name only when it is complete and synced; until then it is called "part".
 * The target of each symbolic link in a copy starts with "/rsyncd-munged/", so that the next backup
 * cannot be led through it. The prefix is removed when the copy is sent. */
#ifndef COVEY_DATA_COPY_OS_COPIES_H
#define COVEY_DATA_COPY_OS_COPIES_H

#include <limits.h>
#include <stddef.h>

#include "agent/data/copy/os_tree.h"
#include "agent/data/copy/request.h"
#include "agent/data/copy/retention.h"

#define COPY_PROBLEM_MAX 256
/* This tag is part of the stored format. It begins a problem that leaves the rest of the copy
 * usable, and earlier releases show it as text. */
#define COPY_PARTIAL "(partly) "

struct copy_verdict { /* of a test restore */
    int64_t time;     /* Unix seconds; 0: there has been none */
    char id[COPY_TIME_TEXT];
    char problem[COPY_PROBLEM_MAX]; /* "": the copy restores */
};

struct copy_info {
    char name[INSTANCE_MAX];
    char folder[COPY_ID_TEXT];
    char id[COPY_TIME_TEXT];      /* TIME; it rises within one folder id, whatever the clock does */
    int64_t time;                 /* the same in Unix seconds */
    enum copy_kind kind;          /* COPY_FILES or COPY_DUMP */
    char from[NODE_NAME_MAX + 1]; /* the node that sent it */
    char release[COMMIT_TEXT];    /* the commit that had written the data; "": not known */
    uint64_t files;
    uint64_t bytes; /* on the disk, as if it shared no file with another copy */
    uint64_t added; /* of those, what it does not share with the copy before it */
    struct tree_digest digest;
    bool damaged;   /* as of its last verification, by the next backup or by a restore */
    bool is_newest; /* of its folder id */
};

/* Lists the copies of @name, or all if that is NULL: by name, then folder id, newest first. It
 * reads one small file for each. The caller frees *@list. Errors: ERR_NOMEM, ERR_IO. */
int os_copies_list(const char *state_dir, const char *name, struct copy_info **list, size_t *count,
                   struct err *err);

/* Reads the verdict of the folder id of @copy; all zero if there is none. */
struct copy_verdict os_copies_verdict(const char *state_dir, const struct copy_info *copy);
/* Whether @copy is a dump with the file .covey-verify, which asks for its verification at once. */
bool os_copies_asks_for_test(const char *state_dir, const struct copy_info *copy);

/* Whether the size limit has shortened the history of the folder id of @copy. */
bool os_copies_are_short(const char *state_dir, const struct copy_info *copy);

/* The label of a copy is a text of agentctl. False: @copy has none that fits. */
bool os_copies_read_label(const char *state_dir, const struct copy_info *copy, char *label,
                          size_t size);

/* @copy is its path below STATE. Errors: ERR_INVALID, ERR_IO, ERR_NOSPACE. */
int os_copies_set_label(const char *state_dir, const char *copy, const char *label,
                        struct err *err);

/* Removes one copy. Errors: ERR_NOTFOUND, ERR_BUSY (it is being read), ERR_INVALID, ERR_IO. */
int os_copies_remove(const char *state_dir, const char *name, const char *folder, const char *id,
                     struct err *err);

/* Where a staged directory is once its transfer has succeeded. The caller may rename it away.
 * Errors: ERR_INVALID, ERR_LIMIT. */
int os_staged_path(const char *state_dir, const char *name, char path[PATH_MAX], struct err *err);

/* Lets only root enter the directory @path, which is to become a data folder. Until its first start
 * its files have the sender's user ids, which may be another workload's here. Errors: ERR_IO. */
int os_staged_close(const char *path, struct err *err);

/* Removes what is staged as @name, complete or not. Errors: ERR_BUSY (a transfer is writing it),
 * ERR_INVALID, ERR_IO. */
int os_staged_remove(const char *state_dir, const char *name, struct err *err);

/* The same, but it only frees @name. Unless @renamed is then "", the files are still staged under
 * that name, which nothing else uses. */
int os_staged_discard(const char *state_dir, const char *name, char renamed[INSTANCE_MAX],
                      struct err *err);

/* ---- for agent-data ---- */

#define COPY_PART "part"
#define COPY_RECYCLED COPY_PART "-recycled" /* beside the copies: transfer/os_recycle.h */
#define RESTORE_SUFFIX ".restore" /* after an instance's name: the process of backup.restore */
#define VERIFY_SUFFIX ".verify"   /* likewise: the scratch folder of a test restore */
#define VERIFY_STAGED "verify_"   /* before a name: where a test restore stages its copy */
#define RESTORE_DUMP "dump"       /* in its folder: BACKUP_DIR */
#define RESTORE_HOME "home"       /* in its folder: HOME */

/* Creates STATE/data/@area/@name[/@folder] and locks it, until *@lock is closed. @name and
 * @folder may be NULL. It waits a while for the lock. Errors: ERR_BUSY, ERR_IO. */
int os_copies_lock(const char *state_dir, const char *area, const char *name, const char *folder,
                   char path[PATH_MAX], int *lock, struct err *err);

/* Lists the copies in the directory of one folder id, newest first. */
int os_copies_in(const char *dir, struct copy_info **list, size_t *count, struct err *err);

/* Describes the directory @copy by its name and its info. False: it is not named like a copy. */
bool os_copies_describe(const char *copy, struct copy_info *info);
bool os_copies_parse_id(const char *id, int64_t *time);

/* The stamp of the copy @id in @dir, or 0; and that of @dir/part. Errors: ERR_IO, ERR_NOSPACE. */
uint64_t os_copies_read_stamp(const char *dir, const char *id);
int os_copies_write_stamp(const char *dir, uint64_t stamp, struct err *err);

/* Completes @dir/part: writes @info, syncs, and gives it the name info->id, which is set from
 * info->time. Errors: ERR_IO, ERR_NOSPACE. */
int os_copies_commit(const char *dir, struct copy_info *info, struct err *err);

/* Reads the whole copy at @path. Errors: ERR_CORRUPT, and it is then marked as damaged. */
int os_copies_verify(const char *path, struct err *err);

struct copy_salvage {
    /* May take files out of the directory @files of a copy that has lost its name. May be NULL. */
    void (*take)(void *context, const char *files);
    void *context;
};

/* Removes the copies in @dir that retention.h does not keep. */
int os_copies_prune(const char *dir, const struct retention *retention, struct copy_salvage salvage,
                    struct err *err);

/* Stores the @verdict of the folder id @folder of @name. Errors: ERR_IO, ERR_NOSPACE. */
int os_copies_set_verdict(const char *state_dir, const char *name, const char *folder,
                          const struct copy_verdict *verdict, struct err *err);

/* Removes what interrupted transfers have left anywhere below STATE/data. Best effort. */
void os_copies_sweep(const char *state_dir);

#endif
