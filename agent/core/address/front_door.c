/* The state of each node's front door. A node whose front door is closed serves only its local
 * replicas, so VIPs prefer the other nodes. */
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
