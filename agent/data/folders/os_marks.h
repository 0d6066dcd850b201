/* The marks of pairs on the disk: STATE/data/marks/INSTANCE. Every call blocks.
 *
 * The file holds the mark twice, in separate blocks, and is overwritten in place. So a full disk
 * cannot stop a failover, and a power cut damages at most one of the two. */
#ifndef COVEY_FOLDERS_OS_MARKS_H
#define COVEY_FOLDERS_OS_MARKS_H

#include "agent/core/machine/pair_mark.h"
#include "proto/base/err.h"

/* Reads the mark, and syncs it, since a killed agent may not have. Its role is PAIR_ROLE_NONE if
 * there is no file, and PAIR_ROLE_DAMAGED if it cannot be read. */
struct pair_mark os_marks_load(const char *state_dir, const char *instance);

/* Stores @mark durably; PAIR_ROLE_NONE removes it. After an error, the disk holds the old mark or
 * the new one. Errors: ERR_IO, ERR_NOSPACE, ERR_LIMIT. */
int os_marks_save(const char *state_dir, const char *instance, const struct pair_mark *mark,
                  struct err *err);

#endif
