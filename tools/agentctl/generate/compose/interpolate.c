/* The variables that a Compose file can name, and the values that it fills with them. */
#include <string.h>

#include "tools/agentctl/generate/compose/inside.h"
#include "tools/agentctl/repository/files/substitution.h"

/* Frees @text. NULL: it was empty. */
static const char *keep(struct compose *c, struct text *text)
{
    const char *kept = text->size > 0 ? compose_format(c, "%s", text->data) : NULL;

    c->lacks_memory |= text->failed;
    text_free(text);
    return kept;
}

/* @scope has the variables of an included file's own .env, or is NULL. */
static struct substitution begin(const struct compose *c, const json_t *scope)
{
    return (struct substitution){{c->input->variables, c->pushed, c->built_in, scope},
                                 .max = COMPOSE_TEXT_MAX};
}

const char *interpolate_find(const struct compose *c, const char *name)
{
    const struct substitution f = begin(c, NULL);

    return substitution_find(&f, name, strlen(name));
}

const char *interpolate_pass_on(struct compose *c, const struct entry *pair)
{
    const struct substitution f = begin(c, pair->scope);

    (void)json_object_set_new(c->used, pair->key, json_true());
    return substitution_find(&f, pair->key, strlen(pair->key));
}

json_t *interpolate_list_all(const struct compose *c)
{
    json_t *all = c->pushed != NULL ? json_copy(c->pushed) : json_object();

    (void)json_object_update(all, c->input->variables);
    return all;
}

void interpolate_entry(struct compose *c, struct entry *scalar)
{
    struct substitution f = begin(c, scalar->scope);
    struct text out = {0};

    if (scalar->text == NULL || strchr(scalar->text, '$') == NULL)
        return;
    f.out = &out;
    substitution_fill(&f, scalar->text, strlen(scalar->text));
    if (c->name_variables != NULL && compose_list_has(f.named.data, COMPOSE_NAME_VARIABLE))
        text_put(&f.named, "%s", c->name_variables);
    c->values += out.size / sizeof *scalar; /* so that the limit bounds the memory */
    scalar->text = keep(c, &out);
    if (scalar->text == NULL)
        scalar->text = "";
    scalar->variables = keep(c, &f.named);
    scalar->unset = keep(c, &f.unset);
    scalar->fault = keep(c, &f.fault);
    scalar->lacks_required = f.lacks_required;
}

const char *interpolate_read_option(struct compose *c, const char *name)
{
    struct entry option = {TREE_SCALAR, .text = compose_format(c, "${%s:-}", name), .file = ".env",
                           .line = 1};
    const char *text;

    interpolate_entry(c, &option);
    text = entry_clear_text(c, &option);
    return text != NULL && text[0] != '\0' ? text : NULL;
}
