#include "tools/agentctl/repository/files/substitution.h"

#include <string.h>

#define DIGITS "0123456789"
#define NAME_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_" DIGITS
#define NESTING_MAX 16

static void fill(struct substitution *f, const char *text, const char *end, int depth);

const char *substitution_find(const struct substitution *f, const char *name, size_t length)
{
    for (size_t i = 0; i < SUBSTITUTION_SCOPES_MAX; i++)
        if (json_object_getn(f->scopes[i], name, length) != NULL)
            return json_string_value(json_object_getn(f->scopes[i], name, length));
    return NULL;
}

static size_t measure_name(const char *text)
{
    return strspn(text, DIGITS) > 0 ? 0 : strspn(text, NAME_BYTES);
}

/* The brace that closes the one at @open; NULL: there is none before @end. */
static const char *find_closing(const char *open, const char *end)
{
    int depth = 0;

    for (const char *at = open; at < end; at++) {
        depth += *at == '{' ? 1 : *at == '}' ? -1 : 0;
        if (depth == 0)
            return at;
    }
    return NULL;
}

/* What is written as "$NAME" or "${NAME}" ends at @end. */
static void fill_plain(struct substitution *f, const char *written, const char *end)
{
    const char *name = written + strspn(written, "${");
    size_t length = measure_name(name);
    const char *value = substitution_find(f, name, length);

    text_put(&f->named, " %.*s", (int)length, name);
    if (value != NULL) {
        text_put(f->out, "%s", value);
        return;
    }
    text_put(&f->unset, " %.*s", (int)length, name);
    if (f->keeps_unknown)
        (void)text_append(f->out, written, (size_t)(end - written));
}

/* @name is followed by an operator such as ":-", and its word ends at @close. */
/* NOLINTNEXTLINE(misc-no-recursion): NESTING_MAX bounds it */
static void fill_with_operator(struct substitution *f, const char *name, size_t length,
                               const char *close, int depth)
{
    const char *value = substitution_find(f, name, length);
    bool has_colon = name[length] == ':';
    const char *sign = name + length + has_colon;
    bool is_set = value != NULL && !(has_colon && value[0] == '\0');

    text_put(&f->named, " %.*s", (int)length, name);
    f->lacks_required |= *sign == '?' && !is_set;
    if (sign == close || strchr("-+?", *sign) == NULL)
        text_put(&f->fault, "${%.*s} is not valid. For a $ that stays, write $$",
                 (int)(close - name), name);
    else if (*sign == '+' ? is_set : *sign == '-' && !is_set)
        fill(f, sign + 1, close, depth + 1);
    else if (*sign != '+' && is_set)
        text_put(f->out, "%s", value);
    else if (*sign == '?')
        text_put(&f->fault, "the variable %.*s needs a value%s%.*s", (int)length, name,
                 sign + 1 < close ? ": " : "", (int)(close - sign - 1), sign + 1);
}

/* Returns the end of what the "${" at @at begins. */
/* NOLINTNEXTLINE(misc-no-recursion): NESTING_MAX bounds it */
static const char *fill_braces(struct substitution *f, const char *at, const char *end, int depth)
{
    const char *close = find_closing(at + 1, end), *name = at + strlen("${");
    size_t length = measure_name(name);

    if (close == NULL || length == 0 || depth > NESTING_MAX) {
        text_put(&f->fault, "\"%.20s\" is no valid variable. For a $ that stays, write $$", at);
        return end;
    }
    if (name + length == close)
        fill_plain(f, at, close + 1);
    else
        fill_with_operator(f, name, length, close, depth);
    return close + 1;
}

/* NOLINTNEXTLINE(misc-no-recursion): NESTING_MAX bounds it */
static void fill(struct substitution *f, const char *text, const char *end, int depth)
{
    while (text < end && f->fault.size == 0) {
        size_t name = text[0] == '$' ? measure_name(text + 1) : 0;

        if (f->out->size > f->max) {
            text_put(&f->fault, "it has more than %zu bytes", f->max);
        } else if (name > 0) {
            fill_plain(f, text, text + 1 + name);
            text += 1 + name;
        } else if (text[0] == '$' && text[1] == '{') {
            text = fill_braces(f, text, end, depth);
        } else {
            (void)text_append(f->out, text, 1);
            text += text[0] == '$' && text[1] == '$' ? 2 : 1;
        }
    }
}

void substitution_fill(struct substitution *f, const char *text, size_t size)
{
    fill(f, text, text + size, 0);
}

void substitution_free(struct substitution *f)
{
    text_free(&f->named);
    text_free(&f->unset);
    text_free(&f->fault);
}
