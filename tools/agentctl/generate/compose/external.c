/* What other apps reach of a Compose file: the networks that it shares, and its declared ports. */
#include <string.h>

#include "agent/desired/image/network.h"
#include "tools/agentctl/generate/compose/inside.h"

/* The name by which other files know the network @key. NULL: it is only this file's. */
static const char *find_shared_name(struct compose *c, const char *key)
{
    const struct entry *network = entry_get(entry_get(c->top, "networks"), key);
    const struct entry *external = entry_get(network, "external");
    const struct entry *name =
        entry_get(entry_get(network, "name") != NULL ? network : external, "name");

    if (name != NULL)
        return protections_read_text(c, name);
    return entry_is_true(external) ? key : NULL;
}

static json_t *list_shared(struct compose *c, const struct service *s)
{
    const struct entry *network = entry_first(entry_get(s->entry, "networks"));
    json_t *names = json_array();

    do {
        const char *name =
            find_shared_name(c, network != NULL && network->key != NULL ? network->key : "default");

        if (name != NULL && format_container_name.check(name) &&
            json_array_size(names) < CONTAINER_NETWORKS_MAX)
            c->lacks_memory |= json_array_append_new(names, json_string(name)) != 0;
    } while (network != NULL && (network = network->next) != NULL);
    return names;
}

static bool has_port(const json_t *spec, struct image_port wanted)
{
    struct image_port port;
    const json_t *item;
    size_t i;

    json_array_foreach(json_object_get(spec, "ports"), i, item)
    {
        if (json_integer_value(json_object_get(item, "port")) == wanted.number &&
            (json_object_get(item, "protocol") != NULL) == wanted.udp)
            return true;
    }
    json_array_foreach(json_object_get(spec, "publishedPorts"), i, item)
    {
        if (image_port_parse_published(json_string_value(item), &port) &&
            port.number == wanted.number && port.udp == wanted.udp)
            return true;
    }
    return false;
}

static size_t count_ports(const json_t *spec)
{
    return json_array_size(json_object_get(spec, "ports")) +
           json_array_size(json_object_get(spec, "publishedPorts"));
}

static void declare_port(struct compose *c, struct image_port port)
{
    json_t *spec = c->current->spec;
    const char *protocol = port.udp ? "udp" : "tcp";

    if (has_port(spec, port))
        return;
    if (count_ports(spec) >= DESIRED_PORTS_MAX) {
        compose_note(c, c->current->entry,
                     "other apps do not reach its port %u/%s, because a service has at most %d",
                     (unsigned)port.number, protocol, DESIRED_PORTS_MAX);
        return;
    }
    c->lacks_memory |=
        json_array_append_new(compose_array(spec, "ports"),
                              json_pack("{s:s, s:i, s:s*}", "name",
                                        compose_format(c, "%s-%u", protocol, (unsigned)port.number),
                                        "port", (int)port.number, "protocol",
                                        port.udp ? "UDP" : NULL)) != 0;
}

/* The other app may run on another Pi, from which only a declared port is reached. */
static void declare_ports(struct compose *c)
{
    struct service *s = c->current;
    struct image_port port;
    const json_t *unused;
    const char *text;

    for (size_t i = 0; i < s->port_count; i++)
        declare_port(c, s->ports[i].port);
    for (const struct entry *item = entry_first(entry_get(s->entry, "expose")); item != NULL;
         item = item->next)
        if (item->text != NULL && image_port_parse(item->text, &port))
            declare_port(c, port);
    json_object_foreach(json_object_get(s->config, "ExposedPorts"), text, unused)
    {
        if (image_port_parse(text, &port))
            declare_port(c, port);
    }
}

/* They protect nothing, so they neither restart a service for a command nor hold a push back. */
static bool are_due(struct compose *c, const struct service *s)
{
    const struct tree_node *deployed = compare_find_deployed(c, s);

    return !c->input->has_0_7 &&
           (protections_are_due(c) || deployed == NULL ||
            tree_get(tree_get(deployed, "container"), "externalNetworks") != NULL);
}

/* A link needs a declared port. A service that has one gets no more, because a link to it may name
 * none. A new port restarts a service, which a command must not do. */
static bool lacks_port_for_links(struct compose *c, const struct service *s)
{
    const struct tree_node *deployed = compare_find_deployed(c, s);
    bool has_own_network = entry_get(s->entry, "network_mode") == NULL;
    bool is_due = protections_are_due(c) || deployed == NULL || tree_get(deployed, "ports") != NULL;

    return is_due && has_own_network && !s->runs_once && count_ports(s->spec) == 0 &&
           !c->input->has_0_7;
}

void external_read(struct compose *c)
{
    const struct service *s = c->current, *other = networks_find_owner(c, s);
    const struct service *owner = other != NULL ? other : s;
    json_t *names = entry_get(owner->entry, "network_mode") == NULL ? list_shared(c, owner) : NULL;

    if (json_array_size(names) > 0 && !are_due(c, owner)) {
        compose_pass_over(c, "networks that other apps share");
    } else if (json_array_size(names) > 0) {
        if (!s->runs_once)
            declare_ports(c);
        if (owner == s)
            (void)json_object_set(compose_object(s->spec, "container"), "externalNetworks", names);
        compose_note(c, NULL, "if %s is to reach another app in the network %s, run: %s", s->name,
                     json_string_value(json_array_get(names, 0)),
                     compose_suggest(c, "networkPolicy.egress.to=OTHER-APP"));
        if (!s->runs_once && count_ports(s->spec) == 0)
            compose_note(c, NULL,
                         "other apps reach no port of %s. If it serves them, list its ports "
                         "under expose",
                         s->name);
    }
    if (lacks_port_for_links(c, s))
        declare_ports(c);
    json_decref(names);
}
