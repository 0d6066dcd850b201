/* Makes the layers of a new image ready to be mounted, which only the Pi's root can do. */
#ifndef COVEY_BUILDS_HELPER_OS_IMAGE_LAYERS_H
#define COVEY_BUILDS_HELPER_OS_IMAGE_LAYERS_H

#include "agent/deploy/builds/helper/os_job.h"

/* Adds the layers of the job's image that are only in its buildah's store to the folder @shared.
 * They are hard links, so they take little room and outlive that store. Errors: ERR_IO, ERR_LIMIT,
 * ERR_NOSPACE, ERR_NOMEM. */
int image_layers_take_built(const struct job *job, const char *shared, struct err *err);

/* Marks the opaque folders in each new layer of the job's image, and sets *@bytes to the size of
 * all its files. Errors: as above. */
int image_layers_finish(const struct job *job, uint64_t *bytes, struct err *err);

#endif
