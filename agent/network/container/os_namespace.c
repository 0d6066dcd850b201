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
        rc = os_guard_open(if_nametoindex(b->link), CONTAINER_JUDGED_MARK,
                           &b->parts[NAMESPACE_GUARD], err);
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

/* The container may want port 53 for itself. So the socket gets any port, and a rule in @chain
 * leads there. */
static int open_dns_socket(int type, const char *chain, int *fd, struct text *rules,
                           struct err *err)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr = {inet_addr(CONTAINER_NAME_SERVER)}};
    socklen_t size = sizeof at;

    *fd = socket(AF_INET, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (*fd < 0 || bind(*fd, (struct sockaddr *)&at, size) != 0 ||
        (type == SOCK_STREAM && listen(*fd, SOMAXCONN) != 0) ||
        getsockname(*fd, (struct sockaddr *)&at, &size) != 0)
        return err_errno(err, ERR_IO, errno, "open a socket for the name server");
    text_put(rules,
             "add rule " TABLE " %s ip daddr " CONTAINER_NAME_SERVER
             " %s dport 53 dnat to " CONTAINER_NAME_SERVER ":%u\n",
             chain, type == SOCK_STREAM ? "tcp" : "udp", (unsigned)ntohs(at.sin_port));
    return ERR_NONE;
}

static int open_dns_sockets(const char *chain, int fds[2], struct text *rules, struct err *err)
{
    int rc = open_dns_socket(SOCK_DGRAM, chain, &fds[0], rules, err);

    return rc == ERR_NONE ? open_dns_socket(SOCK_STREAM, chain, &fds[1], rules, err) : rc;
}

/* A confined container may use eth0 only for answers, its app's containers and its links. What a
 * tunnel has wrapped lacks the mark. Its questions go to a name server that is confined too. */
static int confine(const struct building *b, struct text *rules, struct err *err)
{
    text_put(rules,
             "add chain " TABLE " confined_names\n"
             "add chain " TABLE " confined\n"
             "add chain " TABLE " tunnel { type filter hook postrouting priority 0; }\n"
             "add rule " TABLE " out meta mark %#" PRIx32 " jump confined_names\n"
             "add rule " TABLE " tunnel oifname != " INSIDE " accept\n"
             "add rule " TABLE " tunnel meta mark %#" PRIx32 " goto confined\n"
             "add rule " TABLE " tunnel meta mark 0 meta skgid %d th dport 53 goto confined\n"
             "add rule " TABLE " confined ct direction reply accept\n"
             "add rule " TABLE " confined ip daddr %s drop\n"
             "add rule " TABLE " confined ip daddr != { %s/24, " STABLE_ADDRESS_NETWORK " } drop\n",
             CONTAINER_CONFINED_MARK, CONTAINER_CONFINED_MARK, NAMESPACE_CONFINED_GROUP, b->gateway,
             b->address);
    return open_dns_sockets("confined_names", &b->parts[NAMESPACE_CONFINED_DNS_UDP], rules, err);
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

static int add_rules(const struct building *b, struct err *err)
{
    struct text rules = {0};
    int rc;

    text_put(&rules,
             "add table " TABLE "\n"
             "add set " TABLE " links { type inet_proto . inet_service; }\n"
             "add chain " TABLE " out { type nat hook output priority -110; }\n"
             "add chain " TABLE " leave { type nat hook postrouting priority 90; }\n"
             "add chain " TABLE " localhost\n"
             "add rule " TABLE " leave ct status dnat oifname " INSIDE " masquerade\n"
             "add rule " TABLE " out ip daddr 127.0.0.1 meta l4proto . th dport @links dnat to %s\n"
             "add rule " TABLE " out ip daddr 127.0.0.1 goto localhost\n",
             b->gateway);
    put_links(b->order, &rules);
    rc = b->order->is_managed ? confine(b, &rules, err) : ERR_NONE;
    if (rc == ERR_NONE)
        rc = open_dns_sockets("out", &b->parts[NAMESPACE_DNS_UDP], &rules, err);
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
        rc = add_rules(b, err);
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

int os_namespace_update(const struct namespace_order *order, int namespace, struct err *err)
{
    int outside = open(OWN_NAMESPACE, O_RDONLY | O_CLOEXEC), rc;
    struct text rules = {0};

    if (outside < 0)
        return err_errno(err, ERR_IO, errno, "open " OWN_NAMESPACE);
    rc = enter(namespace, err);
    put_links(order, &rules);
    if (rc == ERR_NONE && (rules.size > 0 || rules.failed))
        rc = run_nft(&rules, err);
    if (rc == ERR_NONE)
        rc = set_sysctls(order->sysctls, err);
    if (rc == ERR_NONE)
        rc = enter(outside, err);
    text_free(&rules);
    close(outside);
    return rc;
}
