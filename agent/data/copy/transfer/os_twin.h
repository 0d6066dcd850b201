/* The side of a current copy that a round patches is one round behind the other, its *twin*. rsync
 * takes only new files from there, and would fetch the changes of all others again. This blocks. */
#ifndef COVEY_DATA_COPY_TRANSFER_OS_TWIN_H
#define COVEY_DATA_COPY_TRANSFER_OS_TWIN_H

#include <stdbool.h>

/* Gives the file @path in the tree @target the content and the time that it has in @twin. It writes
 * only the blocks that differ, and follows no link. False: a tree has no such file, or it has
 * another name too, or the work is not complete. */
bool os_twin_patch(const char *twin, const char *target, const char *path);

#endif
