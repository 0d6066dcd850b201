#include "proto/base/shorten.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/encoding.h"
#include "proto/base/quote.h"
#include "proto/base/unicode.h"

#define DOTS "..."
#define FIELD_MIN 16 /* bytes; a smaller field has no room for two parts */

void utf8_shorten(char *out, size_t size, const char *text)
{
    size_t len = strlen(text), room = size - sizeof DOTS, head;
    const char *tail;
    bool is_tail_quoted;
    const char *mark = "";

    if (len < size || size < FIELD_MIN) {
        snprintf(out, size, "%.*s", (int)utf8_prefix(text, len, size - 1), text);
        return;
    }
    if (quote_has_marks(text, len))
        room -= QUOTE_MARK_LEN;
    head = utf8_prefix(text, len, room / 2);
    tail = text + len - (room - head);
    while (((unsigned char)*tail & 0xc0) == 0x80)
        tail++;
    /* A mark in the middle is kept, or the end of a quote would pass for Covey's own words. */
    is_tail_quoted = quote_is_open(text, (size_t)(tail - text));
    if (is_tail_quoted != quote_is_open(text, head))
        mark = is_tail_quoted ? QUOTE_BEGIN : QUOTE_END;
    snprintf(out, size, "%.*s" DOTS "%s%s", (int)head, text, mark, tail);
}

/* Without memory for the whole text, its end is cut off. */
void shorten_vformat(char *out, size_t size, const char *format, va_list args)
{
    char *whole = NULL;
    va_list again;
    int len;

    va_copy(again, args);
    len = vsnprintf(out, size, format, args);
    if (len < 0)
        out[0] = '\0';
    else if ((size_t)len >= size)
        whole = malloc((size_t)len + 1);
    if (whole != NULL && vsnprintf(whole, (size_t)len + 1, format, again) == len)
        utf8_shorten(out, size, whole);
    free(whole);
    va_end(again);
}

void shorten_format(char *out, size_t size, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    shorten_vformat(out, size, format, args);
    va_end(args);
}

void shorten_line(char *out, size_t size, const char *text)
{
    size_t len, at = 0;

    shorten_format(out, size, "%.*s", (int)strcspn(text, "\n"), text);
    len = strlen(out);
    while (at < len) {
        size_t step = utf8_sequence(out + at, len - at);

        if (step == 0 || (unsigned char)out[at] < ' ' || out[at] == 0x7f)
            out[at] = '?';
        at += step > 0 ? step : 1;
    }
}
