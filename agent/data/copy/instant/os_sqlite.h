/* What copies need of SQLite. It runs in a child process, as the owner of the file and chrooted to
 * its directory. These functions block. */
#ifndef COVEY_DATA_COPY_INSTANT_OS_SQLITE_H
#define COVEY_DATA_COPY_INSTANT_OS_SQLITE_H

#include "agent/sys/os_folder.h"

#define SNAPSHOT_BUSY_S 30     /* the longest wait for a program's lock */
#define SNAPSHOT_TIMEOUT_S 900 /* for one file */

bool os_sqlite_starts_with_header(const struct tree_entry *entry);
bool os_sqlite_has_pages(const struct tree_entry *entry);  /* by its size; it is not opened */
bool os_sqlite_has_header(const struct tree_entry *entry); /* both of those */
bool os_sqlite_has_log(const struct tree_entry *entry);    /* beside it, and not an empty one */

/* Whether another process has the lock under which SQLite changes the file itself. */
bool os_sqlite_is_locked(const struct tree_entry *entry);

/* Writes a snapshot of a database that a program is using to @dir/PATH, with its owner, permissions
 * and time. Sets *@made, and takes its bytes from *@budget. @dir must exist and belong to root
 * alone. @bases may be NULL (os_bases.h). Without WAL, the program's writers wait meanwhile. A file
 * that SQLite rejects gets no snapshot. Errors: ERR_BUSY (it stays locked), ERR_TIMEOUT,
 * ERR_NOSPACE, ERR_IO, ERR_LIMIT. */
int os_sqlite_snapshot(const struct tree_entry *entry, const char *dir, const char *bases,
                       uint64_t *budget, bool *made, struct err *err);

/* Applies the logs of a copy that nobody else uses. Sets *@is_applied if the file is then whole
 * without them. Errors: ERR_TIMEOUT, ERR_IO. */
int os_sqlite_recover(const struct tree_entry *entry, bool *is_applied, struct err *err);

/* Runs SQLite's integrity check on @entry if it is a database, confined as a snapshot is. It may
 * roll back a journal, so use it on a scratch copy. A database that needs an extension passes if
 * its pages are intact. Blocks. Errors: ERR_CORRUPT, ERR_TIMEOUT, ERR_IO. */
int os_sqlite_check(const struct tree_entry *entry, struct err *err);

#endif
