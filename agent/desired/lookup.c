#include <stdio.h>
#include <string.h>

#include "agent/desired/kinds.h"
#include "proto/base/array.h"
#include "proto/base/text.h"

const struct desired_workload *desired_workload(const struct desired *desired, const char *name)
{
    if (desired == NULL)
        return NULL;
    return array_find(desired->workloads, desired->workload_count, sizeof *desired->workloads,
                      offsetof(struct desired_workload, name), name);
}

const struct desired_node *desired_node(const struct desired *desired, const char *name)
{
    for (size_t i = 0; i < desired->node_count; i++)
        if (strcmp(desired->nodes[i].name, name) == 0)
            return &desired->nodes[i];
    return NULL;
}

bool desired_selects(const struct desired_workload *workload, const char *name,
                     const struct desired_map *labels)
{
    const struct desired_map *want = &workload->node_selector;

    for (size_t i = 0; i < want->count; i++) {
        const char *value = NULL;

        if (strcmp(want->pairs[i].name, "covey.dev/node") == 0)
            value = name;
        else if (labels != NULL)
            value = desired_map_get(labels, want->pairs[i].name);
        if (value == NULL || strcmp(value, want->pairs[i].value) != 0)
            return false;
    }
    return true;
}

bool desired_sealed_for(const struct desired_workload *workload, const char *name)
{
    return workload->sealed_for == NULL || text_list_has(workload->sealed_for, name);
}

const char *desired_map_get(const struct desired_map *map, const char *name)
{
    const struct desired_pair *pair =
        array_find(map->pairs, map->count, sizeof *pair, offsetof(struct desired_pair, name), name);

    return pair != NULL ? pair->value : NULL;
}

const struct desired_secret *desired_secret(const struct desired *desired, const char *name)
{
    return array_find(desired->secrets, desired->secret_count, sizeof *desired->secrets,
                      offsetof(struct desired_secret, name), name);
}

enum desired_drift desired_drift(const struct desired *desired, const char *app)
{
    for (size_t i = 0; i < desired->app_count; i++)
        if (strcmp(desired->apps[i].name, app) == 0)
            return desired->apps[i].drift;
    return desired->sync.drift;
}

const struct desired_route *desired_restricting_route(const struct desired *desired,
                                                      const char *workload)
{
    for (size_t i = 0; i < desired->route_count; i++)
        if (desired_route_restricts(&desired->routes[i]) &&
            strcmp(desired->routes[i].workload, workload) == 0)
            return &desired->routes[i];
    return NULL;
}

bool desired_is_restricted(const struct desired *desired, const struct desired_workload *workload)
{
    return workload->listen == DESIRED_LISTEN_CLUSTER ||
           desired_restricting_route(desired, workload->name) != NULL;
}

bool desired_same_networks(const struct desired_route *a, const struct desired_route *b)
{
    if (a->allow_count != b->allow_count)
        return false;
    for (size_t i = 0; i < a->allow_count; i++)
        if (!addr_equal(&a->allow[i].address, &b->allow[i].address) ||
            a->allow[i].prefix != b->allow[i].prefix)
            return false;
    return true;
}

static bool same_forward(const struct desired_forward *a, const struct desired_forward *b)
{
    const char *const none[] = {NULL};
    const char *const *x = a->headers != NULL ? a->headers : none;
    const char *const *y = b->headers != NULL ? b->headers : none;

    for (; *x != NULL && *y != NULL && strcmp(*x, *y) == 0; x++)
        y++;
    return *x == NULL && *y == NULL && strcmp(a->workload, b->workload) == 0 &&
           strcmp(a->port, b->port) == 0 && strcmp(a->path, b->path) == 0 &&
           strcmp(a->user_header, b->user_header) == 0;
}

bool desired_same_auth(const struct desired_route *a, const struct desired_route *b)
{
    if (a->forward != NULL || b->forward != NULL)
        return a->forward != NULL && b->forward != NULL && same_forward(a->forward, b->forward);
    return strcmp(a->users != NULL ? a->users : "", b->users != NULL ? b->users : "") == 0;
}

bool desired_route_has_host(const struct desired_route *route, const char *host)
{
    for (const char *const *own = route->hosts; *own != NULL; own++)
        if (strcmp(*own, host) == 0 ||
            (**own == '*' && strcmp(*own + 1, host + strcspn(host, ".")) == 0))
            return true;
    return false;
}

bool desired_host_has_tls(const struct desired *desired, const char *host)
{
    for (size_t i = 0; desired_site(desired, i) != NULL; i++)
        if (desired_route_has_tls(desired_site(desired, i)) &&
            desired_route_has_host(desired_site(desired, i), host))
            return true;
    return false;
}

const struct desired_port *desired_port(const struct desired_workload *workload, const char *text,
                                        bool udp)
{
    const struct desired_port *found = NULL;
    char number[8];

    for (size_t i = 0; i < workload->port_count; i++) {
        const struct desired_port *port = &workload->ports[i];
        snprintf(number, sizeof number, "%u",
                 (unsigned)(port->inside != 0 ? port->inside : port->port));
        if ((text[0] == '\0' || strcmp(port->name, text) == 0 || strcmp(number, text) == 0) &&
            (found == NULL || (found->udp != udp && port->udp == udp)))
            found = port;
    }
    return found;
}

static bool is_http_probe_of(const struct desired_probe *probe, const struct desired_port *port)
{
    return probe->kind == DESIRED_PROBE_HTTP && strcmp(probe->port, port->name) == 0;
}

bool desired_speaks_http(const struct desired_workload *workload, const struct desired_port *port)
{
    if (port->app_protocol != DESIRED_APP_AUTO)
        return port->app_protocol == DESIRED_APP_HTTP;
    if (workload->page != NULL && strcmp(workload->page->ports[0], port->name) == 0)
        return false; /* that is only known once the program runs */
    return is_http_probe_of(&workload->startup, port) ||
           is_http_probe_of(&workload->readiness, port) ||
           is_http_probe_of(&workload->liveness, port);
}
