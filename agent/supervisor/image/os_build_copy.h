/* COPY and ADD. What buildah cannot choose, check or change itself is prepared as files first. */
#ifndef COVEY_IMAGE_OS_BUILD_COPY_H
#define COVEY_IMAGE_OS_BUILD_COPY_H

#include "agent/supervisor/image/os_builder.h"

/* Adds the present step to those of its stage. */
int build_copy_add(struct builder *b, struct err *err);

#endif
