/* Has buildah carry out the steps of a Dockerfile's plan. */
#ifndef COVEY_IMAGE_OS_BUILD_STEPS_H
#define COVEY_IMAGE_OS_BUILD_STEPS_H

#include "agent/supervisor/image/os_buildah.h"

/* Builds the stages of @plan, and sets @id to the image with the files of its result. @context is
 * the open IMAGE_CONTEXT. Errors: ERR_INVALID, ERR_IO, ERR_LIMIT, ERR_NOMEM, ERR_NOSPACE. */
int build_steps_run(struct buildah *buildah, const struct dockerfile_plan *plan, int context,
                    char id[STORE_ID_TEXT], struct err *err);

#endif
