/* A backup would write a changed database to the card again as a whole. So the databases of a copy
 * that has expired are kept, and the next backup patches them in place. No listed copy is touched.
 * These functions block, and do their best: rsync sends whatever is missing. */
#ifndef COVEY_DATA_COPY_TRANSFER_OS_RECYCLE_H
#define COVEY_DATA_COPY_TRANSFER_OS_RECYCLE_H

#include "proto/base/text.h"

struct recycling {
    const char *dir;              /* of the copies of one folder; locked */
    const struct text *databases; /* their paths in the folder, each with its terminating zero */
};

/* A copy_salvage.take for a struct recycling. */
void os_recycle_keep(void *recycling, const char *files);

/* Moves the kept databases into @files, which holds the next copy. False: there were none. */
bool os_recycle_use(const struct recycling *recycling, const char *files);

#endif
