/* Fetches an image from its registry. */
#ifndef COVEY_IMAGE_OS_PULL_H
#define COVEY_IMAGE_OS_PULL_H

#include "agent/supervisor/image/os_registry.h"

/* As layers_make_image. Blocks. Errors: also those of os_registry.h. */
int pull_image(struct registry *registry, const char *architecture, const char *folder,
               struct err *err);

#endif
