/* Replaces secrets in a stream of output. Each line of a secret is replaced by itself, because a
 * program may indent them or change their line ends. Pure. */
#ifndef COVEY_BASE_MASK_H
#define COVEY_BASE_MASK_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/text.h"

#define MASK_TEXT "[secret]"

struct mask {                   /* starts as {0}, but for its secrets */
    const char *const *secrets; /* NULL-terminated */
    struct text held;           /* the end of the output, which may begin a secret */
};

/* Appends to @out what may be shown now that @size more bytes have come. With @is_last that is all,
 * and @mask has no memory left to free. Without memory, output is dropped. */
void mask_feed(struct mask *mask, const char *bytes, size_t size, bool is_last, struct text *out);

#endif
