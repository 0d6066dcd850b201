/* Streams archives through GNU tar. These functions block. */
#ifndef COVEY_AGENTCTL_MANAGE_OS_TAR_H
#define COVEY_AGENTCTL_MANAGE_OS_TAR_H

#include <stdbool.h>

#include "proto/base/err.h"

struct tar_unpacking {
    int input;          /* a tar archive, which may be compressed with gzip, xz or zstd */
    const char *folder; /* it is empty, so no symbolic link leads out of it */
    bool keeps_owners, keeps_modes;
};

/* Succeeds only for a whole archive. tar's first complaints go to standard error. Errors:
 * ERR_INVALID, ERR_IO, ERR_CONFLICT (os_scratch.h). */
int tar_unpack(const struct tar_unpacking *order, struct err *err);

struct tar_packing {
    const char *folder;
    /* A file with paths below .folder, each ended by a zero. In the archive, a path lacks its first
     * name and a "/." at its end. */
    const char *list;
    int output;
    /* Called when tar has read all files. Only if it agrees does the archive get its end. */
    int (*confirm)(void *context, struct err *err);
    void *context;
};

/* Errors: ERR_IO, ERR_CONFLICT (os_scratch.h), and those of .confirm. */
int tar_pack(const struct tar_packing *order, struct err *err);

#endif
