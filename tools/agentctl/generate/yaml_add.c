#include "tools/agentctl/generate/yaml_add.h"

#include <string.h>

#include "agent/desired/settings/settings.h"
#include "tools/agentctl/generate/yaml_text.h"

#define INDENT 2

struct place {
    const struct tree_node *node; /* the last one on the way to the field; NULL: no such document */
    const char *const *keys;      /* those that are missing below it */
};

static int find_place(struct arena *arena, const struct text *file, const struct yaml_field *field,
                      struct place *place, struct err *err)
{
    const struct tree_document *document = NULL;
    int rc = tree_parse(arena, field->path, file->data, file->size, &document, err);

    *place = (struct place){.keys = field->keys};
    for (; rc == ERR_NONE && document != NULL && place->node == NULL; document = document->next) {
        const struct tree_node *root = document->root;
        bool has_kind = strcmp(tree_text(root, "kind"), field->kind) == 0;

        if (has_kind && (field->name == NULL || strcmp(settings_name_of(root), field->name) == 0))
            place->node = root;
    }
    while (*place->keys != NULL && tree_get(place->node, *place->keys) != NULL)
        place->node = tree_get(place->node, *place->keys++);
    return rc;
}

/* Inserts @addition at @at if that gives the document its field. */
static bool try_insertion(struct text *file, const struct yaml_field *field, const char *at,
                          const struct text *addition)
{
    struct text edited = {0};
    struct arena arena = {0};
    struct place place;
    bool fits;

    text_append(&edited, file->data, (size_t)(at - file->data));
    text_put(&edited, "%s%s", addition->failed ? "" : addition->data, at);
    fits = !edited.failed && find_place(&arena, &edited, field, &place, NULL) == ERR_NONE &&
           *place.keys == NULL;
    arena_free(&arena);
    text_free(fits ? file : &edited);
    if (fits)
        *file = edited;
    return fits;
}

/* Directly below its parent's key, an entry separates no other one from its comment. */
static bool add_lines(struct text *file, const struct yaml_field *field, const struct place *place)
{
    const struct tree_node *node = place->node;
    const struct tree_node *above = node->key != NULL ? node : tree_get(node, "kind");
    const char *line = yaml_find_line(file->data, above->key_line), *at = yaml_next_line(line);
    const char *line_end = strstr(file->data, "\r\n") != NULL ? "\r\n" : "\n";
    size_t indent = node->first != NULL
                        ? yaml_indent_of(yaml_find_line(file->data, node->first->key_line))
                        : yaml_indent_of(line) + INDENT;
    struct text lines = {0};
    bool is_added;

    text_put(&lines, "%s", at[-1] != '\n' ? line_end : "");
    for (const char *const *key = place->keys; *key != NULL; key++, indent += INDENT)
        text_put(&lines, "%*s%s:%s", (int)indent, "", *key, key[1] != NULL ? line_end : " ");
    text_put(&lines, "%s%s", field->value, line_end);
    is_added = try_insertion(file, field, at, &lines);
    text_free(&lines);
    return is_added;
}

/* A node knows its line but not its column, so each brace of that line is tried. */
static bool add_in_braces(struct text *file, const struct yaml_field *field,
                          const struct place *place)
{
    const char *line = yaml_find_line(file->data, place->node->line);
    size_t length = strcspn(line, "\n"), count = text_list_count(place->keys);
    struct text entry = {0};
    bool is_added = false;

    for (size_t i = 0; i < count; i++)
        text_put(&entry, "%s%s: ", i > 0 ? "{" : "", place->keys[i]);
    text_put(&entry, "%s", field->value);
    for (size_t i = 1; i < count; i++)
        text_put(&entry, "}");
    text_put(&entry, "%s", place->node->first != NULL ? ", " : "");
    for (size_t i = 0; i < length && !is_added; i++)
        is_added = line[i] == '{' && try_insertion(file, field, line + i + 1, &entry);
    text_free(&entry);
    return is_added;
}

static bool add_at(struct text *file, const struct yaml_field *field, const struct place *place)
{
    if (place->node == NULL)
        return false;
    if (patch_is_empty(place->node) || yaml_is_block_map(file->data, place->node))
        return add_lines(file, field, place);
    return add_in_braces(file, field, place);
}

int yaml_add_field(struct text *file, const struct yaml_field *field, struct err *err)
{
    const char *key = field->keys[text_list_count(field->keys) - 1];
    struct arena arena = {0};
    struct place place;
    int rc = find_place(&arena, file, field, &place, err);

    if (place.node != NULL && *place.keys == NULL)
        rc = err_set(err, ERR_EXISTS, "%s:%d sets %s already. Change it there", field->path,
                     place.node->key_line, key);
    else if (rc == ERR_NONE && !add_at(file, field, &place))
        rc = err_set(err, ERR_INVALID, "Covey finds no place for \"%s: %s\" in %s. Add it yourself",
                     key, field->value, field->path);
    arena_free(&arena);
    return rc;
}
