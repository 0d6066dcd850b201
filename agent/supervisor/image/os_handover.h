/* One Pi hands an image to another, which takes only the layers that it lacks. Standard output is
 * the connection, on which they say:
 *
 *   sender     {"config", "layers", "whole", "fingerprint"}, in JSON
 *   receiver   the name of a layer, in a line. "whole" names one that has all the image's files
 *   sender     its archive in pieces, each after a line with its size; the last has the size 0
 *
 * The last two repeat until the receiver closes the connection. These functions block. */
#ifndef COVEY_IMAGE_OS_HANDOVER_H
#define COVEY_IMAGE_OS_HANDOVER_H

#include "proto/base/err.h"

struct handover_folders { /* agent/deploy/builds/helper/os_results.h describes them */
    const char *root, *details;
    const char *layers, *steps;
};

/* It needs the Pi's root. Errors: ERR_IO, ERR_INVALID, ERR_NOMEM. */
int handover_send(const struct handover_folders *folders, struct err *err);

/* As layers_make_image. Errors: also ERR_UNREACHABLE, and ERR_CORRUPT (the files differ from the
 * sender's). */
int handover_receive(const char *folder, struct err *err);

#endif
