/* Fetches an image with skopeo, and unpacks it with umoci. */
#ifndef COVEY_IMAGE_OS_PULL_H
#define COVEY_IMAGE_OS_PULL_H

#include "agent/supervisor/image/os_registry.h"

/* Leaves the files that interface.h names in the working directory, which must be empty. The caller
 * must be the root of an id block. Blocks. Errors: those of os_registry.h, ERR_NOSPACE, ERR_IO. */
int pull_image(struct registry *registry, const char *architecture, struct err *err);

/* Completes IMAGE_ROOTFS of the working directory, and writes the other files of interface.h from
 * the image's whole @config. Errors: ERR_INVALID, ERR_IO. */
int pull_finish(json_t *config, struct err *err);

#endif
