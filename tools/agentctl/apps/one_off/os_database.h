/* Copies a SQLite database that a program may be using, by SQLite's own locks and its backup API.
 * These functions block. */
#ifndef COVEY_AGENTCTL_MANAGE_OS_DATABASE_H
#define COVEY_AGENTCTL_MANAGE_OS_DATABASE_H

#include <stdbool.h>

#include "proto/base/err.h"

#define DATABASE_BUSY_S 30 /* the longest wait for a program's lock */

bool database_has_header(const char *path);
bool database_is_log(const char *path); /* it is the -wal, -shm or -journal of a database */

/* Writes the committed state of the database @path to the new file @to. Errors: ERR_BUSY,
 * ERR_CORRUPT, ERR_NOSPACE, ERR_IO. */
int database_snapshot(const char *path, const char *to, struct err *err);

/* Checks the scratch file @path, which messages call @name. Errors: ERR_CORRUPT, ERR_IO. */
int database_check(const char *path, const char *name, struct err *err);

/* Gives the database @path, which may be missing, the content of the scratch file @from, in one
 * transaction. Open connections then see that content. Errors: as database_snapshot. */
int database_replace(const char *path, const char *from, struct err *err);

#endif
