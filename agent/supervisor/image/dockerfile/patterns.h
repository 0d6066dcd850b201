/* Docker's patterns for paths, as in a .dockerignore and in COPY's --exclude and --parents. A list
 * of them is a text with one on each line. Pure. */
#ifndef COVEY_IMAGE_DOCKERFILE_PATTERNS_H
#define COVEY_IMAGE_DOCKERFILE_PATTERNS_H

#include "proto/base/text.h"

/* Appends @path without "." and "..", and without a slash at either end. */
void patterns_clean_path(const char *path, struct text *out);

/* Appends @pattern to @list. One that begins with "!" is an exception. */
void patterns_add(const char *pattern, struct text *list);

/* Appends the patterns of a .dockerignore with LF line ends, as the person who wrote it sees them.
 * Returns 0, or the number of a line whose pattern is not UTF-8, and so would match no file. */
size_t patterns_read_ignore_file(const char *text, struct text *list);

/* Whether the last pattern that matches @path, or a folder above it, is no exception. */
bool patterns_match(const struct text *list, const char *path);

/* False: no pattern matches anything inside the @folder. */
bool patterns_may_match_inside(const struct text *list, const char *folder);

/* Whether Covey 0.7 has excluded all that the @size bytes of a .dockerignore mean. */
bool patterns_are_plain(const char *bytes, size_t size);

#endif
