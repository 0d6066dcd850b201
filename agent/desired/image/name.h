/* The name of a container image: [http://][REGISTRY/]REPOSITORY[:TAG][@sha256:DIGITS], with
 * Docker's defaults. Pure. */
#ifndef COVEY_DESIRED_IMAGE_NAME_H
#define COVEY_DESIRED_IMAGE_NAME_H

#include <stdbool.h>

#include "proto/base/err.h"

/* Sizes of texts, with their terminating zeros. */
#define IMAGE_PART_MAX 256 /* of a registry, and of a repository */
#define IMAGE_TAG_MAX 129
#define IMAGE_DIGEST_MAX (sizeof IMAGE_DIGEST_PREFIX + IMAGE_DIGEST_DIGITS)
#define IMAGE_NAME_MAX 768

#define IMAGE_DIGEST_PREFIX "sha256:"
#define IMAGE_DIGEST_DIGITS 64
#define IMAGE_DOCKER_HUB "docker.io"

struct image_name {
    bool is_plain_http;
    char registry[IMAGE_PART_MAX];   /* "ghcr.io", "nas.lan:5000" */
    char repository[IMAGE_PART_MAX]; /* "library/nginx" */
    char tag[IMAGE_TAG_MAX];         /* "": it has only a digest */
    char digest[IMAGE_DIGEST_MAX];   /* "": it is not pinned */
};

/* Errors: ERR_INVALID. */
int image_name_parse(const char *text, struct image_name *name, struct err *err);

/* Writes the whole name, which image_name_parse reads back, and returns @text. */
const char *image_name_format(const struct image_name *name, char text[IMAGE_NAME_MAX]);

/* The same without the digest, unless there is no tag. */
const char *image_name_format_tagged(const struct image_name *name, char text[IMAGE_NAME_MAX]);

/* Whether a login that is meant for the registry of @a may be sent to that of @b. */
bool image_name_has_same_registry(const struct image_name *a, const struct image_name *b);

bool image_name_has_same_tag(const struct image_name *a, const struct image_name *b);

/* Gives a @name without a digest that of its tag among @pins, which ends with NULL and may be NULL.
 * False: it has no digest still. */
bool image_name_pin(struct image_name *name, const char *const *pins);

bool image_digest_is_valid(const char *text);

#endif
