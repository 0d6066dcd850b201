#include "agent/desired/settings/patch.h"

#include <string.h>

static const struct {
    const char *list, *key;
} merged_lists[] = {{"env", "name"}, {"downloads", "name"}, {"files", "path"}, {"packages", ""}};

struct tree_node *patch_copy(struct patcher *patcher, const struct tree_node *node)
{
    struct tree_node *copy = arena_alloc(&patcher->arena, sizeof *copy);

    if (copy == NULL) {
        patcher->failed = true;
        return NULL;
    }
    *copy = *node;
    copy->next = NULL;
    return copy;
}

void patch_append(struct patcher *patcher, struct patch_parent *parent, const char *key,
                  const struct tree_node *child)
{
    struct tree_node *copy = child != NULL ? patch_copy(patcher, child) : NULL;

    if (copy == NULL)
        return;
    copy->key = key;
    if (parent->last != NULL)
        parent->last->next = copy;
    else
        parent->node.first = copy;
    parent->last = copy;
    parent->node.count++;
}

static struct patch_parent without_children(const struct tree_node *node)
{
    struct patch_parent parent = {.node = *node};

    parent.node.first = NULL;
    parent.node.count = 0;
    return parent;
}

/* NOLINTNEXTLINE(misc-no-recursion): TREE_DEPTH_MAX bounds it */
const struct tree_node *patch_relocate(struct patcher *patcher, const struct tree_node *node,
                                       int line)
{
    struct patch_parent moved = without_children(node);

    moved.node.line = moved.node.key_line = line;
    for (const struct tree_node *child = node->first; child != NULL; child = child->next)
        patch_append(patcher, &moved, child->key, patch_relocate(patcher, child, line));
    return patch_copy(patcher, &moved.node);
}

const char *patch_list_key(const struct tree_node *list)
{
    if (list->kind != TREE_LIST || list->key == NULL)
        return NULL;
    for (size_t i = 0; i < sizeof merged_lists / sizeof merged_lists[0]; i++)
        if (strcmp(list->key, merged_lists[i].list) == 0)
            return merged_lists[i].key;
    return NULL;
}

static const char *identify(const struct tree_node *entry, const char *key)
{
    return entry->kind == TREE_SCALAR ? entry->text : tree_text(entry, key);
}

const struct tree_node *patch_find_entry(const struct tree_node *list, const char *key,
                                         const struct tree_node *entry)
{
    const struct tree_node *found = patch_first(list);

    while (found != NULL && strcmp(identify(found, key), identify(entry, key)) != 0)
        found = found->next;
    return found;
}

bool patch_is_empty(const struct tree_node *patch)
{
    return patch == NULL || (tree_is_null(patch) && patch->text[0] == '\0');
}

bool patch_is_removal(const struct tree_node *patch)
{
    return !patch_is_empty(patch) && tree_is_null(patch);
}

static const struct tree_node *merge_list(struct patcher *patcher, const struct tree_node *base,
                                          const struct tree_node *patch, const char *key)
{
    struct patch_parent merged = without_children(patch);

    for (const struct tree_node *entry = patch_first(base); entry != NULL; entry = entry->next)
        if (patch_find_entry(patch, key, entry) == NULL)
            patch_append(patcher, &merged, NULL, entry);
    for (const struct tree_node *entry = patch->first; entry != NULL; entry = entry->next)
        if (strcmp(tree_text(entry, PATCH_REMOVE), "true") != 0)
            patch_append(patcher, &merged, NULL, entry);
    return patch_copy(patcher, &merged.node);
}

/* NOLINTNEXTLINE(misc-no-recursion): TREE_DEPTH_MAX bounds it */
const struct tree_node *patch_merge(struct patcher *patcher, const struct tree_node *base,
                                    const struct tree_node *patch)
{
    struct patch_parent merged;

    if (patch == NULL || (base != NULL && patch_is_empty(patch)))
        return base;
    /* A null that removes nothing stays, so that the schema reports a misspelt key. */
    if (base != NULL && patch_is_removal(patch))
        return NULL;
    if (base != NULL && base->kind != patch->kind)
        base = NULL;
    if (patch_list_key(patch) != NULL)
        return merge_list(patcher, base, patch, patch_list_key(patch));
    if (patch->kind != TREE_MAP)
        return patch;
    merged = without_children(patch);
    for (const struct tree_node *old = patch_first(base); old != NULL; old = old->next)
        patch_append(patcher, &merged, old->key,
                     patch_merge(patcher, old, tree_get(patch, old->key)));
    for (const struct tree_node *added = patch->first; added != NULL; added = added->next)
        if (tree_get(base, added->key) == NULL)
            patch_append(patcher, &merged, added->key, patch_merge(patcher, NULL, added));
    return patch_copy(patcher, &merged.node);
}
