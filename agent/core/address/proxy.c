/* The state of each node's reverse proxy. A node whose reverse proxy is closed serves only its
 * local replicas, so VIPs prefer the other nodes. */
#include <stdio.h>

#include "agent/core/address/addresses.h"
#include "proto/record/value_codec.h"

void proxy_publish(struct addresses *addresses, const struct node_event_proxy *event)
{
    static const uint8_t yes[] = {0xc3}; /* msgpack's true; only the record's existence matters */
    struct value_proxy proxy = {.open = event->open};

    if (!event->needed)
        flock_unpublish(addresses->flock, "door");
    else
        flock_publish_value(addresses->flock, "door", &value_proxy_codec, &proxy);
    if (event->returns_answers)
        flock_publish(addresses->flock, "returning", yes, sizeof yes);
    else
        flock_unpublish(addresses->flock, "returning");
    addresses_rank(addresses);
}

bool proxy_state(const struct flock *flock, const struct peer *peer, bool *open)
{
    struct value_proxy proxy = {.open = false};
    bool published = flock_read(flock, peer->id, "door", &value_proxy_codec, &proxy);

    *open = published && proxy.open;
    return published;
}

static bool is_open(const struct flock *flock, const struct peer *peer)
{
    bool open;

    return proxy_state(flock, peer, &open) && open;
}

void proxy_prefer_open(const struct addresses *addresses, struct place_node *nodes, size_t count)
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

void proxy_prefer_udp_servers(const struct addresses *addresses, struct place_node *nodes,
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
