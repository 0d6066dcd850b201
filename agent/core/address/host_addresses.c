/* Host addresses: those that a member's machine has by DHCP or static configuration. Each node
 * publishes its own. No node claims one as a VIP, and the pool skips them. */
#include <string.h>

#include "agent/core/address/addresses.h"
#include "proto/record/value_codec.h"

#define KEY "own"

void host_addresses_publish(struct addresses *addresses, const struct node_event_own *own)
{
    register_gateway(addresses, own->gateway);
    network_set(addresses, &own->subnets);
    if (router_note(addresses, own->router))
        register_seen(addresses);
    flock_publish_value(addresses->flock, KEY, &value_clients_codec, &own->addresses);
    host_addresses_seen(addresses);
}

void host_addresses_seen(struct addresses *addresses)
{
    outbox_add(addresses->outbox, EFFECT_MEMBERS);
    addresses_rank(addresses);
}

static bool read_host_addresses(const struct addresses *addresses, node_id peer,
                                struct value_clients *own)
{
    return flock_read(addresses->flock, peer, KEY, &value_clients_codec, own);
}

static bool has_host_address(const struct addresses *addresses, const struct peer *peer,
                             const struct addr *address)
{
    struct value_clients own;

    if (peer->head.addr.family == 4 && memcmp(peer->head.addr.ip, address->ip, 4) == 0)
        return true;
    if (!read_host_addresses(addresses, peer->id, &own))
        return false;
    for (size_t i = 0; i < own.count; i++)
        if (memcmp(own.clients[i].ip, address->ip, 4) == 0)
            return true;
    return false;
}

const struct peer *host_address_holder(const struct addresses *addresses,
                                       const struct addr *address)
{
    for (size_t i = 0; address->family == 4 && i < addresses->flock->peer_count; i++)
        if (has_host_address(addresses, &addresses->flock->peers[i], address))
            return &addresses->flock->peers[i];
    return NULL;
}

bool host_address_blocks(struct addresses *addresses, struct held_vip *vip)
{
    const struct peer *holder = host_address_holder(addresses, &vip->address);
    node_id now = holder != NULL ? holder->id : NODE_NONE;
    char subject[RECORD_KEY_MAX];

    if (!node_id_none(now) && !node_id_equal(now, vip->own)) {
        vip_key(vip, subject);
        outbox_event(
            addresses->outbox, EFFECT_ERROR, subject,
            "%s is not claimed: " HOST_ADDRESS_TEXT
            ". Give that machine another IP, and keep the pool outside the router's DHCP range",
            subject + strlen("vip/"), holder->head.name);
    }
    vip->own = now;
    return !node_id_none(now);
}

size_t addresses_peer_hosts(const struct addresses *addresses, struct value_client *list,
                            size_t max)
{
    size_t count = 0;

    for (size_t i = 0; i < addresses->flock->peer_count; i++) {
        struct value_clients own;
        if (addresses->flock->peers[i].self ||
            !read_host_addresses(addresses, addresses->flock->peers[i].id, &own))
            continue;
        for (size_t k = 0; k < own.count && count < max; k++)
            list[count++] = own.clients[k];
    }
    return count;
}

size_t addresses_machines(const struct addresses *addresses, struct addr *list, size_t max)
{
    const struct flock *flock = addresses->flock;
    size_t count = 0;

    for (size_t i = 0; i < flock->peer_count; i++) {
        const struct addr *address = &flock->peers[i].head.addr;
        struct value_clients own = {.count = 0};
        if (address->family == 4 && count < max)
            list[count++] = (struct addr){
                .family = 4,
                .ip = {address->ip[0], address->ip[1], address->ip[2], address->ip[3]}};
        (void)read_host_addresses(addresses, flock->peers[i].id, &own);
        for (size_t k = 0; k < own.count && count < max; k++) {
            list[count] = (struct addr){.family = 4};
            memcpy(list[count++].ip, own.clients[k].ip, sizeof own.clients[k].ip);
        }
    }
    return count;
}
