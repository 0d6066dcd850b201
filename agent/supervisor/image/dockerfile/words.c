/* Quotes and variables in the words of a Dockerfile. They look like a shell's, but nothing runs. */
#include <ctype.h>
#include <fnmatch.h>
#include <string.h>

#include "agent/supervisor/image/dockerfile/inside.h"

#define DEPTH_MAX 32 /* of ${A:-${B}} */

enum reading_as {
    AS_TEXT,
    AS_PATTERN, /* for fnmatch */
};

struct lexer {
    struct reading *r;
    const char *at;
    char escape;
    bool has_quotes;
    int depth;
    const char *fault; /* the first */
};

static void scan(struct lexer *l, char stop, enum reading_as as, struct text *out);

static void fail(struct lexer *l, const char *fault)
{
    if (l->fault == NULL)
        l->fault = fault;
    l->at += strlen(l->at);
}

/* "ENV A=$A$A" doubles the work with each line. */
static bool spend(struct lexer *l, size_t bytes)
{
    if (bytes <= WORK_MAX - l->r->work) {
        l->r->work += bytes;
        return true;
    }
    fail(l, "its variables grow too long");
    return false;
}

/* ---- patterns ---- */

static bool matches(struct lexer *l, const char *pattern, const char *text, size_t length)
{
    struct text part = {0};
    bool is_match = spend(l, length + strlen(pattern) + 1) && text_append(&part, text, length) &&
                    fnmatch(pattern, part.data, 0) == 0;

    l->r->lacks_memory |= part.failed;
    text_free(&part);
    return is_match;
}

/* ${NAME#PATTERN} and ${NAME%PATTERN}; with the sign twice, they remove the longest match. */
static const char *remove_match(struct lexer *l, const char *value, const char *pattern, char sign)
{
    bool is_greedy = pattern[0] == sign;
    size_t whole = strlen(value);

    for (size_t i = 0; i <= whole && l->fault == NULL; i++) {
        size_t length = is_greedy ? whole - i : i;
        const char *start = sign == '#' ? value : value + whole - length;

        if (matches(l, pattern + is_greedy, start, length))
            return reading_format(l->r, "%.*s", (int)(whole - length),
                                  sign == '#' ? value + length : value);
    }
    return value;
}

/* The rest of ${NAME/PATTERN/REPLACEMENT} and ${NAME//PATTERN/REPLACEMENT}. */
static const char *replace_matches(struct lexer *l, const char *value)
{
    bool replaces_all = *l->at == '/', is_done = false;
    struct text text = {0};
    const char *pattern, *replacement;

    l->at += replaces_all;
    scan(l, '/', AS_PATTERN, &text);
    pattern = reading_take(l->r, &text);
    scan(l, '}', AS_TEXT, &text);
    replacement = reading_take(l->r, &text);
    while (*value != '\0' && !is_done && l->fault == NULL) {
        size_t length = strlen(value);

        while (length > 0 && l->fault == NULL && !matches(l, pattern, value, length))
            length--;
        if (length > 0 && spend(l, strlen(replacement)))
            text_put(&text, "%s", replacement);
        else
            (void)text_append(&text, value, 1);
        value += length > 0 ? length : 1;
        is_done = length > 0 && !replaces_all;
    }
    text_put(&text, "%s", value);
    return reading_take(l->r, &text);
}

/* ---- variables ---- */

static const char *read_name(struct lexer *l)
{
    const char *start = l->at;

    if (isdigit((unsigned char)*l->at))
        l->at += strspn(l->at, "0123456789");
    else if (*l->at != '\0' && strchr("@*#?-$!", *l->at) != NULL)
        l->at++;
    else
        while (isalnum((unsigned char)*l->at) || *l->at == '_')
            l->at++;
    return reading_format(l->r, "%.*s", (int)(l->at - start), start);
}

/* NULL: it is not set. */
static const char *look_up(const struct lexer *l, const char *name)
{
    struct reading *r = l->r;

    r->at.is_guess |= r->input->find_image == NULL;
    return json_string_value(
        json_object_get(r->at.stage != NULL ? r->at.stage->variables : r->globals, name));
}

/* What follows the @name in ${…}. */
static const char *read_modifier(struct lexer *l, const char *name)
{
    const char *found = look_up(l, name), *value = found != NULL ? found : "", *word;
    bool has_colon = *l->at == ':', is_set = has_colon ? value[0] != '\0' : found != NULL;
    char sign = l->at[has_colon];
    struct text text = {0};

    if (name[0] == '\0' || sign == '\0' || strchr(has_colon ? "-+?" : "}-+?#%/", sign) == NULL) {
        l->r->at.is_guess = false;
        fail(l, "Docker knows no such ${…}. For a dollar sign, write \\$");
        return "";
    }
    l->at += has_colon + 1;
    if (sign == '}' || sign == '/')
        return sign == '}' ? value : replace_matches(l, value);
    scan(l, '}', sign == '#' || sign == '%' ? AS_PATTERN : AS_TEXT, &text);
    word = reading_take(l->r, &text);
    if (sign == '#' || sign == '%')
        return remove_match(l, value, word, sign);
    if (sign == '+')
        return is_set ? word : "";
    if (sign == '?' && !is_set)
        fail(l, reading_format(l->r, "%.60s: %.200s", name,
                               word[0] != '\0' ? word : "it needs a value"));
    return is_set ? value : word;
}

/* Docker's patterns have no brackets. */
static void put_character(char c, enum reading_as as, bool is_escaped, struct text *out)
{
    if (as == AS_PATTERN && (is_escaped || c == '['))
        (void)text_append(out, "\\", 1);
    (void)text_append(out, &c, 1);
}

/* What follows a dollar sign. */
static void read_variable(struct lexer *l, enum reading_as as, struct text *out)
{
    bool has_braces = *l->at == '{';
    const char *name, *value = "$";

    l->at += has_braces;
    name = read_name(l);
    if (++l->depth > DEPTH_MAX)
        fail(l, "its variables are nested too deeply");
    else if (has_braces)
        value = read_modifier(l, name);
    else if (name[0] != '\0')
        value = look_up(l, name);
    l->depth--;
    if (value == NULL || !spend(l, strlen(value)))
        return;
    for (; *value != '\0'; value++)
        put_character(*value, as, false, out);
}

/* ---- quotes ---- */

/* What follows the opening @quote. */
static void read_quotation(struct lexer *l, char quote, enum reading_as as, struct text *out)
{
    while (*l->at != quote && *l->at != '\0') {
        char c = *l->at++;
        bool escapes = quote == '"' && c == l->escape &&
                       (*l->at == '"' || *l->at == '$' || *l->at == l->escape);

        if (quote == '"' && c == '$')
            read_variable(l, as, out);
        else if (escapes)
            put_character(*l->at++, as, true, out);
        else
            put_character(c, as, c == '\\', out);
    }
    if (*l->at == quote)
        l->at++;
    else
        fail(l, reading_format(l->r, "a quotation lacks its closing %c", quote));
}

/* Reads up to @stop, and passes it. */
static void scan(struct lexer *l, char stop, enum reading_as as, struct text *out)
{
    while (*l->at != stop && *l->at != '\0') {
        char c = *l->at++;

        if (c == '$')
            read_variable(l, as, out);
        else if (l->has_quotes && (c == '"' || c == '\''))
            read_quotation(l, c, as, out);
        else if (c != l->escape)
            put_character(c, as, false, out);
        else if (*l->at != '\0')
            put_character(*l->at++, as, true, out);
    }
    if (*l->at != stop)
        fail(l, reading_format(l->r, "a ${…} lacks its %c", stop));
    else
        l->at += stop != '\0';
}

static const char *expand(struct lexer l)
{
    struct text out = {0};

    scan(&l, '\0', AS_TEXT, &out);
    if (l.fault != NULL)
        reading_refuse(l.r, "%s", l.fault);
    return reading_take(l.r, &out);
}

const char *words_expand(struct reading *r, const char *word)
{
    return expand((struct lexer){r, word, .escape = r->escape, .has_quotes = true});
}

const char *words_expand_document(struct reading *r, const char *content)
{
    return expand((struct lexer){r, content, .escape = '\\'});
}
