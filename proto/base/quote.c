#include "proto/base/quote.h"

#include <assert.h>
#include <string.h>

#include "proto/base/shorten.h"

static bool starts_with_mark(const char *text, size_t len, const char *mark)
{
    return len >= QUOTE_MARK_LEN && memcmp(text, mark, QUOTE_MARK_LEN) == 0;
}

void quote_format(char *out, size_t size, const char *output)
{
    char *inside = out + QUOTE_MARK_LEN;

    assert(size >= 16);
    memcpy(out, QUOTE_BEGIN, sizeof QUOTE_BEGIN);
    utf8_shorten(inside, size - 2 * QUOTE_MARK_LEN, output);
    /* The output must not end its own quote. */
    for (char *mark = inside; (mark = strstr(mark, QUOTE_END)) != NULL;)
        memset(mark, '?', QUOTE_MARK_LEN);
    memcpy(inside + strlen(inside), QUOTE_END, sizeof QUOTE_END);
}

bool quote_has_marks(const char *text, size_t len)
{
    /* Both marks begin with the same byte, and memchr is much faster than memmem. */
    for (size_t at = 0; at < len; at++) {
        const char *found = memchr(text + at, QUOTE_BEGIN[0], len - at);

        if (found == NULL)
            break;
        at = (size_t)(found - text);
        if (starts_with_mark(found, len - at, QUOTE_BEGIN) ||
            starts_with_mark(found, len - at, QUOTE_END))
            return true;
    }
    return false;
}

bool quote_is_open(const char *text, size_t len)
{
    bool is_open = false;

    for (size_t at = 0; at < len; at++)
        if (starts_with_mark(text + at, len - at, is_open ? QUOTE_END : QUOTE_BEGIN))
            is_open = !is_open;
    return is_open;
}

size_t quote_measure(const char *text, size_t len, bool in_json)
{
    for (size_t at = 0; at < len; at++) {
        if (starts_with_mark(text + at, len - at, QUOTE_END) || (in_json && text[at] == '"'))
            return at;
        if (in_json && text[at] == '\\')
            at++;
    }
    return len;
}

void quote_filter(const char *text, size_t len, enum quote_view view, struct text *out)
{
    size_t copied = 0;

    for (size_t at = 0; at < len;) {
        bool begins = starts_with_mark(text + at, len - at, QUOTE_BEGIN);

        if (!begins && !starts_with_mark(text + at, len - at, QUOTE_END)) {
            at++;
            continue;
        }
        (void)text_append(out, text + copied, at - copied);
        at += QUOTE_MARK_LEN;
        if (begins && view != QUOTE_SHOW) {
            text_put(out, QUOTE_HIDDEN);
            at += quote_measure(text + at, len - at, view == QUOTE_HIDE_IN_JSON);
        }
        copied = at;
    }
    (void)text_append(out, text + copied, len - copied);
}
