/* rsync keeps the holes of what it receives. But it writes them out when it takes a file from an
 * earlier copy on the same disk, so those files are copied here before it starts. It also reads
 * each hole, so a long one at a file's end is added here afterwards. These functions block. */
#ifndef COVEY_DATA_COPY_TRANSFER_OS_HOLES_H
#define COVEY_DATA_COPY_TRANSFER_OS_HOLES_H

#include "proto/base/err.h"
#include "proto/base/text.h"

/* Copies each sparse file of the tree @previous that the tree @target lacks, with its holes and its
 * time. It follows no link in either. Errors: ERR_NOSPACE, ERR_IO, ERR_LIMIT. */
int os_holes_copy(const char *previous, const char *target, struct err *err);

/* @cuts has the texts of RELAY_CUT, each with its zero. Before a session, the first shortens those
 * files of @target that are there. After it, the second gives each its full size. Neither changes a
 * file's time. Errors: ERR_INVALID, ERR_IO. */
void os_holes_cut(const char *target, const struct text *cuts);
int os_holes_append(const char *target, const struct text *cuts, struct err *err);

#endif
