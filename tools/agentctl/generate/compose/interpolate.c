/* $NAME and ${NAME}, with the operators of the Compose specification. */
#include <string.h>

#include "tools/agentctl/generate/compose/inside.h"

#define DIGITS "0123456789"
#define NAME_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_" DIGITS
#define NESTING_MAX 16

struct filling {
    const json_t *variables, *fallbacks; /* the second may be NULL */
    struct text *out;
    struct text named, unset, fault; /* as in an entry */
    bool lacks_required;
};

static void fill(struct filling *f, const char *text, const char *end, int depth);

static const char *look_up(const struct filling *f, const char *name, size_t length)
{
    const json_t *value = json_object_getn(f->variables, name, length);

    return json_string_value(value != NULL ? value : json_object_getn(f->fallbacks, name, length));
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

static void fill_plain(struct filling *f, const char *name, size_t length)
{
    const char *value = look_up(f, name, length);

    text_put(&f->named, " %.*s", (int)length, name);
    if (value != NULL)
        text_put(f->out, "%s", value);
    else
        text_put(&f->unset, " %.*s", (int)length, name);
}

/* @name is followed by an operator such as ":-", and its word ends at @close. */
/* NOLINTNEXTLINE(misc-no-recursion): NESTING_MAX bounds it */
static void fill_with_operator(struct filling *f, const char *name, size_t length,
                               const char *close, int depth)
{
    const char *value = look_up(f, name, length);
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
static const char *fill_braces(struct filling *f, const char *at, const char *end, int depth)
{
    const char *close = find_closing(at + 1, end), *name = at + strlen("${");
    size_t length = measure_name(name);

    if (close == NULL || length == 0 || depth > NESTING_MAX) {
        text_put(&f->fault, "\"%.20s\" is no valid variable. For a $ that stays, write $$", at);
        return end;
    }
    if (name + length == close)
        fill_plain(f, name, length);
    else
        fill_with_operator(f, name, length, close, depth);
    return close + 1;
}

/* NOLINTNEXTLINE(misc-no-recursion): NESTING_MAX bounds it */
static void fill(struct filling *f, const char *text, const char *end, int depth)
{
    while (text < end && f->fault.size == 0) {
        size_t name = text[0] == '$' ? measure_name(text + 1) : 0;

        if (f->out->size > COMPOSE_TEXT_MAX) {
            text_put(&f->fault, "it has more than %d bytes", COMPOSE_TEXT_MAX);
        } else if (name > 0) {
            fill_plain(f, text + 1, name);
            text += 1 + name;
        } else if (text[0] == '$' && text[1] == '{') {
            text = fill_braces(f, text, end, depth);
        } else {
            (void)text_append(f->out, text, 1);
            text += text[0] == '$' && text[1] == '$' ? 2 : 1;
        }
    }
}

/* Frees @text. NULL: it was empty. */
static const char *keep(struct compose *c, struct text *text)
{
    const char *kept = text->size > 0 ? compose_format(c, "%s", text->data) : NULL;

    c->lacks_memory |= text->failed;
    text_free(text);
    return kept;
}

const char *interpolate_find(const struct compose *c, const char *name)
{
    const struct filling f = {c->input->variables, c->pushed, .out = NULL};

    return look_up(&f, name, strlen(name));
}

json_t *interpolate_list_all(const struct compose *c)
{
    json_t *all = c->pushed != NULL ? json_copy(c->pushed) : json_object();

    (void)json_object_update(all, c->input->variables);
    return all;
}

void interpolate_entry(struct compose *c, struct entry *scalar)
{
    struct text out = {0};
    struct filling f = {c->input->variables, c->pushed, .out = &out};

    if (scalar->text == NULL || strchr(scalar->text, '$') == NULL)
        return;
    fill(&f, scalar->text, scalar->text + strlen(scalar->text), 0);
    c->values += out.size / sizeof *scalar; /* so that the limit bounds the memory */
    scalar->text = keep(c, &out);
    if (scalar->text == NULL)
        scalar->text = "";
    scalar->variables = keep(c, &f.named);
    scalar->unset = keep(c, &f.unset);
    scalar->fault = keep(c, &f.fault);
    scalar->lacks_required = f.lacks_required;
}
