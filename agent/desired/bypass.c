#include "agent/desired/bypass.h"

#include <stdio.h>
#include <string.h>

#include "agent/desired/exposure.h"
#include "agent/desired/image/fields.h"
#include "agent/desired/image/grants.h"
#include "agent/desired/policy/policy.h"

#define WHAT_MAX (EXPOSURE_AT_MAX + NODE_NAME_MAX)

struct search {
    const struct desired *desired;
    const char *app;
    const struct desired_route *main; /* the Route with the app's name, or NULL */
    bool as_written;
    struct text *lines;
    /* These have "\nWHAT WORKLOAD\n" for each way: those that need no line, and those found. Either
     * may be NULL. */
    const struct text *known;
    struct text *found;
};

const struct desired_route *bypass_find_main(const struct desired *desired, const char *app)
{
    for (size_t i = 0; desired != NULL && i < desired->route_count; i++)
        if (strcmp(desired->routes[i].name, app) == 0 && strcmp(desired->routes[i].app, app) == 0)
            return &desired->routes[i];
    return NULL;
}

bool bypass_is_guard(const struct desired_route *route)
{
    return strcmp(route->name, route->app) == 0 && desired_route_has_auth(route);
}

const struct desired_route *bypass_find_guard(const struct desired *desired, const char *app)
{
    const struct desired_route *route = bypass_find_main(desired, app);

    return route != NULL && bypass_is_guard(route) ? route : NULL;
}

const struct desired_route *bypass_find_user_guard(const struct desired *desired,
                                                   const struct desired_workload *w)
{
    bool is_pushed_program = w->links->is_pushed && w->user == NULL && w->image == NULL;
    bool has_host_network = (w->grants & GRANT_HOST_NETWORK) != 0;

    return is_pushed_program || has_host_network ? bypass_find_guard(desired, w->app) : NULL;
}

bool bypass_is_checked(const struct desired *desired, const char *app)
{
    const struct desired_route *route = bypass_find_main(desired, app);
    const struct desired_workload *w =
        route != NULL ? desired_workload(desired, route->workload) : NULL;

    return w != NULL && (w->links->is_pushed || w->image != NULL);
}

/* Begins the line about a way, which its advice completes. False: it needs none. */
static bool begin_line(const struct search *search, const char *file, int line, const char *what,
                       const char *workload)
{
    char key[WHAT_MAX + NODE_NAME_MAX + sizeof "\n \n"];

    snprintf(key, sizeof key, "\n%s %s\n", what, workload);
    if (search->found != NULL)
        text_put(search->found, "%s", key);
    if (search->known != NULL && search->known->size > 0 &&
        strstr(search->known->data, key) != NULL)
        return false;
    text_put(search->lines, "%s:%d: %s leads to %s without the password of %s. ", file, line, what,
             workload, search->app);
    return true;
}

/* ---- ports ---- */

static uint16_t find_own_number(const struct desired_port *port)
{
    return port->inside != 0 ? port->inside : port->port;
}

bool bypass_may_serve_pages(const struct desired_workload *w, const struct desired_port *port)
{
    bool has_udp_twin = false;

    if (port->udp)
        return false;
    if (desired_speaks_http(w, port) || port->app_protocol != DESIRED_APP_AUTO ||
        port->following > 0)
        return true;
    for (size_t i = 0; i < w->port_count; i++)
        has_udp_twin |= w->ports[i].udp && find_own_number(&w->ports[i]) == find_own_number(port);
    return image_port_guess(find_own_number(port), has_udp_twin) != IMAGE_PORT_OTHER;
}

static bool is_exempt(const struct search *search, uint16_t number)
{
    char text[sizeof "65535"];

    snprintf(text, sizeof text, "%u", (unsigned)number);
    return search->main != NULL && text_list_has(search->main->spec->exempt_ports, text);
}

/* The setting replaces the list. */
static void put_exemption(const struct search *search, uint16_t number)
{
    const char *const *listed = search->main != NULL ? search->main->spec->exempt_ports : NULL;

    text_put(search->lines, "To leave it open, run: settings %s set exemptPorts=", search->app);
    for (size_t i = 0; i < text_list_count(listed); i++)
        text_put(search->lines, "%s,", listed[i]);
    text_put(search->lines, "%u\n", (unsigned)number);
}

static const struct desired_workload *find_own(const struct search *search, const char *name)
{
    const struct desired_workload *w =
        name != NULL ? desired_workload(search->desired, name) : NULL;

    return w != NULL && strcmp(w->app, search->app) == 0 ? w : NULL;
}

/* A password on one of its Routes closes the ports of a workload. */
static bool is_locked(const struct search *search, const struct desired_workload *w)
{
    for (size_t i = 0; !search->as_written && i < search->desired->route_count; i++) {
        const struct desired_route *route = &search->desired->routes[i];

        if (strcmp(route->app, search->app) == 0 && strcmp(route->workload, w->name) == 0)
            return true;
    }
    return desired_is_restricted(search->desired, w);
}

static bool has_open_ports(const struct search *search, const struct desired_workload *w)
{
    if (w->image != NULL || w->listen == DESIRED_LISTEN_LOCAL || is_locked(search, w))
        return false;
    /* The reverse proxy serves the ports of "listen: all", and is not bound by the user's rules. */
    return w->listen == DESIRED_LISTEN_ALL || bypass_find_user_guard(search->desired, w) == NULL;
}

static void list_ports(const struct search *search, const struct desired_workload *w)
{
    char what[WHAT_MAX];

    for (const struct desired_port *port = w->ports; port < w->ports + w->port_count; port++) {
        bool is_published = port->published != 0;
        uint16_t number = is_published ? port->published : port->port;

        if (!(is_published || has_open_ports(search, w)) || !bypass_may_serve_pages(w, port) ||
            is_exempt(search, number))
            continue;
        if (number != 0)
            snprintf(what, sizeof what, "port %u", (unsigned)number);
        else
            snprintf(what, sizeof what, "the port %s", port->name);
        if (!begin_line(search, w->file, w->line, what, w->name))
            continue;
        text_put(search->lines, "To close it, run: settings %s set workloads.%s.%s%s", search->app,
                 w->name, is_published ? "publishedPorts=null" : "listen=cluster",
                 number != 0 ? ". " : "\n");
        if (number != 0)
            put_exemption(search, number);
    }
}

static void list_vip_ports(const struct search *search, const struct desired_vip *vip)
{
    char what[WHAT_MAX];

    for (const struct desired_vip_port *at = vip->ports; at < vip->ports + vip->port_count; at++) {
        const struct desired_workload *w = find_own(search, at->workload);
        const struct desired_port *port = w != NULL ? desired_port(w, at->target, at->udp) : NULL;

        if (port == NULL || !bypass_may_serve_pages(w, port) || is_exempt(search, at->port))
            continue;
        snprintf(what, sizeof what, "port %u of %s", (unsigned)at->port, vip->name);
        if (!begin_line(search, vip->file, at->line, what, w->name))
            continue;
        text_put(search->lines, "Remove it from the VirtualIP. ");
        put_exemption(search, at->port);
    }
}

/* ---- Routes and tunnels ---- */

/* A Route for a part of the paths, or with "allow", says whom its owner means to admit. */
static void list_route(const struct search *search, const struct desired_route *route)
{
    bool gets_password = !search->as_written && strcmp(route->app, search->app) == 0;

    if (find_own(search, route->workload) == NULL || gets_password ||
        desired_route_restricts(route) || strcmp(route->path, "/") != 0)
        return;
    if (begin_line(search, route->file, route->line, route->hosts[0], route->workload))
        text_put(search->lines,
                 "Give the Route %s auth, or name in its allow who needs no password\n",
                 route->name);
}

static void list_tunnel(void *context, const struct exposure *exposure)
{
    const struct search *search = context;
    const struct desired_workload *tunnel = exposure->tunnel;
    const struct desired_workload *w = find_own(search, exposure->workload);
    char what[WHAT_MAX];

    if (tunnel == NULL || w == NULL || exposure->port == NULL ||
        !bypass_may_serve_pages(w, exposure->port))
        return;
    /* A Procfile can name any program and port, but reaches only what the owner has linked. */
    if (!tunnel->links->is_tunnel)
        return;
    snprintf(what, sizeof what, "the tunnel %s", tunnel->name);
    if (begin_line(search, tunnel->file, tunnel->line, what, w->name))
        text_put(search->lines, "Point it at 127.0.0.1:15000, with the app's host name\n");
}

static void list_ways(struct search search)
{
    const struct desired *desired = search.desired;

    search.main = bypass_find_main(desired, search.app);
    for (size_t i = 0; i < desired->workload_count; i++)
        if (strcmp(desired->workloads[i].app, search.app) == 0)
            list_ports(&search, &desired->workloads[i]);
    for (size_t i = 0; i < desired->vip_count; i++)
        list_vip_ports(&search, &desired->vips[i]);
    for (size_t i = 0; i < desired->route_count; i++)
        list_route(&search, &desired->routes[i]);
    exposure_visit_tunnels(desired, list_tunnel, &search);
}

void bypass_list(const struct desired *desired, const char *app, bool as_written,
                 struct text *lines)
{
    list_ways((struct search){desired, app, .as_written = as_written, .lines = lines});
}

void bypass_list_new(const struct desired *before, const struct desired *next, struct text *lines)
{
    for (size_t i = 0; i < next->route_count; i++) {
        const char *app = next->routes[i].app;
        struct text old = {0}, old_lines = {0};

        if (!bypass_is_guard(&next->routes[i]) || !bypass_is_checked(next, app))
            continue;
        if (bypass_find_guard(before, app) != NULL)
            list_ways((struct search){before, app, .as_written = true, .lines = &old_lines,
                                      .found = &old});
        list_ways((struct search){next, app, .as_written = true, .lines = lines, .known = &old});
        lines->failed |= old.failed;
        text_free(&old);
        text_free(&old_lines);
    }
}
