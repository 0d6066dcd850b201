/* Whom a service reaches: network_mode, networks and sysctls. */
#include <string.h>

#include "agent/desired/image/network.h"
#include "tools/agentctl/generate/compose/inside.h"

static void refuse_isolation(struct compose *c, const struct entry *entry, const char *name)
{
    protections_refuse(
        c, entry, name,
        compose_format(c,
                       "it reaches the internet and the home network (to close both to the "
                       "whole app, run: %s)",
                       compose_suggest(c, "networkPolicy.egress.internet=false "
                                          "networkPolicy.egress.homeNetwork=false")));
}

/* ---- network_mode ---- */

static const char *read_raw_mode(const struct service *s)
{
    const struct entry *mode = entry_get(s->entry, "network_mode");

    return mode != NULL && mode->text != NULL ? mode->text : "";
}

bool networks_has_none(const struct service *s)
{
    return strcmp(read_raw_mode(s), "none") == 0;
}

bool networks_has_host(const struct service *s)
{
    return strcmp(read_raw_mode(s), "host") == 0;
}

const struct service *networks_find_owner(const struct compose *c, const struct service *s)
{
    const char *colon = strchr(read_raw_mode(s), ':');

    return colon != NULL ? skip_find_running(c, colon + 1) : NULL;
}

static void share_network(struct compose *c, const struct entry *mode, const char *name)
{
    static const char *const own[] = {"networks", "dns", "dns_search", "dns_opt", "sysctls", NULL};

    if (!skip_check_shared_network(c, mode, name))
        return;
    for (const char *const *key = own; *key != NULL; key++)
        if (entry_first(entry_get(c->current->entry, *key)) != NULL)
            compose_refuse(c, entry_get(c->current->entry, *key),
                           "it has the network of %.60s, so move this line there", name);
    (void)json_object_set_new(compose_object(c->current->spec, "container"), "networkOf",
                              json_string(skip_find_running(c, name)->name));
}

static void remove_network(struct compose *c, const struct entry *mode)
{
    static const char protection[] = "the network mode none";

    if (entry_first(entry_get(c->current->entry, "ports")) != NULL) {
        refuse_isolation(c, mode, "both ports and the network mode none");
        return;
    }
    sandbox_restrict(c, mode, protection, "internal", json_true());
    if (json_object_get(compose_object(c->current->spec, "container"), "internal") != NULL)
        (void)json_object_set_new(compose_object(c->current->spec, "container"), "networks",
                                  json_pack("[s]", CONTAINER_NO_NETWORK));
}

/* Returns whether it is in the networks that it lists. */
static bool read_mode(struct compose *c, const struct entry *mode)
{
    const char *text = entry_clear_text(c, mode);

    if (text == NULL || strcmp(text, "bridge") == 0 || strcmp(text, "default") == 0)
        return true;
    if (strcmp(text, "host") == 0) /* grants.c reads it */
        return false;
    if (strcmp(text, "none") == 0)
        remove_network(c, mode);
    else if (strchr(text, ':') != NULL)
        share_network(c, mode, strchr(text, ':') + 1);
    else
        compose_refuse(c, mode,
                       "Covey has no such network. Without this line, the service reaches the "
                       "internet by the home's address, whatever that network would do");
    return false;
}

/* ---- networks ---- */

/* The entries have the names as their keys. */
static const struct entry *list_networks(const struct service *s)
{
    static const struct entry only_default = {.key = "default"};
    const struct entry *first = entry_first(entry_get(s->entry, "networks"));

    return first != NULL && first->key != NULL ? first : &only_default;
}

static const struct entry *find_definition(const struct compose *c, const char *network)
{
    return entry_get(entry_get(c->top, "networks"), network);
}

static bool has_network(const struct entry *first, const char *name)
{
    while (first != NULL && !text_equals(first->key, name))
        first = first->next;
    return first != NULL;
}

/* The files of some app stores define no network, and put their services into the store's. */
static bool is_known(const struct compose *c, const char *name)
{
    const struct entry *defined = entry_first(entry_get(c->top, "networks"));

    if (strcmp(name, "default") == 0 || has_network(defined, name))
        return true;
    for (const struct service *s = c->services; s < c->services + c->service_count; s++)
        if (defined == NULL && s != c->current && has_network(list_networks(s), name))
            return true;
    return defined == NULL && c->service_count == 1;
}

/* A misspelt name would cut the service off. A deployed file still serves for commands. */
static void check_definitions(struct compose *c)
{
    for (const struct entry *network = list_networks(c->current); network != NULL;
         network = network->next)
        if (c->input->occasion == COMPOSE_PUSH && !is_known(c, network->key))
            compose_refuse(c, network,
                           "the file does not define the network %.60s. Correct the name, or add "
                           "it under the top-level key networks",
                           network->key);
}

/* The entry that switches this option of Docker's bridge off, or NULL. */
static const struct entry *find_off(struct compose *c, const char *network, const char *option)
{
    const struct entry *flag = entry_get(entry_get(find_definition(c, network), "driver_opts"),
                                         compose_format(c, "com.docker.network.bridge.%s", option));

    return flag != NULL && !protections_read_flag(c, flag) ? flag : NULL;
}

/* The entry that closes the way out of @network, or NULL. */
static const struct entry *find_closure(struct compose *c, const char *network)
{
    const struct entry *internal = entry_get(find_definition(c, network), "internal");

    return protections_read_flag(c, internal) ? internal
                                              : find_off(c, network, "enable_ip_masquerade");
}

static void read_way_out(struct compose *c)
{
    const struct entry *closure = NULL;

    for (const struct entry *network = list_networks(c->current); network != NULL;
         network = network->next) {
        closure = find_closure(c, network->key);
        if (closure == NULL)
            return;
    }
    sandbox_restrict(c, closure, "an internal network", "internal", json_true());
}

static bool share_any(struct compose *c, const struct service *one, const struct service *other)
{
    for (const struct entry *a = list_networks(one); a != NULL; a = a->next)
        for (const struct entry *b = list_networks(other); b != NULL; b = b->next)
            if (strcmp(a->key, b->key) == 0 && find_off(c, a->key, "enable_icc") == NULL)
                return true;
    return false;
}

static bool has_own_networks(const struct compose *c, const struct service *s)
{
    return !networks_has_none(s) && !networks_has_host(s) && networks_find_owner(c, s) == NULL;
}

/* A container that lists no network is in all, so one that reaches all others needs no list. */
static void read_neighbours(struct compose *c)
{
    const struct entry *listed = entry_get(c->current->entry, "networks");
    bool reaches_all = true;
    json_t *names;

    for (const struct service *s = c->services; s < c->services + c->service_count; s++)
        if (s != c->current && has_own_networks(c, s) && !share_any(c, c->current, s))
            reaches_all = false;
    if (reaches_all)
        return;
    names = json_array();
    for (const struct entry *network = list_networks(c->current); network != NULL;
         network = network->next) {
        if (!format_container_name.check(network->key) ||
            strcmp(network->key, CONTAINER_NO_NETWORK) == 0)
            compose_refuse(c, network, "expected a name other than none, of %s",
                           format_container_name.expected);
        else if (find_off(c, network->key, "enable_icc") == NULL)
            c->lacks_memory |= json_array_append_new(names, json_string(network->key)) != 0;
    }
    if (json_array_size(names) == 0)
        c->lacks_memory |= json_array_append_new(names, json_string(CONTAINER_NO_NETWORK)) != 0;
    sandbox_restrict(c, listed != NULL ? listed : c->current->entry, "its separate networks",
                     "networks", names);
}

/* ---- sysctls ---- */

/* They protect nothing, so they neither restart a service for a command nor hold a push back. */
static void read_sysctls(struct compose *c)
{
    const struct tree_node *deployed = compare_find_deployed(c, c->current);
    bool are_due =
        !c->input->has_0_7 && (protections_are_due(c) || deployed == NULL ||
                               tree_get(tree_get(deployed, "container"), "sysctls") != NULL);

    for (const struct entry *item = entry_first(entry_get(c->current->entry, "sysctls"));
         item != NULL && item->key != NULL; item = item->next) {
        const char *text =
            compose_format(c, "%s=%s", item->key, item->text != NULL ? item->text : "");

        if (networks_has_host(c->current) || !format_sysctl.check(text))
            (void)without_ask(c, item, item->key, "a container cannot have this setting",
                              "the kernel's usual value holds");
        else if (are_due)
            (void)json_array_append_new(
                compose_array(compose_object(c->current->spec, "container"), "sysctls"),
                json_string(text));
        else
            compose_pass_over(c, compose_format(c, "sysctls.%.60s", item->key));
    }
}

void networks_read(struct compose *c)
{
    const struct entry *service = c->current->entry;
    const struct entry *of_build = entry_get(entry_get(service, "build"), "network");

    if (read_mode(c, entry_get(service, "network_mode"))) {
        check_definitions(c);
        read_way_out(c);
        read_neighbours(c);
    }
    if (of_build != NULL && text_equals(of_build->text, "none"))
        refuse_isolation(c, of_build, "a build without a network");
    resolver_read(c);
    read_sysctls(c);
}

/* ---- builds and ports ---- */

static const char *find_binding(struct compose *c, const char *name)
{
    return protections_read_text(c, entry_get(entry_get(find_definition(c, name), "driver_opts"),
                                              "com.docker.network.bridge.host_binding_ipv4"));
}

const char *networks_find_address(struct compose *c)
{
    const struct entry *network = entry_first(entry_get(c->current->entry, "networks"));
    const char *address = network == NULL ? find_binding(c, "default") : NULL;

    for (; address == NULL && network != NULL && network->key != NULL; network = network->next)
        address = find_binding(c, network->key);
    return address != NULL ? address : "";
}
