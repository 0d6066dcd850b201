/* Checks whether each virtual address reaches its workloads. With an open reverse proxy it reaches
 * every ready replica on a node to which the holder has a path. Without one it reaches only
 * replicas on the holder that belong to the address's app and have "listen: all", on their declared
 * ports. A replica that found its declared port in use listens on another one, which clients do not
 * know. */
#include <stdio.h>
#include <string.h>

#include "agent/core/status_parts.h"

static const struct value_port *find_port(const struct status_instance *instance, const char *name)
{
    for (uint8_t i = 0; i < instance->value.port_count; i++)
        if (strcmp(instance->value.ports[i].name, name) == 0)
            return &instance->value.ports[i];
    return NULL;
}

/* Whether a ready replica on the address's holder listens on @port. If not, *@moved is one that got
 * a different port, or NULL. */
static bool is_port_served(const struct status *status, const struct status_app *app,
                           const struct status_vip *vip, const struct desired_port *port,
                           const struct status_instance **moved)
{
    *moved = NULL;
    for (size_t i = app->first; i < app->first + app->count; i++) {
        const struct status_instance *instance = &status->instances[i];
        const struct value_port *actual = find_port(instance, port->name);
        if (!node_id_equal(instance->node, vip->owner) || !instance->node_alive ||
            instance->value.state != VALUE_READY || actual == NULL)
            continue;
        if (actual->port == port->port)
            return true;
        *moved = instance;
    }
    return false;
}

static void check_ports(const struct desired_workload *w, const struct status *status,
                        const struct status_app *app, struct status_vip *vip)
{
    const struct status_instance *moved;

    for (size_t i = 0; i < w->port_count && vip->unreached[0] == '\0'; i++)
        if (w->ports[i].port != 0 && !is_port_served(status, app, vip, &w->ports[i], &moved) &&
            moved != NULL)
            snprintf(vip->unreached, sizeof vip->unreached,
                     "%.40s on %.30s has port %u, because %u was in use when it started",
                     moved->name, vip->owner_name,
                     (unsigned)find_port(moved, w->ports[i].name)->port,
                     (unsigned)w->ports[i].port);
}

static bool has_open_proxy(const struct status *status, node_id owner)
{
    for (size_t i = 0; i < status->node_count; i++)
        if (node_id_equal(status->nodes[i].id, owner))
            return status->nodes[i].proxy_open;
    return false;
}

/* Whether @node does not hear a member, or is not heard by it. @other: that member;
 * NULL: any. */
static bool has_cut_path(const struct status *status, const char *node, const char *other)
{
    for (const struct status_path *p = status->paths; p < status->paths + status->path_count; p++)
        if (!p->hears &&
            ((strcmp(p->to, node) == 0 && (other == NULL || strcmp(p->from, other) == 0)) ||
             (strcmp(p->from, node) == 0 && (other == NULL || strcmp(p->to, other) == 0))))
            return true;
    return false;
}

/* A third node keeps both ends of a cut path alive as members, but forwards no requests. */
static void check_paths(const struct status *status, const struct status_app *app,
                        struct status_vip *vip)
{
    const struct status_instance *cut_off = NULL;

    for (size_t i = app->first; i < app->first + app->count; i++) {
        const struct status_instance *instance = &status->instances[i];
        if (!instance->node_alive || instance->value.state != VALUE_READY)
            continue;
        if (!has_cut_path(status, vip->owner_name, instance->node_name))
            return;
        cut_off = instance;
    }
    if (cut_off == NULL)
        return;
    problem_describe(&vip->unreached_details, "its holder %.30s cannot reach %.40s on %.30s",
                     vip->owner_name, cut_off->name, cut_off->node_name);
    advice_set(&vip->unreached_details.next, "See {}");
    advice_add_command(&vip->unreached_details.next, "agentctl net");
    problem_write(&vip->unreached_details, vip->unreached, sizeof vip->unreached);
}

static void check_vip(const struct desired *desired, const struct status *status,
                      struct status_vip *vip)
{
    bool forwards = has_open_proxy(status, vip->owner);

    if (forwards &&
        (vip->is_pair || status_is_service(vip) || !has_cut_path(status, vip->owner_name, NULL)))
        return;
    for (size_t i = 0; i < status->app_count; i++) { /* apps are in the order of workloads */
        const struct desired_workload *w = &desired->workloads[i];
        if (w->cron)
            continue;
        if (forwards && w->port_count > 0 && w->pair == NULL && w->listen != DESIRED_LISTEN_LOCAL)
            check_paths(status, &status->apps[i], vip);
        else if (!forwards && w->listen == DESIRED_LISTEN_ALL && strcmp(w->app, vip->app) == 0)
            check_ports(w, status, &status->apps[i], vip);
    }
}

/* The app of the workload @name, if that is to run; else NULL. */
static struct status_app *find_wanted(const struct desired *desired, struct status *status,
                                      const char *name)
{
    const struct desired_workload *w = name != NULL ? desired_workload(desired, name) : NULL;

    return w != NULL && w->replicas > 0 ? &status->apps[w - desired->workloads] : NULL;
}

/* A Route is on while its own workload is, and then needs a ready replica of each workload that
 * its requests pass. One that is to run reports its missing replicas itself. */
static void check_route(const struct desired *desired, const struct desired_route *route,
                        struct status *status)
{
    struct status_app *app = find_wanted(desired, status, route->workload);

    if (app != NULL && route->forward != NULL &&
        find_wanted(desired, status, route->forward->workload) == NULL) {
        app->blocked_route = route->name;
        app->route_lacks = route->forward->workload;
    }
}

void status_fill_reach(const struct work *work, struct status *status)
{
    for (size_t i = 0; i < work->core->desired->route_count; i++)
        check_route(work->core->desired, &work->core->desired->routes[i], status);
    for (size_t i = 0; i < status->vip_count; i++)
        if (status->vips[i].owner.v != 0)
            check_vip(work->core->desired, status, &status->vips[i]);
}
