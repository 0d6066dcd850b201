/* Builds a Dockerfile with buildah. The caller is the root of an id block, in a build's sandbox. */
#ifndef COVEY_IMAGE_OS_DOCKERFILE_H
#define COVEY_IMAGE_OS_DOCKERFILE_H

#include "proto/base/err.h"

struct dockerfile_order {
    const char *path;
    const char *target; /* a stage; "" is the last one */
    const char *architecture;
    const char *const *bases; /* as in struct dockerfile_input */
    const char *logins;       /* as for buildah_log_in. With them, it only pulls the base images */
};

/* Builds from IMAGE_CONTEXT of the working directory. The variables with IMAGE_VARIABLE_PREFIX are
 * its arguments. Leaves in $HOME what a pull would, and the earlier steps for the next build. Sets
 * *@status to buildah's if that has failed, and else to 0. Errors: ERR_INVALID, ERR_IO, ERR_LIMIT,
 * ERR_NOMEM, ERR_NOSPACE. */
int dockerfile_build(const struct dockerfile_order *order, int *status, struct err *err);

#endif
