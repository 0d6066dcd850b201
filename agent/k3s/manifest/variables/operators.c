#include "agent/k3s/manifest/variables/operators.h"

#include <ctype.h>
#include <errno.h>
#include <locale.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <wctype.h>

#include "proto/base/encoding.h"
#include "proto/base/unicode.h"

#define REPLACEMENT 0xfffd /* what Go reads for a byte that is not UTF-8 */

static bool spend(size_t *steps, size_t count)
{
    *steps = *steps > count ? *steps - count : 0;
    return *steps > 0;
}

/* ---- characters ---- */

/* Decodes the character at @text, which has @len > 0 bytes left, and returns its size. */
static size_t decode_character(const char *text, size_t len, uint32_t *code)
{
    size_t size = (text[0] & 0x80) == 0 ? 1 : utf8_sequence(text, len);

    *code = size == 0 ? REPLACEMENT : (uint8_t)text[0] & (size == 1 ? 0x7fU : 0x7fU >> size);
    for (size_t i = 1; i < size; i++)
        *code = *code << 6 | ((uint8_t)text[i] & 0x3fU);
    return size > 0 ? size : 1;
}

static void append_character(struct text *out, uint32_t code)
{
    char bytes[4];

    text_append(out, bytes, utf8_encode(code, bytes));
}

/* Maps @code with "toupper" or "tolower". If @mapping is NULL, returns whether it is a letter or a
 * digit. */
static uint32_t consult_unicode(uint32_t code, const char *mapping)
{
    locale_t locale = newlocale(LC_CTYPE_MASK, code < 0x80 ? "C" : "C.UTF-8", (locale_t)0);

    if (locale == (locale_t)0)
        return code;
    code = mapping != NULL ? towctrans_l(code, wctrans_l(mapping, locale), locale)
                           : (uint32_t)iswalnum_l(code, locale);
    freelocale(locale);
    return code;
}

size_t operator_measure_name(const char *text)
{
    size_t len = 0;

    while (text[len] != '\0') {
        uint32_t code;
        size_t size = decode_character(text + len, strnlen(text + len, 4), &code);
        if (code != '_' && consult_unicode(code, NULL) == 0)
            break;
        len += size;
    }
    return len;
}

static void change_case(const char *value, const char *mapping, bool all, struct text *out)
{
    const char *end = value + strlen(value);

    for (bool first = true; value < end && (first || all); first = false) {
        uint32_t code;
        value += decode_character(value, (size_t)(end - value), &code);
        append_character(out, consult_unicode(code, mapping));
    }
    text_put(out, "%s", value);
}

/* Appends the characters of @text in reverse order. */
static void append_reversed(struct text *out, const char *text)
{
    size_t len = strlen(text);

    if (!text_reserve(out, len))
        return;
    for (size_t at = 0, size; at < len; at += size) {
        uint32_t code;
        size = decode_character(text + at, len - at, &code);
        memcpy(out->data + out->size + len - at - size, text + at, size);
    }
    out->size += len;
    out->data[out->size] = '\0';
}

/* ---- patterns: Go's path.Match, in which "*" also matches "/" ---- */

static bool read_class_character(const char **pattern, uint32_t *code)
{
    if (**pattern == '-' || **pattern == ']')
        return false;
    *pattern += **pattern == '\\';
    if (**pattern == '\0')
        return false;
    *pattern += decode_character(*pattern, strnlen(*pattern, 4), code);
    return true;
}

/* Matches @code with the class that follows "[". Returns the rest of the pattern, or NULL. */
static const char *match_class(const char *pattern, uint32_t code)
{
    bool negated = *pattern == '^', found = false;

    pattern += negated;
    do {
        uint32_t low, high;
        if (!read_class_character(&pattern, &low))
            return NULL;
        high = low;
        if (*pattern == '-') {
            pattern++;
            if (!read_class_character(&pattern, &high))
                return NULL;
        }
        found = found || (low <= code && code <= high);
    } while (*pattern != ']');
    return found != negated ? pattern + 1 : NULL;
}

/* Matches one element of @pattern at *@text and advances. Returns the rest, or NULL. */
static const char *match_element(const char *pattern, const char **text, const char *end)
{
    uint32_t code;

    if (*text == end || *pattern == '\0')
        return NULL;
    if (*pattern == '?' || *pattern == '[') {
        *text += decode_character(*text, (size_t)(end - *text), &code);
        return *pattern == '?' ? pattern + 1 : match_class(pattern + 1, code);
    }
    pattern += *pattern == '\\';
    return *pattern == *(*text)++ ? pattern + 1 : NULL;
}

/* A malformed pattern matches nothing. */
static bool matches(const char *pattern, const char *text, const char *end, size_t *steps)
{
    const char *after_star = NULL, *retry = text;

    while (*pattern != '\0' || text < end) {
        if (!spend(steps, *pattern == '[' ? strlen(pattern) : 1))
            return false;
        if (*pattern == '*') {
            after_star = ++pattern;
            retry = text;
        } else if ((pattern = match_element(pattern, &text, end)) == NULL) {
            if (after_star == NULL || retry == end)
                return false;
            pattern = after_star;
            text = ++retry;
        }
    }
    return true;
}

/* Returns @value without the shortest or longest non-empty prefix that matches @pattern. */
static const char *trim_prefix(const char *value, const char *pattern, bool longest, size_t *steps)
{
    size_t len = strlen(value);

    for (size_t i = 0; i < len; i++) {
        const char *end = value + (longest ? len - i : i + 1);
        if (matches(pattern, value, end, steps))
            return end;
    }
    return value;
}

/* Flux reverses the pattern too, so "[a-z]" never matches a suffix. */
static void trim_suffix(const char *value, const char *pattern, bool longest, size_t *steps,
                        struct text *out)
{
    struct text reversed = {0}, reversed_pattern = {0};

    append_reversed(&reversed, value);
    append_reversed(&reversed_pattern, pattern);
    if (reversed.failed || reversed_pattern.failed) {
        out->failed = true;
    } else {
        const char *rest = trim_prefix(reversed.data, reversed_pattern.data, longest, steps);
        size_t broken = 0; /* bytes of a character that the match has cut */
        while ((rest[broken] & 0xc0) == 0x80)
            broken++;
        append_reversed(out, rest + broken);
        for (; broken > 0; broken--)
            append_character(out, REPLACEMENT);
    }
    text_free(&reversed);
    text_free(&reversed_pattern);
}

/* ---- substrings and replacements ---- */

static bool parse_offset(const char *text, long long *number)
{
    char *end;

    errno = 0;
    *number = strtoll(text, &end, 10);
    return end > text && *end == '\0' && errno == 0 && !isspace((unsigned char)text[0]);
}

/* Counts bytes. @length may be NULL. An argument that is not a number selects the whole value. */
static void take_substring(const char *value, const char *position, const char *length,
                           struct text *out)
{
    long long size = (long long)strlen(value), from, count = size;

    if (!parse_offset(position, &from) || (length != NULL && !parse_offset(length, &count))) {
        text_put(out, "%s", value);
        return;
    }
    if (from < 0)
        from = size + from > 0 ? size + from : 0;
    if (from >= size)
        return;
    if (count < 0)
        count += size - from;
    if (count > 0)
        text_append(out, value + from, (size_t)(count < size - from ? count : size - from));
}

/* As in Go, an empty @old matches before each character and at the end. */
static void replace_text(const char *value, const char *old, const char *new, bool all,
                         size_t *steps, struct text *out)
{
    const char *at;

    while ((at = strstr(value, old)) != NULL && spend(steps, strlen(new))) {
        uint32_t code;
        text_append(out, value, (size_t)(at - value));
        text_put(out, "%s", new);
        value = at + strlen(old);
        if (!all || *value == '\0')
            break;
        if (*old == '\0') {
            size_t size = decode_character(value, strnlen(value, 4), &code);
            text_append(out, value, size);
            value += size;
        }
    }
    text_put(out, "%s", value);
}

static void apply_replacement(const struct operation *operation, const char *value, const char *old,
                              const char *new, size_t *steps, struct text *out)
{
    const char mode = operation->name[1];

    if (mode == '\0' || mode == '/')
        replace_text(value, old, new, mode == '/', steps, out);
    else if (operation->count == 2 && mode == '#' && strncmp(value, old, strlen(old)) == 0)
        text_put(out, "%s%s", new, value + strlen(old));
    else if (operation->count == 2 && mode == '%' && text_ends_with(value, old))
        text_put(out, "%.*s%s", (int)(strlen(value) - strlen(old)), value, new);
    else
        text_put(out, "%s", value);
}

void operator_apply(const struct operation *operation, const char *value, size_t *steps,
                    struct text *out)
{
    const char *name = operation->name;
    const char *first = operation->arguments[0].size > 0 ? operation->arguments[0].data : "";
    const char *second = operation->arguments[1].size > 0 ? operation->arguments[1].data : "";
    bool doubled = name[1] == name[0];

    if (!spend(steps, strlen(value))) {
        out->failed = true;
        return;
    }
    if ((name[0] == ',' || name[0] == '^') && (doubled || name[1] == '\0'))
        change_case(value, name[0] == '^' ? "toupper" : "tolower", doubled, out);
    else if (name[0] == '#' && operation->count == 0)
        text_put(out, "%zu", strlen(value));
    else if (name[0] == '#')
        text_put(out, "%s", trim_prefix(value, first, doubled, steps));
    else if (name[0] == '%')
        trim_suffix(value, first, doubled, steps, out);
    else if (name[0] == '/')
        apply_replacement(operation, value, first, second, steps, out);
    else if (strcmp(name, ":") == 0)
        take_substring(value, first, operation->count == 2 ? second : NULL, out);
    else /* Flux treats ":+" and ":?" like ":-" */
        text_put(out, "%s", value[0] != '\0' ? value : first);
    out->failed = out->failed || *steps == 0;
}
