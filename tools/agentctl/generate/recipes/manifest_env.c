/* Edits spec.env by lines, so that the owner's comments and layout stay. */
#include <stdlib.h>
#include <string.h>

#include "agent/desired/settings/settings.h"
#include "tools/agentctl/generate/recipes/manifest.h"
#include "tools/agentctl/generate/yaml_text.h"

struct splice {
    const char *from, *to; /* the part of the manifest that @lines replace */
    struct text lines;
};

/* The length of the character at @text if JSON may have it in quotes, while YAML refuses it or
 * takes it for a line end: U+007F to U+009F, U+2028 and U+2029. Otherwise 0. */
static size_t find_unprintable(const char *text, unsigned *code)
{
    const unsigned char *at = (const unsigned char *)text;

    if (at[0] == 0x7f) {
        *code = at[0];
        return 1;
    }
    if (at[0] == 0xc2 && at[1] <= 0x9f) {
        *code = at[1];
        return 2;
    }
    if (at[0] == 0xe2 && at[1] == 0x80 && (at[2] == 0xa8 || at[2] == 0xa9)) {
        *code = at[2] == 0xa8 ? 0x2028 : 0x2029;
        return 3;
    }
    return 0;
}

void manifest_put_string(struct text *out, const char *value)
{
    json_t *string = json_string(value);
    char *quoted = json_dumps(string, JSON_ENCODE_ANY);

    for (const char *at = quoted; at != NULL && *at != '\0';) {
        unsigned code = 0;
        size_t length = find_unprintable(at, &code);

        if (length > 0)
            text_put(out, "\\u%04x", code);
        else
            text_append(out, at, 1);
        at += length > 0 ? length : 1;
    }
    if (quoted == NULL)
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
        if (!yaml_is_item(yaml_find_line(text, item->line)))
            return false;
    return env->first != NULL;
}

static void plan_splice(const char *text, const struct tree_node *spec, const char *name,
                        const char *value, struct splice *splice)
{
    const struct tree_node *env = tree_get(spec, "env"), *old = find_variable(env, name);
    const char *key = yaml_find_line(text, (env != NULL ? env : spec->first)->key_line);
    size_t indent = yaml_indent_of(key) + 2, others = env != NULL ? env->count - (old != NULL) : 0;

    splice->from = splice->to = key;
    if (others > 0 && is_block_list(text, env)) {
        indent = yaml_indent_of(yaml_find_line(text, env->first->line));
        splice->from = old != NULL ? yaml_find_line(text, old->line) : yaml_find_end(key);
        splice->to = old != NULL ? yaml_find_end(splice->from) : splice->from;
    } else { /* the whole list is written anew */
        splice->to = env != NULL ? yaml_find_end(key) : key;
        if (others > 0 || value != NULL)
            text_put(&splice->lines, "%*senv:\n", (int)indent - 2, "");
        for (const struct tree_node *item = others > 0 ? env->first : NULL; item; item = item->next)
            if (item != old && tree_get(item, PATCH_REMOVE) != NULL)
                text_put(&splice->lines, "%*s- {name: %s, " PATCH_REMOVE ": true}\n", (int)indent,
                         "", tree_text(item, "name"));
            else if (item != old)
                manifest_put_variable(&splice->lines, indent, tree_text(item, "name"),
                                      tree_text(item, "value"));
    }
    if (value != NULL)
        manifest_put_variable(&splice->lines, indent, name, value);
}

/* The spec @index of the workloads and Settings in @document and those after it, or NULL. After a
 * Settings' spec come its entries for single workloads, for which *@is_entry is set. */
static const struct tree_node *find_spec(const struct tree_document *document, size_t index,
                                         bool *is_entry)
{
    const struct tree_node *settings = settings_find(document);

    for (; document != NULL; document = document->next) {
        const struct tree_node *spec = tree_get(document->root, "spec");
        bool is_workload = strcmp(settings_section(document->root), "workloads") == 0;

        if (spec == NULL || !(is_workload || document->root == settings))
            continue;
        *is_entry = false;
        if (index-- == 0)
            return spec;
        *is_entry = true;
        for (spec = patch_first(tree_get(spec, "workloads")); spec != NULL; spec = spec->next)
            if (index-- == 0)
                return spec;
    }
    return NULL;
}

static int edit_spec(struct text *manifest, const char *file, const struct tree_node *spec,
                     const char *name, const char *value, struct err *err)
{
    struct splice splice = {0};
    bool done;

    if (value == NULL && find_variable(tree_get(spec, "env"), name) == NULL)
        return ERR_NONE;
    if (!yaml_is_block_map(manifest->data, spec))
        return err_set(err, ERR_INVALID,
                       "%s:%d: this spec is written in braces, which Covey does not edit. Change "
                       "its env in a clone of the cluster's repository",
                       file, spec->key_line);
    plan_splice(manifest->data, spec, name, value, &splice);
    done = yaml_replace_lines(manifest, splice.from, splice.to, &splice.lines);
    text_free(&splice.lines);
    if (!done)
        return err_set(err, ERR_INVALID, "the value of %.80s is not UTF-8 text", name);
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
        bool is_entry = false;

        rc = tree_parse(&arena, file, manifest->data, manifest->size, &documents, err);
        spec = rc == ERR_NONE ? find_spec(documents, i, &is_entry) : NULL;
        found = spec != NULL;
        if (found) /* an entry's value would hide the one for all workloads */
            rc = edit_spec(manifest, file, spec, name, is_entry ? NULL : value, err);
        arena_free(&arena);
    }
    return rc;
}

static const struct tree_node *parse_env(struct arena *arena, const char *text)
{
    const struct tree_document *documents = NULL;
    bool is_entry;

    if (tree_parse(arena, "manifest", text, strlen(text), &documents, NULL) != ERR_NONE)
        return NULL;
    return tree_get(find_spec(documents, 0, &is_entry), "env");
}

bool manifest_has_variable(const char *manifest, const char *name)
{
    struct arena arena = {0};
    bool found = find_variable(parse_env(&arena, manifest), name) != NULL;

    arena_free(&arena);
    return found;
}
