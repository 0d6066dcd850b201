/* Which network each process of an image has (docs/design/container-networks.md). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/work/one_off.h"
#include "agent/desired/image/grants.h"
#include "agent/desired/image/network.h"
#include "agent/network/container/os_range.h"
#include "agent/supervisor/instance/os_image.h"
#include "agent/supervisor/instance/uv_instances_inside.h"
#include "agent/sys/namespaces/id_block.h"

#define HOST_NETWORK "host"

_Static_assert(VALUE_PORTS_MAX <= CONTAINER_FORWARDS_MAX, "each port is forwarded");
_Static_assert(CONTAINER_NOTE_MAX <= SHIM_NETWORK_NOTE_MAX, "the shim keeps the whole note");
_Static_assert(CONTAINERS_MAX <= 32, "each container has a fixed host, and a bit in .apart");

/* Whether the process @name is what its network is for, and no job or command beside that. */
static bool is_server(const struct desired_workload *w, const char *name)
{
    char folder[INSTANCE_MAX];

    if (one_off_parse_name(name, folder))
        return false;
    return w->container != NULL ? strcmp(w->container->server, w->name) == 0
                                : w->data_from == NULL || w->port_count > 0;
}

/* 0: it has no fixed one. A worker with ports may have the same numbers as its folder's owner. */
static uint32_t find_fixed_host(const struct desired_workload *w, const char *name)
{
    char folder[INSTANCE_MAX];
    unsigned long replica;

    if (w->container != NULL)
        return 1 + container_number(container_find_network_owner(w->container));
    if (w->data_from != NULL && w->port_count > 0)
        return 0;
    effect_folder_name(w, name, folder);
    replica = strtoul(folder + strcspn(folder, ".") + (strchr(folder, '.') != NULL), NULL, 10);
    return replica < CONTAINER_FIRST_SPARE_HOST - 1 ? 1 + (uint32_t)replica : 0;
}

static void list_forwards(struct run *run, const struct desired_workload *w)
{
    struct container_network *network = &run->network;

    network->forward_count = 0;
    for (uint8_t i = 0; i < run->known.port_count; i++) {
        const struct value_port *given = &run->known.ports[i];
        const struct desired_port *port = desired_port(w, given->name, false);

        if (port != NULL)
            network->forwards[network->forward_count++] = (struct container_forward){
                given->port, port->inside != 0 ? port->inside : given->port, port->udp};
    }
}

/* ---- processes of an earlier agent ---- */

void instance_find_network(struct run *run, const struct shim_record *record)
{
    struct stat owner;

    if (record->network[0] != '\0')
        run->is_image = container_read_note(record->network, &run->network) ||
                        strcmp(record->network, HOST_NETWORK) == 0;
    else if (instance_find_owner(run->owner, run->name, &owner) && id_block_has(owner.st_uid))
        run->is_image = run->network.is_shared = true;
}

/* Gives a server of Covey 0.7 its address, once its manifest is known. */
static void describe_shared(struct run *run)
{
    const struct uv_instances_config *config = &run->owner->config;
    const struct desired *desired =
        config->find_desired != NULL ? config->find_desired(config->report_context) : NULL;
    const struct desired_workload *w;
    char name[INSTANCE_MAX];
    struct stat owner;
    uint32_t host, range;

    snprintf(name, sizeof name, "%.*s", (int)strcspn(run->name, "."), run->name);
    w = desired != NULL ? desired_workload(desired, name) : NULL;
    if (w == NULL || !is_server(w, run->name))
        return;
    host = find_fixed_host(w, run->name);
    if (host == 0 || !instance_find_owner(run->owner, run->name, &owner) ||
        !id_block_has(owner.st_uid) || os_range_get(config->run_dir, &range, NULL) != ERR_NONE)
        return;
    run->network.address = container_make_address(range, owner.st_uid, host);
    list_forwards(run, w);
}

/* ---- all processes ---- */

static bool has_network(const struct run *run)
{
    return !run->over && (run->network.address != 0 || run->network.is_shared);
}

struct container_network *uv_instances_list_networks(const struct uv_instances *instances,
                                                     size_t *count)
{
    struct run *first = instances != NULL ? instances->runs : NULL;
    struct container_network *list;

    *count = 0;
    for (const struct run *run = first; run != NULL; run = run->next)
        *count += has_network(run);
    list = calloc(*count + 1, sizeof *list);
    *count = 0;
    for (struct run *run = first; list != NULL && run != NULL; run = run->next) {
        if (!has_network(run))
            continue;
        if (run->network.address == 0)
            describe_shared(run);
        list[(*count)++] = run->network;
    }
    return list;
}

pid_t uv_instances_find_container(const struct uv_instances *instances, uint32_t *address)
{
    for (const struct run *run = instances != NULL ? instances->runs : NULL; run != NULL;
         run = run->next)
        if (has_network(run) && !run->network.is_shared && run->pid > 0) {
            *address = run->network.address;
            return run->pid;
        }
    return 0;
}

uint16_t instance_find_inside_port(const struct run *run, uint16_t given)
{
    for (uint8_t i = 0; !run->network.is_shared && i < run->network.forward_count; i++)
        if (run->network.forwards[i].given == given)
            return run->network.forwards[i].inside;
    return given;
}

/* ---- a start ---- */

static const struct run *find_user_of(const struct uv_instances *instances, uint32_t address)
{
    for (struct run *run = instances->runs; run != NULL; run = run->next) {
        if (has_network(run) && run->network.address == 0)
            describe_shared(run);
        if (!run->over && run->network.address == address)
            return run;
    }
    return NULL;
}

static int choose_address(const struct run *run, const struct effect_start *effect, uint32_t uid,
                          struct image_network *network, struct err *err)
{
    uint32_t host = find_fixed_host(effect->workload, run->name), range;
    int rc = os_range_get(run->owner->config.run_dir, &range, err);

    if (rc != ERR_NONE)
        return rc;
    if (host != 0) {
        const struct run *other;

        network->address = container_make_address(range, uid, host);
        other = find_user_of(run->owner, network->address);
        if (other == NULL || !other->network.is_shared)
            return ERR_NONE;
        network->localhost_is = network->address; /* that server has no network to join */
    }
    network->is_server = true;
    for (host = CONTAINER_FIRST_SPARE_HOST; host < CONTAINER_GATEWAY_HOST; host++) {
        network->address = container_make_address(range, uid, host);
        if (find_user_of(run->owner, network->address) == NULL)
            return ERR_NONE;
    }
    return err_set(err, ERR_FULL, "its app has no free address on this Pi");
}

static void restrict_network(const struct desired_container *owner,
                             struct container_network *network)
{
    network->is_internal = owner->spec->is_internal;
    for (const struct desired_container *other = owner->group;
         other < owner->group + owner->group_count; other++)
        if (!container_reaches(owner, other))
            network->apart |= UINT32_C(1) << container_number(container_find_network_owner(other));
}

/* It needs the subnet of its app only for the names of the other containers. */
static int share_host_network(const struct run *run, const struct effect_start *effect,
                              struct instance_spec *spec, struct err *err)
{
    uint32_t range;
    int rc = os_range_get(run->owner->config.run_dir, &range, err);

    for (uint8_t i = 0; rc == ERR_NONE && i < run->known.port_count; i++) {
        uint16_t wanted = effect->workload->ports[i].port;

        if (wanted != 0 && wanted != run->known.ports[i].port)
            rc = err_set(err, ERR_EXISTS,
                         "another program of this Pi has its port %u. Stop that one, or give "
                         "either another port",
                         (unsigned)wanted);
    }
    spec->shim.network_note = HOST_NETWORK;
    return rc == ERR_NONE ? os_image_add_host_network(effect, range, spec, err) : rc;
}

int uv_instances_connect_image(struct run *run, const struct effect_start *effect,
                               struct instance_spec *spec, struct err *err)
{
    struct image_network network = {.is_server = is_server(effect->workload, run->name)};
    int rc;

    spec->shim.network_note = INSTANCE_NO_NETWORK;
    if (effect->is_beside_image)
        return ERR_NONE;
    if ((effect->workload->grants & GRANT_HOST_NETWORK) != 0)
        return share_host_network(run, effect, spec, err);
    rc = choose_address(run, effect, spec->shim.uid, &network, err);
    if (rc != ERR_NONE)
        return rc;
    run->network.address = network.address;
    run->network.is_managed = grants_manage_network(effect->workload);
    if (effect->workload->container != NULL) {
        network.owner = container_find_network_owner(effect->workload->container);
        restrict_network(network.owner, &run->network);
    }
    list_forwards(run, effect->workload);
    container_write_note(&run->network, spec->image.note);
    spec->shim.network_note = spec->image.note;
    return os_image_add_network(&run->owner->keeper, effect, &network, spec, err);
}
