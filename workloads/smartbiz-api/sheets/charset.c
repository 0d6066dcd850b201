#include "workloads/smartbiz-api/sheets/charset.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "proto/base/unicode.h"
#include "workloads/lib/emit.h"

#define SAMPLE_BYTES 4096 /* bytes sampled to detect UTF-16 without a byte order mark */

/* The code points of the bytes 0x80 to 0x9f; 0 means undefined. */
static const uint16_t windows_1252[32] = {
    0x20ac, 0,      0x201a, 0x0192, 0x201e, 0x2026, 0x2020, 0x2021, 0x02c6, 0x2030, 0x0160,
    0x2039, 0x0152, 0,      0x017d, 0,      0,      0x2018, 0x2019, 0x201c, 0x201d, 0x2022,
    0x2013, 0x2014, 0x02dc, 0x2122, 0x0161, 0x203a, 0x0153, 0,      0x017e, 0x0178,
};

static size_t count_lines(const char *bytes, size_t at)
{
    size_t line = 1;

    for (size_t i = 0; i < at; i++)
        line += bytes[i] == '\n';
    return line;
}

/* ---- UTF-16 ---- */

/* Spreadsheet text is mostly ASCII, so in UTF-16 every other byte is zero. */
static bool looks_like_utf16(const char *bytes, size_t len, bool *big)
{
    size_t zeros[2] = {0, 0};
    size_t sampled = len < SAMPLE_BYTES ? len : SAMPLE_BYTES;

    for (size_t i = 0; i < sampled; i++)
        zeros[i % 2] += bytes[i] == '\0';
    *big = zeros[0] > zeros[1];
    return len % 2 == 0 && zeros[*big ? 0 : 1] > sampled / 4 && zeros[*big ? 1 : 0] == 0;
}

static const char *read_utf16(const char *bytes, size_t len, bool big, struct out *o, size_t *line)
{
    char *text = out_room(o, UTF16_DECODED(len));
    size_t size;

    if (text == NULL)
        return NULL;
    if (!utf16_decode(bytes, len, big, text, &size)) {
        *line = count_lines(text, size);
        return NULL;
    }
    o->len += size;
    return "UTF-16";
}

/* ---- Windows-1252 ---- */

static bool is_letter(const char *bytes, size_t len, size_t at)
{
    return at < len && ((bytes[at] | 0x20) >= 'a' && (bytes[at] | 0x20) <= 'z');
}

/* Detects other 8-bit encodings by punctuation inside a word, or capitals next to lower case.
 * "K”ln" and "Gr”áe" are Köln and Größe from DOS; "KŠse" is Käse in Mac Roman. */
static bool is_garbled(const char *bytes, size_t len, size_t at)
{
    static const char in_words[] = "\x82\x84\x85\x86\x87\x88\x89\x8b\x93\x94\x95\x98\x99\x9b\xa7";
    static const char capitals[] = "\x8a\x8e\x9f";
    char c = bytes[at];

    if (at == 0 || !is_letter(bytes, len, at + 1) || !is_letter(bytes, len, at - 1))
        return false;
    return strchr(in_words, c) != NULL ||
           (strchr(capitals, c) != NULL && ((bytes[at - 1] | bytes[at + 1]) & 0x20) != 0);
}

static const char *read_windows(const char *bytes, size_t len, struct out *o, size_t *line)
{
    for (size_t i = 0; i < len; i++) {
        unsigned char c = (unsigned char)bytes[i];
        uint32_t character = c >= 0x80 && c < 0xa0 ? windows_1252[c - 0x80] : c;
        char text[4];
        if (c >= 0x80 && (character == 0 || is_garbled(bytes, len, i))) {
            *line = count_lines(bytes, i);
            return NULL;
        }
        out_bytes(o, text, utf8_encode(character, text));
    }
    return "Windows-1252";
}

const char *charset_read(const char *bytes, size_t len, struct out *o, size_t *line)
{
    size_t until;
    size_t sequences = 0;
    bool big = false;

    if (utf16_has_bom(bytes, len) || looks_like_utf16(bytes, len, &big))
        return read_utf16(bytes, len, big, o, line);
    if (utf8_bom_length(bytes, len) > 0) {
        bytes += 3;
        len -= 3;
        sequences = 1; /* the byte order mark declares UTF-8 */
    }
    until = utf8_valid_length(bytes, len);
    if (until == len) {
        out_bytes(o, bytes, len);
        return "UTF-8";
    }
    /* Valid UTF-8 followed by invalid bytes means that the file mixes two encodings. */
    for (size_t i = 0; i < until; i++)
        sequences += (unsigned char)bytes[i] >= 0xc0;
    if (sequences > 0) {
        *line = count_lines(bytes, until);
        return NULL;
    }
    return read_windows(bytes, len, o, line);
}
