/* What a registry sends: the challenges, indexes and manifests of the OCI specifications, and of
 * Docker's earlier ones with the same members. Pure. */
#ifndef COVEY_IMAGE_DISTRIBUTION_H
#define COVEY_IMAGE_DISTRIBUTION_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "proto/base/err.h"

#define DISTRIBUTION_PLATFORM_MAX 64

/* Copies the parameter @name of a WWW-Authenticate header. False: it is missing or too long. */
bool distribution_read_challenge(const char *header, const char *name, char *value, size_t size);

bool distribution_is_index(const json_t *document);

/* @platform is that of an index's entry, or an image's configuration. @architecture is Debian's
 * name. Higher is better, and 0 means that the image cannot run there. */
int distribution_rank_platform(const json_t *platform, const char *architecture);

/* Writes "linux/arm/v7". */
void distribution_format_platform(const json_t *platform, char text[DISTRIBUTION_PLATFORM_MAX]);

/* The digest of the best manifest in @index for @architecture, borrowed; NULL: there is none. */
const char *distribution_choose(const json_t *index, const char *architecture);

/* Checks that @manifest is an image's, with valid digests and sizes. Sets *@bytes to the size of
 * its layers as they are sent. Errors: ERR_INVALID. */
int distribution_check_manifest(const json_t *manifest, uint64_t *bytes, struct err *err);

/* The string @name of @object; "" if it has none. */
const char *distribution_text(const json_t *object, const char *name);

#endif
