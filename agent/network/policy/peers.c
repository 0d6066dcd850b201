#include "agent/network/policy/peers.h"

#include <string.h>

#include "agent/desired/image/network.h"

#define PEERS_MAX 64

_Static_assert(CONTAINER_FIRST_PEER_HOST + PEERS_MAX <= CONTAINER_FIRST_SPARE_HOST,
               "each has a host");

static const char *const *list_networks(const struct desired_workload *w)
{
    bool is_server = w->container != NULL && strcmp(w->container->server, w->name) == 0;

    return is_server ? container_find_network_owner(w->container)->spec->external_networks : NULL;
}

/* A workload that has @address and an external network, or NULL. */
static const struct desired_workload *find_workload(const struct policy_view *view,
                                                    uint32_t address)
{
    for (const struct policy_caller *caller = view->callers;
         caller < view->callers + view->caller_count; caller++) {
        const struct desired_workload *w = caller->workload;

        if (!caller->is_build && caller->uid == container_find_user(address) &&
            caller->desired == view->desired && list_networks(w) != NULL &&
            container_number(w->container) + 1 == (address & ~CONTAINER_SUBNET_MASK))
            return w;
    }
    return NULL;
}

/* Clients remember an address, so it follows from the name. Workloads beyond PEERS_MAX get none. */
static void assign_places(const struct desired *desired,
                          const struct desired_workload *places[PEERS_MAX])
{
    size_t used = 0;

    for (size_t i = 0; i < desired->workload_count && used < PEERS_MAX; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        size_t at = (size_t)(hash64_string(w->name) % PEERS_MAX);

        if (list_networks(w) == NULL)
            continue;
        while (places[at] != NULL)
            at = (at + 1) % PEERS_MAX;
        places[at] = w;
        used++;
    }
}

static bool is_peer(const struct desired_workload *w, const struct desired_workload *other)
{
    bool shares = false;

    for (const char *const *name = list_networks(w); *name != NULL; name++)
        shares |= text_list_has(list_networks(other), *name);
    return shares && strcmp(w->app, other->app) != 0 && policy_grants(w, other);
}

/* Family 0: it does not run. */
static struct addr find_target(const struct policy_view *view, const struct desired_workload *w,
                               const struct desired_port *port)
{
    for (const struct policy_endpoint *at = view->endpoints;
         at < view->endpoints + view->endpoint_count; at++) {
        struct addr target = addr_from_ipv4_number(at->ip);

        if (at->workload != w || at->claim != POLICY_CURRENT || at->inside != port->inside ||
            at->udp != port->udp)
            continue;
        target.port = at->port;
        return at->scope == POLICY_AT
                   ? target
                   : container_follow_port(view->containers, view->container_count, at->port,
                                           at->udp);
    }
    return (struct addr){0};
}

static void add_ports(const struct policy_view *view, const struct desired_workload *w,
                      struct policy_element element, struct policy_elements *elements)
{
    for (const struct desired_port *port = w->ports; port < w->ports + w->port_count; port++) {
        struct addr target = port->inside != 0 ? find_target(view, w, port) : (struct addr){0};

        element.port = port->inside;
        element.udp = port->udp;
        element.to_ip = addr_ipv4_number(&target);
        element.to_port = target.port;
        if (target.family != 0)
            policy_elements_add(elements, element);
    }
}

static void put_names(const struct kind_container *spec, uint32_t address, struct text *hosts)
{
    char ip[ADDR_TEXT];

    text_put(hosts, "%s %s", container_format_address(address, ip), spec->name);
    for (size_t i = 0; i < text_list_count(spec->aliases); i++)
        text_put(hosts, " %s", spec->aliases[i]);
    text_put(hosts, "\n");
}

void policy_list_peers(const struct policy_view *view, const struct container_network *own,
                       struct policy_elements *elements, struct text *hosts)
{
    const struct desired_workload *w = own->is_shared ? NULL : find_workload(view, own->address);
    const struct desired_workload *places[PEERS_MAX] = {0};

    if (w == NULL)
        return;
    assign_places(view->desired, places);
    for (uint32_t i = 0; i < PEERS_MAX; i++) {
        const struct policy_element element = {.set = POLICY_SET_PEERS,
                                               .source = own->address,
                                               .ip = (own->address & CONTAINER_SUBNET_MASK) +
                                                     CONTAINER_FIRST_PEER_HOST + i};

        if (places[i] == NULL || !is_peer(w, places[i]))
            continue;
        if (elements != NULL)
            add_ports(view, places[i], element, elements);
        if (hosts != NULL)
            put_names(places[i]->container->spec, element.ip, hosts);
    }
}
