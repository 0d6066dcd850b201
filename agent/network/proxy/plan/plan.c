#include "agent/network/proxy/plan/plan.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TRAEFIK "kube-system/traefik" /* the ingress Service bundled with k3s */

/* ---- services ---- */

/* Returns the index of the service for @port, adding it if needed. The array is preallocated. */
static size_t obtain_service(struct proxy_plan *plan, const struct desired_workload *w,
                             const struct desired_port *port)
{
    struct proxy_service *service;

    for (size_t i = 0; i < plan->service_count; i++)
        if (plan->services[i].port == port)
            return i;
    service = &plan->services[plan->service_count];
    memset(service, 0, sizeof *service);
    snprintf(service->name, sizeof service->name, "%s.%s", w->name, port->name);
    service->workload = w;
    service->port = port;
    service->http = desired_speaks_http(w, port);
    service->udp = port->udp;
    return plan->service_count++;
}

/* Likewise for a host outside the cluster. It is plain TCP or UDP and always counts as ready. */
static size_t obtain_outside(struct proxy_plan *plan, const struct addr *address, bool udp)
{
    struct proxy_service *service = &plan->services[plan->service_count];
    char ip[ADDR_TEXT];

    memset(service, 0, sizeof *service);
    addr_format_ip(address, ip);
    snprintf(service->name, sizeof service->name, "outside-%s-%u%s", ip, (unsigned)address->port,
             udp ? "-udp" : "");
    service->udp = udp;
    for (size_t i = 0; i < plan->service_count; i++)
        if (strcmp(plan->services[i].name, service->name) == 0)
            return i;
    service->endpoints[service->endpoint_count++].address = *address;
    return plan->service_count++;
}

static void add_raw_twin(struct proxy_plan *plan, const struct proxy_service *service)
{
    struct proxy_service *twin = &plan->services[plan->service_count++];

    *twin = *service;
    twin->http = false;
    twin->raw = true;
    snprintf(twin->name, sizeof twin->name, "%s.%s" PROXY_RAW, twin->workload->name,
             twin->port->name);
}

/* ---- ports that workloads declare ---- */

struct ports { /* a bitmap */
    uint8_t bits[(UINT16_MAX + 1) / 8];
};

/* Returns false if @port was already claimed. */
static bool claim_port(struct ports *ports, uint16_t port)
{
    uint8_t bit = (uint8_t)(1U << port % 8);
    bool is_new = (ports->bits[port / 8] & bit) == 0;

    ports->bits[port / 8] |= bit;
    return is_new;
}

static void add_listeners(struct proxy_plan *plan, const struct desired_workload *w,
                          const struct desired_port *port)
{
    size_t service = obtain_service(plan, w, port);

    for (size_t i = 0; i < plan->vip_count; i++) {
        struct addr at = plan->vips[i].address;
        at.port = port->port;
        if (desired_vip_port(plan->vips[i].document, port->port, port->udp) == NULL)
            plan->listeners[plan->listener_count++] =
                (struct proxy_listener){.at = at, .service = service};
    }
}

static bool is_exposed(const struct proxy_view *view, const struct desired_workload *w)
{
    return !w->cron && w->replicas > 0 && w->listen == DESIRED_LISTEN_ALL &&
           !desired_is_restricted(view->desired, w);
}

/* If several workloads declare the same port, the first by name gets it. */
static void add_ports(const struct proxy_view *view, struct proxy_plan *plan)
{
    struct ports taken[2] = {0}; /* TCP, UDP */

    for (size_t i = 0; i < view->desired->workload_count; i++) {
        const struct desired_workload *w = &view->desired->workloads[i];
        for (size_t k = 0; is_exposed(view, w) && k < w->port_count; k++)
            if (w->ports[k].port != 0 && claim_port(&taken[w->ports[k].udp], w->ports[k].port))
                add_listeners(plan, w, &w->ports[k]);
    }
}

static void add_stable_addresses(const struct proxy_view *view, struct proxy_plan *plan)
{
    for (size_t i = 0; i < view->desired->workload_count; i++) {
        const struct desired_workload *w = &view->desired->workloads[i];

        for (size_t k = 0; w->replicas > 0 && k < w->port_count; k++) {
            struct proxy_listener listener = {.at = w->ports[k].stable, .stable = true};

            if (listener.at.family == 0)
                continue;
            listener.service = obtain_service(plan, w, &w->ports[k]);
            plan->listeners[plan->listener_count++] = listener;
            if (plan->services[listener.service].http) /* it may speak gRPC or TLS as well */
                add_raw_twin(plan, &plan->services[listener.service]);
        }
    }
}

/* ---- ports that a VirtualIP's document names ---- */

static void add_vip_port(const struct proxy_view *view, const struct addr *vip,
                         const struct desired_vip_port *written, struct proxy_plan *plan)
{
    const struct desired_workload *w =
        written->workload != NULL ? desired_workload(view->desired, written->workload) : NULL;
    const struct desired_port *port =
        w != NULL ? desired_port(w, written->target, written->udp) : NULL;
    struct proxy_listener listener = {.at = *vip, .written = true};

    if (written->workload != NULL && port == NULL)
        return;
    listener.at.port = written->port;
    listener.service = port != NULL ? obtain_service(plan, w, port)
                                    : obtain_outside(plan, &written->address, written->udp);
    plan->listeners[plan->listener_count++] = listener;
}

static void add_published_port(struct proxy_plan *plan, const struct desired_workload *w,
                               const struct desired_port *port)
{
    struct proxy_listener listener = {
        .service = obtain_service(plan, w, port), .written = true, .is_published = true};

    for (size_t i = 0; i < plan->vip_count; i++) {
        listener.at = plan->vips[i].address;
        listener.at.port = port->published;
        if (!plan->vips[i].document->pair)
            plan->listeners[plan->listener_count++] = listener;
    }
}

static void add_published_ports(const struct proxy_view *view, struct proxy_plan *plan)
{
    for (size_t i = 0; i < view->desired->workload_count; i++) {
        const struct desired_workload *w = &view->desired->workloads[i];

        for (size_t k = 0; k < w->port_count; k++)
            if (w->ports[k].published != 0)
                add_published_port(plan, w, &w->ports[k]);
    }
}

static void add_vip_ports(const struct proxy_view *view, struct proxy_plan *plan)
{
    for (size_t i = 0; i < view->desired->vip_count; i++)
        for (size_t k = 0; view->vips[i].family == 4 && k < view->desired->vips[i].port_count; k++)
            add_vip_port(view, &view->vips[i], &view->desired->vips[i].ports[k], plan);
}

/* All pods count as local, so that they share the load on whichever node they run. */
static void set_pod_endpoints(struct proxy_service *service, const struct service_port *k3s_port)
{
    service->k3s = k3s_port->name;
    service->endpoint_count = k3s_port->pod_count;
    for (uint8_t k = 0; k < k3s_port->pod_count; k++)
        service->endpoints[k] = (struct proxy_endpoint){
            .address = k3s_port->pods[k].address, .here = true, .node = k3s_port->pods[k].node};
}

/* Host names without a Route go to the k3s ingress. Without servicelb, the bundled Traefik does not
 * listen on the server's port 80, so the pods of its Service are used. */
static void add_ingress(const struct proxy_view *view, struct proxy_plan *plan)
{
    struct proxy_service *service = &plan->services[plan->service_count];

    if (view->ingress.family == 0)
        return;
    memset(service, 0, sizeof *service);
    snprintf(service->name, sizeof service->name, PROXY_INGRESS);
    service->http = true;
    service->endpoints[service->endpoint_count++].address = view->ingress;
    for (size_t i = 0; i < view->k3s_port_count; i++)
        if (strcmp(view->k3s_ports[i].name, TRAEFIK) == 0 &&
            view->k3s_ports[i].at.port == view->ingress.port)
            set_pod_endpoints(service, &view->k3s_ports[i]);
    plan->service_count++;
    plan->ingress = true;
}

/* Serves the k3s API on every virtual address on which its port is free. */
static void add_k3s(const struct proxy_view *view, struct proxy_plan *plan)
{
    struct proxy_service *service = &plan->services[plan->service_count];
    size_t existing = plan->listener_count;

    if (view->k3s.family == 0)
        return;
    memset(service, 0, sizeof *service);
    snprintf(service->name, sizeof service->name, PROXY_K3S);
    service->endpoints[service->endpoint_count++].address = view->k3s;
    for (size_t i = 0; i < plan->vip_count; i++) {
        struct proxy_listener listener = {.at = plan->vips[i].address,
                                          .service = plan->service_count};
        bool taken = false;
        listener.at.port = view->k3s.port;
        for (size_t k = 0; k < existing; k++)
            taken = taken || (addr_equal(&plan->listeners[k].at, &listener.at) &&
                              !plan->services[plan->listeners[k].service].udp);
        if (!taken)
            plan->listeners[plan->listener_count++] = listener;
    }
    plan->service_count++;
}

/* Each k3s Service has its own address, which serves nothing else. */
static void add_pods(const struct proxy_view *view, struct proxy_plan *plan)
{
    for (size_t i = 0; i < view->k3s_port_count; i++) {
        const struct service_port *k3s_port = &view->k3s_ports[i];
        struct proxy_service *service = &plan->services[plan->service_count];
        int namespace_len = (int)strcspn(k3s_port->name, "/");
        memset(service, 0, sizeof *service);
        snprintf(service->name, sizeof service->name, "%.*s.%s.%u", namespace_len, k3s_port->name,
                 k3s_port->name + namespace_len + 1, (unsigned)k3s_port->at.port);
        set_pod_endpoints(service, k3s_port);
        plan->listeners[plan->listener_count++] = (struct proxy_listener){
            .at = k3s_port->at, .service = plan->service_count++, .written = true};
    }
}

/* ---- names ---- */

/* Returns false if the VirtualIP @name has no address yet; *@vip is 0.0.0.0 then. */
static bool find_vip(const struct proxy_view *view, const char *name, struct addr *vip)
{
    *vip = (struct addr){.family = name != NULL ? 4 : 0};
    for (size_t i = 0; name != NULL && i < view->desired->vip_count; i++)
        if (strcmp(view->desired->vips[i].name, name) == 0 && view->vips[i].family != 0) {
            *vip = view->vips[i];
            return true;
        }
    return name == NULL;
}

/* Makes a service an HTTP one for its Routes, without breaking its ports for other protocols. */
static void serve_http(struct proxy_plan *plan, size_t index)
{
    struct proxy_service *service = &plan->services[index];
    bool has_listener = false;

    if (service->http)
        return;
    for (size_t i = 0; i < plan->listener_count; i++) {
        struct proxy_listener *listener = &plan->listeners[i];
        if (listener->service != index)
            continue;
        has_listener = true;
        /* A container's port may have its Route only because of its number. */
        listener->detect =
            service->port->app_protocol == DESIRED_APP_AUTO && service->workload->container == NULL;
        if (!listener->detect)
            listener->service = plan->service_count;
    }
    if (has_listener)
        add_raw_twin(plan, service);
    service->http = true;
}

static void add_host(struct proxy_plan *plan, struct proxy_name name)
{
    const char *const *exempt = name.route->exempt;

    plan->names[plan->name_count++] = name;
    name.exempt = true;
    for (size_t i = 0; exempt != NULL && exempt[i] != NULL; i++) {
        name.path = exempt[i];
        plan->names[plan->name_count++] = name;
    }
}

/* A rollback may have kept the Route without the workload that it asks. */
static void add_sign_in(const struct proxy_view *view, const struct desired_forward *forward,
                        struct proxy_plan *plan)
{
    const struct desired_workload *w = desired_workload(view->desired, forward->workload);
    const struct desired_port *port = w != NULL ? desired_port(w, forward->port, false) : NULL;
    size_t service;

    if (port == NULL || port->udp)
        return;
    service = obtain_service(plan, w, port);
    serve_http(plan, service);
    plan->services[service].signs_in = true;
}

/* The port of @w to which a Route for @name leads; NULL: it has none. */
static const struct desired_port *
find_routed_port(const struct proxy_view *view, const struct desired_workload *w, const char *name)
{
    bool is_page = w->page != NULL && strcmp(w->page->ports[0], name) == 0;

    for (size_t i = 0; is_page && i < view->replica_count; i++)
        for (uint8_t k = 0; view->replicas[i].workload == w && k < w->page->port_count; k++)
            if (strcmp(view->replicas[i].ports[0].name, w->page->ports[k]) == 0)
                return desired_port(w, w->page->ports[k], false);
    return desired_port(w, name, false);
}

/* A restricted Route is listed even without an address, because it also protects its path on other
 * addresses (hosts.c). */
static void add_names(const struct proxy_view *view, struct proxy_plan *plan)
{
    for (size_t i = 0; i < view->desired->route_count; i++) {
        const struct desired_route *route = &view->desired->routes[i];
        const struct desired_workload *w = desired_workload(view->desired, route->workload);
        const struct desired_port *port = w != NULL ? find_routed_port(view, w, route->port) : NULL;
        struct addr vip;
        size_t service;
        if (port == NULL || (!find_vip(view, route->vip, &vip) && !desired_route_restricts(route)))
            continue;
        service = obtain_service(plan, w, port);
        serve_http(plan, service);
        if (route->forward != NULL)
            add_sign_in(view, route->forward, plan);
        for (size_t k = 0; route->hosts[k] != NULL; k++)
            add_host(plan, (struct proxy_name){.host = route->hosts[k],
                                               .path = route->path,
                                               .vip = vip,
                                               .service = service,
                                               .route = route});
    }
}

/* ---- endpoints ---- */

static int compare_endpoints(const void *a, const void *b)
{
    const struct proxy_endpoint *x = a;
    const struct proxy_endpoint *y = b;
    int order = y->here - x->here;

    if (order == 0)
        order = memcmp(x->address.ip, y->address.ip, sizeof x->address.ip);
    return order != 0 ? order : x->address.port - y->address.port;
}

struct addr proxy_endpoint_of(const struct proxy_service *service, const struct replica *replica)
{
    struct addr address = replica->address;

    assert(service->workload != NULL); /* no other service has replicas */
    if (service->workload->listen == DESIRED_LISTEN_LOCAL) {
        if (!replica->here)
            return address;
        address = (struct addr){.family = 4, .ip = {127, 0, 0, 1}};
    }
    for (uint8_t i = 0; i < replica->port_count; i++)
        if (strcmp(replica->ports[i].name, service->port->name) == 0)
            address.port = replica->ports[i].port;
    return address;
}

static void add_endpoint(struct proxy_service *service, const struct replica *replica)
{
    struct proxy_endpoint endpoint = {.address = proxy_endpoint_of(service, replica),
                                      .here = replica->here,
                                      .returns_answers = replica->returns_answers};

    if (endpoint.address.port == 0 || service->endpoint_count == PROXY_ENDPOINTS_MAX)
        return;
    service->endpoints[service->endpoint_count++] = endpoint;
    service->pid = replica->pid;
}

/* Replicas on a suspected node are used only if there are no others. */
static void add_endpoints(const struct proxy_view *view, struct proxy_plan *plan)
{
    for (size_t i = 0; i < plan->service_count; i++) {
        struct proxy_service *service = &plan->services[i];
        for (int doubtful = 0; doubtful <= 1 && service->endpoint_count == 0; doubtful++)
            for (size_t k = 0; k < view->replica_count; k++)
                if (view->replicas[k].workload == service->workload &&
                    view->replicas[k].doubtful == (doubtful == 1))
                    add_endpoint(service, &view->replicas[k]);
        qsort(service->endpoints, service->endpoint_count, sizeof service->endpoints[0],
              compare_endpoints);
    }
}

/* ---- the plan ---- */

static int compare_listeners(const void *a, const void *b)
{
    const struct proxy_listener *x = a;
    const struct proxy_listener *y = b;
    int order = memcmp(x->at.ip, y->at.ip, sizeof x->at.ip);

    return order != 0 ? order : x->at.port - y->at.port;
}

/* Allocates the plan's arrays for the worst case. */
static bool allocate_plan(const struct proxy_view *view, struct proxy_plan *plan)
{
    size_t ports = 0;
    size_t written = 0;
    size_t hosts = 0;

    for (size_t i = 0; i < view->desired->workload_count; i++)
        ports += is_exposed(view, &view->desired->workloads[i])
                     ? view->desired->workloads[i].port_count
                     : 0;
    for (size_t i = 0; i < view->desired->route_count; i++) {
        const struct desired_route *route = &view->desired->routes[i];
        hosts += text_list_count(route->hosts) * (1 + text_list_count(route->exempt));
    }
    for (size_t i = 0; i < view->desired->vip_count; i++)
        written += view->desired->vips[i].port_count;
    for (size_t i = 0; i < view->desired->workload_count; i++)
        for (size_t k = 0; k < view->desired->workloads[i].port_count; k++) {
            const struct desired_port *port = &view->desired->workloads[i].ports[k];

            written += port->stable.family != 0 ? 2 : 0;
            ports += port->published != 0;
        }
    plan->vips = calloc(view->desired->vip_count + 1, sizeof *plan->vips);
    plan->services =
        calloc(ports + written + 4 * view->desired->route_count + view->k3s_port_count + 3,
               sizeof *plan->services);
    plan->listeners =
        calloc((ports + 1) * view->desired->vip_count + written + view->k3s_port_count + 1,
               sizeof *plan->listeners);
    plan->names = calloc(hosts + 1, sizeof *plan->names);
    return plan->vips != NULL && plan->services != NULL && plan->listeners != NULL &&
           plan->names != NULL;
}

int proxy_plan_make(const struct proxy_view *view, struct proxy_plan *plan)
{
    static const struct addr unknown;

    *plan = (struct proxy_plan){.home = home_make(NULL, &unknown, 0, &unknown)};
    if (view->desired == NULL)
        return ERR_NONE;
    if (!allocate_plan(view, plan)) {
        proxy_plan_free(plan);
        return ERR_NOMEM;
    }
    for (size_t i = 0; i < view->desired->vip_count; i++)
        if (view->vips[i].family == 4)
            plan->vips[plan->vip_count++] =
                (struct proxy_vip){view->vips[i], &view->desired->vips[i]};
    for (size_t i = 0; i < view->desired->workload_count; i++)
        plan->has_images |= view->desired->workloads[i].image != NULL;
    if (view->desired->page != NULL)
        plan->page_host = view->desired->page->hosts[0];
    add_ports(view, plan);
    add_vip_ports(view, plan);
    add_published_ports(view, plan);
    add_stable_addresses(view, plan);
    add_names(view, plan);
    add_k3s(view, plan);
    add_endpoints(view, plan);
    add_ingress(view, plan);
    add_pods(view, plan);
    qsort(plan->listeners, plan->listener_count, sizeof plan->listeners[0], compare_listeners);
    return ERR_NONE;
}

void proxy_plan_free(struct proxy_plan *plan)
{
    free(plan->vips);
    free(plan->services);
    free(plan->listeners);
    free(plan->names);
    text_free(&plan->tunnels.hosts);
    *plan = (struct proxy_plan){0};
}
