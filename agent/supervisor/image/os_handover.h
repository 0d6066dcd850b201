/* One Pi hands an image to another, which takes only the layers that it lacks. Standard output is
 * the connection, on which they say:
 *
 *   sender     {"config", "layers", "users"}, in JSON
 *   receiver   the name of a layer, in a line. "." names the image's own folder
 *   sender     its archive in pieces, each after a line with its size; the last has the size 0
 *
 * The last two repeat until the receiver closes the connection. These functions block. */
#ifndef COVEY_IMAGE_OS_HANDOVER_H
#define COVEY_IMAGE_OS_HANDOVER_H

#include "proto/base/err.h"

struct handover_folders { /* agent/deploy/builds/helper/os_results.h describes them */
    const char *root, *details, *layers;
};

/* It needs the Pi's root. Errors: ERR_IO, ERR_INVALID, ERR_NOMEM. */
int handover_send(const struct handover_folders *folders, struct err *err);

/* Fetches the layers that the working directory lacks, and fills its empty @folder as a pull does.
 * Errors: ERR_UNREACHABLE, and those of layers_fetch_missing. */
int handover_receive(const char *folder, struct err *err);

#endif
