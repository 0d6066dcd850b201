/* Lists the pods behind each Service port. The reverse proxy connects to them directly, so no
 * connection goes to a dead node, even before k3s notices the failure. */
#include <stdlib.h>
#include <string.h>

#include "agent/core/address/addresses.h"

enum { TRUSTED, DOUBTFUL, GONE };

static int classify_peer(const struct peer *peer)
{
    if (peer == NULL || peer->state == MEMBER_DEAD)
        return GONE;
    return peer->self || peer->state == MEMBER_ALIVE ? TRUSTED : DOUBTFUL;
}

/* Pods on a node that is suspect, or whose agent has stopped, are used only as a last resort. */
static void fill_port(const struct addresses *addresses, const struct value_service *service,
                      uint8_t index, struct service_port *listener)
{
    for (int level = TRUSTED; level <= DOUBTFUL && listener->pod_count == 0; level++)
        for (uint8_t i = 0; i < service->pod_count && listener->pod_count < SERVICE_PODS_MAX; i++) {
            const struct value_pod *from = &service->pods[i];
            bool not_member = from->node >= service->node_count; /* its node is not a member */
            const struct peer *peer =
                not_member ? NULL : flock_find(addresses->flock, service->nodes[from->node]);
            struct service_pod *pod = &listener->pods[listener->pod_count];
            if (from->port_index != index || (not_member ? TRUSTED : classify_peer(peer)) != level)
                continue;
            *pod = (struct service_pod){.address = {.family = 4, .port = from->port},
                                        .node = peer != NULL ? peer->head.name : ""};
            memcpy(pod->address.ip, from->ip, sizeof from->ip);
            listener->pod_count++;
        }
}

int addresses_service_ports(const struct addresses *addresses, struct service_port **list,
                            size_t *count)
{
    const struct services *services = &addresses->services;
    struct service_port *listeners =
        calloc(services->count * VALUE_SERVICE_PORTS_MAX + 1, sizeof *listeners);

    *count = 0;
    *list = listeners;
    if (listeners == NULL)
        return ERR_NOMEM;
    for (size_t i = 0; i < services->count; i++) {
        const struct service *service = &services->list[i];
        if (service->value.local || service->address.family == 0)
            continue;
        for (uint8_t k = 0; k < service->value.port_count; k++) {
            if (service->value.ports[k].udp)
                continue;
            listeners[*count] =
                (struct service_port){.name = service->name, .at = service->address};
            listeners[*count].at.port = service->value.ports[k].port;
            fill_port(addresses, &service->value, k, &listeners[(*count)++]);
        }
    }
    return ERR_NONE;
}
