/* Which router is the tie-breaker. The result of its test (register.c) holds for one router, known
 * by its MAC address. Two Pis that ask different routers, as when the old one is still on, must not
 * both get a lease from them. So a node that sees another router drops its result, and takes a new
 * one only from voters that see the same router. */
#include <string.h>

#include "agent/core/address/addresses.h"

#define KEY "router" /* its value is the MAC address */

static const uint8_t unknown[VALUE_MAC];

bool router_note(struct addresses *addresses, const uint8_t mac[VALUE_MAC])
{
    bool is_first = memcmp(addresses->router, unknown, VALUE_MAC) == 0;
    bool differs = memcmp(addresses->router, mac, VALUE_MAC) != 0;

    if (memcmp(mac, unknown, VALUE_MAC) == 0)
        return false;
    memcpy(addresses->router, mac, VALUE_MAC);
    if (differs && !is_first) {
        outbox_event(addresses->outbox, EFFECT_INFO, "gateway",
                     "the router has changed: its MAC address is %02x:%02x:%02x:%02x:%02x:%02x now",
                     mac[0], mac[1], mac[2], mac[3], mac[4], mac[5]);
        register_forget(addresses); /* first, so that the old result is never this router's */
    }
    if (differs)
        memcpy(outbox_add(addresses->outbox, EFFECT_ROUTER)->gateway.mac, mac, VALUE_MAC);
    flock_publish(addresses->flock, KEY, mac, VALUE_MAC);
    return differs;
}

enum router_match router_compare(const struct addresses *addresses, node_id node)
{
    struct record_view view;

    if (records_get(addresses->flock->records, node, KEY, &view) != ERR_NONE ||
        view.value_len != VALUE_MAC)
        return ROUTER_UNKNOWN;
    return memcmp(view.value, addresses->router, VALUE_MAC) == 0 ? ROUTER_SAME : ROUTER_OTHER;
}

/* A witness takes no lease, so its router does not matter. */
const struct peer *router_find_dissent(const struct addresses *addresses)
{
    for (int i = 0; i < addresses->adopted.count; i++) {
        const struct peer *peer = flock_find(addresses->flock, addresses->adopted.voters[i]);

        if (peer != NULL && !peer->self && peer->head.role != VALUE_ROLE_WITNESS &&
            router_compare(addresses, peer->id) == ROUTER_OTHER)
            return peer;
    }
    return NULL;
}
