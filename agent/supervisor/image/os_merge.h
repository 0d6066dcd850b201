/* Joins unpacked layers to the files of an image. Those are hard links, so only the folders take
 * further room. */
#ifndef COVEY_IMAGE_OS_MERGE_H
#define COVEY_IMAGE_OS_MERGE_H

#include "proto/base/err.h"

/* A layer has the form that an overlay reads in a user namespace: a deleted file is a whiteout, and
 * a folder with the first attribute hides the one below. The second marks a folder that its archive
 * has not listed, which keeps the owner and the mode of the one below. */
#define MERGE_OPAQUE "user.overlay.opaque"
#define MERGE_IMPLIED "user.covey.implied"

/* Puts @layer on top of what @folder has. Blocks. Errors: ERR_IO, ERR_LIMIT, ERR_NOSPACE. */
int merge_layer(const char *layer, const char *folder, struct err *err);

#endif
