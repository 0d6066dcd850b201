#include "proto/base/mask.h"

#include <stdint.h>
#include <string.h>

#define UNDECIDED SIZE_MAX

/* The length of the longest line of a secret with which the @size bytes at @at begin; or 0. */
static size_t match(const char *const *secrets, const char *at, size_t size, bool is_last)
{
    size_t longest = 0;

    for (; *secrets != NULL; secrets++)
        for (const char *line = *secrets; *(line += strspn(line, " \t\r\n")) != '\0';) {
            size_t len = strcspn(line, "\r\n");

            if (len > size && !is_last && memcmp(at, line, size) == 0)
                return UNDECIDED;
            if (len <= size && len > longest && memcmp(at, line, len) == 0)
                longest = len;
            line += len;
        }
    return longest;
}

void mask_feed(struct mask *mask, const char *bytes, size_t size, bool is_last, struct text *out)
{
    struct text all = mask->held;
    size_t shown = 0, at = 0;

    mask->held = (struct text){0};
    if (text_append(&all, bytes, size) && all.size > 0) {
        while (at < all.size) {
            size_t len = match(mask->secrets, all.data + at, all.size - at, is_last);

            if (len == UNDECIDED)
                break;
            if (len > 0) {
                (void)text_append(out, all.data + shown, at - shown);
                text_put(out, MASK_TEXT);
                shown = at + len;
            }
            at += len > 0 ? len : 1;
        }
        (void)text_append(out, all.data + shown, at - shown);
        if (at < all.size)
            (void)text_append(&mask->held, all.data + at, all.size - at);
    }
    text_free(&all);
}
