/* What the sender of a current copy knows about the changes of its folder, from the status of the
 * files alone. These functions block. */
#ifndef COVEY_DATA_COPY_TRANSFER_OS_CHANGES_H
#define COVEY_DATA_COPY_TRANSFER_OS_CHANGES_H

#include "agent/data/copy/transfer/os_relay.h"
#include "agent/overlay/os_layer.h"

struct changes {
    uint64_t known; /* the stamp of the receiver's side (os_current.h) */
    uint64_t stamp; /* the one that it gets: when the plan began */
    uint64_t twin;  /* the stamp of the other side, from which it copies the files that it lacks */
    bool twin_misleads; /* a file has changed since then, and may have kept its size and time */
    bool has_others;    /* more has changed than SQLite files and their logs */
    uint64_t fingerprint;
    uint64_t pass_stamp; /* when the last walk began */
    uint64_t names;      /* a digest of the paths and inodes that it found */
    unsigned passes;
};

void os_changes_begin(struct changes *changes, int top); /* before the walk of the plan */

/* Takes an entry of that walk, and names it to the receiver if it has changed. Sets *@is_changed.
 */
int os_changes_add(struct changes *changes, const struct tree_entry *entry, struct relay *relay,
                   bool *is_changed, struct err *err);

/* After a pass of rsync over the folder @top of a running program. Sets *@needs_pass if that may
 * have read half a change. @databases had snapshots; each path ends with a zero. Errors: ERR_BUSY
 * (a database without one was written), and those of os_folder_walk. */
int os_changes_review(struct changes *changes, int top, const struct layer_caches *caches,
                      const struct text *databases, bool *needs_pass, struct err *err);

#endif
