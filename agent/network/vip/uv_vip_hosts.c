/* Whether a member's machine is on, and at which address. A machine is known by the MAC address
 * that its agent has published, because DHCP may change or withdraw its IP address at any time.
 * Until the record of a new IP address has arrived, the MAC address from ARP stands in. */
#include "agent/network/vip/uv_vip_inside.h"

static const struct ipv4 no_ip;

static struct vip_member *find_machine(const struct uv_vip *vip, const struct arp_frame *frame)
{
    struct vip_member *found = NULL;

    for (size_t i = 0; i < vip->member_count; i++) {
        struct vip_member *member = &vip->members[i];

        if (member->known && mac_equal(member->mac, frame->sender_mac) &&
            (found == NULL || ipv4_equal(member->ip, frame->sender_ip)))
            found = member;
    }
    return found;
}

/* Posting may replace vip->members. */
static void report(struct uv_vip *vip, struct vip_member *member, struct ipv4 source)
{
    struct node_event event = {.type = NODE_HOST, .host.address = ipv4_to_addr(member->ip)};

    if (!ipv4_equal(source, no_ip))
        event.host.source = ipv4_to_addr(source);
    member->asked = false;
    vip->post.event(vip->post.context, &event);
}

/* WiFi repeats a lost unicast frame, but no broadcast. */
void uv_vip_ask_host(struct uv_vip *vip, const struct addr *address)
{
    struct ipv4 ip;
    struct vip_member *member = ipv4_from_addr(address, &ip) ? vip_find_member(vip, ip) : NULL;

    if (member == NULL || vip->link.index == 0)
        return;
    vip_look_up(vip);
    member->asked = true;
    vip_ask(vip, ip, member->known ? &member->mac : NULL);
    if (!ipv4_equal(member->moved_to, no_ip)) /* there its kernel answers without an agent */
        vip_ask(vip, member->moved_to, &member->mac);
}

void vip_hosts_answered(struct uv_vip *vip, struct ipv4 ip)
{
    struct vip_member *member = vip_find_member(vip, ip);

    if (member != NULL && member->asked)
        report(vip, member, ip);
}

void vip_hosts_greet(struct uv_vip *vip)
{
    vip_look_up(vip);
    for (size_t i = 0; i < vip->member_count; i++)
        if (vip->members[i].told)
            vip_ask(vip, vip->members[i].ip, &vip->members[i].mac);
}

/* The kernel ignores a request for a former address, and one that comes from its own address. The
 * reply names the present address, or none. */
static void answer_for_kernel(struct uv_vip *vip, const struct arp_frame *request)
{
    struct ipv4 own = vip->own_known ? vip->own_ip : no_ip;
    bool kernel_answers =
        ipv4_equal(request->target_ip, own) && !ipv4_equal(request->sender_ip, own);
    struct arp_frame reply;

    if (kernel_answers || vip_find(vip, request->target_ip) != NULL)
        return;
    arp_notify_reply(&reply, vip->link.mac, own, request->sender_mac, request->sender_ip);
    vip_say(vip, &reply);
}

void vip_hosts_take_frame(struct uv_vip *vip, const struct arp_frame *frame)
{
    struct vip_member *member = find_machine(vip, frame);
    bool is_request = frame->operation == ARP_REQUEST;
    bool is_probe = is_request && ipv4_equal(frame->sender_ip, no_ip);
    bool has_moved, has_our_address;

    if (member == NULL || is_probe || vip_find(vip, frame->sender_ip) != NULL)
        return;
    vip_look_up(vip);
    if (is_request && mac_equal(frame->to, vip->link.mac))
        answer_for_kernel(vip, frame);
    has_moved = !ipv4_equal(frame->sender_ip, member->ip);
    has_our_address = vip->own_known && ipv4_equal(frame->sender_ip, vip->own_ip);
    member->moved_to = has_moved ? frame->sender_ip : no_ip;
    if (has_moved || has_our_address)
        report(vip, member, frame->sender_ip);
}
