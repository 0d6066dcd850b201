/* Decides which backend serves a port of a virtual IP: from spec.ports of the VirtualIP, from
 * Routes, and from the ports that workloads declare. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/parse/build.h"
#include "agent/desired/reference.h"
#include "agent/desired/yaml/formats.h"

static const uint16_t web_ports[] = {DESIRED_HTTP_PORT, DESIRED_NODE_PORT, DESIRED_HTTPS_PORT};

/* ---- spec.ports ---- */

static int read_target(const struct object *object, const struct kind_vip_port *written,
                       const char *at, struct vip_item *item, struct desired_vip_port *port)
{
    char path[SCHEMA_PATH_MAX];
    uint64_t number = port->port;

    if ((written->workload != NULL) == (written->address != NULL))
        return object_error(object, at, "expected exactly one of workload and address");
    snprintf(path, sizeof path, "%s.targetPort", at);
    if (written->workload != NULL) {
        port->workload = written->workload;
        port->target = written->target != NULL ? written->target : "";
        return needs_add(object, &item->needs, path, "Workload", port->workload, port->target,
                         false);
    }
    if (written->target != NULL && !schema_number(written->target, &number))
        return object_error(
            object, path, "a target outside the cluster needs a port number; expected 1 to 65535");
    format_read_ipv4(written->address, &port->address);
    port->address.port = (uint16_t)number;
    return 0;
}

int vip_read_ports(const struct object *object, struct vip_item *item)
{
    const struct kind_vip *spec = object->document->spec;
    const struct kind_vip_port *written = spec->ports.items;
    size_t count = spec->ports.count;
    struct desired_vip_port *ports = arena_array(object->build->arena, count, sizeof *ports);

    if (ports == NULL)
        return report_no_memory(&object->build->report);
    for (size_t i = 0; i < count; i++) {
        char at[40];
        int rc;
        snprintf(at, sizeof at, "spec.ports[%zu]", i);
        ports[i] = (struct desired_vip_port){.port = (uint16_t)written[i].port,
                                             .udp = written[i].protocol == DESIRED_UDP,
                                             .line = tree_line(object->root, at)};
        for (size_t k = 0; k < i; k++)
            if (ports[k].port == ports[i].port && ports[k].udp == ports[i].udp)
                return object_error(object, at, "port %u is used twice (%s:%d): change one of them",
                                    (unsigned)ports[i].port, object->file, ports[k].line);
        rc = read_target(object, &written[i], at, item, &ports[i]);
        if (rc != 0)
            return rc;
    }
    item->vip.ports = item->ports = ports;
    item->vip.port_count = count;
    return 0;
}

/* ---- conflicts with Routes ---- */

const struct desired_vip_port *desired_vip_port(const struct desired_vip *vip, uint16_t port,
                                                bool udp)
{
    for (size_t i = 0; i < vip->port_count; i++)
        if (vip->ports[i].port == port && vip->ports[i].udp == udp)
            return &vip->ports[i];
    return NULL;
}

/* Only a Route that names @vip can conflict: the others are served wherever their ports are free.
 */
static int check_routes(struct build *build, const struct desired_vip *vip)
{
    const struct desired *desired = build->desired;

    for (size_t k = 0; k < sizeof web_ports / sizeof web_ports[0]; k++) {
        const struct desired_vip_port *port = desired_vip_port(vip, web_ports[k], false);
        for (size_t i = 0; port != NULL && i < desired->route_count; i++) {
            const struct desired_route *route = &desired->routes[i];
            if (port->port == DESIRED_HTTPS_PORT && !desired_route_has_tls(route))
                continue;
            if (route->vip != NULL && strcmp(route->vip, vip->name) == 0)
                return report_add(&build->report, ERR_INVALID, vip->file, port->line,
                                  "spec.ports: port %u of %s serves the hosts of the Route %s "
                                  "(%s:%d): use another port, or another VirtualIP for one of them",
                                  (unsigned)port->port, vip->name, route->name, route->file,
                                  route->line);
        }
    }
    return 0;
}

/* ---- ports that workloads declare ---- */

static bool declares_port(const struct desired *desired, const struct desired_workload *w,
                          uint16_t port, bool udp)
{
    if (w->cron || w->replicas == 0 || w->listen != DESIRED_LISTEN_ALL ||
        desired_is_restricted(desired, w))
        return false;
    for (size_t i = 0; i < w->port_count; i++)
        if (w->ports[i].port == port && w->ports[i].udp == udp)
            return true;
    return false;
}

/* Whether a Route or a VirtualIP's spec.ports points to @port of @w. */
static bool has_explicit_route(const struct desired *desired, const struct desired_workload *w,
                               const struct desired_port *port)
{
    for (size_t i = 0; i < desired->route_count; i++)
        if (strcmp(desired->routes[i].workload, w->name) == 0 &&
            strcmp(desired->routes[i].port, port->name) == 0)
            return true;
    for (size_t i = 0; i < desired->vip_count; i++)
        for (size_t k = 0; k < desired->vips[i].port_count; k++) {
            const struct desired_vip_port *to = &desired->vips[i].ports[k];
            if (to->workload != NULL && strcmp(to->workload, w->name) == 0 &&
                strcmp(to->target, port->name) == 0)
                return true;
        }
    return false;
}

static bool is_port_free(const struct desired *desired, uint16_t port, bool udp)
{
    for (size_t i = 0; i < desired->workload_count; i++)
        if (declares_port(desired, &desired->workloads[i], port, udp))
            return false;
    for (size_t i = 0; i < desired->vip_count; i++)
        if (desired_vip_port(&desired->vips[i], port, udp) != NULL)
            return false;
    return true;
}

/* If several workloads declare a port, the first by name gets its traffic. The others are valid
 * but unreachable, so they get a warning. */
static int warn_if_shadowed(struct build *build, const struct desired_workload *w,
                            const struct desired_port *port)
{
    const struct desired *desired = build->desired;
    const struct desired_workload *first = desired->workloads;
    uint16_t other = port->port;

    while (!declares_port(desired, first, port->port, port->udp))
        first++;
    if (first == w || has_explicit_route(desired, w, port))
        return 0;
    do
        other = other < UINT16_MAX ? (uint16_t)(other + 1) : 1024;
    while (!is_port_free(desired, other, port->udp));
    return note_line(build, w->file, w->line,
                     "spec.ports: on virtual IPs, port %u routes to %s (%s:%d), which is first "
                     "alphabetically. To expose %s too, add to spec.ports of VirtualIP %s: - "
                     "{port: %u, workload: %s, targetPort: %s%s}",
                     (unsigned)port->port, first->name, first->file, first->line, w->name,
                     desired->vips[0].name, (unsigned)other, w->name, port->name,
                     port->udp ? ", protocol: UDP" : "");
}

/* Replaces the target's number by its name, and checks that the protocols agree. */
static int resolve_target(struct build *build, const char *file, struct desired_vip_port *port)
{
    const struct desired_port *target =
        port->workload != NULL
            ? workload_port(build->desired, port->workload, port->target, port->udp)
            : NULL;

    if (target == NULL)
        return 0; /* an address, or an error that graph.c reports */
    port->target = target->name;
    if (target->udp != port->udp)
        return report_add(&build->report, ERR_INVALID, file, port->line,
                          "spec.ports: %s of %s is a %s port: write the same protocol here",
                          target->name, port->workload, kind_protocols[target->udp]);
    if (port->udp &&
        desired_workload(build->desired, port->workload)->listen == DESIRED_LISTEN_LOCAL)
        return report_add(&build->report, ERR_INVALID, file, port->line,
                          "spec.ports: UDP cannot reach %s, which has listen: local",
                          port->workload);
    return 0;
}

/* ---- published ports ---- */

static bool overlaps(const struct desired_port *port, uint16_t first, uint16_t following, bool udp)
{
    return first != 0 && udp == port->udp && first <= port->published + port->following &&
           port->published <= first + following;
}

/* The workload or the VirtualIP that serves a number which @port is to be published under. */
static const char *find_rival(const struct desired *desired, const struct desired_port *port)
{
    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        for (const struct desired_port *other = w->ports; other < w->ports + w->port_count;
             other++) {
            bool is_declared = overlaps(port, other->port, 0, other->udp) &&
                               declares_port(desired, w, other->port, other->udp);

            if (is_declared ||
                (other != port && overlaps(port, other->published, other->following, other->udp)))
                return w->name;
        }
    }
    for (size_t i = 0; i < desired->vip_count; i++) {
        const struct desired_vip *vip = &desired->vips[i];

        for (size_t k = 0; !vip->pair && k < vip->port_count; k++)
            if (overlaps(port, vip->ports[k].port, 0, vip->ports[k].udp))
                return vip->name;
    }
    return NULL;
}

static int check_published(struct build *build, const struct desired_workload *w,
                           const struct desired_port *port)
{
    const char *rival = find_rival(build->desired, port);

    for (size_t k = 0; k < sizeof web_ports / sizeof web_ports[0]; k++)
        if (overlaps(port, web_ports[k], 0, false))
            rival = "the host names of all apps";
    if (rival != NULL)
        return report_add(
            &build->report, ERR_INVALID, w->file, w->line,
            "spec.publishedPorts: %s port %u%s of the virtual IPs is in use for %s: publish %s "
            "under another number",
            kind_protocols[port->udp], (unsigned)port->published,
            port->following > 0 ? " or one of its range" : "", rival, port->name);
    return 0;
}

int ports_finish(struct build *build)
{
    const struct desired *desired = build->desired;
    int rc = 0;

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        for (size_t k = 0; rc == 0 && k < w->port_count; k++)
            if (w->ports[k].published != 0)
                rc = check_published(build, w, &w->ports[k]);
    }
    for (const struct vip_item *item = build->vip_items; item != NULL; item = item->next)
        for (size_t i = 0; i < item->vip.port_count; i++)
            if (resolve_target(build, item->vip.file, &item->ports[i]) != 0)
                rc = ERR_INVALID;
    for (size_t i = 0; i < desired->vip_count; i++)
        if (check_routes(build, &desired->vips[i]) != 0)
            rc = ERR_INVALID;
    for (size_t i = 0; rc == 0 && desired->vip_count > 0 && i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        for (size_t k = 0; rc == 0 && k < w->port_count; k++)
            if (w->ports[k].port != 0 &&
                declares_port(desired, w, w->ports[k].port, w->ports[k].udp))
                rc = warn_if_shadowed(build, w, &w->ports[k]);
    }
    return rc;
}

/* ---- the scheme and host under which visitors reach the port of an HTTP probe ---- */

/* NULL: @route has only wildcards. */
static const char *find_first_host(const struct desired_route *route)
{
    const char *const *host = route->hosts;

    while (*host != NULL && (*host)[0] == '*')
        host++;
    return *host;
}

/* Of several Routes, the one with the shortest path leads to the program's main address. */
static const struct desired_route *find_main_route(const struct desired *desired,
                                                   const char *workload, const char *port)
{
    const struct desired_route *best = NULL;

    for (size_t i = 0; i < desired->route_count; i++) {
        const struct desired_route *route = &desired->routes[i];
        bool leads_to_port =
            text_equals(route->workload, workload) && text_equals(route->port, port);

        if (!leads_to_port || find_first_host(route) == NULL)
            continue;
        if (best == NULL || strlen(route->path) < strlen(best->path))
            best = route;
    }
    return best;
}

void probe_set_origin(struct build *build, const char *workload, struct desired_probe *probe)
{
    const struct desired_route *route;
    const char *host;

    if (probe->kind != DESIRED_PROBE_HTTP)
        return;
    route = find_main_route(build->desired, workload, probe->port);
    if (route == NULL)
        return;
    host = find_first_host(route);
    probe->hides_client = route->spec->hides_home_clients;
    probe->origin = build_text(build, build->arena, "%s://%s",
                               desired_host_has_tls(build->desired, host) ? "https" : "http", host);
}

static void mark_routed(struct build *build)
{
    const struct desired *desired = build->desired;

    for (size_t i = 0; i < desired->route_count; i++) {
        const char *name = desired->routes[i].workload;
        const struct desired_workload *w = name != NULL ? desired_workload(desired, name) : NULL;

        if (w != NULL)
            build->workloads[w - desired->workloads].is_routed = true;
    }
}

void probe_origins_finish(struct build *build)
{
    mark_routed(build);
    for (size_t i = 0; i < build->desired->workload_count; i++) {
        struct desired_workload *w = &build->workloads[i];

        probe_set_origin(build, w->name, &w->startup);
        probe_set_origin(build, w->name, &w->readiness);
        probe_set_origin(build, w->name, &w->liveness);
    }
}

/* ---- stable addresses ---- */

static bool wants_stable_addresses(const struct desired *desired)
{
    const struct kind_defaults *defaults = desired->spec != NULL ? desired->spec->defaults : NULL;

    return defaults != NULL && defaults->service_address == SERVICE_ADDRESS_STABLE;
}

/* A pair has a virtual IP. Another database stays with its data, and the proxy would take its
 * pooled connections for open requests, which delay each restart. */
static bool can_be_proxied(const struct desired_workload *w, const struct desired_port *port)
{
    bool is_database = w->data == DESIRED_DATA_KEEP && !desired_speaks_http(w, port);

    return !w->cron && w->pair == NULL && !is_database && w->listen != DESIRED_LISTEN_LOCAL &&
           !port->udp && !port->proxy;
}

/* If two ports have the same address, neither may use it: a client could reach the wrong one. */
static bool is_unique(const struct desired *desired, const struct addr *stable)
{
    unsigned count = 0;

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        for (size_t k = 0; k < w->port_count; k++) {
            struct addr other = stable_address_make(w->name, w->ports[k].name);

            count += addr_equal(&other, stable);
        }
    }
    return count == 1;
}

static void give_stable_address(struct build *build, const struct need *reference)
{
    struct workload_item *item = build->workload_items;
    struct addr stable = stable_address_make(reference->name, reference->part);

    while (item != NULL && strcmp(item->workload.name, reference->name) != 0)
        item = item->next;
    for (size_t k = 0; item != NULL && k < item->workload.port_count; k++) {
        struct desired_port *port = &item->ports[k];

        if (port->stable.family != 0 || strcmp(port->name, reference->part) != 0)
            continue;
        if (can_be_proxied(&item->workload, port) && is_unique(build->desired, &stable))
            port->stable = stable;
    }
}

void stable_addresses_finish(struct build *build)
{
    if (!wants_stable_addresses(build->desired))
        return;
    for (const struct workload_item *item = build->workload_items; item != NULL; item = item->next)
        for (const struct need *need = item->needs.first; need != NULL; need = need->next)
            if (strcmp(need->kind, "Workload") == 0 && need->part != NULL)
                give_stable_address(build, need);
}
