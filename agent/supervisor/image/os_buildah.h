/* Runs buildah in a build's sandbox, and passes its output on to the build's log. */
#ifndef COVEY_IMAGE_OS_BUILDAH_H
#define COVEY_IMAGE_OS_BUILDAH_H

#include <limits.h>

#include "agent/supervisor/image/dockerfile/translation.h"
#include "agent/supervisor/image/os_store.h"

#define BUILDAH_STAGED "covey-staged" /* the name of the folder .staged as a further context */

struct buildah {
    char store[PATH_MAX];
    char staged[PATH_MAX]; /* a folder for files that Covey prepares for a step */
    struct text used;      /* has the shortened id of each image that this build has needed */
    bool has_containers;
    int status; /* of the last command */
};

/* All of these may fail with ERR_IO or ERR_NOMEM, and with ERR_INVALID if buildah has failed. */

/* Prepares this process, and the store in @home. Call buildah_close, after an error too. */
int buildah_open(struct buildah *b, const char *home, struct err *err);

/* Gives buildah the lines @logins, each "REGISTRY USER:PASSWORD". No RUN may follow in this
 * sandbox. */
int buildah_log_in(const char *logins, struct err *err);

/* As dockerfile_input.find_image, for a struct buildah. It pulls what the store lacks. */
int buildah_find_image(void *b, const char *name, const char *platform, json_t **image,
                       struct err *err);

/* Applies @steps to the image @id, which may be DOCKERFILE_SCRATCH, and sets @id to the result. */
int buildah_build(struct buildah *b, const struct translation *steps, const char *context,
                  char id[STORE_ID_TEXT], struct err *err);

/* Opens the root of the image @id as *@root, which the caller closes. */
int buildah_open_root(struct buildah *b, const char *id, int *root, struct err *err);

/* Unmounts those images. While one is mounted, no hard link can lead out of the store. */
int buildah_close_roots(struct buildah *b, struct err *err);

/* With @prunes, it removes the steps that earlier builds have left and this one has not used. */
void buildah_close(struct buildah *b, bool prunes);

#endif
