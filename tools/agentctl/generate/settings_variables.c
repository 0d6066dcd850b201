#include "tools/agentctl/generate/settings_variables.h"

#include <string.h>

#include "tools/agentctl/generate/yaml_text.h"

#define DEPTH_MAX 5 /* spec, workloads, a name, build, env */

struct search {
    settings_variable_visitor *visit;
    void *context;
    const char *keys[DEPTH_MAX + 1];
};

static int visit_list(const struct search *search, const struct tree_node *list)
{
    int rc = ERR_NONE;

    for (const struct tree_node *item = patch_first(list); item != NULL && rc == ERR_NONE;
         item = item->next)
        rc = search->visit(search->context, search->keys, tree_text(item, "name"),
                           tree_text(item, "value"));
    return rc;
}

/* NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX bounds it */
static int visit_map(struct search *search, const struct tree_node *map, size_t depth)
{
    int rc = ERR_NONE;

    if (map == NULL || map->kind != TREE_MAP || depth == DEPTH_MAX)
        return ERR_NONE;
    for (const struct tree_node *entry = map->first; entry != NULL && rc == ERR_NONE;
         entry = entry->next) {
        bool is_list = entry->kind != TREE_MAP && strcmp(entry->key, "env") == 0;

        search->keys[depth] = entry->key;
        search->keys[depth + 1] = NULL;
        rc = is_list ? visit_list(search, entry) : visit_map(search, entry, depth + 1);
    }
    return rc;
}

int settings_variables_visit(const struct tree_node *settings, settings_variable_visitor *visit,
                             void *context)
{
    struct search search = {visit, context, {NULL}};

    return visit_map(&search, settings, 0);
}

/* ---- editing ---- */

struct edit {
    settings_variable_editor *editor;
    void *context;
    struct patcher patcher;
    bool has_changed;
    int rc;
};

static const struct tree_node *edit_variable(struct edit *edit, const struct tree_node *item)
{
    struct patch_parent made = {.node.kind = TREE_MAP};
    struct tree_node value = {.kind = TREE_SCALAR};
    struct text edited = {0};

    if (edit->rc == ERR_NONE)
        edit->rc =
            edit->editor(edit->context, tree_text(item, "name"), tree_text(item, "value"), &edited);
    if (edited.size == 0)
        return item;
    edit->has_changed = true;
    value.text = arena_text(&edit->patcher.arena, edited.data, edited.size);
    edit->patcher.failed |= value.text == NULL;
    text_free(&edited);
    for (const struct tree_node *field = item->first; field != NULL; field = field->next)
        patch_append(&edit->patcher, &made, field->key,
                     strcmp(field->key, "value") == 0 ? &value : field);
    return patch_copy(&edit->patcher, &made.node);
}

/* NOLINTNEXTLINE(misc-no-recursion): TREE_DEPTH_MAX bounds it */
static const struct tree_node *edit_node(struct edit *edit, const char *key,
                                         const struct tree_node *node)
{
    bool is_list = node->kind == TREE_LIST && strcmp(key, "env") == 0;
    struct patch_parent made = {.node.kind = node->kind};

    if (!is_list && node->kind != TREE_MAP)
        return node;
    for (const struct tree_node *child = node->first; child != NULL; child = child->next)
        patch_append(&edit->patcher, &made, child->key,
                     is_list ? edit_variable(edit, child) : edit_node(edit, child->key, child));
    return patch_copy(&edit->patcher, &made.node);
}

int settings_variables_edit(const char *key, struct text *yaml, settings_variable_editor *edit,
                            void *context, struct err *err)
{
    struct edit state = {.editor = edit, .context = context};
    const struct tree_document *parsed = NULL;
    const struct tree_node *edited = NULL;

    state.rc = tree_parse(&state.patcher.arena, key, yaml->data, yaml->size, &parsed, err);
    if (state.rc == ERR_NONE && parsed != NULL && parsed->root != NULL)
        edited = edit_node(&state, key, parsed->root);
    if (state.rc == ERR_NONE && state.has_changed && !state.patcher.failed) {
        text_truncate(yaml, 0);
        yaml_put_flow(yaml, edited);
    }
    if (state.rc == ERR_NONE && (state.patcher.failed || yaml->failed))
        state.rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    arena_free(&state.patcher.arena);
    return state.rc;
}
