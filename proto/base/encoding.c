#include "proto/base/encoding.h"

#include <stdint.h>
#include <stdio.h>
#include <string.h>

static const char alphabets[][65] = {
    [BASE64_STANDARD] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/",
    [BASE64_URL] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_",
};

int hex_digit(char c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    if (c >= 'a' && c <= 'f')
        return c - 'a' + 10;
    return c >= 'A' && c <= 'F' ? c - 'A' + 10 : -1;
}

const char *size_format(uint64_t bytes, char text[SIZE_TEXT])
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
    double size = (double)bytes;
    size_t unit = 0;

    for (; size >= 1024; unit++)
        size /= 1024;
    snprintf(text, SIZE_TEXT, "%.*f %s", unit > 0 && size < 10, size, units[unit]);
    return text;
}

size_t utf8_sequence(const char *text, size_t len)
{
    const unsigned char *s = (const unsigned char *)text;
    unsigned char low = 0x80; /* bounds of the second byte: no overlong forms, no surrogates */
    unsigned char high = 0xbf;
    size_t n;

    if (s[0] < 0x80)
        return 1;
    if (s[0] < 0xc2 || s[0] > 0xf4)
        return 0;
    n = s[0] < 0xe0 ? 2 : s[0] < 0xf0 ? 3 : 4;
    if (s[0] == 0xe0)
        low = 0xa0;
    else if (s[0] == 0xed)
        high = 0x9f;
    else if (s[0] == 0xf0)
        low = 0x90;
    else if (s[0] == 0xf4)
        high = 0x8f;
    if (len < n || s[1] < low || s[1] > high)
        return 0;
    for (size_t i = 2; i < n; i++)
        if ((s[i] & 0xc0) != 0x80)
            return 0;
    return n;
}

size_t utf8_valid_length(const char *text, size_t len)
{
    size_t at = 0, n;

    while (at < len && (n = utf8_sequence(text + at, len - at)) > 0)
        at += n;
    return at;
}

size_t base64_encode(enum base64_variant variant, const void *bytes, size_t size, char *text)
{
    const uint8_t *in = bytes;
    uint32_t pending = 0;
    unsigned bits = 0;
    size_t len = 0;

    for (size_t i = 0; i < size; i++) {
        pending = pending << 8 | in[i];
        for (bits += 8; bits >= 6; bits -= 6)
            text[len++] = alphabets[variant][pending >> (bits - 6) & 63];
    }
    if (bits > 0)
        text[len++] = alphabets[variant][pending << (6 - bits) & 63];
    while (variant == BASE64_STANDARD && len % 4 != 0)
        text[len++] = '=';
    text[len] = '\0';
    return len;
}

bool base64_decode(enum base64_variant variant, const char *text, size_t len, void *bytes,
                   size_t capacity, size_t *size)
{
    uint8_t *out = bytes;
    uint32_t pending = 0;
    unsigned bits = 0, padding = 0;

    *size = 0;
    for (size_t i = 0; i < len; i++) {
        const char *digit = memchr(alphabets[variant], text[i], 64);

        if (variant == BASE64_STANDARD && (text[i] == '\r' || text[i] == '\n'))
            continue;
        if (variant == BASE64_STANDARD && text[i] == '=' && ++padding <= bits / 2)
            continue;
        if (digit == NULL || padding > 0)
            return false;
        pending = pending << 6 | (uint32_t)(digit - alphabets[variant]);
        bits += 6;
        if (bits < 8)
            continue;
        if (*size == capacity)
            return false;
        bits -= 8;
        out[(*size)++] = (uint8_t)(pending >> bits);
    }
    return bits < 6;
}
