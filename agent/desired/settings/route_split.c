#include "agent/desired/settings/route_split.h"

#include <stdio.h>
#include <string.h>

#include "agent/desired/certificates.h"
#include "agent/desired/settings/settings.h"

/* Returns @map with @value in the place of its member @key. */
static const struct tree_node *replace(struct patcher *patcher, const struct tree_node *map,
                                       const char *key, const struct tree_node *value)
{
    struct patch_parent copy = {.node = {.kind = TREE_MAP}};

    if (map == NULL) /* an allocation has failed */
        return NULL;
    copy.node.line = map->line;
    copy.node.key_line = map->key_line;
    for (const struct tree_node *member = map->first; member != NULL; member = member->next)
        patch_append(patcher, &copy, member->key, text_equals(member->key, key) ? value : member);
    return patch_copy(patcher, &copy.node);
}

/* The same for the scalar @key of the member @outer. @text is borrowed. */
static const struct tree_node *replace_text(struct patcher *patcher, const struct tree_node *map,
                                            const char *outer, const char *key, const char *text)
{
    const struct tree_node *inner = tree_get(map, outer), *old = tree_get(inner, key);
    struct tree_node value;

    if (old == NULL)
        return map;
    value = *old;
    value.text = text;
    return replace(patcher, map, outer, replace(patcher, inner, key, &value));
}

static struct tree_node select_hosts(struct patcher *patcher, const struct tree_node *hosts,
                                     bool wants_private)
{
    struct patch_parent list = {
        .node = {.kind = TREE_LIST, .line = hosts->line, .key_line = hosts->key_line}};

    for (const struct tree_node *host = hosts->first; host != NULL; host = host->next) {
        bool is_private = host->kind == TREE_SCALAR && desired_is_private_host(host->text);

        if (is_private == wants_private)
            patch_append(patcher, &list, NULL, host);
    }
    return list.node;
}

const struct tree_node *route_split(struct patcher *patcher, const struct tree_node **root)
{
    const struct tree_node *spec = tree_get(*root, "spec"), *hosts = tree_get(spec, "hosts");
    bool is_acme_route = strcmp(settings_section(*root), "routes") == 0 &&
                         strcmp(tree_text(tree_get(spec, "tls"), "issuer"), "acme") == 0;
    size_t name_size = strlen(settings_name_of(*root)) + sizeof ROUTE_SPLIT_SUFFIX;
    struct tree_node public_hosts, private_hosts;
    const struct tree_node *second;
    char *name;

    if (!is_acme_route || hosts == NULL || hosts->kind != TREE_LIST)
        return NULL;
    public_hosts = select_hosts(patcher, hosts, false);
    private_hosts = select_hosts(patcher, hosts, true);
    if (public_hosts.count == 0 || private_hosts.count == 0)
        return NULL;
    name = arena_alloc(&patcher->arena, name_size);
    if (name == NULL) {
        patcher->failed = true;
        return NULL;
    }
    snprintf(name, name_size, "%s" ROUTE_SPLIT_SUFFIX, settings_name_of(*root));
    second = replace_text(patcher, *root, "metadata", "name", name);
    *root = replace(patcher, *root, "spec", replace(patcher, spec, "hosts", &public_hosts));
    spec = replace_text(patcher, spec, "tls", "issuer", "cluster");
    return replace(patcher, second, "spec", replace(patcher, spec, "hosts", &private_hosts));
}
