/* The state of each node's front door. A node whose front door is closed serves only its local
 * replicas, so VIPs prefer the other nodes. */
#include <stdio.h>

#include "agent/core/address/addresses.h"
#include "proto/record/value_codec.h"

void front_door_publish(struct addresses *addresses, const struct node_event_door *event)
{
    struct value_door door = {.open = event->open};

    if (!event->needed)
        flock_unpublish(addresses->flock, "door");
    else
        flock_publish_value(addresses->flock, "door", &value_door_codec, &door);
    addresses_rank(addresses);
}

bool front_door_state(const struct flock *flock, const struct peer *peer, bool *open)
{
    struct value_door door = {.open = false};
    bool published = flock_read(flock, peer->id, "door", &value_door_codec, &door);

    *open = published && door.open;
    return published;
}

static bool is_open(const struct flock *flock, const struct peer *peer)
{
    bool open;

    return front_door_state(flock, peer, &open) && open;
}

void front_door_prefer_open(const struct addresses *addresses, struct place_node *nodes,
                            size_t count)
{
    bool any = false;

    for (size_t i = 0; i < count; i++)
        any = any || (nodes[i].usable &&
                      is_open(addresses->flock, flock_find(addresses->flock, nodes[i].id)));
    for (size_t i = 0; any && i < count; i++)
        nodes[i].usable =
            nodes[i].usable && is_open(addresses->flock, flock_find(addresses->flock, nodes[i].id));
}

static bool publishes_udp(const struct desired_workload *w)
{
    for (size_t i = 0; i < w->port_count; i++)
        if (w->ports[i].udp && w->ports[i].published != 0)
            return true;
    return false;
}

static bool has_ready_replica(const struct flock *flock, node_id node,
                              const struct desired_workload *w)
{
    char prefix[RECORD_KEY_MAX];
    struct value_instance value;
    struct records_walk walk;

    snprintf(prefix, sizeof prefix, "instance/%s.", w->name);
    walk = records_walk(flock->records, node, prefix);
    while (records_next(&walk))
        if (value_instance_decode(walk.record.value, walk.record.value_len, &value) == ERR_NONE &&
            value.state == VALUE_READY)
            return true;
    return false;
}

void front_door_prefer_udp_servers(const struct addresses *addresses, struct place_node *nodes,
                                   size_t count)
{
    const struct desired *desired = addresses->core->desired;

    for (size_t k = 0; desired != NULL && k < desired->workload_count; k++) {
        const struct desired_workload *w = &desired->workloads[k];
        bool any = false;

        for (size_t i = 0; publishes_udp(w) && i < count; i++)
            any = any || (nodes[i].usable && has_ready_replica(addresses->flock, nodes[i].id, w));
        for (size_t i = 0; any && i < count; i++)
            nodes[i].usable =
                nodes[i].usable && has_ready_replica(addresses->flock, nodes[i].id, w);
    }
}
