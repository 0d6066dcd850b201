#include "proto/base/unicode.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/encoding.h"
#include "proto/base/err.h"
#include "proto/base/text.h"

#define UNMARKED_SAMPLE 8 /* bytes; one in 2^31 random files begins like UTF-16 */

size_t utf8_bom_length(const char *bytes, size_t len)
{
    return len >= 3 && memcmp(bytes, UTF8_BOM, 3) == 0 ? 3 : 0;
}

size_t utf8_encode(uint32_t c, char text[4])
{
    static const uint8_t lead[] = {0, 0, 0xc0, 0xe0, 0xf0};
    size_t len = 1u + (c >= 0x80) + (c >= 0x800) + (c >= 0x10000);

    for (size_t i = len - 1; i > 0; i--, c >>= 6)
        text[i] = (char)(0x80 | (c & 0x3f));
    text[0] = (char)(lead[len] | c);
    return len;
}

size_t utf8_count(const char *text)
{
    size_t count = 0;

    for (; *text != '\0'; text++)
        count += ((unsigned char)*text & 0xc0) != 0x80;
    return count;
}

size_t utf8_prefix(const char *text, size_t len, size_t max)
{
    size_t end = max;

    if (len <= max)
        return len;
    while (end > max - 3 && ((unsigned char)text[end] & 0xc0) == 0x80)
        end--;
    return end;
}

char *utf8_repair(char *text)
{
    for (size_t at = 0, len = strlen(text); at < len;) {
        size_t size = utf8_sequence(text + at, len - at);

        if (size == 0)
            text[at++] = '?';
        at += size;
    }
    return text;
}

uint32_t utf8_direction_control(const char *bytes, size_t len)
{
    const unsigned char *b = (const unsigned char *)bytes;
    uint32_t c;

    if (len < 3 || b[0] != 0xe2 || (b[1] & 0xc0) != 0x80 || (b[2] & 0xc0) != 0x80)
        return 0;
    c = 0x2000u | (b[1] & 0x3fu) << 6 | (b[2] & 0x3fu);
    return (c >= 0x202a && c <= 0x202e) || (c >= 0x2066 && c <= 0x2069) ? c : 0;
}

bool utf16_has_bom(const char *bytes, size_t len)
{
    return len >= 2 && (memcmp(bytes, "\xff\xfe", 2) == 0 || memcmp(bytes, "\xfe\xff", 2) == 0);
}

static uint32_t read_unit(const char *bytes, bool big_endian)
{
    uint32_t first = (unsigned char)bytes[0];
    uint32_t second = (unsigned char)bytes[1];

    return big_endian ? first << 8 | second : second << 8 | first;
}

bool utf16_decode(const char *bytes, size_t len, bool big_endian, char *text, size_t *size)
{
    size_t at = 0;

    if (utf16_has_bom(bytes, len)) {
        big_endian = (unsigned char)bytes[0] == 0xfe;
        at = 2;
    }
    for (*size = 0; at + 1 < len; at += 2) {
        uint32_t c = read_unit(bytes + at, big_endian);

        if (c >= 0xd800 && c < 0xe000) { /* a surrogate pair */
            uint32_t low = at + 3 < len ? read_unit(bytes + at + 2, big_endian) : 0;

            if (c >= 0xdc00 || low < 0xdc00 || low >= 0xe000)
                return false;
            c = 0x10000 + ((c - 0xd800) << 10) + (low - 0xdc00);
            at += 2;
        }
        *size += utf8_encode(c, text + *size);
    }
    return at == len;
}

/* Covey's files begin with Latin characters, of which UTF-16 makes every other byte a zero. */
static bool begins_like_utf16(const char *bytes, size_t size, bool big_endian)
{
    for (size_t at = 0; at + 1 < size && at < UNMARKED_SAMPLE; at += 2) {
        uint32_t unit = read_unit(bytes + at, big_endian);

        if (unit == 0 || unit > UINT8_MAX)
            return false;
    }
    return size > 0 && size % 2 == 0;
}

int unicode_decode(const char *bytes, size_t size, struct unicode_text *text)
{
    size_t mark = utf8_bom_length(bytes, size);
    bool has_wide_mark = utf16_has_bom(bytes, size), is_valid;
    bool big_endian = has_wide_mark ? bytes[0] == '\xfe' : begins_like_utf16(bytes, size, true);

    *text = (struct unicode_text){.data = size > 0 ? bytes + mark : "",
                                  .encoding = "UTF-8",
                                  .has_mark = has_wide_mark || mark > 0};
    text->is_converted = has_wide_mark || big_endian || begins_like_utf16(bytes, size, false);
    if (!text->is_converted) {
        text->size = size - mark;
        return ERR_NONE;
    }
    text->encoding = big_endian ? "UTF-16BE" : "UTF-16LE";
    text->memory = malloc(UTF16_DECODED(size));
    if (text->memory == NULL)
        return ERR_NOMEM;
    text->data = text->memory;
    is_valid = utf16_decode(bytes, size, big_endian, text->memory, &text->size);
    return is_valid ? ERR_NONE : ERR_INVALID;
}

void unicode_text_free(struct unicode_text *text)
{
    if (text->memory != NULL)
        explicit_bzero(text->memory, text->size);
    free(text->memory);
    *text = (struct unicode_text){0};
}

/* A file that was converted to CRLF twice has two CRs before each LF. */
static bool precedes_lf(const char *text, size_t size, size_t cr)
{
    size_t next = cr + 1 < size && text[cr + 1] == '\r' ? cr + 2 : cr + 1;

    return next < size && text[next] == '\n';
}

bool newline_is_cr(const char *text, size_t size)
{
    for (size_t at = 0; at < size && text[at] != '\n'; at++)
        if (text[at] == '\r')
            return !precedes_lf(text, size, at);
    return false;
}

size_t newline_convert(char *text, size_t size, enum newline_lone_cr lone_cr)
{
    bool cr_ends_line = lone_cr == NEWLINE_ANY_CR || newline_is_cr(text, size);
    size_t kept = 0;

    for (size_t at = 0; at < size; at++) {
        if (text[at] != '\r')
            text[kept++] = text[at];
        else if (!precedes_lf(text, size, at))
            text[kept++] = cr_ends_line ? '\n' : '\r';
    }
    memset(text + kept, 0, size - kept);
    return kept;
}

bool unicode_make_plain(const char *bytes, size_t size, struct text *plain)
{
    struct unicode_text text;
    int rc = unicode_decode(bytes, size, &text);
    bool is_text = rc == ERR_NONE && memchr(text.data, '\0', text.size) == NULL;

    plain->failed |= rc == ERR_NOMEM;
    if (is_text && text_append(plain, text.data, text.size))
        plain->size = newline_convert(plain->data, plain->size, NEWLINE_AS_FIRST);
    unicode_text_free(&text);
    return is_text && !plain->failed;
}
