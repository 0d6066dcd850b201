/* Copies a SQLite file between two commits, and without a lock, because a writer that has no busy
 * timeout fails on any lock. It reads the file, and then checks that nobody has written meanwhile.
 * The offsets and locks are those of SQLite's "Database File Format" and its os_unix.c. */
#ifndef COVEY_DATA_COPY_TRANSFER_OS_AT_REST_H
#define COVEY_DATA_COPY_TRANSFER_OS_AT_REST_H

#include "agent/sys/os_folder.h"

#define AT_REST_WAIT_MS 5000 /* for a pause between commits that is long enough */

enum at_rest_result {
    AT_REST_COPIED,
    /* It has a write-ahead log, whose readers block no writer. Or nobody commits, but it stays
     * locked or has a journal to roll back. */
    AT_REST_NEEDS_SQLITE,
    AT_REST_NEVER,  /* commits follow each other too closely */
    AT_REST_FAILED, /* errno says why */
};

/* Creates the file @target. Sets *@status to that of the version that was copied. Blocks. */
enum at_rest_result os_at_rest_copy(const struct tree_entry *entry, const char *target,
                                    struct stat *status);

#endif
