#include "agent/core/node_voters.h"

#include "agent/core/node_parts.h"

bool node_voters_alive(const struct node *node)
{
    const struct voter_set *set = &node->addresses.adopted;

    for (int i = 0; i < set->count; i++) {
        const struct peer *peer = flock_find(&node->flock, set->voters[i]);

        if (peer == NULL || peer->state != MEMBER_ALIVE)
            return false;
    }
    return set->number != 0;
}
