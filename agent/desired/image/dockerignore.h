/* Reads a .dockerignore as the person who wrote it sees it. Pure. */
#ifndef COVEY_DESIRED_IMAGE_DOCKERIGNORE_H
#define COVEY_DESIRED_IMAGE_DOCKERIGNORE_H

#include "proto/base/text.h"

/* Appends the patterns of @text, which has LF line ends, in the form that buildah reads. Returns 0,
 * or the number of a line whose pattern is not UTF-8, and so would match no file. */
size_t dockerignore_simplify(const char *text, struct text *out);

/* Whether buildah excludes all that the @size bytes of such a file mean, as they are. */
bool dockerignore_is_plain(const char *bytes, size_t size);

#endif
