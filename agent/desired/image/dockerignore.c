#include "agent/desired/image/dockerignore.h"

#include <ctype.h>
#include <string.h>

#include "proto/base/encoding.h"
#include "proto/base/unicode.h"

static bool is_utf8(const char *text, size_t length)
{
    for (size_t at = 0, step; at < length; at += step)
        if ((step = utf8_sequence(text + at, length - at)) == 0)
            return false;
    return true;
}

/* The length of the blank at @text, or 0. Joined files have a byte order mark in the middle. */
static size_t measure_blank(const char *text)
{
    if (text_starts_with(text, UTF8_BOM))
        return strlen(UTF8_BOM);
    if (text_starts_with(text, NO_BREAK_SPACE))
        return strlen(NO_BREAK_SPACE);
    return text[0] == ' ' || text[0] == '\t';
}

static size_t measure_without_last_blanks(const char *line, size_t length)
{
    size_t kept = 0;

    for (size_t at = 0; at < length;) {
        size_t blank = measure_blank(line + at);

        at += blank > 0 ? blank : 1;
        if (blank == 0)
            kept = at;
    }
    return kept;
}

/* buildah makes a regular expression of a pattern, in which a quoted letter is a class or an error.
 * Such a letter stands for itself, so it needs no backslash. */
static void put_as_quoted(const char *pattern, size_t length, struct text *out)
{
    for (size_t i = 0; i < length; i++) {
        bool quotes = pattern[i] == '\\' && i + 1 < length;

        if (quotes && !isalnum((unsigned char)pattern[i + 1]))
            (void)text_append(out, &pattern[i], 1);
        i += quotes;
        (void)text_append(out, &pattern[i], 1);
    }
    text_put(out, "\n");
}

/* On Windows a backslash separates folders, and elsewhere it quotes. Both readings leave out. */
static void put_pattern(const char *pattern, size_t length, struct text *out)
{
    if (pattern[length - 1] != '\\') /* buildah would refuse the whole file */
        put_as_quoted(pattern, length, out);
    if (pattern[0] == '!' || memchr(pattern, '\\', length) == NULL ||
        memchr(pattern, '[', length) != NULL)
        return;
    for (size_t i = 0; i < length; i++)
        (void)text_append(out, pattern[i] == '\\' ? "/" : &pattern[i], 1);
    text_put(out, "\n");
}

size_t dockerignore_simplify(const char *text, struct text *out)
{
    for (size_t number = 1; *text != '\0';) {
        bool is_comment = text[0] == '#';
        size_t whole, length;

        while (measure_blank(text) > 0)
            text += measure_blank(text);
        whole = strcspn(text, "\r\n");
        length = is_comment ? 0 : measure_without_last_blanks(text, whole);
        if (!is_utf8(text, length))
            return number;
        if (length > 0)
            put_pattern(text, length, out);
        number += text[whole] == '\n';
        text += whole + (text[whole] != '\0');
    }
    return 0;
}

bool dockerignore_is_plain(const char *bytes, size_t size)
{
    bool is_comment = false;

    for (size_t i = 0; i < size; i++) {
        bool ends_line = i + 1 == size || bytes[i + 1] == '\n';
        bool is_special = (unsigned char)bytes[i] > '~' || bytes[i] == '\\';

        if (i == 0 || bytes[i - 1] == '\n')
            is_comment = bytes[i] == '#';
        if (bytes[i] == '\0' || (bytes[i] == '\r' && !ends_line) || (is_special && !is_comment))
            return false;
    }
    return true;
}
