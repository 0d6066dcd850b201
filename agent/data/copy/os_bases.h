/* A stage that is too large for the memory is on the card. Its large files stay there as *bases*,
 * so that the next round of the current copy writes only the blocks that differ. Nothing trusts the
 * content of a base, and it may be removed at any time. These functions block, and are best effort.
 *
 *   STATE/data/snapshots/INSTANCE/current/bases/PATH   the last staged content of that file */
#ifndef COVEY_DATA_COPY_OS_BASES_H
#define COVEY_DATA_COPY_OS_BASES_H

#include <stdbool.h>
#include <sys/stat.h>

#define BASES_FOLDER "bases"

/* Gives the base of the file @path, whose status is @st, the further name @name in @dir, and
 * creates it if need be. False: @bases is NULL, the file is small, @name exists, or the
 * base is in use. */
bool os_bases_link(const char *bases, const char *path, const struct stat *st, int dir,
                   const char *name);

/* Whether the file @path in the folder of @instance has a base of @size bytes. */
bool os_bases_have(const char *state_dir, const char *instance, const char *path, off_t size);

/* Removes the bases of the files that the folder of @instance no longer has. */
void os_bases_prune(const char *state_dir, const char *instance);
void os_bases_sweep(const char *state_dir); /* the same for all instances */

#endif
