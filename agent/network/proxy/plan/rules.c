#include "agent/network/proxy/plan/rules.h"

#include <string.h>

#include "agent/network/proxy/plan/config.h"
#include "agent/network/proxy/plan/published.h"

#define TABLE "inet " PROXY_TABLE
#define LEAVING "inet " PROXY_LEAVING_TABLE
#define BRIDGE "ip covey_door_bridge" /* the family inet has no "dup" */
#define LOCK "inet " PROXY_LOCK_TABLE

/* Replies and local programs' requests also bypass tracking, or kube-proxy would redirect them. */
static const char chains[] =
    "add chain " TABLE " out { type filter hook output priority -300; }\n"
    "add rule " TABLE " out ip saddr . tcp sport @gates notrack accept\n"
    "add rule " TABLE " out ip daddr . tcp dport @gates fib daddr type local notrack\n"
    "add chain " TABLE " steer { type filter hook prerouting priority -300; }\n";

/* Runs after the "steer" chain. It rejects instead of dropping, so that clients fail at once. */
const char proxy_rules_lock[] =
    "add table " LOCK "\n"
    "add set " LOCK " ports { type inet_service; }\n"
    "add set " LOCK " udp_ports { type inet_service; }\n"
    "add set " LOCK " machines { type ipv4_addr; }\n"
    "add chain " LOCK " in { type filter hook prerouting priority -149; }\n"
    "add chain " LOCK " check\n"
    "flush table " LOCK "\n"
    "add rule " LOCK " in tcp dport @ports goto check\n"
    "add rule " LOCK " in udp dport @udp_ports goto check\n"
    "add rule " LOCK " check iifname lo accept\n"
    "add rule " LOCK " check iifname " CONTAINER_LINKS " accept\n" /* the policy judges those */
    "add rule " LOCK " check meta mark and " PROXY_MARK " != 0 accept\n"
    "add rule " LOCK " check ip saddr @machines accept\n"
    "add rule " LOCK " check fib daddr type local meta l4proto tcp reject with tcp reset\n"
    "add rule " LOCK " check fib daddr type local reject\n"
    "add rule " LOCK " check fib daddr type { broadcast, multicast } drop\n";

/* Runs right after the "steer" chain. Later packets find the connection by their addresses. */
const char proxy_rules_bridge[] =
    "add table " BRIDGE "\n"
    "add chain " BRIDGE " in { type filter hook prerouting priority -299; }\n"
    "flush chain " BRIDGE " in\n"
    "add rule " BRIDGE " in iifname cni0 meta mark and " PROXY_MARK " != 0 "
    "tcp flags & (syn|ack) == syn dup to 127.0.0.1 device lo drop\n";

/* This script works whether or not the table already exists. */
static const char leaving[] =
    "add table " LEAVING "\n"
    "add set " LEAVING " vips { type ipv4_addr; flags timeout; }\n"
    "add chain " LEAVING " shut { type filter hook prerouting priority -151; }\n"
    "flush chain " LEAVING " shut\n"
    "add rule " LEAVING " shut ip daddr @vips tcp flags & (syn|ack) == syn drop\n";

/* Indexed by enum frontend. */
static const struct {
    const char *name;
    int port;
} frontends[] = {{"to_names", PROXY_PORT_NAMES},
                 {"to_tls", PROXY_PORT_TLS},
                 {"to_http", PROXY_PORT_HTTP},
                 {"to_tcp", PROXY_PORT_TCP},
                 {"to_detect", PROXY_PORT_DETECT},
                 {"to_internet_tls", PROXY_PORT_INTERNET_TLS},
                 {"to_tunnel_tls", PROXY_PORT_TUNNEL_TLS}};

enum frontend { TO_NAMES, TO_TLS, TO_HTTP, TO_TCP, TO_DETECT, TO_INTERNET_TLS, TO_TUNNEL_TLS };

/* Every incoming packet passes "steer", so that chain does a single lookup. If no socket is
 * listening, "tproxy" lets the packet continue. */
static const char frontend_rule[] =
    "add rule " TABLE " %s %smeta l4proto tcp fib daddr type local notrack tproxy ip to %s:%d "
    "meta mark set meta mark or " PROXY_MARK " accept\n";

static void put_listener(struct text *sets, struct text *map, const struct addr *at,
                         enum frontend frontend)
{
    char ip[ADDR_TEXT];

    addr_format_ip(at, ip);
    text_put(sets, "%s%s . %u", sets->size > 0 ? ", " : "", ip, (unsigned)at->port);
    text_put(map, "%s%s . %u : goto %s", map->size > 0 ? ", " : "", ip, (unsigned)at->port,
             frontends[frontend].name);
}

/* Returns whether host names are served on @port. */
static bool is_for_names(const struct proxy_plan *plan, uint16_t port)
{
    return (proxy_plan_has_names(plan) || plan->ingress) &&
           (port == DESIRED_HTTP_PORT || port == DESIRED_NODE_PORT ||
            (port == DESIRED_HTTPS_PORT && proxy_policies_have_certificate(plan)));
}

/* Host names override the ports that workloads declare, but not those that a VirtualIP lists. */
static void put_name_listeners(struct text *sets, struct text *map, const struct proxy_plan *plan)
{
    static const uint16_t ports[] = {DESIRED_HTTP_PORT, DESIRED_NODE_PORT, DESIRED_HTTPS_PORT};

    for (size_t i = 0; i < plan->vip_count; i++)
        for (size_t k = 0; k < sizeof ports / sizeof ports[0]; k++) {
            struct addr at = plan->vips[i].address;
            at.port = ports[k];
            if (is_for_names(plan, ports[k]) &&
                desired_vip_port(plan->vips[i].document, ports[k], false) == NULL)
                put_listener(sets, map, &at, ports[k] == DESIRED_HTTPS_PORT ? TO_TLS : TO_NAMES);
        }
}

/* Each packet of a stranger is checked, because with SYN cookies a later one finds the listener. */
static void put_frontends(const struct proxy_plan *plan, struct text *script)
{
    static const char rule[] = "add rule " TABLE " to_tls ip saddr ";
    char router[ADDR_TEXT];

    for (size_t i = 0; i < sizeof frontends / sizeof frontends[0]; i++)
        text_put(script, "add chain " TABLE " %s\n", frontends[i].name);
    text_put(script, "%s!= { ", rule);
    home_put_networks(plan->home.networks, plan->home.count, ", ", script);
    text_put(script, " } goto to_internet_tls\n");
    addr_format_ip(&plan->home.router, router);
    if (plan->home.router.family != 0)
        text_put(script, "%s%s goto to_internet_tls\n", rule, router);
    for (size_t i = 0; i < sizeof frontends / sizeof frontends[0]; i++) {
        const char *name = frontends[i].name;

        if (plan->has_images)
            text_put(script, frontend_rule, name, "iifname " CONTAINER_LINKS " ",
                     PROXY_CONTAINERS_ADDRESS, frontends[i].port);
        text_put(script, frontend_rule, name,
                 plan->has_images ? "iifname != " CONTAINER_LINKS " " : "", "127.0.0.1",
                 frontends[i].port);
    }
}

void proxy_rules_drain(const struct addr *vips, size_t count, struct text *script)
{
    char ip[ADDR_TEXT];

    text_put(script, "%s", leaving);
    for (size_t i = 0; i < count; i++) {
        addr_format_ip(&vips[i], ip);
        text_put(script, "add element " LEAVING " vips { %s timeout 1s }\n", ip);
    }
}

unsigned proxy_rules_count(const char *script)
{
    unsigned count = 0;

    while ((script = strstr(script, "\nadd rule ")) != NULL) {
        script++;
        count++;
    }
    return count;
}

void proxy_rules(const struct proxy_plan *plan, struct text *script)
{
    struct text sets = {0};
    struct text map = {0};

    text_put(script, "add table " TABLE "\ndelete table " TABLE "\n");
    if (!proxy_plan_serves(plan))
        return;
    put_name_listeners(&sets, &map, plan);
    for (size_t i = 0; i < plan->listener_count; i++) {
        const struct proxy_listener *listener = &plan->listeners[i];
        const struct proxy_service *service = &plan->services[listener->service];
        enum frontend frontend = service->http ? TO_HTTP : TO_TCP;
        if (service->udp || listener->stable)
            continue;
        if (listener->written || !is_for_names(plan, listener->at.port))
            put_listener(&sets, &map, &listener->at, listener->detect ? TO_DETECT : frontend);
    }
    if (sets.size == 0 && !sets.failed) { /* there are only UDP ports and stable addresses */
        text_free(&map);
        return;
    }
    text_put(&map, ", 127.0.0.1 . %d : goto %s", PROXY_PORT_TLS, frontends[TO_TUNNEL_TLS].name);
    text_put(script, "add table " TABLE "\n");
    text_put(script,
             "add set " TABLE " gates { type ipv4_addr . inet_service; elements = { %s } }\n",
             sets.data);
    put_frontends(plan, script);
    text_put(script, "%s", chains);
    text_put(script,
             "add map " TABLE
             " ways { type ipv4_addr . inet_service : verdict; elements = { %s } }\n",
             map.data);
    if (plan->has_images)
        text_put(script,
                 "add rule " TABLE " steer meta mark and " PROXY_DIRECT_MARK " != 0 accept\n");
    text_put(script, "add rule " TABLE " steer ip daddr . tcp dport vmap @ways\n");
    script->failed = script->failed || sets.failed || map.failed;
    text_free(&sets);
    text_free(&map);
}
