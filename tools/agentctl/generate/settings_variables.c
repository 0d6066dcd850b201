#include "tools/agentctl/generate/settings_variables.h"

#include <string.h>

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

const char *settings_variables_find(const struct tree_node *settings, const char *const *keys,
                                    const char *name)
{
    const struct tree_node *node = settings;

    while (*keys != NULL)
        node = tree_get(node, *keys++);
    for (node = patch_first(node); node != NULL; node = node->next)
        if (strcmp(tree_text(node, "name"), name) == 0)
            return tree_text(node, "value");
    return "";
}
