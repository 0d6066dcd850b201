/* Edits spec.env by lines, so that the owner's comments and layout stay. */
#include <stdlib.h>
#include <string.h>

#include "tools/agentctl/apps/manifest.h"

struct splice {
    const char *from, *to; /* the part of the manifest that @lines replace */
    struct text lines;
};

void manifest_put_string(struct text *out, const char *value)
{
    json_t *string = json_string(value);
    char *quoted = json_dumps(string, JSON_ENCODE_ANY);

    if (quoted != NULL)
        text_put(out, "%s", quoted);
    else
        out->failed = true;
    free(quoted);
    json_decref(string);
}

void manifest_put_variable(struct text *out, size_t indent, const char *name, const char *value)
{
    text_put(out, "%*s- {name: %s, value: ", (int)indent, "", name);
    manifest_put_string(out, value);
    text_put(out, "}\n");
}

static const char *next_line(const char *line)
{
    line += strcspn(line, "\n");
    return line + (*line == '\n');
}

static const char *find_line(const char *text, int number)
{
    while (--number > 0)
        text = next_line(text);
    return text;
}

static size_t indent_of(const char *line)
{
    return strspn(line, " ");
}

static bool is_item(const char *line)
{
    const char *dash = line + indent_of(line);

    return dash[0] == '-' && strchr(" \r\n", dash[1]) != NULL;
}

/* The end of the key or the list's item that begins on @line, without the comments after it. */
static const char *find_end(const char *line)
{
    const char *end = next_line(line);

    for (const char *at = end; *at != '\0'; at = next_line(at)) {
        char first = at[indent_of(at)];
        bool continues = first == ']' || (is_item(at) && !is_item(line));

        if (strchr("#\r\n", first) != NULL)
            continue;
        if (indent_of(at) < indent_of(line) + (continues ? 0 : 1))
            break;
        end = next_line(at);
    }
    return end;
}

static const struct tree_node *find_variable(const struct tree_node *env, const char *name)
{
    const struct tree_node *item = env != NULL ? env->first : NULL;

    while (item != NULL && strcmp(tree_text(item, "name"), name) != 0)
        item = item->next;
    return item;
}

/* Whether each entry of @env begins on a line of its own, with its dash. */
static bool is_block_list(const char *text, const struct tree_node *env)
{
    for (const struct tree_node *item = env->first; item != NULL; item = item->next)
        if (!is_item(find_line(text, item->line)))
            return false;
    return env->first != NULL;
}

static void plan_splice(const char *text, const struct tree_node *spec, const char *name,
                        const char *value, struct splice *splice)
{
    const struct tree_node *env = tree_get(spec, "env"), *old = find_variable(env, name);
    const char *key = find_line(text, (env != NULL ? env : spec->first)->key_line);
    size_t indent = indent_of(key) + 2, others = env != NULL ? env->count - (old != NULL) : 0;

    splice->from = splice->to = key;
    if (old == NULL && value == NULL)
        return;
    if (others > 0 && is_block_list(text, env)) {
        indent = indent_of(find_line(text, env->first->line));
        splice->from = old != NULL ? find_line(text, old->line) : find_end(key);
        splice->to = old != NULL ? find_end(splice->from) : splice->from;
    } else { /* the whole list is written anew */
        splice->to = env != NULL ? find_end(key) : key;
        if (others > 0 || value != NULL)
            text_put(&splice->lines, "%*senv:\n", (int)indent - 2, "");
        for (const struct tree_node *item = others > 0 ? env->first : NULL; item; item = item->next)
            if (item != old)
                manifest_put_variable(&splice->lines, indent, tree_text(item, "name"),
                                      tree_text(item, "value"));
    }
    if (value != NULL)
        manifest_put_variable(&splice->lines, indent, name, value);
}

/* The spec of the workload @index in @document and those after it, or NULL. */
static const struct tree_node *find_spec(const struct tree_document *document, size_t index)
{
    for (; document != NULL; document = document->next)
        if (text_ends_with(tree_text(document->root, "kind"), "Workload") &&
            strcmp(tree_text(document->root, "apiVersion"), "covey.dev/v1") == 0 && index-- == 0)
            return tree_get(document->root, "spec");
    return NULL;
}

static int edit_spec(struct text *manifest, const char *file, const struct tree_node *spec,
                     const char *name, const char *value, struct err *err)
{
    struct splice splice = {0};
    struct text edited = {0};
    bool failed;

    if (spec->kind != TREE_MAP || spec->first == NULL ||
        memchr(find_line(manifest->data, spec->line), '{',
               strcspn(find_line(manifest->data, spec->line), ":") + 1) != NULL ||
        spec->line == spec->key_line)
        return err_set(err, ERR_INVALID,
                       "%s:%d: this spec is written in braces, which Covey does not edit. Change "
                       "its env in a clone of the cluster's repository",
                       file, spec->key_line);
    plan_splice(manifest->data, spec, name, value, &splice);
    text_append(&edited, manifest->data, (size_t)(splice.from - manifest->data));
    if (splice.lines.size > 0)
        text_put(&edited, "%s%s",
                 splice.from > manifest->data && splice.from[-1] != '\n' ? "\n" : "",
                 splice.lines.data);
    text_put(&edited, "%s", splice.to);
    failed = edited.failed || splice.lines.failed;
    text_free(&splice.lines);
    text_free(failed ? &edited : manifest);
    if (failed)
        return err_set(err, ERR_INVALID, "the value of %.80s is not UTF-8 text", name);
    *manifest = edited;
    return ERR_NONE;
}

int manifest_set_variable(struct text *manifest, const char *file, const char *name,
                          const char *value, struct err *err)
{
    bool found = manifest->size > 0;
    int rc = ERR_NONE;

    for (size_t i = 0; rc == ERR_NONE && found; i++) { /* each edit moves the lines after it */
        const struct tree_document *documents = NULL;
        struct arena arena = {0};
        const struct tree_node *spec;

        rc = tree_parse(&arena, file, manifest->data, manifest->size, &documents, err);
        spec = rc == ERR_NONE ? find_spec(documents, i) : NULL;
        found = spec != NULL;
        if (found)
            rc = edit_spec(manifest, file, spec, name, value, err);
        arena_free(&arena);
    }
    return rc;
}

static const struct tree_node *parse_env(struct arena *arena, const char *text)
{
    const struct tree_document *documents = NULL;

    if (tree_parse(arena, "manifest", text, strlen(text), &documents, NULL) != ERR_NONE)
        return NULL;
    return tree_get(find_spec(documents, 0), "env");
}

int manifest_copy_variables(struct text *manifest, const char *original, const char *current,
                            struct err *err)
{
    struct arena arena = {0};
    const struct tree_node *before = parse_env(&arena, original), *now = parse_env(&arena, current);
    const struct tree_node *item;
    int rc = ERR_NONE;

    for (item = before != NULL ? before->first : NULL; item && rc == ERR_NONE; item = item->next)
        if (find_variable(now, tree_text(item, "name")) == NULL)
            rc = manifest_set_variable(manifest, "manifest", tree_text(item, "name"), NULL, err);
    for (item = now != NULL ? now->first : NULL; item && rc == ERR_NONE; item = item->next) {
        const char *name = tree_text(item, "name"), *value = tree_text(item, "value");
        const struct tree_node *old = find_variable(before, name);

        if (old == NULL || strcmp(tree_text(old, "value"), value) != 0)
            rc = manifest_set_variable(manifest, "manifest", name, value, err);
    }
    arena_free(&arena);
    return rc;
}
