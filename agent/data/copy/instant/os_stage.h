/* The stage is a private directory, usually in memory. It holds the files of a look that their
 * program may write again, as they were at one instant, and rsync sends them from there. These
 * functions block.
 *
 *   DIR/inodes/   the contents, so that a file keeps its copy when it is renamed
 *   DIR/tree/     hard links to those, under their paths */
#ifndef COVEY_DATA_COPY_INSTANT_OS_STAGE_H
#define COVEY_DATA_COPY_INSTANT_OS_STAGE_H

#include "agent/data/copy/instant/os_look.h"
#include "proto/base/mono.h"

#define STAGE_TREE "tree"

struct stage {
    const char *dir;   /* it is created if need be, and only root may enter its parent */
    uint64_t budget;   /* bytes that the files may take */
    uint64_t bytes;    /* that they have taken */
    int inodes;        /* starts as -1 */
    const char *bases; /* see os_bases.h; NULL: it keeps none */
};

struct stage_refresh {
    const struct look_entry *differs; /* from the last refresh, or from the look; NULL: none does */
    bool was_written;                 /* a file, while it was read */
    bool was_replaced;                /* or removed, so the look is outdated */
};

/* Makes the stage equal to the staged files of @look, and notes their present status there. Errors:
 * ERR_TIMEOUT (at @deadline), ERR_NOSPACE, ERR_IO. */
int os_stage_refresh(struct stage *stage, struct look *look, const struct look_source *source,
                     mono_t deadline, struct stage_refresh *refresh, struct err *err);

/* Opens the staged content of @entry for reading. Returns -1 if it has none. */
int os_stage_open(const struct stage *stage, const struct look_entry *entry);

/* Makes the tree. SQLite applies the logs of each database, and takes the snapshots. With
 * @has_directories, the tree gets all directories of @look. Errors: ERR_NOSPACE, ERR_IO, and those
 * of os_sqlite_snapshot. */
int os_stage_build(struct stage *stage, struct look *look, const struct look_source *source,
                   bool has_directories, struct err *err);

void os_stage_clear(struct stage *stage); /* it can be used again */

/* Whether a program is changing the SQLite file @entry under its exclusive lock. */
bool os_stage_is_in_commit(const struct look_source *source, const struct look_entry *entry);

#endif
