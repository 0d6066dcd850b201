/* Reads the instructions of a Dockerfile. Pure. */
#ifndef COVEY_DESIRED_IMAGE_DOCKERFILE_H
#define COVEY_DESIRED_IMAGE_DOCKERFILE_H

#include "proto/base/text.h"

#define DOCKERFILE_MAX ((size_t)1 << 20) /* bytes */
#define DOCKERFILE_KEYWORD_MAX 16
#define DOCKERFILE_BLANKS " \t"

struct dockerfile {
    const char *rest; /* borrowed */
    char escape;      /* continues a line */

    /* The last instruction that was read. */
    char keyword[DOCKERFILE_KEYWORD_MAX]; /* in capitals */
    struct text arguments;                /* on one line */
    struct text documents;                /* its here-documents, each with its closing line */
};

/* @text is UTF-8, with LF or CRLF. Call dockerfile_close afterwards. */
struct dockerfile dockerfile_open(const char *text);

/* False: there is no further instruction, or no memory. */
bool dockerfile_next(struct dockerfile *file);

/* False: memory has run out meanwhile. */
bool dockerfile_close(struct dockerfile *file);

/* Skips the options, such as --from=builder, with which @arguments begin. */
const char *dockerfile_skip_options(const char *arguments);

/* Appends a Dockerfile to @out that does the same as @text, without those parts of BuildKit's
 * syntax that the buildah of Debian 12 lacks. The files of a RUN's bind mount are copied instead,
 * and so stay in their stage. */
void dockerfile_simplify(const char *text, struct text *out);

#endif
