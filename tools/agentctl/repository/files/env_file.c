#include "tools/agentctl/repository/files/env_file.h"

#include <stdio.h>
#include <string.h>

#include "proto/keys/seal.h"
#include "tools/agentctl/repository/files/substitution.h"

#define BLANKS " \t\v\f\r"
#define DIGITS "0123456789"
#define UPPER "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define LOWER "abcdefghijklmnopqrstuvwxyz"
#define VARIABLE_CHARS UPPER LOWER "_" DIGITS
#define BASE64_CHARS VARIABLE_CHARS "+/-" /* of both alphabets */
#define KEY_MAX 64

struct reader {
    const char *name;
    const char *at;
    const char *counted; /* line numbers are counted up to here */
    int line;            /* where the current variable begins */
    char key[KEY_MAX];
    bool has_value;                         /* the line has more than its key */
    const struct env_file_project *project; /* NULL: the values are to be sealed */
    json_t *values;
    struct text *warnings;
    struct err *err;
};

static void warn(const struct reader *r, const char *what)
{
    text_put(r->warnings, "warning: %s:%d: the value of %s %s\n", r->name, r->line, r->key, what);
}

/* Skips empty lines and comments. False: the text ends. */
static bool find_statement(struct reader *r)
{
    while (*(r->at += strspn(r->at, BLANKS "\n")) == '#')
        r->at += strcspn(r->at, "\n");
    for (; r->counted < r->at; r->counted++)
        r->line += *r->counted == '\n';
    return *r->at != '\0';
}

/* Among values that are to be sealed, any other word may be the rest of a secret. */
static bool is_name_alone(const struct reader *r, const char *key, size_t len)
{
    bool looks_like_name = strspn(key, UPPER) > 0 && strspn(key, UPPER "_") == len;

    return strchr("\n", *r->at) != NULL && (r->project != NULL || looks_like_name);
}

static int read_key(struct reader *r)
{
    const char *key = r->at;
    size_t len;

    if (strncmp(key, "export", strlen("export")) == 0 && strspn(key + strlen("export"), BLANKS) > 0)
        key += strlen("export") + strspn(key + strlen("export"), BLANKS);
    len = strspn(key, VARIABLE_CHARS ".-");
    r->at = key + len + strspn(key + len, BLANKS);
    r->has_value = *r->at == '=' || *r->at == ':';
    if (len == 0 || len >= sizeof r->key || !(r->has_value || is_name_alone(r, key, len)))
        return err_set(r->err, ERR_INVALID,
                       "%s:%d: expected KEY=VALUE, with a key of at most %d letters, digits, '_', "
                       "'.' and '-'",
                       r->name, r->line, KEY_MAX - 1);
    snprintf(r->key, sizeof r->key, "%.*s", (int)len, key);
    r->at += r->has_value;
    return ERR_NONE;
}

/* ---- variables ---- */

/* Appends what the backslash at @text stands for in double quotes, and returns how many bytes that
 * has read. */
static size_t expand_escape(const char *text, struct text *out)
{
    static const char letters[] = "abfnrtv$\\", bytes[] = "\a\b\f\n\r\t\v$\\";
    const char *letter = text[1] != '\0' ? strchr(letters, text[1]) : NULL;

    if (text[1] == '0' && strspn(text + 2, "01234567") >= 3 && text[2] <= '3') {
        int code = (text[2] - '0') << 6 | (text[3] - '0') << 3 | (text[4] - '0');

        if (code >= 0x80) /* a code point, in UTF-8 */
            text_put(out, "%c", 0xc0 | code >> 6);
        text_put(out, "%c", code >= 0x80 ? 0x80 | (code & 0x3f) : code);
        return strlen("\\0123");
    }
    if (text[1] == '$') /* for the substitution */
        text_append(out, "$", 1);
    text_append(out, letter != NULL ? &bytes[letter - letters] : text, 1);
    return letter != NULL ? 2 : 1;
}

static void note_named(const struct reader *r, const char *names)
{
    for (size_t len; r->project != NULL && names != NULL && *names++ == ' '; names += len)
        (void)json_object_setn_new(r->project->named, names, len = strcspn(names, " "),
                                   json_true());
}

static void warn_of_dollars(const struct reader *r, const char *raw, const struct substitution *f)
{
    if (r->project != NULL && f->unset.size > 0)
        warn(r, "has a $ that names no variable, and so counts as empty, as with Docker. To keep "
                "it, put the value in single quotes");
    else if (f->unset.size > 0 || f->fault.size > 0)
        warn(r, "has a $ that names no variable of this file, and is sealed as it is written, "
                "although Docker drops it. If that is right, put the value in single quotes");
    else if (r->project == NULL && strstr(raw, "$$") != NULL)
        warn(r, "has $$, which is sealed as one $. To keep both, put the value in single quotes");
}

/* A fault of the substitution would show a part of the value. */
static int expand(const struct reader *r, const char *raw, bool has_escapes, struct text *out)
{
    struct substitution f = {{r->project != NULL ? r->project->variables : NULL, r->values},
                             .keeps_unknown = r->project == NULL,
                             .max = SEAL_VALUE_MAX,
                             .out = out};
    struct text text = {0};
    int rc = ERR_NONE;

    for (const char *at = raw; *at != '\0';)
        if (*at == '\\' && has_escapes)
            at += expand_escape(at, &text);
        else
            text_append(&text, at++, 1);
    if (text.size > 0)
        substitution_fill(&f, text.data, text.size);
    out->failed |= text.failed;
    note_named(r, f.named.data);
    if (f.fault.size > 0 && out->size <= SEAL_VALUE_MAX && r->project != NULL) {
        rc = err_set(r->err, ERR_INVALID, "%s:%d: the value of %s %s", r->name, r->line, r->key,
                     f.lacks_required ? "requires a variable that has no value. Set that one"
                                      : "has a ${ that is not valid. Put it in single quotes");
    } else if (f.fault.size > 0 && out->size <= SEAL_VALUE_MAX) {
        text_truncate(out, 0);
        text_put(out, "%s", text.data);
    }
    if (rc == ERR_NONE)
        warn_of_dollars(r, raw, &f);
    substitution_free(&f);
    text_free(&text);
    return rc;
}

/* ---- values ---- */

/* A comment begins at a space and '#'. */
static void read_unquoted(struct reader *r, struct text *raw)
{
    size_t line = strcspn(r->at, "\n");
    const char *comment = memmem(r->at, line, " #", 2);
    size_t len = comment != NULL ? (size_t)(comment - r->at) : line;

    while (len > 0 && strchr(BLANKS, r->at[len - 1]) != NULL)
        len--;
    if (r->at[0] == '#' && r->at[-1] == ' ')
        warn(r,
             "is the text from # on, as Docker Compose reads it. For an empty value, write \"\"");
    text_append(raw, r->at, len);
    r->at += line;
}

/* The last line of wrapped base64 reads as a key, because of its padding. Keys are not encrypted,
 * so that would publish a part of the secret. @raw is the unquoted value that has just been read.
 */
static int check_wrapping(const struct reader *r, const struct text *raw)
{
    const char *next = r->at + (*r->at == '\n');
    size_t len, padding, tail = 0;
    bool ends_line, has_lower, has_upper;

    while (tail < raw->size && strchr(BASE64_CHARS, raw->data[raw->size - tail - 1]) != NULL)
        tail++;
    next += strspn(next, BLANKS);
    len = strspn(next, BASE64_CHARS);
    padding = strspn(next + len, "=");
    ends_line = strspn(next + len + padding, BLANKS) == strcspn(next + len + padding, "\n");
    if (tail == 0 || len == 0 || !ends_line)
        return ERR_NONE;
    has_lower = strspn(next, UPPER DIGITS "_+/-") < len;
    has_upper = strspn(next, LOWER DIGITS "_+/-") < len;
    if (padding == 2 && has_lower)
        return err_set(r->err, ERR_INVALID,
                       "%s:%d: the value of %s seems to continue on the next line. Join the two "
                       "lines. If that line sets a variable to =, put its value in quotes",
                       r->name, r->line, r->key);
    /* SEPARATOR== and apiKey= may well be variables. */
    if (padding == 2 || (padding == 1 && has_lower && has_upper && (tail + len + 1) % 4 == 0))
        warn(r, "may continue on the next line, which is read as a key and is not encrypted. If "
                "so, join the two lines and seal them again");
    return ERR_NONE;
}

/* Removes the quotes, and the backslash before a quote inside them. */
static int read_quoted(struct reader *r, struct text *raw)
{
    char quote = *r->at++;

    for (; *r->at != quote; r->at++) {
        if (*r->at == '\0')
            return err_set(r->err, ERR_INVALID, "%s:%d: the value of %s has no closing %c", r->name,
                           r->line, r->key, quote);
        if (r->at[0] == '\\' && r->at[1] != '\0' && *++r->at != quote)
            text_append(raw, "\\", 1);
        text_append(raw, r->at, 1);
    }
    r->at++;
    r->at += strspn(r->at, BLANKS);
    if (strchr("#\n", *r->at) == NULL)
        return err_set(r->err, ERR_INVALID,
                       "%s:%d: the value of %s continues after its closing quote. Inside the "
                       "value, write that quote as \\%c",
                       r->name, r->line, r->key, quote);
    return ERR_NONE;
}

static int store_value(const struct reader *r, const struct text *value)
{
    if (value->size > SEAL_VALUE_MAX)
        return err_set(r->err, ERR_LIMIT, "%s:%d: the value of %s has more than %d bytes", r->name,
                       r->line, r->key, SEAL_VALUE_MAX);
    if (value->failed ||
        json_object_set_new(r->values, r->key, json_stringn_nocheck(value->data, value->size)) != 0)
        return err_set(r->err, ERR_NOMEM, "read %s: %s", r->name, err_text(ERR_NOMEM));
    return ERR_NONE;
}

static int read_value(struct reader *r)
{
    struct text raw = {0}, value = {0};
    int rc = ERR_NONE;
    char first;

    r->at += strspn(r->at, BLANKS);
    first = *r->at;
    text_append(&raw, "", 0);
    text_append(&value, "", 0);
    if (first == '\'' || first == '"') {
        rc = read_quoted(r, first == '\'' ? &value : &raw);
    } else {
        read_unquoted(r, &raw);
        rc = check_wrapping(r, &raw);
    }
    if (raw.failed)
        value.failed = true;
    else if (rc == ERR_NONE)
        rc = expand(r, raw.data, first == '"', &value);
    if (rc == ERR_NONE)
        rc = store_value(r, &value);
    text_free(&raw);
    text_free(&value);
    return rc;
}

static int read_raw_value(struct reader *r)
{
    struct text value = {0};
    size_t len = strcspn(r->at, "\n");
    int rc;

    text_append(&value, r->at, len);
    r->at += len;
    rc = store_value(r, &value);
    text_free(&value);
    return rc;
}

static void pass_on(const struct reader *r)
{
    if (r->project == NULL) {
        warn(r, "is missing, so that variable is left out");
        return;
    }
    (void)json_object_set_new(r->project->named, r->key, json_true());
    if (json_object_get(r->project->variables, r->key) != NULL)
        (void)json_object_set(r->values, r->key, json_object_get(r->project->variables, r->key));
}

int env_file_parse_in_project(const char *name, const char *text,
                              const struct env_file_project *project, json_t *values,
                              struct text *warnings, struct err *err)
{
    struct reader r = {.name = name,
                       .at = text,
                       .counted = text,
                       .line = 1,
                       .project = project,
                       .values = values,
                       .warnings = warnings,
                       .err = err};
    int rc = ERR_NONE;

    if (project == NULL && !find_statement(&r))
        return err_set(err, ERR_INVALID, "%s:%d: the file sets no variable: expected KEY=VALUE",
                       name, r.line);
    while (rc == ERR_NONE && find_statement(&r) && (rc = read_key(&r)) == ERR_NONE) {
        if (!r.has_value)
            pass_on(&r);
        else
            rc = project != NULL && project->is_raw ? read_raw_value(&r) : read_value(&r);
    }
    return rc;
}

int env_file_parse(const char *name, const char *text, json_t *values, struct text *warnings,
                   struct err *err)
{
    return env_file_parse_in_project(name, text, NULL, values, warnings, err);
}
