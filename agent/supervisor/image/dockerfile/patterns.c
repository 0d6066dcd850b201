#include "agent/supervisor/image/dockerfile/patterns.h"

#include <ctype.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/encoding.h"
#include "proto/base/unicode.h"

#define CLASS_MAX 256 /* bytes of a [class] */

/* ---- reading ---- */

void patterns_clean_path(const char *path, struct text *out)
{
    size_t start = out->size;

    for (size_t length; *path != '\0'; path += length + (path[length] == '/')) {
        length = strcspn(path, "/");
        if (length == 2 && text_starts_with(path, "..") && out->size > start) {
            const char *slash = memrchr(out->data + start, '/', out->size - start);

            text_truncate(out, slash != NULL ? (size_t)(slash - out->data) : start);
        } else if (length > 2 || strspn(path, ".") < length) {
            text_put(out, "%s%.*s", out->size > start ? "/" : "", (int)length, path);
        }
    }
}

void patterns_add(const char *pattern, struct text *list)
{
    bool is_exception = pattern[0] == '!';
    const char *path = is_exception ? pattern + 1 + strspn(pattern + 1, " \t") : pattern;

    if (text_starts_with(path, "../")) /* nothing there is in the context */
        return;
    text_put(list, "%c", is_exception ? '!' : '/');
    patterns_clean_path(path, list);
    text_put(list, "\n");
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

/* On Windows a backslash separates folders, and elsewhere it quotes. Both readings leave out. An
 * exception gets the second reading only if it has nothing that needs a quote. */
static bool may_separate_folders(const char *pattern)
{
    const char *backslash = strchr(pattern, '\\');

    if (backslash == NULL || strchr(pattern, '[') != NULL)
        return false;
    return pattern[0] != '!' || isalnum((unsigned char)backslash[1]);
}

static void put_pattern(const char *pattern, size_t length, struct text *list)
{
    struct text copy = {0};

    if (text_append(&copy, pattern, length))
        patterns_add(copy.data, list);
    if (!copy.failed && may_separate_folders(copy.data)) {
        for (char *at = copy.data; (at = strchr(at, '\\')) != NULL;)
            *at = '/';
        patterns_add(copy.data, list);
    }
    list->failed |= copy.failed;
    text_free(&copy);
}

size_t patterns_read_ignore_file(const char *text, struct text *list)
{
    for (size_t number = 1; *text != '\0';) {
        bool is_comment = text[0] == '#';
        size_t whole, length;

        while (measure_blank(text) > 0)
            text += measure_blank(text);
        whole = strcspn(text, "\r\n");
        length = is_comment ? 0 : measure_without_last_blanks(text, whole);
        if (utf8_valid_length(text, length) < length)
            return number;
        if (length > 0)
            put_pattern(text, length, list);
        number += text[whole] == '\n';
        text += whole + (text[whole] != '\0');
    }
    return 0;
}

bool patterns_are_plain(const char *bytes, size_t size)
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

/* ---- matching ---- */

/* A pattern is read once, with the set of the places in the path that it may have reached. So its
 * stars cost no backtracking. */
struct search {
    const char *path;
    size_t length;
    bool reached[PATH_MAX + 1];
    bool is_alive;    /* the set is not empty */
    bool may_go_deep; /* the pattern may match more after the path */
};

enum star { STAR_IN_NAME, STAR_FOLDERS, STAR_ALL };

static void pass_star(struct search *s, enum star star)
{
    bool is_open = false;

    for (size_t i = 0; i <= s->length; i++) {
        bool follows_slash = i > 0 && s->path[i - 1] == '/';

        if (star == STAR_IN_NAME && follows_slash)
            is_open = false;
        if (is_open && (star != STAR_FOLDERS || follows_slash))
            s->reached[i] = true;
        is_open |= s->reached[i];
    }
    s->may_go_deep |= star != STAR_IN_NAME;
}

/* The length of what the @size bytes of @token match at @text, or 0. */
static size_t match_token(const char *token, size_t size, const char *text, size_t rest)
{
    size_t length = utf8_sequence(text, rest);
    char class[CLASS_MAX], character[] = {text[0], '\0'};

    if (token[0] != '?' && (token[0] != '[' || size == 1))
        return text[0] == token[size - 1];
    if (text[0] == '/')
        return 0;
    snprintf(class, sizeof class, "%.*s", (int)size, token);
    if (fnmatch(class, character, 0) != 0)
        return 0;
    return length > 0 ? length : 1;
}

static void pass_token(struct search *s, const char *token, size_t size)
{
    s->may_go_deep |= s->reached[s->length] && token[0] == '/';
    s->reached[s->length] = false;
    s->is_alive = false;
    for (size_t i = s->length; i-- > 0;) {
        size_t length = s->reached[i] ? match_token(token, size, s->path + i, s->length - i) : 0;

        s->reached[i] = false;
        s->reached[i + length] |= length > 0;
        s->is_alive |= length > 0;
    }
}

/* Passes the part of @pattern at @at, and returns its end. */
static const char *pass_part(struct search *s, const char *pattern, const char *at)
{
    size_t size = 1, class = strcspn(at, "]\n");

    if (text_starts_with(at, "**")) {
        const char *next = at + strlen("**") + (at[2] == '/');
        /* Docker takes "**.log" as any path with that end. */
        bool is_suffix = at == pattern && at[2] != '/' && next[strcspn(next, "*?[\\\n")] == '\n';

        pass_star(s, *next == '\n' || is_suffix ? STAR_ALL : STAR_FOLDERS);
        return next;
    }
    if (at[0] == '\\' && at[1] != '\n')
        size = 2;
    else if (at[0] == '[' && at[class] == ']')
        size = class + 1;
    if (at[0] == '*')
        pass_star(s, STAR_IN_NAME);
    else
        pass_token(s, at, size);
    return at + size;
}

/* @pattern ends with a newline. */
static bool search_path(struct search *s, const char *pattern, const char *path)
{
    s->path = path;
    s->length = strnlen(path, PATH_MAX);
    s->is_alive = true;
    s->may_go_deep = false;
    memset(s->reached, 0, s->length + 1);
    s->reached[0] = true;
    for (const char *at = pattern; *at != '\n' && s->is_alive;)
        at = pass_part(s, pattern, at);
    for (size_t i = 1; s->is_alive && i <= s->length; i++)
        if (s->reached[i] && (i == s->length || path[i] == '/'))
            return true;
    return false;
}

bool patterns_match(const struct text *list, const char *path)
{
    struct search search;
    bool is_match = false;

    for (size_t at = 0; at < list->size; at += strcspn(list->data + at, "\n") + 1) {
        bool is_exception = list->data[at] == '!';

        if (is_exception == is_match && search_path(&search, list->data + at + 1, path))
            is_match = !is_exception;
    }
    return is_match;
}

bool patterns_may_match_inside(const struct text *list, const char *folder)
{
    struct search search;

    for (size_t at = 0; at < list->size; at += strcspn(list->data + at, "\n") + 1)
        if (search_path(&search, list->data + at + 1, folder) || search.may_go_deep)
            return true;
    return false;
}
