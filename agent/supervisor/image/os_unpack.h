/* Unpacks one layer into a folder of its own, in the form that an overlay reads. The caller is the
 * root of an id block. These functions block. */
#ifndef COVEY_IMAGE_OS_UNPACK_H
#define COVEY_IMAGE_OS_UNPACK_H

#include <stdint.h>

#include "proto/base/err.h"

/* Checks that the card has room for @bytes more of an image, which has @written bytes there
 * already. Errors: ERR_INVALID (it can never fit), ERR_NOSPACE, ERR_IO. */
int unpack_check_room(uint64_t written, uint64_t bytes, struct err *err);

/* Fills the new @folder from the archive @file, which may be compressed with gzip or zstd. Adds its
 * size on the disk to *@written. Errors: ERR_INVALID, ERR_NOSPACE, ERR_IO, ERR_NOMEM. */
int unpack_layer(const char *file, const char *folder, uint64_t *written, struct err *err);

#endif
