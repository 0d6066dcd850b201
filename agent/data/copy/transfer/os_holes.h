/* rsync keeps the holes of what it receives. But it writes them out when it takes a file from an
 * earlier copy on the same disk, so those files are copied here before it starts. This blocks. */
#ifndef COVEY_DATA_COPY_TRANSFER_OS_HOLES_H
#define COVEY_DATA_COPY_TRANSFER_OS_HOLES_H

#include "proto/base/err.h"

/* Copies each sparse file of the tree @previous that the tree @target lacks, with its holes and its
 * time. It follows no link in either. Errors: ERR_NOSPACE, ERR_IO, ERR_LIMIT. */
int os_holes_copy(const char *previous, const char *target, struct err *err);

#endif
