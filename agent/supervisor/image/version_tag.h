/* Orders the tags of an image that are versions. Pure.
 *
 * A *version* begins with a digit, or with "v" and a digit. Two are compared only if they differ in
 * nothing but their numbers. So 1.27-alpine leads to 1.28-alpine, and not to 1.28, 1.28.1-alpine or
 * 1.28-rc1. */
#ifndef COVEY_IMAGE_VERSION_TAG_H
#define COVEY_IMAGE_VERSION_TAG_H

#include <stdbool.h>

bool version_tag_is_valid(const char *tag);

/* @tag may be any text from a registry. */
bool version_tag_is_newer(const char *tag, const char *present);

#endif
