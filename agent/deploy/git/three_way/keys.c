#include "agent/deploy/git/three_way/keys.h"

#include <string.h>

#include "agent/desired/settings/patch.h"

struct values { /* of one key; NULL where a version lacks it */
    const struct tree_node *of[VERSIONS];
};

static bool is_merged(const struct values *values);

/* The child of @parent that has the key, or is the same entry, as @child. */
static const struct tree_node *find_child(const struct tree_node *parent, const char *list_key,
                                          const struct tree_node *child)
{
    return list_key != NULL ? patch_find_entry(parent, list_key, child)
                            : tree_get(parent, child->key);
}

static bool are_children_merged(const struct values *parents, const char *list_key)
{
    for (unsigned version = 0; version < VERSIONS; version++) {
        const struct tree_node *child = patch_first(parents->of[version]);

        for (; child != NULL; child = child->next) {
            struct values children;
            unsigned first = 0; /* the first version that has it */

            for (unsigned i = 0; i < VERSIONS; i++)
                children.of[i] = find_child(parents->of[i], list_key, child);
            if (children.of[version] != child) /* it is there twice */
                return false;
            while (children.of[first] == NULL)
                first++;
            if (first == version && !is_merged(&children))
                return false;
        }
    }
    return true;
}

/* A list whose entries have no names can only be compared by position. */
static bool are_entries_merged(const struct values *lists)
{
    struct values entries;

    for (unsigned version = 0; version < VERSIONS; version++) {
        if (lists->of[version] == NULL || lists->of[version]->count != lists->of[0]->count)
            return false;
        entries.of[version] = lists->of[version]->first;
    }
    while (entries.of[0] != NULL) {
        if (!is_merged(&entries))
            return false;
        for (unsigned version = 0; version < VERSIONS; version++)
            entries.of[version] = entries.of[version]->next;
    }
    return true;
}

static bool is_merged(const struct values *values)
{
    const struct tree_node *merged = values->of[VERSION_MERGED], *base = values->of[VERSION_BASE];
    uint64_t one = tree_hash(values->of[VERSION_ONE]), other = tree_hash(values->of[VERSION_OTHER]);

    if (one == other || other == tree_hash(base))
        return tree_hash(merged) == one;
    if (one == tree_hash(base))
        return tree_hash(merged) == other;
    if (merged == NULL || (merged->kind != TREE_MAP && merged->kind != TREE_LIST))
        return false;
    for (unsigned version = VERSION_ONE; version <= VERSION_OTHER; version++)
        if (values->of[version] == NULL || values->of[version]->kind != merged->kind)
            return false;
    if (!patch_is_empty(base) && base->kind != merged->kind)
        return false;
    if (merged->kind == TREE_LIST && patch_list_key(merged) == NULL)
        return are_entries_merged(values);
    return are_children_merged(values, patch_list_key(merged));
}

static bool are_documents_merged(const struct tree_document *documents[VERSIONS])
{
    for (;;) {
        struct values roots = {0};
        bool is_over = true;

        for (unsigned version = 0; version < VERSIONS; version++) {
            if (documents[version] == NULL)
                continue;
            roots.of[version] = documents[version]->root;
            documents[version] = documents[version]->next;
            is_over = false;
        }
        if (is_over || !is_merged(&roots))
            return is_over;
    }
}

bool keys_are_merged(const char *const texts[VERSIONS])
{
    const struct tree_document *documents[VERSIONS];
    struct arena arena = {0};
    struct err err;
    bool is_right = true;

    for (unsigned version = 0; version < VERSIONS && is_right; version++)
        is_right = tree_parse(&arena, "", texts[version], strlen(texts[version]),
                              &documents[version], &err) == ERR_NONE;
    is_right = is_right && are_documents_merged(documents);
    arena_free(&arena);
    return is_right;
}
