#include "agent/network/policy/endpoints.h"

#include <stdio.h>
#include <string.h>

#include "agent/desired/reference.h"
#include "agent/network/proxy/plan/config.h"
#include "proto/base/array.h"

#define LOOPBACK_NETWORK 127

/* Appends @item to the array @items, and returns that. */
static void *append(struct policy_lister *lister, void *items, size_t *count, size_t *capacity,
                    const void *item, size_t size)
{
    char *grown = array_grow(items, *count, capacity, size);

    if (grown == NULL) {
        lister->failed = true;
        return items;
    }
    memcpy(grown + (*count)++ * size, item, size);
    return grown;
}

void policy_list_caller(struct policy_lister *lister, struct policy_caller caller)
{
    struct policy_view *view = lister->view;

    view->callers = append(lister, view->callers, &view->caller_count, &lister->caller_capacity,
                           &caller, sizeof caller);
}

void policy_list_machine(struct policy_lister *lister, const struct addr *address)
{
    struct policy_view *view = lister->view;
    uint32_t ip = addr_ipv4_number(address);

    if (address->family == 4 && address->ip[0] != LOOPBACK_NETWORK)
        view->machines = append(lister, view->machines, &view->machine_count,
                                &lister->machine_capacity, &ip, sizeof ip);
}

static void add_endpoint(struct policy_lister *lister, struct policy_endpoint endpoint)
{
    struct policy_view *view = lister->view;

    if (endpoint.port != 0)
        view->endpoints = append(lister, view->endpoints, &view->endpoint_count,
                                 &lister->endpoint_capacity, &endpoint, sizeof endpoint);
}

/* ---- processes ---- */

void policy_list_process(struct policy_lister *lister, const struct replica *process)
{
    const struct desired_workload *w = process->workload;
    struct policy_endpoint endpoint = {.scope = process->here ? POLICY_HERE : POLICY_AT,
                                       .claim = process->running ? POLICY_CURRENT : POLICY_FORMER,
                                       .ip =
                                           process->here ? 0 : addr_ipv4_number(&process->address),
                                       .workload = w};

    if (w == NULL && process->here && process->running)
        lister->view->has_orphans = true;
    for (uint8_t i = 0; i < process->port_count; i++) {
        const struct desired_port *port =
            w != NULL ? desired_port(w, process->ports[i].name, false) : NULL;

        endpoint.port = process->ports[i].port;
        endpoint.inside = port != NULL ? port->inside : 0;
        /* The protocol of a port that has left the manifest is not known. */
        for (int udp = 0; udp <= 1; udp++) {
            endpoint.udp = udp == 1;
            if (port == NULL || port->udp == endpoint.udp)
                add_endpoint(lister, endpoint);
        }
    }
}

static void remember(struct policy_lister *lister, struct policy_memory *memory,
                     const struct policy_endpoint *seen)
{
    struct policy_sighting sighting = {
        .endpoint = {POLICY_AT, POLICY_FORMER, seen->ip, seen->port, .udp = seen->udp},
        .until = MONO_NEVER};

    snprintf(sighting.workload, sizeof sighting.workload, "%s", seen->workload->name);
    for (size_t i = 0; i < memory->count; i++) {
        const struct policy_endpoint *known = &memory->items[i].endpoint;

        if (known->ip == seen->ip && known->port == seen->port && known->udp == seen->udp) {
            memory->items[i] = sighting;
            return;
        }
    }
    memory->items = append(lister, memory->items, &memory->count, &memory->capacity, &sighting,
                           sizeof sighting);
}

mono_t policy_list_remembered(struct policy_lister *lister, struct policy_memory *memory,
                              mono_t now)
{
    const struct policy_view *view = lister->view;
    mono_t next = MONO_NEVER;

    for (size_t i = 0; i < memory->count; i++)
        memory->items[i].until = mono_min(memory->items[i].until, mono_add(now, POLICY_LINGER_MS));
    for (size_t i = 0; i < view->endpoint_count; i++) {
        const struct policy_endpoint *seen = &view->endpoints[i];
        bool is_assigned = seen->port >= view->first_port && seen->port <= view->last_port;

        if (seen->scope == POLICY_AT && seen->workload != NULL && is_assigned)
            remember(lister, memory, seen);
    }
    for (size_t i = memory->count; i-- > 0;) {
        struct policy_sighting *sighting = &memory->items[i];
        struct policy_endpoint endpoint = sighting->endpoint;

        endpoint.workload = desired_workload(view->desired, sighting->workload);
        if (endpoint.workload == NULL || mono_reached(now, sighting->until)) {
            *sighting = memory->items[--memory->count];
        } else if (!mono_is_never(sighting->until)) {
            add_endpoint(lister, endpoint);
            next = mono_min(next, sighting->until);
        }
    }
    return next;
}

/* ---- manifests and the reverse proxy ---- */

static void add_address(struct policy_lister *lister, enum policy_claim claim,
                        const struct addr *at, bool udp, const struct desired_workload *w)
{
    add_endpoint(lister, (struct policy_endpoint){POLICY_AT, claim, addr_ipv4_number(at), at->port,
                                                  udp, .workload = w});
}

static void add_workload(struct policy_lister *lister, const struct desired_workload *w)
{
    for (size_t i = 0; i < w->port_count; i++) {
        const struct desired_port *port = &w->ports[i];

        if (w->replicas > 0)
            add_endpoint(lister, (struct policy_endpoint){POLICY_ELSEWHERE, POLICY_CURRENT, 0,
                                                          port->port, port->udp, .workload = w});
    }
}

static void add_route_ports(struct policy_lister *lister, const struct proxy_plan *plan)
{
    uint16_t ports[] = {DESIRED_HTTP_PORT, DESIRED_NODE_PORT, 0};

    if (plan->name_count == 0 && !plan->ingress)
        return;
    for (size_t i = 0; i < plan->name_count; i++)
        if (desired_route_has_tls(plan->names[i].route))
            ports[2] = DESIRED_HTTPS_PORT;
    for (size_t i = 0; i < plan->vip_count; i++)
        for (size_t k = 0; k < sizeof ports / sizeof ports[0]; k++) {
            struct addr at = plan->vips[i].address;

            at.port = ports[k];
            add_address(lister, POLICY_PUBLIC, &at, false, NULL);
        }
}

void policy_list_declared(struct policy_lister *lister, const struct proxy_plan *plan)
{
    const struct desired *desired = lister->view->desired;

    for (size_t i = 0; i < desired->workload_count; i++)
        add_workload(lister, &desired->workloads[i]);
    for (uint16_t port = PROXY_PORT_NAMES; port <= PROXY_PORT_TUNNEL_TLS; port++)
        if (port != STABLE_ADDRESS_PORT)
            add_endpoint(lister, (struct policy_endpoint){POLICY_HERE, POLICY_PROXY, .port = port});
    add_route_ports(lister, plan);
    /* A program that listens on all addresses also answers on the virtual ones of its node. */
    for (size_t i = 0; i < plan->vip_count; i++)
        policy_list_machine(lister, &plan->vips[i].address);
    for (size_t i = 0; i < plan->listener_count; i++) {
        const struct proxy_listener *listener = &plan->listeners[i];
        const struct proxy_service *service = &plan->services[listener->service];
        enum policy_claim claim = listener->written ? POLICY_PUBLISHED : POLICY_CURRENT;

        if (service->workload == NULL || listener->is_published)
            claim = POLICY_PUBLIC;
        policy_list_machine(lister, &listener->at);
        add_address(lister, claim, &listener->at, service->udp, service->workload);
    }
}

const struct policy_endpoint *policy_find_endpoint(const struct policy_view *view,
                                                   const struct addr *to, bool udp, bool is_local)
{
    const struct policy_endpoint *by_port = NULL;

    for (size_t i = 0; i < view->endpoint_count; i++) {
        const struct policy_endpoint *endpoint = &view->endpoints[i];
        bool has_address = to->family == 4 && endpoint->ip == addr_ipv4_number(to);

        if (endpoint->port != to->port || endpoint->udp != udp)
            continue;
        if (endpoint->scope == POLICY_AT && has_address)
            return endpoint;
        if (endpoint->scope == (is_local ? POLICY_HERE : POLICY_ELSEWHERE))
            by_port = endpoint;
    }
    return by_port;
}

void policy_view_free(struct policy_view *view)
{
    free(view->callers);
    free(view->endpoints);
    free(view->machines);
    free(view->containers);
    *view = (struct policy_view){0};
}
