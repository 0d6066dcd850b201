#include "agent/desired/protection.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/policy/policy.h"
#include "agent/desired/reference.h"
#include "proto/base/array.h"

#define HOW_MAX 400
#define NEW_NAME_MAX 56

/* ---- the rules at a host and path ---- */

/* The length of @prefix without a final slash if @path lies below it; otherwise -1. */
static int match_path(const char *prefix, const char *path)
{
    size_t len = strlen(prefix);

    len -= prefix[len - 1] == '/';
    return strncmp(prefix, path, len) == 0 && (path[len] == '/' || path[len] == '\0') ? (int)len
                                                                                      : -1;
}

/* The Route to @workload with the longest path for a request, or NULL. A NULL @host is any. */
static const struct desired_route *find_route(const struct desired *desired, const char *workload,
                                              const char *host, const char *path)
{
    const struct desired_route *found = NULL;
    int best = -1;

    for (size_t i = 0; i < desired->route_count; i++) {
        const struct desired_route *route = &desired->routes[i];
        int len;

        if (strcmp(route->workload, workload) != 0 ||
            (host != NULL && !desired_route_has_host(route, host)))
            continue;
        len = match_path(route->path, path);
        if (len > best || (len == best && len >= 0 && desired_route_restricts(route))) {
            found = route;
            best = len;
        }
    }
    return found;
}

static bool asks_password(const struct desired_route *route, const char *path)
{
    for (size_t i = 0; route->exempt != NULL && route->exempt[i] != NULL; i++)
        if (match_path(route->exempt[i], path) >= 0)
            return false;
    return desired_route_has_auth(route);
}

static bool is_inside(const struct desired_allowed *inner, const struct desired_allowed *outer)
{
    bool inside = inner->address.family == outer->address.family && inner->prefix >= outer->prefix;

    for (unsigned bit = 0; inside && bit < outer->prefix; bit++)
        inside =
            ((inner->address.ip[bit / 8] ^ outer->address.ip[bit / 8]) & (0x80 >> bit % 8)) == 0;
    return inside;
}

static bool allows_more(const struct desired_route *old, const struct desired_route *new)
{
    for (size_t i = 0; old->allow_count > 0 && i < new->allow_count; i++) {
        bool known = false;

        for (size_t k = 0; k < old->allow_count; k++)
            known = known || is_inside(&new->allow[i], &old->allow[k]);
        if (!known)
            return true;
    }
    return old->allow_count > 0 && new->allow_count == 0;
}

/* ---- comparing two commits ---- */

struct change {
    const struct desired *before, *next;
    const struct desired_workload *workload; /* of @next */
    const char *file;                        /* of the document that opens it */
    int line;
    char how[HOW_MAX];
};

/* A new way to the workload is compared with the earlier ones. */
static const struct desired_route *find_earlier_route(const struct change *c, const char *host,
                                                      const char *path)
{
    const char *name = c->workload->name;
    const struct desired_route *old = find_route(c->before, name, host, path);

    if (old == NULL)
        old = find_route(c->before, name, NULL, path);
    return old != NULL ? old : desired_restricting_route(c->before, name);
}

static bool opens_path(struct change *c, const char *host, const char *path)
{
    const struct desired_route *new = find_route(c->next, c->workload->name, host, path);
    const struct desired_route *old = find_earlier_route(c, host, path);
    bool loses_password;

    if (new == NULL)
        return false;
    loses_password = asks_password(old, path) && !asks_password(new, path);
    if (!loses_password && !allows_more(old, new))
        return false;
    snprintf(c->how, sizeof c->how, "%.150s%.150s is now open %s", host, path,
             loses_password ? "without a password" : "to more networks");
    c->file = new->file;
    c->line = new->line;
    return true;
}

static bool loses_https(struct change *c, const char *host, const char *path)
{
    const struct desired_route *new = find_route(c->next, c->workload->name, host, path);
    const struct desired_route *old = find_earlier_route(c, host, path);

    if (new == NULL || !asks_password(new, path) || desired_host_has_tls(c->next, host) ||
        old == NULL || !(desired_route_has_tls(old) || desired_host_has_tls(c->before, host)))
        return false;
    snprintf(c->how, sizeof c->how,
             "%.150s%.150s now asks for its password without HTTPS. To encrypt it, set spec.tls",
             host, path);
    c->file = new->file;
    c->line = new->line;
    return true;
}

/* The rules only change where a path of a Route of either commit begins. */
static bool any_path(struct change *c, const struct desired *paths,
                     bool (*is_weaker)(struct change *, const char *host, const char *path))
{
    for (size_t i = 0; i < paths->route_count; i++) {
        const struct desired_route *route = &paths->routes[i];

        if (strcmp(route->workload, c->workload->name) != 0)
            continue;
        for (const char *const *host = route->hosts; *host != NULL; host++) {
            if (is_weaker(c, *host, route->path))
                return true;
            for (size_t k = 0; route->exempt != NULL && route->exempt[k] != NULL; k++)
                if (is_weaker(c, *host, route->exempt[k]))
                    return true;
        }
    }
    return false;
}

/* Of an image's ports, the network reaches only the published ones. */
static bool has_reachable_port(const struct desired_workload *w)
{
    for (size_t i = 0; i < w->port_count; i++)
        if (w->image == NULL || w->ports[i].published != 0)
            return true;
    return false;
}

static bool opens_ports(struct change *c)
{
    const struct desired_workload *w = c->workload;

    if (!has_reachable_port(w) || w->listen == DESIRED_LISTEN_LOCAL ||
        desired_is_restricted(c->next, w))
        return false;
    snprintf(c->how, sizeof c->how,
             "its ports are now open to the whole network, without a password. To close them, "
             "set %s",
             w->image != NULL ? "spec.publishedPorts: null" : "spec.listen: cluster");
    c->file = w->file;
    c->line = w->line;
    return true;
}

static bool opens_workload(struct change *c)
{
    return c->workload->replicas > 0 &&
           desired_restricting_route(c->before, c->workload->name) != NULL &&
           (any_path(c, c->next, opens_path) || any_path(c, c->before, opens_path) ||
            opens_ports(c));
}

/* It is reported, but an automatic rollback may do it: HTTPS can be why the commit failed. */
static bool exposes_password(struct change *c)
{
    return c->workload->replicas > 0 &&
           (any_path(c, c->next, loses_https) || any_path(c, c->before, loses_https));
}

static bool loosens_policy(struct change *c)
{
    const struct desired_workload *w = c->workload, *old = desired_workload(c->before, w->name);
    enum policy_closure closure;
    bool was_closed;

    if (old == NULL || w->apart_from != NULL) /* a backup has the policy of its workload */
        return false;
    closure = policy_closure(c->before, old);
    /* The removal of a Route has a report of its own. */
    was_closed = closure == POLICY_CLOSED_BY_ROUTE ? policy_ingress(w) != NULL
                                                   : closure != POLICY_NOT_CLOSED;
    if (was_closed && w->port_count > 0 && policy_closure(c->next, w) == POLICY_NOT_CLOSED)
        text_join(c->how, sizeof c->how, "; ", "its ports are now open to every app");
    if (!policy_egress(old)->home_network && policy_egress(w)->home_network)
        text_join(c->how, sizeof c->how, "; ", "its policy now allows the home network");
    if (!policy_egress(old)->internet && policy_egress(w)->internet)
        text_join(c->how, sizeof c->how, "; ", "its policy now allows the internet");
    c->file = w->file;
    c->line = w->line;
    return c->how[0] != '\0';
}

void protection_report(const struct desired *before, const struct desired *next, struct text *lines)
{
    for (size_t i = 0; before != NULL && i < next->workload_count; i++) {
        struct change c = {.before = before, .next = next, .workload = &next->workloads[i]};

        if (opens_workload(&c) || exposes_password(&c) || loosens_policy(&c))
            text_put(lines, "%s:%d: %s loses protection: %s\n", c.file, c.line, c.workload->name,
                     c.how);
    }
}

/* The Route that closes the ports which the workload @name asks to have open, or NULL. */
static const struct desired_route *find_closing(const struct desired *desired, const char *name)
{
    const struct desired_workload *w = desired_workload(desired, name);

    return w != NULL && w->listen == DESIRED_LISTEN_ALL ? desired_restricting_route(desired, name)
                                                        : NULL;
}

void protection_report_closed_ports(const struct desired *before, const struct desired *next,
                                    struct text *lines)
{
    for (size_t i = 0; i < next->workload_count; i++) {
        const struct desired_workload *w = &next->workloads[i];
        const struct desired_route *route = find_closing(next, w->name);

        if (route != NULL && (before == NULL || find_closing(before, w->name) == NULL))
            text_put(lines,
                     "%s:%d: spec: the Route %s protects %s (%s:%d), so its ports now accept only "
                     "the cluster's nodes, and other clients must use %s. To open another of "
                     "its ports, add it to spec.ports of a VirtualIP\n",
                     route->file, route->line, route->name, w->name, w->file, w->line,
                     route->hosts[0]);
    }
}

/* ---- after a rollback ---- */

/* The sealed list of users of @route, or "". */
static const char *sealed_users(const struct desired *desired, const struct desired_route *route)
{
    const struct desired_secret *secret = NULL;
    struct reference reference;
    const char *value = NULL;

    if (route->users != NULL && reference_next(route->users, 0, &reference, NULL) == 1)
        secret = desired_secret(desired, reference.name);
    if (secret != NULL)
        value = desired_map_get(&secret->data, reference.key);
    return value != NULL ? value : "";
}

void protection_report_earlier_users(const struct desired *current, const struct desired *earlier,
                                     struct text *lines)
{
    for (size_t i = 0; current != NULL && i < earlier->route_count; i++) {
        const struct desired_route *route = &earlier->routes[i];
        struct change c = {.before = current,
                           .workload = desired_workload(earlier, route->workload)};
        const struct desired_route *now =
            c.workload != NULL ? find_earlier_route(&c, route->hosts[0], route->path) : NULL;

        if (route->users != NULL && now != NULL && desired_route_has_auth(now) &&
            strcmp(sealed_users(current, now), sealed_users(earlier, route)) != 0)
            text_put(lines,
                     "%s:%d: the Route %s gets its earlier users and passwords back, also those "
                     "that were removed or changed since. To undo that, seal and push the list\n",
                     route->file, route->line, route->name);
    }
}

static bool has_other_users(const struct desired *desired, const struct desired *failed,
                            const char *workload)
{
    for (size_t i = 0; i < failed->route_count; i++) {
        const struct desired_route *route = &failed->routes[i], *old;

        if (!desired_route_has_auth(route) || strcmp(route->workload, workload) != 0)
            continue;
        old = find_route(desired, workload, route->hosts[0], route->path);
        if (old == NULL || strcmp(sealed_users(desired, old), sealed_users(failed, route)) != 0 ||
            (route->forward != NULL && !desired_same_auth(old, route)))
            return true;
    }
    return false;
}

static bool keeps_routes(const struct desired *desired, const struct desired *failed,
                         const char *workload)
{
    struct change c = {.before = failed, .next = desired};

    c.workload = desired_workload(desired, workload);
    return c.workload != NULL && c.workload->port_count > 0 &&
           (opens_workload(&c) || has_other_users(desired, failed, workload));
}

bool protection_is_lost(const struct desired *before, const struct desired *next, const char *app)
{
    for (size_t i = 0; i < next->workload_count; i++)
        if (strcmp(next->workloads[i].app, app) == 0 &&
            keeps_routes(next, before, next->workloads[i].name))
            return true;
    return false;
}

bool protection_loosens_policy(const struct desired *before, const struct desired *next,
                               const char *app)
{
    for (const struct desired_workload *w = next->workloads;
         w < next->workloads + next->workload_count; w++) {
        const struct desired_workload *old = desired_workload(before, w->name);

        if (old == NULL || strcmp(w->app, app) != 0)
            continue;
        if ((policy_ingress(old) != NULL && policy_ingress(w) == NULL) ||
            (!policy_egress(old)->home_network && policy_egress(w)->home_network) ||
            (!policy_egress(old)->internet && policy_egress(w)->internet))
            return true;
    }
    return false;
}

/* Copies to @routes those of @failed that stay, and returns how many. */
static size_t take_routes(const struct desired *desired, const struct desired *failed,
                          struct desired_route *routes)
{
    size_t count = 0;

    for (size_t i = 0; i < failed->route_count; i++) {
        struct desired_route route = failed->routes[i];
        const struct desired_workload *w = desired_workload(desired, route.workload);

        if (!keeps_routes(desired, failed, route.workload))
            continue;
        if (desired_port(w, route.port, false) == NULL)
            route.port = w->ports[0].name;
        route.of_failed = true;
        routes[count++] = route;
    }
    return count;
}

/* Writes a name that no document can have into place @index of @names. */
static const char *rename_route(void *names, size_t index, const char *name)
{
    char *text = (char *)names + index * NEW_NAME_MAX;

    snprintf(text, NEW_NAME_MAX, "%.40s_%u", name, (unsigned)index);
    return text;
}

int protection_keep(struct desired *desired, struct desired *failed)
{
    size_t room = desired->route_count + failed->route_count + 1;
    struct desired_route *routes = calloc(room, sizeof *routes + NEW_NAME_MAX); /* names follow */
    size_t kept = routes != NULL ? take_routes(desired, failed, routes) : 0, count = kept;

    if (kept == 0) {
        int rc = routes != NULL ? ERR_NONE : ERR_NOMEM;

        free(routes);
        desired_free(failed);
        return rc;
    }
    for (size_t i = 0; i < desired->route_count; i++) {
        bool replaced = false;

        for (size_t k = 0; k < kept; k++)
            replaced = replaced || strcmp(routes[k].workload, desired->routes[i].workload) == 0;
        if (replaced)
            continue;
        routes[count++] = desired->routes[i];
        for (size_t k = 0; k < kept; k++) /* the name was reused, and names must be unique */
            if (strcmp(routes[k].name, desired->routes[i].name) == 0)
                routes[k].name = rename_route(routes + room, k, routes[k].name);
    }
    array_sort(routes, count, sizeof *routes, offsetof(struct desired_route, name));
    desired->routes = routes;
    desired->route_count = count;
    desired->failed = failed;
    return ERR_NONE;
}
