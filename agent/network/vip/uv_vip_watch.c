/* Links and addresses that others change: the kernel's word is noted first, event by event, and
 * acted upon once, when all is read. So what this agent does itself, deleting an address and
 * setting it at once, is no change. */
#include <string.h>

#include "agent/network/vip/uv_vip_inside.h"
#include "agent/sys/os_clock.h"

#define ADDRESSES_MAX 512 /* of the interface, when all is looked up anew */

static void readable(uv_poll_t *poll, int status, int events);

static void forget_presence(struct uv_vip *vip)
{
    for (size_t i = 0; i < vip->address_count; i++)
        vip->addresses[i]->present = false;
}

static void note_gone(struct uv_vip *vip)
{
    if (vip->link.index == 0)
        return;
    vip->link.index = 0;
    forget_presence(vip);
    vip_socket_close(vip->arp);
    vip->arp = NULL;
}

static void note_link(struct uv_vip *vip, const struct os_link *link)
{
    bool works = link->up && link->carrier;

    if (strcmp(link->name, vip->interface) != 0) {
        if (link->index == vip->link.index)
            note_gone(vip); /* renamed */
        vip->twin_changed = true;
        return;
    }
    if (link->index != vip->link.index) {
        note_gone(vip);
        vip->was_down = true;
    } else if (!mac_equal(link->mac, vip->link.mac)) {
        vip->was_down = true;
    }
    vip->own_moved = vip->own_moved || vip->was_down;
    vip->link = *link;
    if (works)
        vip->down_at = MONO_NEVER;
    else if (mono_is_never(vip->down_at))
        vip->down_at = os_clock_now();
    if (!works) {
        vip->was_down = true;
    } else if (vip->was_down) {
        vip->was_down = false;
        vip->came_back = true;
    }
}

static void note_address(struct uv_vip *vip, const struct os_address *address, bool present)
{
    struct ipv4 ip;
    struct vip_address *a;

    vip->own_moved = vip->own_moved || vip_is_host_address(address);
    if (address->index != vip->link.index || !ipv4_from_addr(&address->ip, &ip))
        return;
    a = vip_find(vip, ip);
    if (a != NULL)
        a->present = present;
    else
        vip->looked_up = (mono_t){INT64_MIN}; /* it may be our own */
}

static void look_up(struct uv_vip *vip)
{
    struct os_address found[ADDRESSES_MAX];
    struct os_link link;
    size_t count = 0;
    int rc = os_link_get(vip->netlink, vip->interface, &link, NULL);

    if (rc == ERR_NONE)
        note_link(vip, &link);
    else if (rc == ERR_NOTFOUND)
        note_gone(vip);
    if (vip->link.index == 0 || os_address_list(vip->netlink, vip->link.index, found, ADDRESSES_MAX,
                                                &count, NULL) != ERR_NONE)
        return;
    forget_presence(vip);
    for (size_t i = 0; i < count; i++)
        note_address(vip, &found[i], true);
}

/* A renewal may set an address again before its removal is read. It is then present at the end of
 * the events, and only their requesters show what has happened. */
static void note_request(struct uv_vip *vip, const struct os_watch_event *event)
{
    struct vip_address *a = vip_find_addr(vip, &event->address.ip);

    if (a != NULL && event->address.index == vip->link.index && event->requester != 0 &&
        event->requester != os_netlink_port(vip->netlink))
        a->deleted = a->held && event->kind == OS_WATCH_ADDRESS_GONE;
}

static void note(const struct os_watch_event *event, void *context)
{
    struct uv_vip *vip = context;

    switch (event->kind) {
    case OS_WATCH_LINK:
        note_link(vip, &event->link);
        break;
    case OS_WATCH_LINK_GONE:
        if (event->link.index == vip->link.index)
            note_gone(vip);
        vip->twin_changed = true;
        break;
    case OS_WATCH_ADDRESS:
    case OS_WATCH_ADDRESS_GONE:
        note_address(vip, &event->address, event->kind == OS_WATCH_ADDRESS);
        note_request(vip, event);
        break;
    case OS_WATCH_MISSED:
        look_up(vip);
        break;
    }
}

/* By somebody: neither with its interface nor by the kernel at the end of its life. */
static bool removed(const struct vip_address *a, bool came_back, mono_t now)
{
    return !a->present && !came_back && mono_before(now, a->lives_till);
}

/* flannel takes the first address of the interface for the pods' tunnel, and the kernel lists
 * addresses by age. After the host has got a new one, older virtual addresses are set again. */
static void move_behind_host_address(struct uv_vip *vip, mono_t now)
{
    struct os_address list[ADDRESSES_MAX];
    size_t count = 0, host = 0;

    if (os_address_list(vip->netlink, vip->link.index, list, ADDRESSES_MAX, &count, NULL) !=
        ERR_NONE)
        return;
    while (host < count && !vip_is_host_address(&list[host]))
        host++;
    for (size_t i = 0; host < count && i < host; i++) {
        struct vip_address *a = vip_find_addr(vip, &list[i].ip);

        if (a == NULL || !a->held || mono_diff(a->until, now) < OS_FENCE_LEASE_MIN_MS)
            continue;
        os_address_delete(vip->netlink, vip->link.index, &a->address, NULL);
        (void)vip_set(vip, a, a->until, NULL); /* after a failure the next renewal tries */
    }
}

/* Makes true again what the events have undone, for leases that live. */
static void restore(struct uv_vip *vip)
{
    bool came_back = vip->came_back, own_moved = vip->own_moved;
    mono_t now = os_clock_now();

    vip_stay_promiscuous(vip);
    if (vip->own_moved)
        vip_scan_host_addresses(vip);
    if (vip->link.index == 0)
        return;
    if (own_moved)
        move_behind_host_address(vip, now);
    vip->came_back = false;
    if (came_back)
        vip->looked_up = (mono_t){INT64_MIN};
    if (vip->arp == NULL)
        vip_arp_open(vip, NULL); /* without one nothing is announced; the next event tries again */
    if (vip->twin_changed || came_back || own_moved)
        vip_say_own(vip);
    if (own_moved)
        vip_hosts_greet(vip);
    vip->twin_changed = false;
    for (size_t i = 0; i < vip->address_count; i++) {
        struct vip_address *a = vip->addresses[i];
        if (a->deleted && a->present && a->held && !came_back) {
            if (a->leave)
                os_address_delete(vip->netlink, vip->link.index, &a->address, NULL);
            a->present = false;
        }
        a->deleted = false;
        if (a->removed && (a->present || came_back)) {
            a->removed = false;
            a->news = VIP_BACK;
        } else if (a->held && a->leave && !a->removed && removed(a, came_back, now)) {
            a->removed = true;
            a->news = VIP_LEFT_REMOVED;
        }
        if (!a->held || a->removed || mono_diff(a->until, now) < OS_FENCE_LEASE_MIN_MS ||
            (a->present && !came_back))
            continue;
        if (removed(a, came_back, now))
            a->news = VIP_CORRECTED;
        if (a->present) /* a radio's firmware has forgotten it; the kernel tells it of new ones */
            os_address_delete(vip->netlink, vip->link.index, &a->address, NULL);
        if (vip_set(vip, a, a->until, NULL) == ERR_NONE)
            vip_announce(vip, a); /* else the next renewal tries, and says why it cannot */
    }
    vip_tell_news(vip);
}

/* The socket is broken: another one, and what it missed. */
static void replace(struct uv_vip *vip)
{
    vip_socket_close(vip->watch);
    vip->watch = NULL;
    vip_watch_open(vip, NULL); /* uv_vip_open tries again */
}

static void readable(uv_poll_t *poll, int status, int events)
{
    struct vip_socket *socket = poll->data;
    struct uv_vip *vip = socket->vip;

    (void)events;
    /* libuv stops when a socket reports an error, here that it overflowed. Reading clears it. */
    if (os_watch_read(socket->source.watch, note, vip, NULL) != ERR_NONE ||
        (status != 0 && uv_poll_start(poll, UV_READABLE, readable) != 0))
        replace(vip);
    restore(vip);
}

int vip_watch_open(struct uv_vip *vip, struct err *err)
{
    struct vip_source source = {.watch = NULL};
    int rc = os_watch_open(&source.watch, err);

    if (rc == ERR_NONE)
        rc = vip_socket_open(vip, &source, readable, &vip->watch, err);
    if (rc == ERR_NONE)
        look_up(vip);
    return rc;
}
