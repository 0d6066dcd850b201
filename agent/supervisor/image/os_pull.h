/* Fetches an image from its registry. */
#ifndef COVEY_IMAGE_OS_PULL_H
#define COVEY_IMAGE_OS_PULL_H

#include "agent/supervisor/image/os_registry.h"

/* Fetches the layers that the working directory lacks, and fills its empty @folder as
 * details_write does. Blocks. Errors: those of os_layers.h, os_details.h and os_registry.h. */
int pull_image(struct registry *registry, const char *architecture, const char *folder,
               struct err *err);

#endif
