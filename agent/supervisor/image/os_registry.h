/* Asks a registry about an image, with curl. These functions block.
 *
 * Errors: ERR_NOTFOUND, ERR_AUTH, ERR_INVALID; ERR_UNREACHABLE if another try may succeed. */
#ifndef COVEY_IMAGE_OS_REGISTRY_H
#define COVEY_IMAGE_OS_REGISTRY_H

#include "agent/desired/image/name.h"
#include "agent/supervisor/image/distribution.h"
#include "proto/base/text.h"

struct registry { /* starts as {0}, but for the first two members */
    struct image_name name;
    const char *login;       /* USER:PASSWORD, or NULL */
    struct text credentials; /* a line of curl's configuration, once the registry has asked */
};

struct registry_image {            /* an image for one architecture; starts as {0} */
    char digest[IMAGE_DIGEST_MAX]; /* of its manifest */
    json_t *manifest, *config;
    uint64_t bytes; /* of its layers, as they are sent */
};

/* Finds what the name's tag stands for now. Docker Hub does not count this as a pull. */
int registry_check_tag(struct registry *registry, char digest[IMAGE_DIGEST_MAX], struct err *err);

/* Sets @newest to the tag of the highest version above the name's (version_tag.h), or to "". */
int registry_find_newer_tag(struct registry *registry, char newest[IMAGE_TAG_MAX], struct err *err);

/* Fetches the index or manifest of the name, and pins the name to it. */
int registry_fetch_top(struct registry *registry, json_t **top, struct err *err);

/* Fetches what @top has for @architecture. Errors: also ERR_VERSION (it has nothing), with the
 * platforms that it has as the message. */
int registry_fetch_image(struct registry *registry, json_t *top, const char *architecture,
                         struct registry_image *image, struct err *err);

/* Writes the blob @digest to @file, and does not check it. */
int registry_fetch_blob(struct registry *registry, const char *digest, const char *file,
                        struct err *err);

void registry_image_free(struct registry_image *image);
void registry_close(struct registry *registry);

#endif
