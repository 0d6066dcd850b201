#include "tools/agentctl/repository/files/secret_text.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/encoding.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"
#include "tools/agentctl/repository/files/secret_file.h"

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

const char *secret_text_oddity(const char *bytes, size_t len)
{
    bool crlf = memmem(bytes, len, "\r\n", 2) != NULL;
    const char *oddity = crlf ? "CRLF line ends" : NULL;
    struct unicode_text text;

    (void)unicode_decode(bytes, len, &text);
    /* Random bytes can begin like a mark, but those with a zero byte cannot be sealed anyway. */
    if (text.is_converted && memchr(bytes, '\0', len) != NULL)
        oddity = text.encoding;
    else if (!is_text(bytes, len))
        oddity = NULL;
    else if (text.has_mark)
        oddity = crlf ? "a byte order mark (BOM) and CRLF line ends" : "a byte order mark (BOM)";
    else if (newline_is_cr(bytes, len))
        oddity = "lines that end in CR alone";
    unicode_text_free(&text);
    return oddity;
}

int secret_text_clean(char **text, size_t *len)
{
    struct text plain = {0};

    if (secret_text_oddity(*text, *len) == NULL)
        return ERR_NONE;
    if (!unicode_make_plain(*text, *len, &plain))
        return plain.failed ? ERR_NOMEM : ERR_INVALID;
    secret_free(*text, *len);
    *len = plain.size;
    *text = text_take(&plain);
    return ERR_NONE;
}
