/* Under Docker, an alias counts only in its network, and that of a link only for the service that
 * has the link. Here it counts wherever its service is known. That is refused if it could lead a
 * service to another one than under Docker. */
#include <string.h>

#include "tools/agentctl/generate/compose/inside.h"

static bool has_alias(const struct service *s, const char *name)
{
    const json_t *alias;
    size_t i;

    json_array_foreach(json_object_get(json_object_get(s->spec, "container"), "aliases"), i, alias)
    {
        if (text_equals(json_string_value(alias), name))
            return true;
    }
    return false;
}

static bool has_own_name(const struct service *s, const char *name)
{
    const struct entry *container = entry_get(s->entry, "container_name");

    return strcmp(s->name, name) == 0 || (container != NULL && text_equals(container->text, name));
}

/* Whether Docker knows @s as @name in @network, an entry of its networks. */
static bool is_named_in(const struct service *s, const struct entry *network, const char *name)
{
    for (const struct entry *alias = entry_first(entry_get(network, "aliases")); alias != NULL;
         alias = alias->next)
        if (text_equals(alias->text, name))
            return true;
    return has_own_name(s, name);
}

/* Whether @s has the alias @name here, but in one of the networks of @other not under Docker. An
 * alias of a link is in no network. */
static bool reaches_too_far(const struct service *s, const struct service *other, const char *name)
{
    const struct entry *networks = entry_get(s->entry, "networks");
    const struct entry *others = entry_get(other->entry, "networks");
    bool is_in_a_network = has_own_name(s, name);

    for (const struct entry *network = entry_first(networks); network != NULL;
         network = network->next) {
        bool is_shared = others != NULL ? entry_get(others, network->key) != NULL
                                        : text_equals(network->key, "default");

        if (is_shared && !is_named_in(s, network, name))
            return true;
        is_in_a_network |= is_named_in(s, network, name);
    }
    return !is_in_a_network;
}

void aliases_check(struct compose *c)
{
    const struct service *s = c->current;
    const json_t *alias;
    size_t i;

    json_array_foreach(json_object_get(json_object_get(s->spec, "container"), "aliases"), i, alias)
    {
        const char *name = json_string_value(alias);

        for (const struct service *other = c->services; other < c->services + c->service_count;
             other++) {
            bool has_it_too = other != s && (has_own_name(other, name) || has_alias(other, name));

            if (has_it_too && reaches_too_far(s, other, name))
                (void)without_ask(
                    c, s->entry, "aliases",
                    compose_format(c,
                                   "its alias %s would also lead to %s, because Covey keeps no "
                                   "alias to one link or network. Give them different names",
                                   name, other->name),
                    "such a name leads to either service");
        }
    }
}
