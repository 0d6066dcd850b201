/* Lets SQLite write a new database over an old file. SQLite sees an empty file, and the pages that
 * the old one has already are not written again. */
#ifndef COVEY_DATA_COPY_INSTANT_OS_OVERWRITE_H
#define COVEY_DATA_COPY_INSTANT_OS_OVERWRITE_H

#include <sqlite3.h>

struct overwrite {
    sqlite3_io_methods methods; /* the first member, so that each method finds the others */
    const sqlite3_io_methods *real;
    sqlite3_file *file;
    sqlite3_int64 size; /* that SQLite sees */
    sqlite3 *db;
};

/* Opens or creates @path as @overwrite->db, without a journal. Only a backup may write to it. Both
 * return SQLite's result. Call the second after a failure too. */
int os_overwrite_open(struct overwrite *overwrite, const char *path);
int os_overwrite_close(struct overwrite *overwrite);

#endif
