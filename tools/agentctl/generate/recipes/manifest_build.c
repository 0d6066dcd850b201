#include "tools/agentctl/generate/recipes/manifest_build.h"

#include <string.h>

#include "agent/desired/yaml/tree.h"

#define BLANKS " \t\r\n"

/* Sets *@build to NULL if @text has no such build. */
static int find_build(struct arena *arena, const char *file, const char *text, const char *workload,
                      const struct tree_node **build, struct err *err)
{
    const struct tree_document *document = NULL;
    int rc = tree_parse(arena, file, text, strlen(text), &document, err);

    *build = NULL;
    for (; rc == ERR_NONE && document != NULL && *build == NULL; document = document->next)
        if (strcmp(tree_text(tree_get(document->root, "metadata"), "name"), workload) == 0)
            *build = tree_get(tree_get(document->root, "spec"), "build");
    return rc;
}

/* Where the key of @node begins, with its quote, at or after @from; or NULL. *@value is set to what
 * follows its colon. */
static const char *find_key(const char *text, const char *from, const struct tree_node *node,
                            const char **value)
{
    const char *at = text;

    for (int line = 1; line < node->key_line && strchr(at, '\n') != NULL; line++)
        at = strchr(at, '\n') + 1;
    for (at = at > from ? at : from; (at = strstr(at, node->key)) != NULL; at++) {
        const char *end = at + strlen(node->key);
        bool quoted = at > text && strchr("\"'", at[-1]) != NULL && *end == at[-1];

        end += quoted;
        end += strspn(end, " ");
        if (*end == ':' && (quoted || at == text || strchr(BLANKS "{,", at[-1]) != NULL)) {
            *value = end + 1;
            return at - quoted;
        }
    }
    return NULL;
}

static const char *skip_scalar(const char *at, const struct tree_node *node)
{
    const char *end;

    at += strspn(at, BLANKS);
    if (node->plain)
        return at + strnlen(at, strlen(node->text));
    end = *at != '\0' ? strchr(at + 1, *at) : NULL;
    return end != NULL ? end + 1 : at;
}

static void splice(const char *text, const struct tree_node *build, const char *field,
                   const char *value, struct text *out)
{
    const struct tree_node *old = tree_get(build, field);
    const char *inside = NULL, *after = NULL, *key = NULL, *line;

    if (find_key(text, text, build, &inside) != NULL)
        key = find_key(text, inside, old != NULL ? old : build->first, &after);
    if (key == NULL)
        return;
    for (line = key; line > text && line[-1] != '\n';)
        line--;
    if (old != NULL && old->kind == TREE_SCALAR)
        text_put(out, "%.*s \"%s\"%s", (int)(after - text), text, value, skip_scalar(after, old));
    else if (inside[strspn(inside, BLANKS)] == '{') /* quoted, so that JSON stays JSON */
        text_put(out, "%.*s\"%s\": \"%s\", %s", (int)(key - text), text, field, value, key);
    else
        text_put(out, "%.*s%s: \"%s\"%s%s", (int)(key - text), text, field, value,
                 line - text >= 2 && line[-2] == '\r' ? "\r\n" : "\n", line);
}

int manifest_set_build_field(const char *manifest, const char *file, const char *workload,
                             const char *field, const char *value, struct text *out,
                             struct err *err)
{
    struct arena arena = {0};
    const struct tree_node *before, *after = NULL;
    int rc = find_build(&arena, file, manifest, workload, &before, err);

    if (rc == ERR_NONE && before != NULL && before->kind == TREE_MAP && before->first != NULL)
        splice(manifest, before, field, value, out);
    if (rc == ERR_NONE && out->failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE && (before == NULL || out->size == 0 ||
                           find_build(&arena, file, out->data, workload, &after, err) != ERR_NONE ||
                           after == NULL || strcmp(tree_text(after, field), value) != 0 ||
                           after->count != before->count + (tree_get(before, field) == NULL)))
        rc = err_set(err, ERR_INVALID,
                     "cannot edit the build of %s in %.100s: give spec.build.%s a new value "
                     "yourself, and push that",
                     workload, file, field);
    arena_free(&arena);
    return rc;
}
