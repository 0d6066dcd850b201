#include "agent/network/container/os_namespace.h"

#include <arpa/inet.h>
#include <errno.h>
#include <inttypes.h>
#include <net/if.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/desired/reference.h"
#include "agent/network/container/network.h"
#include "agent/network/net/os_guard.h"
#include "agent/network/net/os_sysctl.h"
#include "agent/sys/namespaces/id_block.h"
#include "agent/sys/namespaces/os_user_namespace.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"

#define PROGRAM_MS 30000
#define SYSCTL_LINE_MAX 128
#define OWN_NAMESPACE "/proc/self/ns/net"
#define INSIDE CONTAINER_INTERFACE
#define GATEWAY_MAC "02:63:6f:76:65:79"
#define TABLE "ip covey"
#define DNS_PORT 53
#define STABLE_ADDRESS_FIRST UINT32_C(0x7f800000) /* STABLE_ADDRESS_NETWORK, as numbers */
#define STABLE_ADDRESS_MASK UINT32_C(0xff800000)

struct building {
    const struct namespace_order *order;
    int *parts;
    int outside; /* the Pi's namespace */
    char link[CONTAINER_LINK_MAX], address[ADDR_TEXT], gateway[ADDR_TEXT], link_source[ADDR_TEXT];
};

/* Runs @argv with @script, and frees that. */
static int run_script(const char *const *argv, struct text *script, struct err *err)
{
    int rc = script->failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                            : child_call(argv, script->data, PROGRAM_MS, err);

    text_free(script);
    return rc;
}

static int run_ip(struct text *script, struct err *err)
{
    return run_script((const char *const[]){"ip", "-batch", "-", NULL}, script, err);
}

static int run_nft(struct text *script, struct err *err)
{
    return run_script((const char *const[]){"nft", "-f", "-", NULL}, script, err);
}

static int enter(int namespace, struct err *err)
{
    return setns(namespace, CLONE_NEWNET) == 0
               ? ERR_NONE
               : err_errno(err, ERR_IO, errno, "enter a network namespace");
}

/* The rules pass no IPv6, so a program must not believe that it has any. A kernel may lack it. */
static void switch_ipv6_off(const char *interface)
{
    char path[PATH_MAX];

    if (os_path_format(path, NULL, "/proc/sys/net/ipv6/conf/%s/disable_ipv6", interface) ==
        ERR_NONE)
        (void)os_file_set(AT_FDCWD, path, "1");
}

/* ---- the Pi's end ---- */

/* The kernel removes the pair of an ended network only some time later. */
static void remove_old_pair(const struct building *b)
{
    const char *const argv[] = {"ip", "link", "delete", b->link, NULL};
    struct err ignored;

    if (if_nametoindex(b->link) != 0)
        (void)child_call(argv, "", PROGRAM_MS, &ignored);
}

static int find_interface(const char *name, uint32_t *index, struct err *err)
{
    *index = if_nametoindex(name);
    return *index != 0 ? ERR_NONE : err_errno(err, ERR_NOTFOUND, errno, "find %s", name);
}

/* Without the policy's rules, no packet has its mark. */
static int guard_pair(const struct building *b, uint32_t link, struct err *err)
{
    const struct os_guard_match unjudged = {OS_GUARD_MARK, 0, .mask = CONTAINER_JUDGED_MARK};
    const struct os_guard_rule rules[] = {
        {NF_INET_PRE_ROUTING, NF_DROP, {{OS_GUARD_INPUT, .value = link}, unjudged}},
        {NF_INET_POST_ROUTING, NF_DROP, {{OS_GUARD_OUTPUT, .value = link}, unjudged}}};
    char name[sizeof "covey_guard_4294967295"];

    snprintf(name, sizeof name, "covey_guard_%" PRIu32, link);
    return os_guard_open(name, NFPROTO_INET, rules, sizeof rules / sizeof rules[0],
                         &b->parts[NAMESPACE_GUARD], err);
}

/* Nothing passes while the other end is down. Avahi ignores an interface without multicast, and
 * udev would replace a random MAC address, perhaps after the container has learnt it.
 *
 * A VPN client leaves only the neighbours of eth0 out of its tunnel, so a managed network has its
 * whole subnet there. Without ARP, a frame goes to its sender's own MAC address, which is then that
 * of both ends. */
static int make_pair(const struct building *b, struct err *err)
{
    bool is_managed = b->order->is_managed;
    struct text script = {0};
    uint32_t link = 0;
    int rc;

    remove_old_pair(b);
    text_put(&script,
             "link add %s group %" PRIu32 " address " GATEWAY_MAC
             " multicast off %s up type veth peer name " INSIDE " %s netns /proc/%ld/fd/%d\n",
             b->link, container_find_user(b->order->address), is_managed ? "arp off" : "",
             is_managed ? "arp off address " GATEWAY_MAC : "", (long)getpid(),
             b->parts[NAMESPACE_ITSELF]);
    text_put(&script, "address add %s/32 dev %s\n", b->gateway, b->link);
    text_put(&script, "route replace %s/32 dev %s\n", b->address, b->link);
    text_put(&script, "route replace %s/32 via %s dev %s table local\n", b->link_source, b->address,
             b->link);
    rc = run_ip(&script, err);
    switch_ipv6_off(b->link);
    if (rc == ERR_NONE)
        rc = find_interface(b->link, &link, err);
    if (rc == ERR_NONE)
        rc = guard_pair(b, link, err);
    if (rc == ERR_NONE)
        rc = os_sysctl_set(b->link, "forwarding", 1, err);
    if (rc == ERR_NONE) /* as in os_transit_open */
        rc = os_sysctl_set(b->link, "src_valid_mark", 1, err);
    if (rc == ERR_NONE) /* stable addresses and probes have loopback addresses */
        rc = os_sysctl_set(b->link, "route_localnet", 1, err);
    return rc;
}

/* ---- the container's end ---- */

/* As under Docker, each user may bind any port, and ping. */
static int allow_all_users(const struct building *b, struct err *err)
{
    uint32_t first = container_find_user(b->order->address);
    char groups[32];

    snprintf(groups, sizeof groups, "%" PRIu32 " %" PRIu32, first, first + ID_BLOCK_SIZE - 1);
    if (!os_file_set(AT_FDCWD, "/proc/sys/net/ipv4/ip_unprivileged_port_start", "0") ||
        !os_file_set(AT_FDCWD, "/proc/sys/net/ipv4/ping_group_range", groups))
        return err_errno(err, ERR_IO, errno, "write to /proc/sys/net/ipv4");
    return ERR_NONE;
}

static int set_sysctls(const char *lines, struct err *err)
{
    char line[SYSCTL_LINE_MAX], path[PATH_MAX];
    int rc = ERR_NONE;

    while (rc == ERR_NONE && text_next_line(&lines, line, sizeof line)) {
        char *value = line;
        const char *name = strsep(&value, "=");

        rc = os_path_format(path, err, "/proc/sys/%s", name);
        for (char *dot = path; rc == ERR_NONE && (dot = strchr(dot, '.')) != NULL;)
            *dot = '/';
        if (rc == ERR_NONE && (value == NULL || !os_file_set(AT_FDCWD, path, value)))
            rc = err_errno(err, ERR_IO, errno, "set %s", name);
    }
    return rc;
}

/* All packets go through the Pi, also those for the containers beside it. */
static int add_routes(const struct building *b, struct err *err)
{
    struct text script = {0};
    int rc = os_sysctl_set(INSIDE, "route_localnet", 1, err);

    if (rc == ERR_NONE && b->order->is_managed) /* VPN servers expect it, as Docker has it */
        rc = os_sysctl_set("all", "forwarding", 1, err);
    if (rc != ERR_NONE)
        return rc;
    switch_ipv6_off(INSIDE);
    text_put(&script, "link set lo up\nlink set " INSIDE " up\n");
    text_put(&script, "address add %s/24 dev " INSIDE " %s\n", b->address,
             b->order->is_managed ? "" : "noprefixroute");
    text_put(&script, "route add %s/32 dev " INSIDE "\n", b->gateway);
    text_put(&script, "route add default via %s\n", b->gateway);
    text_put(&script, "route add " STABLE_ADDRESS_NETWORK " via %s src %s table local\n",
             b->gateway, b->link_source);
    return run_ip(&script, err);
}

/* A confined container may use eth0 only for answers, its app's containers and its links. What a
 * tunnel has wrapped lacks the mark. Its questions go to a name server that is confined too. */
static int guard_tunnel(const struct building *b, uint32_t inside, struct err *err)
{
    const uint32_t address = b->order->address;
    const struct os_guard_rule rules[] = {
        {NF_INET_POST_ROUTING, NF_ACCEPT, {{OS_GUARD_OUTPUT, inside, .differs = true}}},
        {NF_INET_POST_ROUTING, NF_ACCEPT, {{OS_GUARD_IS_REPLY, .value = true}}},
        {NF_INET_POST_ROUTING,
         NF_ACCEPT,
         {{OS_GUARD_DESTINATION, address & CONTAINER_SUBNET_MASK, .mask = CONTAINER_SUBNET_MASK},
          {OS_GUARD_DESTINATION, container_find_gateway(address), .differs = true}}},
        {NF_INET_POST_ROUTING,
         NF_ACCEPT,
         {{OS_GUARD_DESTINATION, STABLE_ADDRESS_FIRST, .mask = STABLE_ADDRESS_MASK}}},
        {NF_INET_POST_ROUTING, NF_DROP, {{OS_GUARD_MARK, .value = CONTAINER_CONFINED_MARK}}},
        {NF_INET_POST_ROUTING,
         NF_DROP,
         {{OS_GUARD_MARK, .value = 0},
          {OS_GUARD_GROUP, .value = NAMESPACE_CONFINED_GROUP},
          {OS_GUARD_PORT, .value = DNS_PORT}}}};

    return os_guard_open("covey_tunnel", NFPROTO_IPV4, rules, sizeof rules / sizeof rules[0],
                         &b->parts[NAMESPACE_TUNNEL_GUARD], err);
}

/* The container may want port 53 for itself. So each socket gets any port, and a rule leads there.
 */
static int open_dns_sockets(int fds[2], struct err *err)
{
    const struct sockaddr_in at = {.sin_family = AF_INET,
                                   .sin_addr = {inet_addr(CONTAINER_NAME_SERVER)}};

    for (int is_tcp = 0; is_tcp <= 1; is_tcp++) {
        int type = is_tcp ? SOCK_STREAM : SOCK_DGRAM;
        int fd = fds[is_tcp] = socket(AF_INET, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

        if (fd < 0 || bind(fd, (const struct sockaddr *)&at, sizeof at) != 0 ||
            (is_tcp && listen(fd, SOMAXCONN) != 0))
            return err_errno(err, ERR_IO, errno, "open a socket for the name server");
    }
    return ERR_NONE;
}

static int confine(const struct building *b, struct err *err)
{
    uint32_t inside;
    int rc = find_interface(INSIDE, &inside, err);

    if (rc == ERR_NONE)
        rc = guard_tunnel(b, inside, err);
    return rc == ERR_NONE ? open_dns_sockets(&b->parts[NAMESPACE_CONFINED_DNS_UDP], err) : rc;
}

static int put_dns_rules(const int fds[2], bool is_confined, struct text *rules, struct err *err)
{
    for (int is_tcp = 0; is_tcp <= 1; is_tcp++) {
        struct sockaddr_in at = {0};
        socklen_t size = sizeof at;

        if (getsockname(fds[is_tcp], (struct sockaddr *)&at, &size) != 0)
            return err_errno(err, ERR_IO, errno, "find the port of the name server");
        text_put(rules, "add rule " TABLE " out ip daddr " CONTAINER_NAME_SERVER);
        if (is_confined)
            text_put(rules, " meta mark %#" PRIx32, CONTAINER_CONFINED_MARK);
        text_put(rules, " %s dport %d dnat to " CONTAINER_NAME_SERVER ":%u\n",
                 is_tcp ? "tcp" : "udp", DNS_PORT, (unsigned)ntohs(at.sin_port));
    }
    return ERR_NONE;
}

static void put_links(const struct namespace_order *order, struct text *rules)
{
    const char *rest = order->links;
    char line[sizeof "tcp 65535"], other[ADDR_TEXT];

    if (order->replaces_links)
        text_put(rules, "flush set " TABLE " links\nflush chain " TABLE " localhost\n");
    if (order->localhost_is != 0)
        text_put(rules, "add rule " TABLE " localhost meta l4proto tcp dnat to %s\n",
                 container_format_address(order->localhost_is, other));
    while (text_next_line(&rest, line, sizeof line))
        text_put(rules, "add element " TABLE " links { %.3s . %s }\n", line,
                 line + strcspn(line, " "));
}

/* The table may exist, or a container with NET_ADMIN may have removed it. */
static int write_rules(const struct namespace_order *order, const int *parts, struct err *err)
{
    char gateway[ADDR_TEXT];
    struct text rules = {0};
    int rc = ERR_NONE;

    text_put(&rules,
             "add table " TABLE "\n"
             "add set " TABLE " links { type inet_proto . inet_service; }\n"
             "add chain " TABLE " out { type nat hook output priority -110; }\n"
             "add chain " TABLE " leave { type nat hook postrouting priority 90; }\n"
             "add chain " TABLE " localhost\n"
             "flush chain " TABLE " out\n"
             "flush chain " TABLE " leave\n"
             "add rule " TABLE " leave ct status dnat oifname " INSIDE " masquerade\n"
             "add rule " TABLE " out ip daddr 127.0.0.1 meta l4proto . th dport @links dnat to %s\n"
             "add rule " TABLE " out ip daddr 127.0.0.1 goto localhost\n",
             container_format_address(container_find_gateway(order->address), gateway));
    put_links(order, &rules);
    if (order->is_managed)
        rc = put_dns_rules(&parts[NAMESPACE_CONFINED_DNS_UDP], true, &rules, err);
    if (rc == ERR_NONE)
        rc = put_dns_rules(&parts[NAMESPACE_DNS_UDP], false, &rules, err);
    if (rc == ERR_NONE)
        rc = run_nft(&rules, err);
    text_free(&rules);
    return rc;
}

/* ---- both ---- */

/* A network belongs to the user namespace of the process that makes it, which cannot leave that
 * again. So a child does it. Returns -1 with errno. */
static int make_managed_namespace(const struct namespace_order *order)
{
    uint32_t uid = container_find_user(order->address);
    int users = os_user_namespace_open(
        (struct id_mapping){0, uid, uid, ID_BLOCK_SIZE, order->groups, order->group_count, NULL});
    pid_t child = users >= 0 ? fork() : -1;
    char path[sizeof "/proc/2147483647/ns/net"];
    int status = 0, fd;

    if (child == 0) {
        if (setns(users, CLONE_NEWUSER) == 0 && unshare(CLONE_NEWNET) == 0 &&
            prctl(PR_SET_PDEATHSIG, SIGKILL) == 0)
            (void)raise(SIGSTOP);
        _exit(errno);
    }
    if (users >= 0)
        close(users);
    if (child < 0 || waitpid(child, &status, WUNTRACED) != child)
        return -1;
    if (!WIFSTOPPED(status)) {
        errno = WIFEXITED(status) ? WEXITSTATUS(status) : EINTR;
        return -1;
    }
    snprintf(path, sizeof path, "/proc/%d/ns/net", (int)child);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    (void)kill(child, SIGKILL);
    (void)waitpid(child, NULL, 0);
    return fd;
}

static int make_namespace(const struct namespace_order *order)
{
    if (order->is_managed)
        return make_managed_namespace(order);
    return unshare(CLONE_NEWNET) == 0 ? open(OWN_NAMESPACE, O_RDONLY | O_CLOEXEC) : -1;
}

static int build(const struct building *b, struct err *err)
{
    int rc = enter(b->outside, err);

    if (rc == ERR_NONE)
        rc = make_pair(b, err);
    if (rc == ERR_NONE)
        rc = enter(b->parts[NAMESPACE_ITSELF], err);
    if (rc == ERR_NONE)
        rc = allow_all_users(b, err);
    if (rc == ERR_NONE)
        rc = add_routes(b, err);
    if (rc == ERR_NONE)
        rc = open_dns_sockets(&b->parts[NAMESPACE_DNS_UDP], err);
    if (rc == ERR_NONE && b->order->is_managed)
        rc = confine(b, err);
    if (rc == ERR_NONE)
        rc = write_rules(b->order, b->parts, err);
    if (rc == ERR_NONE)
        rc = set_sysctls(b->order->sysctls, err);
    return rc == ERR_NONE ? enter(b->outside, err) : rc;
}

int os_namespace_create(const struct namespace_order *order, int parts[NAMESPACE_PARTS],
                        struct err *err)
{
    struct building b = {order, parts, .outside = open(OWN_NAMESPACE, O_RDONLY | O_CLOEXEC)};
    int rc;

    if (b.outside < 0)
        return err_errno(err, ERR_IO, errno, "open " OWN_NAMESPACE);
    container_name_link(order->address, b.link);
    container_format_address(order->address, b.address);
    container_format_address(container_find_gateway(order->address), b.gateway);
    container_format_address(container_find_link_source(order->address), b.link_source);
    parts[NAMESPACE_ITSELF] = make_namespace(order);
    if (parts[NAMESPACE_ITSELF] < 0)
        rc = err_errno(err, ERR_IO, errno, "create a network namespace");
    else
        rc = build(&b, err);
    close(b.outside);
    return rc;
}

int os_namespace_update(const struct namespace_order *order, const int parts[NAMESPACE_PARTS],
                        struct err *err)
{
    int outside = open(OWN_NAMESPACE, O_RDONLY | O_CLOEXEC), rc;

    if (outside < 0)
        return err_errno(err, ERR_IO, errno, "open " OWN_NAMESPACE);
    rc = enter(parts[NAMESPACE_ITSELF], err);
    if (rc == ERR_NONE)
        rc = write_rules(order, parts, err);
    if (rc == ERR_NONE)
        rc = set_sysctls(order->sysctls, err);
    if (rc == ERR_NONE)
        rc = enter(outside, err);
    close(outside);
    return rc;
}
