#include "agent/network/proxy/os_nat.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>

#include "agent/network/net/os_mnl.h"
#include "agent/network/net/os_sysctl.h"
#include "agent/network/net/os_transit.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"

#define NFT_MS 5000
#define TUPLE_MAX 128                /* bytes of an IPv4 tuple's attributes */
#define FORWARDING_FILE "forwarding" /* names the interface for which it was switched on */
#define CT_TYPE(message) (NFNL_SUBSYS_CTNETLINK << 8 | (message))

/* ---- forwarding ---- */

bool os_nat_forwards(const char *interface)
{
    int value = 0;

    return os_sysctl_get(interface, "forwarding", &value, NULL) == ERR_NONE && value != 0;
}

static int set_forwarding(const char *folder, const char *interface, bool needed, struct err *err)
{
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/" FORWARDING_FILE, folder);

    if (rc != ERR_NONE)
        return rc;
    if (!needed)
        return unlink(path) == 0 ? os_transit_close(interface, err) : ERR_NONE;
    if (os_nat_forwards(interface) && access(path, F_OK) != 0)
        return ERR_NONE;
    rc = os_file_replace(AT_FDCWD, path, interface, strlen(interface), 0600, OS_VOLATILE, err);
    return rc == ERR_NONE ? os_transit_open(interface, err) : rc;
}

/* ---- tracked flows ---- */

struct sweep {
    os_nat_judge *is_stale;
    const void *context;
    struct os_mnl deletions; /* the other socket is busy with the listing */
};

/* Finds an attribute among those that fill @size bytes at @first. */
static const struct nlattr *find_attribute(const void *first, size_t size, uint16_t type)
{
    const char *end = (const char *)first + size;

    for (const struct nlattr *at = first; mnl_attr_ok(at, (int)(end - (const char *)at));
         at = mnl_attr_next(at))
        if (mnl_attr_get_type(at) == type)
            return at;
    return NULL;
}

static const struct nlattr *find_nested(const struct nlattr *parent, uint16_t type)
{
    if (parent == NULL)
        return NULL;
    return find_attribute(mnl_attr_get_payload(parent), mnl_attr_get_payload_len(parent), type);
}

/* Reads the source or the destination of @tuple. False unless it is UDP or TCP over IPv4. */
static bool read_end(const struct nlattr *tuple, bool source, struct addr *end, bool *is_tcp)
{
    const struct nlattr *protocol = find_nested(tuple, CTA_TUPLE_PROTO);
    const struct nlattr *number = find_nested(protocol, CTA_PROTO_NUM);
    const struct nlattr *port =
        find_nested(protocol, source ? CTA_PROTO_SRC_PORT : CTA_PROTO_DST_PORT);
    const struct nlattr *ip =
        find_nested(find_nested(tuple, CTA_TUPLE_IP), source ? CTA_IP_V4_SRC : CTA_IP_V4_DST);

    if (number == NULL || port == NULL || ip == NULL)
        return false;
    *is_tcp = mnl_attr_get_u8(number) == IPPROTO_TCP;
    *end = os_mnl_addr(mnl_attr_get_u32(ip));
    end->port = ntohs(mnl_attr_get_u16(port));
    return *is_tcp || mnl_attr_get_u8(number) == IPPROTO_UDP;
}

static int delete_if_stale(const struct nlmsghdr *message, void *context)
{
    struct sweep *sweep = context;
    const void *first = mnl_nlmsg_get_payload_offset(message, sizeof(struct nfgenmsg));
    size_t size = mnl_nlmsg_get_payload_len(message) - sizeof(struct nfgenmsg);
    const struct nlattr *original = find_attribute(first, size, CTA_TUPLE_ORIG);
    _Alignas(struct nlmsghdr) char bytes[2 * TUPLE_MAX] = {0};
    struct proxy_udp_target flow = {0};
    struct nlmsghdr *request;

    if (!read_end(original, false, &flow.at, &flow.is_tcp) ||
        !read_end(find_attribute(first, size, CTA_TUPLE_REPLY), true, &flow.to, &flow.is_tcp) ||
        !sweep->is_stale(sweep->context, &flow) || mnl_attr_get_payload_len(original) > TUPLE_MAX)
        return MNL_CB_OK;
    request = os_mnl_put_netfilter(bytes, CT_TYPE(IPCTNL_MSG_CT_DELETE), NLM_F_ACK, AF_INET, 0);
    mnl_attr_put(request, CTA_TUPLE_ORIG | NLA_F_NESTED, mnl_attr_get_payload_len(original),
                 mnl_attr_get_payload(original));
    (void)os_mnl_request(&sweep->deletions, request); /* it may have expired meanwhile */
    return MNL_CB_OK;
}

int os_nat_delete_flows(os_nat_judge *is_stale, const void *context, struct err *err)
{
    _Alignas(struct nlmsghdr) char bytes[64] = {0};
    struct nlmsghdr *request =
        os_mnl_put_netfilter(bytes, CT_TYPE(IPCTNL_MSG_CT_GET), NLM_F_DUMP, AF_INET, 0);
    struct sweep sweep = {is_stale, .context = context};
    struct os_mnl listing = {0};
    int rc = os_mnl_open(&listing, NETLINK_NETFILTER, err);

    if (rc == ERR_NONE)
        rc = os_mnl_open(&sweep.deletions, NETLINK_NETFILTER, err);
    if (rc == ERR_NONE) {
        int errnum = os_mnl_query(&listing, request, delete_if_stale, &sweep);
        if (errnum != 0)
            rc = err_errno(err, ERR_IO, errnum, "list the tracked connections");
    }
    os_mnl_close(&sweep.deletions);
    os_mnl_close(&listing);
    return rc;
}

/* ---- applying ---- */

struct change {
    const struct proxy_udp *before, *now;
};

/* A client that keeps its source port, as WireGuard does, would never leave its flow. */
static bool is_outdated(const void *context, const struct proxy_udp_target *flow)
{
    const struct change *change = context;

    return proxy_udp_is_stale(change->before, change->now, flow);
}

static bool same_targets(const struct proxy_udp *a, const struct proxy_udp *b)
{
    for (size_t i = 0; i < a->target_count && a->target_count == b->target_count; i++)
        if (!addr_equal(&a->targets[i].at, &b->targets[i].at) ||
            !addr_equal(&a->targets[i].to, &b->targets[i].to))
            return false;
    return a->target_count == b->target_count;
}

static int remember(const struct proxy_udp *udp, struct proxy_udp *applied, struct err *err)
{
    proxy_udp_free(applied);
    applied->targets = calloc(udp->target_count + 1, sizeof *applied->targets);
    if (applied->targets == NULL ||
        !text_append(&applied->rules, udp->rules.data, udp->rules.size)) {
        proxy_udp_free(applied);
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }
    for (; applied->target_count < udp->target_count; applied->target_count++)
        applied->targets[applied->target_count] = udp->targets[applied->target_count];
    return ERR_NONE;
}

int os_nat_apply(const char *folder, const char *interface, const struct proxy_udp *udp,
                 struct proxy_udp *applied, struct err *err)
{
    static const char *const argv[] = {"nft", "-f", "-", NULL};
    bool needed = udp->rule_count + udp->published_rule_count > 0;
    int rc = ERR_NONE;

    if (udp->rules.size == 0)
        return ERR_NONE;
    if (applied->rules.data != NULL && same_targets(udp, applied) &&
        strcmp(udp->rules.data, applied->rules.data) == 0) /* the node may have become a router */
        return needed ? set_forwarding(folder, interface, true, err) : ERR_NONE;
    text_free(&applied->rules);
    if (!needed) /* forwarding is never on without the rules that restrict it */
        rc = set_forwarding(folder, interface, false, err);
    if (rc == ERR_NONE)
        rc = child_call(argv, udp->rules.data, NFT_MS, err);
    if (rc == ERR_NONE && needed)
        rc = set_forwarding(folder, interface, true, err);
    /* Listing the flows takes tens of milliseconds, and none is stale without a target. */
    if (rc == ERR_NONE && udp->target_count + applied->target_count > 0)
        rc = os_nat_delete_flows(is_outdated, &(struct change){applied, udp}, err);
    if (rc == ERR_NONE)
        rc = remember(udp, applied, err);
    return rc == ERR_NONE ? rc : err_wrap(err, "serve the UDP ports");
}
