/* The folder in which backup.restore runs, STATE/instances/INSTANCE.restore. It holds the dump and
 * the new data folder. These functions block. */
#ifndef COVEY_DATA_COPY_TRANSFER_OS_RESTORE_H
#define COVEY_DATA_COPY_TRANSFER_OS_RESTORE_H

#include <stdbool.h>

#include "proto/base/err.h"

/* Moves what is staged as @name into a fresh folder: a dump to RESTORE_DUMP, else to RESTORE_HOME.
 * A test restore takes VERIFY_STAGED, and has STATE/instances/NAME.verify. Errors: ERR_IO. */
int os_restore_begin(const char *state_dir, const char *name, bool is_test, bool is_dump,
                     struct err *err);

/* Removes the folder. If the command has @succeeded, its HOME is synced and staged as @instance
 * first. None of the command's processes may be left. Errors: ERR_IO, ERR_INVALID (it has
 * written nothing). */
int os_restore_end(const char *state_dir, const char *instance, bool succeeded, struct err *err);

/* The same two for a dataFormat.prepare that succeeds. Its HOME is kept beside the staged directory
 * until os_restore_begin takes it, or os_staged_remove removes it. Errors: ERR_IO. */
int os_prepare_begin(const char *state_dir, const char *instance, struct err *err);
int os_prepare_end(const char *state_dir, const char *instance, struct err *err);

/* Removes what dataFormat.export has written for @instance. Errors: ERR_INVALID, ERR_IO. */
int os_export_remove(const char *state_dir, const char *instance, struct err *err);

/* Checks the SQLite files of a test restore. With @needs_home, backup.restore must have written a
 * file. Errors: ERR_CORRUPT, and those of os_sqlite_check. */
int os_verify_check(const char *state_dir, const char *name, bool needs_home, struct err *err);

/* Removes the folders and what is staged. */
void os_verify_end(const char *state_dir, const char *name);

#endif
