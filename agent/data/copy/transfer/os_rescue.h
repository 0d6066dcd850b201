/* Checks a data folder that has arrived from a failed disk. */
#ifndef COVEY_DATA_COPY_TRANSFER_OS_RESCUE_H
#define COVEY_DATA_COPY_TRANSFER_OS_RESCUE_H

#include <stdint.h>

#include "proto/base/err.h"

/* The directory @files has what was read from @source, the path in the request. Each SQLite file
 * must pass its integrity check. If this node has a copy of that instance, its databases must still
 * be databases, and a file with the same size and time must have the same content. @files stays as
 * it is, and @work_dir needs room for the largest database. Files that were there before @since, in
 * Unix seconds, did not come from that disk. Blocks. Errors: ERR_CORRUPT, ERR_NOSPACE, ERR_IO,
 * ERR_TIMEOUT, ERR_LIMIT, ERR_NOMEM. */
int os_rescue_check(const char *state_dir, const char *source, const char *files,
                    const char *work_dir, int64_t since, struct err *err);

#endif
