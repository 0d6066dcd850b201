/* Consistent snapshots of SQLite files that a program is using, and checks of their copies. */
#ifndef COVEY_DATA_COPY_TRANSFER_OS_SQLITE_H
#define COVEY_DATA_COPY_TRANSFER_OS_SQLITE_H

#include "agent/sys/os_folder.h"

#define SNAPSHOT_BUSY_S 30     /* the longest wait for a program's lock */
#define SNAPSHOT_TIMEOUT_S 900 /* for one file */
#define SNAPSHOT_MEMORY_MIB 64 /* for the snapshots of one folder on a full card */

bool os_sqlite_starts_with_header(const struct tree_entry *entry);
bool os_sqlite_has_header(const struct tree_entry *entry); /* and has whole pages */

/* Writes a snapshot of such a file to @dir/PATH with its owner, permissions
 * and time, sets *@made, and takes its bytes from *@budget. @dir must exist and belong to root
 * alone. SQLite runs in a child process, as the file's owner and chrooted to the file's directory.
 * A file that only looks like a database gets no snapshot. Blocks. Errors: ERR_BUSY (it stays
 * locked), ERR_NOSPACE, ERR_TIMEOUT, ERR_IO, ERR_LIMIT. */
int os_sqlite_snapshot(const struct tree_entry *entry, const char *dir, uint64_t *budget,
                       bool *made, struct err *err);

/* Runs SQLite's integrity check on @entry if it is a database, confined as a snapshot is. It may
 * roll back a journal, so use it on a scratch copy. A database that needs an extension passes if
 * its pages are intact. Blocks. Errors: ERR_CORRUPT, ERR_TIMEOUT, ERR_IO. */
int os_sqlite_check(const struct tree_entry *entry, struct err *err);

#endif
