#include "tools/agentctl/repository/files/secret_text.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/encoding.h"
#include "proto/base/unicode.h"
#include "tools/agentctl/repository/files/secret_file.h"

/* Random bytes can begin like UTF-16, but those with a zero byte cannot be sealed anyway. */
static bool is_utf16(const char *text, size_t len)
{
    return utf16_has_bom(text, len) && memchr(text, '\0', len) != NULL;
}

static bool is_text(const char *text, size_t len)
{
    for (size_t at = 0, step; at < len; at += step) {
        unsigned char c = (unsigned char)text[at];

        step = utf8_sequence(text + at, len - at);
        if (step == 0 || (c < ' ' && c != '\t' && c != '\n' && c != '\r'))
            return false;
    }
    return true;
}

const char *secret_text_oddity(const char *text, size_t len)
{
    bool crlf = memmem(text, len, "\r\n", 2) != NULL;

    if (is_utf16(text, len))
        return "UTF-16 encoding";
    if (!is_text(text, len))
        return NULL;
    if (utf8_bom_length(text, len) > 0)
        return crlf ? "a byte order mark (BOM) and CRLF line ends" : "a byte order mark (BOM)";
    if (newline_is_cr(text, len))
        return "lines that end in CR alone";
    return crlf ? "CRLF line ends" : NULL;
}

static int decode_utf16(char **text, size_t *len)
{
    char *decoded = malloc(UTF16_DECODED(*len) + 1);
    size_t size;

    if (decoded == NULL)
        return ERR_NOMEM;
    if (!utf16_decode(*text, *len, false, decoded, &size)) {
        secret_free(decoded, size);
        return ERR_INVALID;
    }
    decoded[size] = '\0';
    secret_free(*text, *len);
    *text = decoded;
    *len = size;
    return ERR_NONE;
}

int secret_text_clean(char **text, size_t *len)
{
    size_t bom;
    int rc;

    if (secret_text_oddity(*text, *len) == NULL)
        return ERR_NONE;
    if (is_utf16(*text, *len) && (rc = decode_utf16(text, len)) != ERR_NONE)
        return rc;
    bom = utf8_bom_length(*text, *len);
    memmove(*text, *text + bom, *len - bom);
    explicit_bzero(*text + *len - bom, bom);
    *len = newline_convert(*text, *len - bom, NEWLINE_AS_FIRST);
    return ERR_NONE;
}
