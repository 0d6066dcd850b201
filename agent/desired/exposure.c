#include "agent/desired/exposure.h"

#include <stdio.h>
#include <string.h>

#include "agent/desired/bypass.h"
#include "agent/desired/mentions.h"
#include "agent/desired/reference.h"
#include "agent/desired/tunnels.h"

#define PAGE_PORT ":8800" /* the default port of the status page */
#define PRIVATE_PREFIX 8  /* no private network is larger than 10.0.0.0/8 */

struct walk {
    const struct desired *desired;
    const struct desired_workload *tunnel; /* NULL: the LAN */
    bool possible;
    exposure_visitor *visit;
    void *context;
};

static bool is_running(const struct desired_workload *w)
{
    return w != NULL && (w->cron ? !w->schedule.suspend : w->replicas > 0);
}

bool exposure_vip_serves(const struct desired_vip *vip, const struct desired_route *route)
{
    if (route != NULL && route->vip != NULL)
        return strcmp(route->vip, vip->name) == 0;
    return !vip->pair && desired_vip_port(vip, DESIRED_HTTP_PORT, false) == NULL;
}

/* ---- what a workload's document names ---- */

static bool refers_to(const struct desired_workload *w, const struct desired_workload *service,
                      const struct desired_port *port)
{
    char plain[2 * NODE_NAME_MAX], named[2 * NODE_NAME_MAX];

    snprintf(plain, sizeof plain, "${service:%s}", service->name);
    snprintf(named, sizeof named, "${service:%s/%s}", service->name, port->name);
    return w->references && (mentions(w, named) || mentions(w, plain));
}

/* ---- the list ---- */

static void report(const struct walk *walk, struct exposure *exposure)
{
    exposure->tunnel = walk->tunnel;
    exposure->possible = walk->possible;
    walk->visit(walk->context, exposure);
}

/* Other tunnels may just copy bytes, so that their clients write X-Forwarded-For themselves. */
static bool names_clients(const struct desired_workload *tunnel)
{
    return mentions(tunnel, "cloudflared") || mentions(tunnel, "tailscale funnel") ||
           (tunnel->startup.path != NULL &&
            strcmp(tunnel->startup.path, DESIRED_TUNNEL_PATH) == 0) ||
           ((mentions(tunnel, "ngrok") || mentions(tunnel, "zrok")) && !mentions(tunnel, "tcp"));
}

static bool admits_internet(const struct desired_route *route)
{
    for (size_t i = 0; i < route->allow_count; i++)
        if (route->allow[i].prefix < PRIVATE_PREFIX)
            return true;
    return route->allow_count == 0;
}

static void report_path(const struct walk *walk, const struct desired_route *route,
                        const char *host, const char *path)
{
    struct exposure exposure = {.workload = route->workload, .route = route};

    snprintf(exposure.at, sizeof exposure.at, "http%s://%s%s",
             desired_host_has_tls(walk->desired, host) ? "s" : "", host, path);
    report(walk, &exposure);
}

static void report_host(const struct walk *walk, const struct desired_route *route,
                        const char *host)
{
    if (!is_running(desired_workload(walk->desired, route->workload)) ||
        (walk->tunnel != NULL && names_clients(walk->tunnel) && !admits_internet(route)))
        return;
    if (!desired_route_has_auth(route))
        report_path(walk, route, host, route->path);
    for (size_t i = 0; route->exempt != NULL && route->exempt[i] != NULL; i++)
        report_path(walk, route, host, route->exempt[i]);
}

/* @tunnels is NULL for the LAN. */
static void visit_routes(const struct walk *walk, const struct tunnels *tunnels)
{
    for (size_t i = 0; i < walk->desired->route_count; i++) {
        const struct desired_route *route = &walk->desired->routes[i];

        for (const char *const *host = route->hosts; *host != NULL; host++)
            if (tunnels == NULL || tunnels_lead_to(tunnels, *host))
                report_host(walk, route, *host);
    }
}

static bool has_open_ports(const struct desired *desired, const struct desired_workload *w)
{
    bool is_guarded = w->listen != DESIRED_LISTEN_ALL && bypass_find_user_guard(desired, w) != NULL;

    return w->image == NULL && w->listen != DESIRED_LISTEN_LOCAL && !is_guarded &&
           !desired_is_restricted(desired, w);
}

/* A tunnel runs on a member, so it also reaches the ports that are closed to the LAN. */
static bool reaches_port(const struct walk *walk, const struct desired_workload *w,
                         const struct desired_port *port)
{
    char number[8];

    if (walk->tunnel == NULL)
        return has_open_ports(walk->desired, w);
    snprintf(number, sizeof number, ":%u", (unsigned)port->port);
    for (size_t i = 0; w != walk->tunnel && walk->tunnel->command[i] != NULL; i++)
        if (strcmp(walk->tunnel->command[i], number + 1) == 0) /* ngrok http 5000 */
            return true;
    return w != walk->tunnel &&
           (refers_to(walk->tunnel, w, port) || mentions(walk->tunnel, number));
}

static bool visit_ports(const struct walk *walk)
{
    bool any = false;

    for (size_t i = 0; i < walk->desired->workload_count; i++) {
        const struct desired_workload *w = &walk->desired->workloads[i];
        for (size_t k = 0; is_running(w) && k < w->port_count; k++) {
            struct exposure exposure = {.workload = w->name, .port = &w->ports[k]};
            if (!reaches_port(walk, w, &w->ports[k]))
                continue;
            if (w->ports[k].port != 0)
                snprintf(exposure.at, sizeof exposure.at, "*:%u%s", (unsigned)w->ports[k].port,
                         w->ports[k].udp ? "/udp" : "");
            else
                snprintf(exposure.at, sizeof exposure.at, "*:%s", w->ports[k].name);
            report(walk, &exposure);
            any = true;
        }
    }
    return any;
}

static void visit_vip_ports(const struct walk *walk, const struct desired_vip *vip)
{
    for (size_t i = 0; i < vip->port_count; i++) {
        const char *name = vip->ports[i].workload;
        struct exposure exposure = {.workload = name != NULL ? name : "outside"};
        if (name != NULL && !is_running(desired_workload(walk->desired, name)))
            continue;
        snprintf(exposure.at, sizeof exposure.at, "%s:%u%s", vip->name,
                 (unsigned)vip->ports[i].port, vip->ports[i].udp ? "/udp" : "");
        report(walk, &exposure);
    }
}

static void visit_published_ports(const struct walk *walk, const struct desired_workload *w)
{
    for (size_t i = 0; is_running(w) && i < w->port_count; i++) {
        struct exposure exposure = {.workload = w->name};

        if (w->ports[i].published == 0)
            continue;
        snprintf(exposure.at, sizeof exposure.at, "*:%u", (unsigned)w->ports[i].published);
        if (w->ports[i].following > 0)
            text_join(exposure.at, sizeof exposure.at, "-", "%u",
                      (unsigned)w->ports[i].published + w->ports[i].following);
        if (w->ports[i].udp)
            text_join(exposure.at, sizeof exposure.at, "/", "udp");
        report(walk, &exposure);
    }
}

static void visit_tunnel(struct walk *walk)
{
    struct exposure page = {.at = "*" PAGE_PORT, .workload = "agentd"};
    bool names_page = mentions(walk->tunnel, PAGE_PORT);
    bool names_port = visit_ports(walk) || names_page;
    bool uses_proxy = !names_port || mentions(walk->tunnel, TUNNEL_PROXY_PORT);
    struct tunnels tunnels = tunnels_list(walk->desired, walk->tunnel);

    if (names_page)
        report(walk, &page);
    walk->possible = tunnels.lead_to_public;
    if (!walk->possible || uses_proxy)
        visit_routes(walk, &tunnels);
    text_free(&tunnels.hosts);
}

void exposure_visit_tunnels(const struct desired *desired, exposure_visitor *visit, void *context)
{
    for (size_t i = 0; i < desired->workload_count; i++) {
        struct walk walk = {desired, &desired->workloads[i], .visit = visit, .context = context};

        if (is_running(walk.tunnel) && tunnel_is_known(walk.tunnel))
            visit_tunnel(&walk);
    }
}

void exposure_visit(const struct desired *desired, exposure_visitor *visit, void *context)
{
    const struct walk lan = {.desired = desired, .visit = visit, .context = context};

    exposure_visit_tunnels(desired, visit, context);
    if (desired->vip_count > 0)
        visit_routes(&lan, NULL);
    visit_ports(&lan);
    for (size_t i = 0; desired->vip_count > 0 && i < desired->workload_count; i++)
        visit_published_ports(&lan, &desired->workloads[i]);
    for (size_t i = 0; i < desired->vip_count; i++)
        visit_vip_ports(&lan, &desired->vips[i]);
}

/* ---- warnings of a push ---- */

/* A risk is a line "file:line\ttext". Its text does not change when the document moves. */
static void add_tunnel_risk(void *context, const struct exposure *e)
{
    const struct desired_workload *tunnel = e->tunnel;

    text_put(context,
             "%s:%d\tthe tunnel %s %s %s (%s) to the internet without a password: ", tunnel->file,
             tunnel->line, tunnel->name, e->possible ? "may open" : "opens", e->at, e->workload);
    if (e->route == NULL)
        text_put(context,
                 "point it at a Route with spec.auth, through 127.0.0.1" TUNNEL_PROXY_PORT "\n");
    else if (desired_route_has_auth(e->route))
        text_put(context,
                 "it is in spec.auth.exemptPaths of the Route %s, so the program must check it\n",
                 e->route->name);
    else
        text_put(context, "run password %s set USER, or add spec.auth to the Route %s%s\n",
                 e->route->app, e->route->name,
                 e->possible ? ", or name the tunnel's hosts in its env" : "");
}

static void add_back_end_risk(const struct desired *desired, const struct desired_workload *front,
                              const struct desired_workload *w, struct text *risks)
{
    if (is_running(w) && has_open_ports(desired, w))
        text_put(risks,
                 "%s:%d\t%s is protected, but its backend %s is open to everybody in the network: "
                 "set spec.listen: cluster, so that only nodes can reach it\n",
                 w->file, w->line, front->name, w->name);
}

static void add_back_end_risks(const struct desired *desired, const struct desired_workload *front,
                               struct text *risks)
{
    struct reference reference;
    const char *text;

    for (size_t i = 0; (text = mentions_text_at(front, i)) != NULL; i++)
        for (size_t at = 0; reference_next(text, at, &reference, NULL) == 1; at = reference.end)
            if (reference.kind == REFERENCE_SERVICE)
                add_back_end_risk(desired, front, desired_workload(desired, reference.name), risks);
}

static void list_risks(const struct desired *desired, struct text *risks)
{
    exposure_visit_tunnels(desired, add_tunnel_risk, risks);
    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        if (!is_running(w))
            continue;
        if (w->references && desired_is_restricted(desired, w))
            add_back_end_risks(desired, w, risks);
        if (w->user != NULL && strcmp(w->user, "root") == 0)
            text_put(risks,
                     "%s:%d\t%s now runs as root, so a bug in it endangers the Pi and the "
                     "cluster's keys: remove spec.user unless it needs root\n",
                     w->file, w->line, w->name);
    }
}

void exposure_warn(const struct desired *before, const struct desired *next, struct text *lines)
{
    struct text old = {0}, now = {0};

    if (before != NULL)
        list_risks(before, &old);
    list_risks(next, &now);
    lines->failed = lines->failed || old.failed || now.failed;
    for (const char *at = now.data; !lines->failed && at != NULL && *at != '\0';) {
        const char *tab = strchr(at, '\t'); /* every risk has one */
        size_t len = strcspn(tab, "\n") + 1;
        bool repeated = memmem(now.data, (size_t)(at - now.data), tab, len) != NULL;
        if (!repeated && (old.data == NULL || memmem(old.data, old.size, tab, len) == NULL))
            text_put(lines, "%.*s: %.*s", (int)(tab - at), at, (int)len - 1, tab + 1);
        at = tab + len;
    }
    text_free(&old);
    text_free(&now);
}
