#include <ctype.h>
#include <regex.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/text.h"
#include "tools/agentctl/status/doctor/redact.h"

#define SECRET_MIN 6  /* a shorter value would hide half of all words */
#define RANDOM_MIN 24 /* the length from which a word can be taken for a random key */
#define NAMES "(pass(word|phrase)?|pwd|psk|secret|token|seed|api_?key|key|credentials?)"

static const struct {
    const char *pattern; /* the first group is kept, the rest of the match is replaced */
    const char *replacement;
} rules[] = {
    {"()covey1-[A-Za-z0-9_-]+", "(a token)"},
    {"(://)[^/@[:space:]]+@", "(a login)@"},
    {"((authorization|cookie)\"?[[:space:]]*[:=][[:space:]]*).*", "(hidden)"},
    {"(" NAMES "\"?[[:space:]]*[:=][[:space:]]*[\"']?)[^[:space:]\",']+", "(hidden)"},
    {"(--?[a-z-]*" NAMES "[[:space:]]+)[^[:space:]\",]+", "(hidden)"},
    {"(SSID:?[[:space:]]*).*", "(hidden)"},
};
#define RULES (sizeof rules / sizeof rules[0])

struct redactor {
    regex_t compiled[RULES];
    char **values;
    size_t count;
    bool in_key; /* inside a PEM private key */
};

struct redactor *redactor_new(void)
{
    struct redactor *r = calloc(1, sizeof *r);

    for (size_t i = 0; r != NULL && i < RULES; i++)
        if (regcomp(&r->compiled[i], rules[i].pattern, REG_EXTENDED | REG_ICASE) != 0) {
            while (i-- > 0)
                regfree(&r->compiled[i]);
            free(r);
            return NULL;
        }
    return r;
}

void redactor_free(struct redactor *r)
{
    if (r == NULL)
        return;
    for (size_t i = 0; i < RULES; i++)
        regfree(&r->compiled[i]);
    for (size_t i = 0; i < r->count; i++)
        free(r->values[i]);
    free(r->values);
    free(r);
}

void redactor_learn(struct redactor *r, const char *value)
{
    char **grown;

    if (strlen(value) < SECRET_MIN)
        return;
    grown = realloc(r->values, (r->count + 1) * sizeof *grown);
    if (grown == NULL)
        return;
    r->values = grown;
    r->values[r->count] = strdup(value);
    r->count += r->values[r->count] != NULL;
}

/* Returns @text with @len bytes at @at replaced, and frees @text. NULL: out of memory. */
static char *replace_range(char *text, size_t at, size_t len, const char *replacement)
{
    char *made = NULL;

    if (asprintf(&made, "%.*s%s%s", (int)at, text, replacement, text + at + len) < 0)
        made = NULL;
    free(text);
    return made;
}

static char *apply_rule(const struct redactor *r, size_t rule, char *text)
{
    regmatch_t match[2];
    size_t from = 0;

    while (text != NULL && text[from] != '\0' &&
           regexec(&r->compiled[rule], text + from, 2, match, 0) == 0) {
        size_t begin = from + (size_t)match[1].rm_eo;
        size_t end = from + (size_t)match[0].rm_eo;
        text = replace_range(text, begin, end - begin, rules[rule].replacement);
        from = begin + strlen(rules[rule].replacement);
    }
    return text;
}

/* Returns a copy of @line without the known values, or NULL. It makes one pass, so a value is never
 * found in a replacement. Values that overlap are hidden together. */
static char *hide_known(const struct redactor *r, const char *line)
{
    struct text out = {0};
    size_t hidden_end = 0;

    for (size_t at = 0; line[at] != '\0'; at++) {
        bool was_hidden = at < hidden_end;
        for (size_t i = 0; i < r->count; i++) {
            size_t len = line[at] == r->values[i][0] ? strlen(r->values[i]) : 0;
            if (at + len > hidden_end && strncmp(line + at, r->values[i], len) == 0)
                hidden_end = at + len;
        }
        if (at >= hidden_end)
            text_append(&out, line + at, 1);
        else if (!was_hidden)
            text_put(&out, "(hidden)");
    }
    return text_take(&out);
}

/* Hides long words with digits and both cases, which are probably keys. Commit ids and node ids
 * have no capitals. */
static char *hide_random(char *text)
{
    for (size_t at = 0; text != NULL && text[at] != '\0';) {
        bool upper = false, lower = false, digit = false;
        size_t len = 0;
        for (; isalnum((unsigned char)text[at + len]) || strchr("+_=", text[at + len]) != NULL;
             len++) {
            unsigned char c = (unsigned char)text[at + len];
            if (c == '\0')
                break;
            upper = upper || isupper(c);
            lower = lower || islower(c);
            digit = digit || isdigit(c);
        }
        if (len >= RANDOM_MIN && upper && lower && digit) {
            text = replace_range(text, at, len, "(hidden)");
            len = strlen("(hidden)");
        }
        at += len > 0 ? len : 1;
    }
    return text;
}

void redact(struct redactor *r, const char *line, FILE *out)
{
    char *text;

    if (strstr(line, "-----BEGIN ") != NULL && strstr(line, "PRIVATE KEY") != NULL) {
        r->in_key = true;
        fputs("(a private key)\n", out);
    }
    if (r->in_key) {
        r->in_key = strstr(line, "-----END ") == NULL;
        return;
    }
    text = hide_known(r, line);
    for (size_t i = 0; i < RULES; i++)
        text = apply_rule(r, i, text);
    text = hide_random(text);
    if (text != NULL) /* without memory, the line is dropped rather than written unredacted */
        fputs(text, out);
    free(text);
}
