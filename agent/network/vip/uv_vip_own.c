/* Tracks the host's own addresses on all interfaces. They are never fenced, and those in the
 * cluster's subnet are reported to the cluster. */
#include <net/if.h>
#include <string.h>

#include "agent/network/vip/uv_vip_inside.h"

#define ADDRESSES_MAX 512 /* of all interfaces */
#define UNANSWERED_MAX 2  /* polls of the router in a row, before it counts as silent */

bool vip_is_host_address(const struct os_address *address)
{
    return !address->ours && address->prefix < 32;
}

static bool has_host_address(const struct os_address *list, size_t count, const struct addr *ip)
{
    for (size_t i = 0; i < count; i++)
        if (vip_is_host_address(&list[i]) && addr_equal(&list[i].ip, ip))
            return true;
    return false;
}

/* Whether @address is in a subnet of the interface on which clients arrive. */
static bool is_in_client_subnet(const struct uv_vip *vip, const struct os_address *list,
                                size_t count, const struct os_address *address)
{
    for (size_t i = 0; i < count; i++) {
        uint32_t difference = 0;
        if (list[i].index != vip->link.index || !vip_is_host_address(&list[i]))
            continue;
        for (size_t k = 0; k < 4; k++)
            difference = difference << 8 | (uint32_t)(list[i].ip.ip[k] ^ address->ip.ip[k]);
        if (list[i].prefix == 0 || difference >> (32 - list[i].prefix) == 0)
            return true;
    }
    return false;
}

static void collect_addresses(struct uv_vip *vip, const struct os_address *list, size_t count,
                              struct value_clients *own)
{
    for (size_t i = 0; i < count && own->count < VALUE_CLIENTS_MAX; i++) {
        struct value_client *client = &own->clients[own->count];
        char name[IF_NAMESIZE];
        struct os_link link;
        if (!vip_is_host_address(&list[i]) || !is_in_client_subnet(vip, list, count, &list[i]) ||
            if_indextoname(list[i].index, name) == NULL ||
            os_link_get(vip->netlink, name, &link, NULL) != ERR_NONE)
            continue;
        memcpy(client->ip, list[i].ip.ip, sizeof client->ip);
        memcpy(client->mac, link.mac.byte, sizeof client->mac);
        own->count++;
    }
}

/* A link-local address is what a host gives itself when no DHCP server answers. */
static void collect_subnets(const struct uv_vip *vip, const struct os_address *list, size_t count,
                            struct node_subnets *subnets)
{
    for (size_t i = 0; i < count && subnets->count < NODE_SUBNETS_MAX; i++) {
        struct node_subnet *subnet = &subnets->list[subnets->count];

        if (list[i].index != vip->link.index || !vip_is_host_address(&list[i]) ||
            (list[i].ip.ip[0] == 169 && list[i].ip.ip[1] == 254))
            continue;
        subnet->ip.family = 4;
        memcpy(subnet->ip.ip, list[i].ip.ip, 4);
        subnet->prefix = (uint8_t)list[i].prefix;
        subnets->count++;
    }
}

void vip_scan_host_addresses(struct uv_vip *vip)
{
    struct os_address list[ADDRESSES_MAX];
    struct node_event_own own;
    size_t count = 0;

    vip->own_moved = false;
    if (os_address_list(vip->netlink, 0, list, ADDRESSES_MAX, &count, NULL) != ERR_NONE)
        return; /* more addresses than any Pi has: keep the previous result */
    for (size_t i = 0; i < vip->address_count; i++) {
        struct vip_address *a = vip->addresses[i];
        a->own = has_host_address(list, count, &a->address);
        if (!a->own || !a->guarded)
            continue;
        vip_shut_both(vip, &a->address, NULL); /* removes our virtual copy of the host's address */
        vip_let_go(a);
        a->guarded = os_fence_unguard(vip->fence, &a->address, NULL) == ERR_IO;
    }
    memset(&own, 0, sizeof own);
    own.gateway = vip->own.gateway;
    memcpy(own.router, vip->own.router, sizeof own.router);
    collect_addresses(vip, list, count, &own.addresses);
    collect_subnets(vip, list, count, &own.subnets);
    if (memcmp((const uint8_t *)&own, (const uint8_t *)&vip->own, sizeof own) == 0)
        return;
    memcpy(&vip->own, &own, sizeof own); /* with its padding, which is zero */
    uv_vip_report_host(vip);
}

void uv_vip_report_host(struct uv_vip *vip)
{
    struct node_event event = {.type = NODE_OWN, .own = vip->own};

    vip->post.event(vip->post.context, &event);
}

void vip_note_router(struct uv_vip *vip)
{
    vip->gateway_unanswered = 0;
    if (!vip->gateway.known ||
        memcmp(vip->own.router, vip->gateway.mac.byte, sizeof vip->own.router) == 0)
        return;
    memcpy(vip->own.router, vip->gateway.mac.byte, sizeof vip->own.router);
    gateway_test_cancel(&vip->test);
    uv_vip_report_host(vip);
}

/* A router that has replaced another at the same IP answers only a broadcast. */
static void ask_router(struct uv_vip *vip)
{
    if (vip->link.index == 0 || !vip->gateway_known || !vip->gateway.known || !vip->own_known)
        return;
    vip_ask(vip, vip->gateway.ip, vip->gateway_unanswered > 0 ? NULL : &vip->gateway.mac);
    vip->gateway_unanswered++;
}

void uv_vip_poll_gateway(struct uv_vip *vip)
{
    bool answered;

    if (vip == NULL)
        return;
    vip_gateway_meet(vip);
    answered = vip->gateway_known && vip->gateway.known && vip->gateway_unanswered < UNANSWERED_MAX;
    ask_router(vip);
    if (answered == vip->own.gateway)
        return;
    vip->own.gateway = answered;
    uv_vip_report_host(vip);
}

bool vip_is_host_mac(const struct uv_vip *vip, struct mac mac)
{
    for (size_t i = 0; i < vip->own.addresses.count; i++)
        if (memcmp(vip->own.addresses.clients[i].mac, mac.byte, sizeof mac.byte) == 0)
            return true;
    return mac_equal(mac, vip->link.mac);
}
