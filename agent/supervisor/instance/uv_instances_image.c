/* Tells the kernel under which numbers an image and the containers beside it have their ports. */
#include <stdio.h>

#include "agent/desired/image/container.h"
#include "agent/supervisor/instance/os_image.h"
#include "agent/supervisor/instance/uv_instances_inside.h"

_Static_assert(CONTAINERS_MAX *DESIRED_PORTS_MAX <= OS_PORT_NEIGHBOURS_MAX, "no port is left out");

struct start {
    struct uv_instances *instances;
    const struct desired *desired;
    const char *folder;
    uint32_t uid;
};

/* Returns the number of the ports that @run, which may be NULL, has as a process of @server. */
static size_t list_ports(const struct run *run, const struct desired_workload *server,
                         struct os_port_redirect ports[OS_PORT_REDIRECTS_MAX])
{
    size_t count = 0;

    for (uint8_t i = 0; run != NULL && server != NULL && i < run->known.port_count; i++) {
        const struct value_port *given = &run->known.ports[i];
        const struct desired_port *port = desired_port(server, given->name, false);

        if (port != NULL)
            ports[count++] = (struct os_port_redirect){
                port->inside != 0 ? port->inside : given->port, given->port, port->udp};
    }
    return count;
}

static const struct run *find_server(const struct start *start,
                                     const struct desired_container *container)
{
    char name[INSTANCE_MAX];
    const struct run *run;

    snprintf(name, sizeof name, "%s.0", container->server);
    run = uv_instances_run(start->instances, name);
    return run != NULL && !run->over ? run : NULL;
}

static size_t list_container_ports(const struct start *start,
                                   const struct desired_container *container,
                                   struct os_port_redirect ports[OS_PORT_REDIRECTS_MAX])
{
    return list_ports(find_server(start, container),
                      desired_workload(start->desired, container->server), ports);
}

/* @process is the server of @own, or a job or a one-off command in that container. */
static int redirect_container(const struct start *start, const char *process,
                              const struct desired_container *own, struct err *err)
{
    struct os_port_neighbour neighbours[OS_PORT_NEIGHBOURS_MAX];
    struct os_port_redirects redirects = {
        .loopback = os_image_find_loopback(start->uid, start->folder, own),
        .neighbours = neighbours};

    redirects.count = list_container_ports(start, own, redirects.items);
    for (size_t i = 0; i < own->group_count; i++) {
        const struct desired_container *other = &own->group[i];
        struct os_port_redirect ports[OS_PORT_REDIRECTS_MAX];
        size_t count = other != own ? list_container_ports(start, other, ports) : 0;

        for (size_t k = 0; k < count; k++)
            neighbours[redirects.neighbour_count++] = (struct os_port_neighbour){
                os_image_find_loopback(start->uid, start->folder, other), ports[k]};
    }
    return os_cgroup_redirect_ports(start->instances->keeper.cgroup, process, &redirects, err);
}

/* Each start may bring other numbers, which the running containers must learn. */
static int redirect_group(const struct start *start, const struct run *run,
                          const struct desired_container *own, struct err *err)
{
    int rc = redirect_container(start, run->name, own, err);

    for (size_t i = 0; rc == ERR_NONE && run->known.port_count > 0 && i < own->group_count; i++) {
        const struct run *other = find_server(start, &own->group[i]);

        if (other != NULL && other != run)
            rc = redirect_container(start, other->name, &own->group[i], err);
    }
    return rc;
}

static int redirect_single(const struct start *start, const struct run *run,
                           const struct desired_workload *server, struct err *err)
{
    struct os_port_redirects redirects = {
        .loopback = os_image_find_loopback(start->uid, start->folder, NULL)};
    const struct run *serving = run;

    /* A job or a one-off command finds the app's ports at localhost, as with "docker exec". */
    if (server->data_from != NULL && server->port_count == 0) {
        server = desired_workload(start->desired, server->data_from);
        serving = uv_instances_run(start->instances, run->folder);
    }
    redirects.count = list_ports(serving, server, redirects.items);
    return os_cgroup_redirect_ports(start->instances->keeper.cgroup, run->name, &redirects, err);
}

int uv_instances_redirect_image(const struct run *run, const struct effect_start *effect,
                                uint32_t uid, struct err *err)
{
    const struct start start = {run->owner, effect->desired, run->folder, uid};
    const struct desired_workload *w = effect->workload;
    int rc = w->container != NULL ? redirect_group(&start, run, w->container, err)
                                  : redirect_single(&start, run, w, err);

    return rc == ERR_NONE ? rc : err_wrap(err, "redirect the ports of its image");
}
