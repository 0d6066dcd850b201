/* Ports of instances, and the listening sockets of those that hand them over. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/core/event.h"
#include "agent/desired/image/grants.h"
#include "agent/desired/results.h"
#include "agent/supervisor/instance/uv_instances_inside.h"
#include "agent/supervisor/process/os_port.h"

#define PORTS_USED_MAX 1024

/* The sockets of an instance, open from its first process to the end of its last. */
struct socket_set {
    char name[INSTANCE_MAX];
    struct addr address; /* family 0: not known, for they came from a shim */
    uint32_t host;       /* endpoints.host of the process that they were opened for */
    uint8_t count;
    int fds[VALUE_PORTS_MAX];
    struct value_port ports[VALUE_PORTS_MAX];
    struct socket_set *next;
};

static struct addr listen_address(const struct uv_instances *instances,
                                  const struct desired_workload *workload)
{
    struct addr address = instances->config.address;

    if (workload->listen == DESIRED_LISTEN_ALL || workload->image != NULL)
        address = (struct addr){.family = 4};
    else if (workload->listen == DESIRED_LISTEN_LOCAL)
        address = (struct addr){.family = 4, .ip = {127, 0, 0, 1}};
    address.port = 0;
    return address;
}

/* Whether @run is the process that @starting replaces, and has its ports on a former address. */
static bool is_left_behind(const struct run *run, const struct run *starting)
{
    char name[INSTANCE_MAX], other[INSTANCE_MAX];

    if (starting == NULL || run->known.endpoints.host == 0 || starting->known.endpoints.host == 0 ||
        run->known.endpoints.host == starting->known.endpoints.host)
        return false;
    effect_base(run->name, name);
    effect_base(starting->name, other);
    return strcmp(name, other) == 0;
}

/* Ports that were given to workloads, some of which do not listen yet. @starting may be NULL. */
static size_t ports_used(const struct uv_instances *instances, const struct run *starting,
                         unsigned protocols, uint16_t used[PORTS_USED_MAX])
{
    size_t count = 0;

    for (const struct run *run = instances->runs; run != NULL; run = run->next)
        for (uint8_t i = 0; !run->over && i < run->known.port_count && count < PORTS_USED_MAX; i++)
            if ((protocols & (run->udp[i] ? OS_PORT_UDP : OS_PORT_TCP)) != 0 &&
                !is_left_behind(run, starting))
                used[count++] = run->known.ports[i].port;
    return count;
}

/* The protocols for which @workload declares the number @port. */
static unsigned protocols_of(const struct desired_workload *workload, uint16_t port)
{
    unsigned protocols = 0;

    for (size_t i = 0; i < workload->port_count; i++)
        if (workload->ports[i].port == port)
            protocols |= workload->ports[i].udp ? OS_PORT_UDP : OS_PORT_TCP;
    return protocols;
}

static bool can_have(const struct uv_instances *instances, const struct desired_workload *workload,
                     uint16_t port, const struct addr *address)
{
    unsigned protocols = protocols_of(workload, port);
    uint16_t used[PORTS_USED_MAX];

    return os_port_free(port, protocols, address, used,
                        ports_used(instances, NULL, protocols, used));
}

static bool was_given(const struct run *run, uint16_t port)
{
    for (uint8_t i = 0; run != NULL && i < run->known.port_count; i++)
        if (run->known.ports[i].port == port)
            return true;
    return false;
}

/* @ports are those of the Pi. @run may be NULL. */
static enum os_port_use find_use(const struct run *run, struct os_ports *ports, uint16_t port)
{
    if (!was_given(run, port) || !run->is_image)
        return os_port_find_use(ports, port);
    if (run->pid <= 0)
        return OS_PORT_UNUSED;
    return os_port_find_use(&(struct os_ports){.process = run->pid},
                            instance_find_inside_port(run, port));
}

static void answer_port(struct uv_instances *instances, struct os_ports *ports,
                        const struct effect_port *effect)
{
    struct addr address = listen_address(instances, effect->workload);
    struct node_event event = {.type = NODE_PORT,
                               .port = {.instance = effect->instance, .port = effect->port}};
    const struct run *run = uv_instances_run(instances, effect->instance);

    event.port.free = was_given(run, effect->port)
                          ? find_use(run, ports, effect->port) == OS_PORT_UNUSED
                          : can_have(instances, effect->workload, effect->port, &address);
    event.port.loopback =
        !event.port.free && find_use(run, ports, effect->port) == OS_PORT_LOOPBACK;
    instances->post.event(instances->post.context, &event);
}

void uv_instances_answer_ports(struct uv_instances *instances, const struct effect *effects,
                               size_t count)
{
    struct os_ports ports = {0};

    for (size_t i = 0; i < count; i++)
        if (effects[i].type == EFFECT_PORT)
            answer_port(instances, &ports, &effects[i].port);
}

/* A number that is declared for both TCP and UDP moves as one, since a program has one setting. */
static int pick_port(struct run *run, const struct desired_workload *workload, size_t i,
                     const struct addr *address, struct err *err)
{
    uint16_t declared = workload->ports[i].port;
    unsigned protocols = protocols_of(workload, declared);
    uint16_t used[PORTS_USED_MAX];

    for (size_t k = 0; declared != 0 && k < i; k++)
        if (workload->ports[k].port == declared) {
            run->known.ports[i].port = run->known.ports[k].port;
            return ERR_NONE;
        }
    return os_port_pick(declared, protocols, address, run->name, used,
                        ports_used(run->owner, run, protocols, used), &run->known.ports[i].port,
                        err);
}

static int pick_ports(struct run *run, const struct desired_workload *workload,
                      const struct addr *address, struct err *err)
{
    const struct uv_instances_config *config = &run->owner->config;

    for (size_t i = 0; i < workload->port_count && i < VALUE_PORTS_MAX; i++) {
        struct value_port *port = &run->known.ports[i];
        int rc = pick_port(run, workload, i, address, err);
        if (rc != ERR_NONE)
            return rc;
        snprintf(port->name, sizeof port->name, "%s", workload->ports[i].name);
        run->udp[i] = workload->ports[i].udp;
        run->known.port_count++;
    }
    if (config->guard == NULL)
        return ERR_NONE;
    return config->guard(config->guard_context, workload, run->known.ports, err);
}

_Static_assert(VALUE_PORTS_MAX <= OS_PORT_REDIRECTS_MAX, "each port can be redirected");

static void redirect_ports(const struct run *run, const struct desired_workload *workload)
{
    const struct uv_instances_config *config = &run->owner->config;
    /* Another manifest may rely on its port to keep a second process away from its files. */
    bool is_pushed = workload->image == NULL && result_find_writable(workload) != NULL;
    struct os_port_redirects redirects = {0};
    char warning[2 * ERR_TEXT_MAX];
    struct err err;

    for (size_t i = 0; is_pushed && i < run->known.port_count; i++) {
        struct os_port_redirect port = {workload->ports[i].port, .given = run->known.ports[i].port};

        if (port.declared != 0 && port.declared != port.given)
            redirects.items[redirects.count++] = port;
    }
    /* A program that reads $PORT runs all the same. */
    if (os_cgroup_redirect_ports(run->owner->keeper.cgroup, run->name, &redirects, &err) !=
            ERR_NONE &&
        config->report_conflict != NULL) {
        snprintf(warning, sizeof warning,
                 "port %u is in use, and cannot be redirected: %s. Make the app listen on $PORT",
                 (unsigned)redirects.items[0].declared, err.text);
        config->report_conflict(config->report_context, run->name, warning);
    }
}

int uv_instances_redirect_ports(const struct run *run, const struct desired_workload *workload,
                                struct err *err)
{
    const struct os_port_redirects granted = {
        .allows_low_ports = (workload->grants & GRANT_HOST_NETWORK) != 0,
        .mark = grants_confine(workload) ? CONTAINER_CONFINED_MARK : 0};

    if (!os_port_redirects_are_empty(&granted))
        return os_cgroup_redirect_ports(run->owner->keeper.cgroup, run->name, &granted, err);
    redirect_ports(run, workload);
    return ERR_NONE;
}

int uv_instances_admit(const struct run *run, const struct desired *desired,
                       const struct desired_workload *workload, struct err *err)
{
    const struct uv_instances_config *config = &run->owner->config;

    return config->admit != NULL ? config->admit(config->admit_context, desired, workload, err)
                                 : ERR_NONE;
}

void uv_instances_visit_ports(const struct uv_instances *instances, uv_instances_visitor *visit,
                              void *context)
{
    struct replica process = {.here = true, .running = true};

    if (instances == NULL)
        return;
    for (const struct socket_set *set = instances->sockets; set != NULL; set = set->next) {
        process.port_count = set->count;
        memcpy(process.ports, set->ports, sizeof process.ports);
        visit(context, set->name, &process);
    }
    for (const struct run *run = instances->runs; run != NULL; run = run->next) {
        process.running = !run->over;
        process.port_count = run->known.port_count;
        memcpy(process.ports, run->known.ports, sizeof process.ports);
        visit(context, run->name, &process);
        if (run->known.probe_port == 0)
            continue;
        process.port_count = 1;
        process.ports[0].port = run->known.probe_port;
        visit(context, run->name, &process);
    }
}

/* ---- sockets ---- */

static struct socket_set **find_set(struct uv_instances *instances, const char *process)
{
    struct socket_set **at = &instances->sockets;
    char name[INSTANCE_MAX];

    effect_base(process, name);
    while (*at != NULL && strcmp((*at)->name, name) != 0)
        at = &(*at)->next;
    return at;
}

static void drop_set(struct socket_set **at)
{
    struct socket_set *set = *at;

    *at = set->next;
    for (uint8_t i = 0; i < set->count; i++)
        close(set->fds[i]);
    free(set);
}

/* Whether it is what the document wants now. A port that is another's is done without. */
static bool set_fits(const struct run *run, const struct socket_set *set,
                     const struct desired_workload *workload, const struct addr *address)
{
    if (set->count != workload->port_count ||
        (set->host != 0 && set->host != run->known.endpoints.host) ||
        (set->address.family != 0 && !addr_equal(&set->address, address)))
        return false;
    for (uint8_t i = 0; i < set->count; i++) {
        uint16_t wanted = workload->ports[i].port;
        uint16_t port = set->ports[i].port;
        if (strcmp(set->ports[i].name, workload->ports[i].name) != 0 ||
            (wanted != 0 && wanted != port &&
             (port < OS_PORT_FIRST || port > OS_PORT_LAST ||
              can_have(run->owner, workload, wanted, address))))
            return false;
    }
    return true;
}

static struct socket_set *add_set(struct run *run)
{
    struct uv_instances *instances = run->owner;
    struct socket_set *set = calloc(1, sizeof *set);

    if (set == NULL)
        return NULL;
    effect_base(run->name, set->name);
    set->host = run->known.endpoints.host;
    set->next = instances->sockets;
    instances->sockets = set;
    return set;
}

static int open_set(struct run *run, const struct desired_workload *workload,
                    const struct addr *address, struct err *err)
{
    int rc = pick_ports(run, workload, address, err);
    struct socket_set *set;

    if (rc == ERR_NONE) /* these sockets take connections before the process runs */
        rc = uv_instances_admit(run, NULL, workload, err);
    if (rc != ERR_NONE)
        return rc;
    set = add_set(run);
    if (set == NULL)
        return err_set(err, ERR_NOMEM, "open sockets: %s", err_text(ERR_NOMEM));
    set->address = *address;
    for (uint8_t i = 0; i < run->known.port_count && rc == ERR_NONE; i++) {
        uint16_t bound;
        rc = os_port_listen(address, run->known.ports[i].port, &set->fds[i], &bound, err);
        if (rc == ERR_NONE)
            set->ports[set->count++] = run->known.ports[i];
    }
    if (rc != ERR_NONE)
        drop_set(find_set(run->owner, run->name));
    return rc;
}

int uv_instances_ports(struct run *run, const struct desired_workload *workload,
                       struct shim_spec *spec, struct err *err)
{
    const struct addr local = {.family = 4, .ip = {127, 0, 0, 1}};
    struct addr address = listen_address(run->owner, workload);
    struct socket_set **at = find_set(run->owner, run->name);
    const struct socket_set *set;
    int rc = ERR_NONE;

    if (*at != NULL && !(workload->hand_over && set_fits(run, *at, workload, &address)))
        drop_set(at);
    if (!workload->hand_over)
        return pick_ports(run, workload, &address, err);
    at = find_set(run->owner, run->name);
    if (*at == NULL)
        rc = open_set(run, workload, &address, err);
    if (rc != ERR_NONE)
        return rc;
    set = *find_set(run->owner, run->name);
    run->known.port_count = set->count;
    memcpy(run->known.ports, set->ports, sizeof run->known.ports);
    memcpy(spec->sockets, set->fds, set->count * sizeof *set->fds);
    rc = os_port_listen(&local, 0, &spec->sockets[set->count], &run->known.probe_port, err);
    if (rc == ERR_NONE)
        spec->listen = set->count + 1u;
    return rc;
}

/* After a restart of the agent they come from whichever shim speaks first. */
void uv_instances_keep_sockets(struct run *run)
{
    int sockets[SHIM_LISTEN_MAX];
    uint32_t count = os_shim_take_sockets(run->shim, sockets);
    struct socket_set *set = NULL;

    if (count == run->known.port_count + 1u && *find_set(run->owner, run->name) == NULL)
        set = add_set(run);
    if (set != NULL) {
        set->count = run->known.port_count;
        memcpy(set->ports, run->known.ports, sizeof set->ports);
        memcpy(set->fds, sockets, set->count * sizeof *sockets);
    }
    for (uint32_t i = set != NULL ? set->count : 0; i < count; i++)
        close(sockets[i]);
}

void uv_instances_forget_sockets(struct uv_instances *instances, const char *process)
{
    struct socket_set **at = find_set(instances, process);
    char name[INSTANCE_MAX];

    for (const struct run *run = instances->runs; run != NULL; run = run->next) {
        effect_base(run->name, name);
        if (*at != NULL && !run->over && strcmp(name, (*at)->name) == 0)
            return; /* its other process goes on with them */
    }
    if (*at != NULL)
        drop_set(at);
}

void uv_instances_close_sockets(struct uv_instances *instances)
{
    while (instances->sockets != NULL)
        drop_set(&instances->sockets);
}
