/* The last step for every image, whether it was pulled, built or sent by another Pi. */
#ifndef COVEY_IMAGE_OS_DETAILS_H
#define COVEY_IMAGE_OS_DETAILS_H

#include <jansson.h>

#include "proto/base/err.h"

/* Completes IMAGE_ROOTFS of the working directory, and writes the other files of interface.h from
 * the image's whole @config and the names of its @layers. Errors: ERR_INVALID, ERR_IO. */
int details_write(json_t *config, const json_t *layers, struct err *err);

#endif
