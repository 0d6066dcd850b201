/* The last step for every image: the files that interface.h names. */
#ifndef COVEY_IMAGE_OS_DETAILS_H
#define COVEY_IMAGE_OS_DETAILS_H

#include <jansson.h>

#include "proto/base/err.h"

/* Writes them in the working directory, from the image's whole @config and the names of its
 * @layers, the lowest first. The path of a layer is its name between @before and @after. It enters
 * a new mount namespace. Errors: ERR_INVALID, ERR_IO, ERR_LIMIT, ERR_NOMEM. */
int details_write(json_t *config, const json_t *layers, const char *before, const char *after,
                  struct err *err);

/* Likewise for an image from another Pi, which has sent IMAGE_ROOTFS and the text of IMAGE_USERS.
 */
int details_write_received(json_t *config, const json_t *layers, const char *users,
                           struct err *err);

#endif
