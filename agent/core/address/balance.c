/* Rebalances VIPs. A VIP held here moves to the node that rendezvous hashing prefers, once that
 * node has been eligible for a while. The holder hands it over; no node takes it by force. With
 * stickyVirtualIPs, the holder is preferred for as long as it can serve the address. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/address/addresses.h"
#include "agent/desired/kinds.h"

#define BALANCE_CHECK_MS 1000
#define BALANCE_STEADY_MS 30000

static bool is_eligible(const struct peer *peer)
{
    return !peer->facts.draining && peer->head.role != VALUE_ROLE_WITNESS &&
           (peer->self || flock_present(peer));
}

/* A node that has not applied our commit may not know the address. It stays the preferred one
 * meanwhile, or every push would undo a manual move. */
static bool has_commit(const struct addresses *addresses, node_id node)
{
    return strcmp(flock_find(addresses->flock, node)->commit.commit,
                  addresses->commits->own.commit) == 0;
}

/* @nodes is scratch space for all peers. */
static node_id find_preferred(const struct addresses *addresses, const struct held_vip *vip,
                              struct place_node *nodes)
{
    const struct desired *desired = addresses->core->desired;
    bool is_sticky = desired != NULL && desired->spec->sticky_vips;
    size_t count = 0;

    for (size_t i = 0; i < addresses->flock->peer_count; i++)
        if (is_eligible(&addresses->flock->peers[i]) &&
            services_may_hold(addresses, vip, addresses->flock->peers[i].id))
            nodes[count++] =
                (struct place_node){.id = addresses->flock->peers[i].id, .usable = true};
    proxy_prefer_open(addresses, nodes, count);
    proxy_prefer_udp_servers(addresses, nodes, count);
    /* No lease outlasts such pauses, so a VIP that moved back would fail over at the next one. */
    for (size_t i = 0; i < count; i++)
        is_sticky = is_sticky || leases_longest_pause(addresses->leases, addresses->core->now,
                                                      nodes[i].id) >= LEASE_TERM_MAX;
    for (size_t i = 0; is_sticky && i < count; i++)
        if (nodes[i].usable && node_id_equal(nodes[i].id, addresses->core->config.self))
            return nodes[i].id;
    for (size_t i = 0; i < count; i++)
        if (nodes[i].usable && place_rank(vip->lease, nodes, count, i) == 0)
            return nodes[i].id;
    return NODE_NONE;
}

static void rebalance_vip(struct addresses *addresses, struct held_vip *vip,
                          struct place_node *nodes)
{
    node_id best = find_preferred(addresses, vip, nodes);
    struct leases_event move = {.type = LEASES_MOVE, .lease = vip->lease, .to = best};

    assert(vip->value.holding); /* only the holder moves a VIP */
    if (!node_id_equal(best, vip->preferred)) {
        vip->preferred = best;
        vip->steady = addresses->core->now;
        vip->handed = false;
    }
    if (flock_self(addresses->flock)->facts.draining) /* the drain says when it moves */
        return;
    if (vip->handed || node_id_none(best) || node_id_equal(best, addresses->core->config.self) ||
        mono_diff(addresses->core->now, vip->steady) < BALANCE_STEADY_MS ||
        !has_commit(addresses, best) || voting_find_missing(addresses, vip, best) != NULL)
        return;
    vip->steady = addresses->core->now; /* if the hand-over fails, retry after the same delay */
    lease_run(addresses, &move);
}

void balance_acquired(struct addresses *addresses, struct held_vip *vip, bool handed)
{
    struct place_node *nodes = calloc(addresses->flock->peer_count, sizeof *nodes);

    if (nodes == NULL) {
        addresses->outbox->no_memory = true;
        return;
    }
    vip->handed = handed;
    vip->preferred = find_preferred(addresses, vip, nodes);
    vip->steady = addresses->core->now;
    free(nodes);
    if (mono_is_never(addresses->balance_at))
        addresses->balance_at = mono_add(addresses->core->now, BALANCE_CHECK_MS);
}

void balance_tick(struct addresses *addresses)
{
    struct place_node *nodes;
    bool any = false;

    if (!mono_reached(addresses->core->now, addresses->balance_at))
        return;
    addresses->balance_at = MONO_NEVER;
    nodes = calloc(addresses->flock->peer_count, sizeof *nodes);
    if (nodes == NULL) {
        addresses->outbox->no_memory = true;
        return;
    }
    for (size_t i = 0; i < addresses->vip_count; i++)
        if (addresses->vips[i].value.holding && !addresses->vips[i].pair.is_pair) {
            any = true;
            rebalance_vip(addresses, &addresses->vips[i], nodes);
        }
    free(nodes);
    if (any)
        addresses->balance_at = mono_add(addresses->core->now, BALANCE_CHECK_MS);
}
