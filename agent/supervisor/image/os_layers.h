/* The unpacked layers that all images of this Pi share. The working directory is their folder, and
 * the caller is the root of its id block. A layer from a registry is named after its digest. A name
 * that begins with a dot is work in progress. These functions block. */
#ifndef COVEY_IMAGE_OS_LAYERS_H
#define COVEY_IMAGE_OS_LAYERS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "proto/base/err.h"

bool layers_has(const char *name);

struct layers_source {
    const json_t *names; /* of an image's layers, the lowest first */
    /* Writes the archive of the layer @index to the new @file. */
    int (*fetch)(void *context, size_t index, const char *file, struct err *err);
    void *context;
};

/* Errors: those of .fetch, ERR_INVALID, ERR_NOSPACE, ERR_IO, ERR_LIMIT, ERR_NOMEM. */
int layers_fetch_missing(const struct layers_source *source, struct err *err);

#endif
