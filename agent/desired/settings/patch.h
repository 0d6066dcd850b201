/* Merges a patch into a YAML tree, as JSON Merge Patch (RFC 7386) does: maps merge, null removes a
 * key, and any other value replaces the old one. A key without a value changes nothing. The lists
 * that patch_list_key names merge by entry, so that an added entry does not freeze the others. */
#ifndef COVEY_DESIRED_YAML_PATCH_H
#define COVEY_DESIRED_YAML_PATCH_H

#include "agent/desired/yaml/tree.h"

#define PATCH_REMOVE "remove" /* {name: DYNO, remove: true} removes that entry of a list */

/* The memory of new trees, which borrow from the trees that they are made of. It starts as {0}. A
 * failed allocation is remembered, so the caller checks once, before it uses a result. */
struct patcher {
    struct arena arena;
    bool failed;
};

/* A map or list that is being filled. */
struct patch_parent {
    struct tree_node node;
    struct tree_node *last;
};

/* The first child of @node, which may be NULL. */
static inline const struct tree_node *patch_first(const struct tree_node *node)
{
    return node != NULL ? node->first : NULL;
}

/* Appends a copy of @child, unless that is NULL. @key is NULL in a list. */
void patch_append(struct patcher *patcher, struct patch_parent *parent, const char *key,
                  const struct tree_node *child);

/* Copies @node, without its siblings, into the patcher's memory. */
struct tree_node *patch_copy(struct patcher *patcher, const struct tree_node *node);

/* Copies the tree @node, with each value on @line. */
const struct tree_node *patch_relocate(struct patcher *patcher, const struct tree_node *node,
                                       int line);

/* The field that identifies an entry of @list; "": its entries are texts. NULL: @list is replaced
 * as a whole, or is no list. */
const char *patch_list_key(const struct tree_node *list);

/* The entry of @list, which may be NULL, that has the same @key as @entry; or NULL. */
const struct tree_node *patch_find_entry(const struct tree_node *list, const char *key,
                                         const struct tree_node *entry);

/* Whether @patch is NULL or a key without a value. */
bool patch_is_empty(const struct tree_node *patch);
/* Whether it is a written null. */
bool patch_is_removal(const struct tree_node *patch);

/* Returns @base with @patch. Either may be NULL, as the result is if it was removed. */
const struct tree_node *patch_merge(struct patcher *patcher, const struct tree_node *base,
                                    const struct tree_node *patch);

#endif
