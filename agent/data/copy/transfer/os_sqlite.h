/* Consistent snapshots of SQLite files that a program is using, and checks of their copies. */
#ifndef COVEY_DATA_COPY_TRANSFER_OS_SQLITE_H
#define COVEY_DATA_COPY_TRANSFER_OS_SQLITE_H

#include "agent/sys/os_folder.h"

#define SNAPSHOT_BUSY_S 30      /* the longest wait for a program's lock */
#define SNAPSHOT_TIMEOUT_S 900  /* for one file */
#define SNAPSHOT_MEMORY_MIB 256 /* for the snapshots of one folder; more go to the card */

bool os_sqlite_starts_with_header(const struct tree_entry *entry);
bool os_sqlite_has_pages(const struct tree_entry *entry);  /* by its size; it is not opened */
bool os_sqlite_has_header(const struct tree_entry *entry); /* both of those */
bool os_sqlite_has_log(const struct tree_entry *entry);    /* beside it, and not an empty one */

struct snapshot_limits {
    uint64_t budget; /* bytes that further snapshots may take */
    bool may_lock;   /* a database without WAL that is never at rest, so that its writers wait */
};

/* Writes a snapshot of such a file to @dir/PATH with its owner, permissions
 * and time, sets *@made, and takes its bytes from the budget. @dir must exist and belong to root
 * alone. SQLite runs in a child process, as the file's owner and chrooted to the file's directory.
 * A file that SQLite rejects gets no snapshot. Blocks. Errors: ERR_BUSY (it stays locked),
 * ERR_TIMEOUT (also if it is never at rest), ERR_NOSPACE, ERR_IO, ERR_LIMIT. */
int os_sqlite_snapshot(const struct tree_entry *entry, const char *dir,
                       struct snapshot_limits *limits, bool *made, struct err *err);

/* Runs SQLite's integrity check on @entry if it is a database, confined as a snapshot is. It may
 * roll back a journal, so use it on a scratch copy. A database that needs an extension passes if
 * its pages are intact. Blocks. Errors: ERR_CORRUPT, ERR_TIMEOUT, ERR_IO. */
int os_sqlite_check(const struct tree_entry *entry, struct err *err);

#endif
