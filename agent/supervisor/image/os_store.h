/* Reads buildah's store of images, which has the layout of containers/storage with the driver
 * "overlay". buildah itself can only copy an image's files, and that would write all of them to the
 * card for each push. */
#ifndef COVEY_IMAGE_OS_STORE_H
#define COVEY_IMAGE_OS_STORE_H

#include <jansson.h>

#include "proto/base/err.h"

#define STORE_ID_TEXT 65 /* bytes of the id of an image or a layer, terminating zero included */

/* The configuration of the image @id, which the caller releases. NULL: the store lacks it. */
json_t *store_load_config(const char *store, const char *id);

/* Sets *@config to the configuration of the image @id, which the caller releases. Fills the empty
 * list @layers with its layers' ids, the lowest first. Errors: ERR_NOMEM, ERR_IO, ERR_LIMIT. */
int store_describe(const char *store, const char *id, json_t **config, json_t *layers,
                   struct err *err);

/* A new list of the ids of the steps that the text @used does not name, newest first. An image that
 * was pulled is no step. */
json_t *store_list_unused(const char *store, const char *used);

#endif
