/* What a copy must know about a data directory of PostgreSQL in its folder. These functions block.
 *
 * After a power cut, PostgreSQL replays its log from the last checkpoint, and that rewrites each
 * page that has changed since. So a table may be read while it is written, as pg_basebackup does,
 * if all other files are from a later instant and no checkpoint has ended in between. */
#ifndef COVEY_DATA_COPY_INSTANT_OS_POSTGRES_H
#define COVEY_DATA_COPY_INSTANT_OS_POSTGRES_H

#include <stdbool.h>
#include <stdint.h>

/* Whether the file @path of the folder @top is in a data directory. */
bool os_postgres_owns(const char *top, const char *path);

/* Whether it belongs to a table or an index there, and the log has each of its changes. Then sets
 * *@checkpoint to the stamp (os_look.h) at which the last checkpoint has ended, or a later one. */
bool os_postgres_logs_table(const char *top, const char *path, int64_t *checkpoint);

#endif
