/* Reads the archive of a layer with libarchive. It may be compressed with gzip or zstd. These
 * functions block. The program must keep the locale "C", in which libarchive changes no name. */
#ifndef COVEY_IMAGE_OS_ARCHIVE_H
#define COVEY_IMAGE_OS_ARCHIVE_H

#include <archive_entry.h>
#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#include "proto/base/err.h"

struct layer_archive {
    struct archive_entry *entry; /* the present one; NULL: there is no more */
    char path[PATH_MAX];         /* relative, without an empty part, "." or ".."; "" is the top */
    char hard_link[PATH_MAX];    /* its target, in the same form */
    uint64_t size;               /* of a file, with its holes */

    struct archive *reader;
    int stream;
    pid_t decompressor;
    bool has_ended;
};

/* Reads from @file. Call layer_archive_close after an error too. Errors: ERR_INVALID, ERR_IO. */
int layer_archive_open(struct layer_archive *a, int file, struct err *err);

/* Moves on to the next entry. Errors: ERR_INVALID. */
int layer_archive_next(struct layer_archive *a, struct err *err);

/* Writes the entry's content to the empty @file. False: see errno, which is ENODATA if the archive
 * is cut off. */
bool layer_archive_copy(struct layer_archive *a, int file);

/* Returns @rc, the result so far, if that is an error. Errors: ERR_INVALID, ERR_IO. */
int layer_archive_close(struct layer_archive *a, int rc, struct err *err);

#endif
