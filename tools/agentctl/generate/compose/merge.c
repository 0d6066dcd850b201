/* How a later file, or a service that extends another, changes what is there: the rules of "Merge
 * and override" in the Compose specification. */
#include <string.h>

#include "tools/agentctl/generate/compose/inside.h"

/* The entry of @map with @key, also if it is null; or else the end of the map. */
static struct entry **find_link(struct entry *map, const char *key)
{
    struct entry **link = &map->first;

    while (*link != NULL && !text_equals((*link)->key, key))
        link = &(*link)->next;
    return link;
}

void merge_put(struct entry *map, struct entry *child)
{
    struct entry **link = find_link(map, child->key);

    child->next = *link != NULL && *link != child ? (*link)->next : NULL;
    *link = child;
}

/* Turns a list of "NAME=VALUE" and "NAME" into a map. The last of one name counts. */
static void make_map(struct compose *c, struct entry *list)
{
    struct entry *item = list != NULL && list->kind == TREE_LIST ? list->first : NULL;

    if (list == NULL || list->kind != TREE_LIST)
        return;
    list->kind = TREE_MAP;
    list->first = NULL;
    for (; item != NULL; item = item->next) {
        const char *text = item->text != NULL ? item->text : "", *equals = strchr(text, '=');
        struct entry *pair =
            entry_new(c, item, item->kind, compose_format(c, "%.*s", (int)strcspn(text, "="), text),
                      equals != NULL ? equals + 1 : NULL);

        pair->is_plain = false;
        merge_put(list, pair);
    }
}

/* Makes a scalar the only child of a list, or of a map with @key. */
static void wrap_scalar(struct compose *c, struct entry *entry, const char *key)
{
    if (entry == NULL || entry->kind != TREE_SCALAR)
        return;
    entry->first = entry_new(c, entry, TREE_SCALAR, key, entry->text);
    entry->first->tag = NULL;
    entry->kind = key != NULL ? TREE_MAP : TREE_LIST;
    entry->text = NULL;
}

/* Turns a map of names, each with one address or a list of them, into a list of "NAME=ADDRESS". */
static void list_hosts(struct compose *c, struct entry *map)
{
    const struct entry *host = map != NULL && map->kind == TREE_MAP ? map->first : NULL;

    if (host == NULL)
        return;
    map->kind = TREE_LIST;
    map->first = NULL;
    for (; host != NULL; host = host->next) {
        bool is_list = host->kind == TREE_LIST;

        for (const struct entry *address = is_list ? host->first : host; address != NULL;
             address = is_list ? address->next : NULL)
            entry_append(map,
                         entry_new(c, address, address->kind, NULL,
                                   compose_format(c, "%s=%s", host->key,
                                                  address->text != NULL ? address->text : "")));
    }
}

void merge_normalize(struct compose *c, struct entry *service)
{
    static const char *const maps[] = {"environment", "labels",  "depends_on",
                                       "networks",    "sysctls", NULL};
    static const char *const lists[] = {"env_file", "tmpfs",   "cap_drop",   "security_opt",
                                        "dns",      "dns_opt", "dns_search", NULL};

    for (const char *const *key = maps; *key != NULL; key++)
        make_map(c, entry_get(service, *key));
    for (const char *const *key = lists; *key != NULL; key++)
        wrap_scalar(c, entry_get(service, *key), NULL);
    list_hosts(c, entry_get(service, "extra_hosts"));
    wrap_scalar(c, entry_get(service, "build"), "context");
    wrap_scalar(c, entry_get(service, "extends"), "service");
    make_map(c, entry_get(entry_get(service, "build"), "args"));
}

static bool is_command(const struct entry *entry)
{
    static const char *const commands[] = {"command", "entrypoint", "test", NULL};

    return text_list_has(commands, entry->key);
}

/* A key without a value says nothing, unless it is a variable or a command. */
static bool is_silent(const struct entry *map, const struct entry *change)
{
    bool has_variables = text_equals(map->key, "environment") || text_equals(map->key, "args");

    return change->kind == TREE_SCALAR && change->text == NULL && !has_variables &&
           !is_command(change);
}

/* Of two mounts at one path, and of two equal ports, the readers take the last. */
/* NOLINTNEXTLINE(misc-no-recursion): TREE_DEPTH_MAX bounds it */
void merge_entries(struct compose *c, struct entry *base, const struct entry *change)
{
    for (const struct entry *next = change->first; next != NULL; next = next->next) {
        struct entry **link = find_link(base, next->key), *old = *link;
        bool is_merged = old != NULL && !text_equals(next->tag, "!override");
        bool are_lists = is_merged && old->kind == TREE_LIST && next->kind == TREE_LIST;

        if (text_equals(next->tag, "!reset"))
            *link = old != NULL ? old->next : NULL;
        else if (is_merged && old->kind == TREE_MAP && next->kind == TREE_MAP)
            merge_entries(c, old, next);
        else if (are_lists && !is_command(next))
            entry_append(old, entry_copy(c, next)->first);
        else if (!is_merged || !is_silent(base, next))
            merge_put(base, entry_copy(c, next));
    }
}
