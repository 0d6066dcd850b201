#include "agent/network/policy/rules.h"

#include <inttypes.h>
#include <stdio.h>

#include "agent/desired/bypass.h"
#include "agent/desired/reference.h"
#include "agent/desired/yaml/formats.h"
#include "agent/network/policy/sets.h"
#include "agent/network/proxy/plan/rules.h"
#include "agent/supervisor/image/interface.h"
#include "agent/sys/namespaces/id_block.h"

#define TABLE "inet " POLICY_TABLE
#define RULE "add rule " TABLE " "
#define PORT "meta l4proto . th dport"
#define HAS_PORT "meta l4proto { tcp, udp }"
/* Private, link-local and multicast addresses, and the shared ones that VPNs use. */
#define PRIVATE_4                                                                                  \
    "10.0.0.0/8, 100.64.0.0/10, 169.254.0.0/16, 172.16.0.0/12, 192.168.0.0/16, 224.0.0.0/3"
#define PRIVATE_6 "fc00::/7, fe80::/10, ff00::/8"
#define CLOSED_MARK "0x00800000" /* of a packet to an image's localhost, for a closed port */
#define OTHER_APP_MARK "1"       /* of a connection; that of an app with a password is its user */
#define USER "meta skuid"
/* An image is in the sets with the first id of its block. */
#define BLOCK "meta skuid & " ID_BLOCK_MASK

const char *const policy_reason_names[POLICY_REASONS] = {"port", "home", "internet"};

/* Some rules can affect traffic that is no workload's, so they exist only where they are needed. */
struct features {
    bool closes_tcp, closes_udp;
    bool closes_ipv6; /* else the lock of protected ports does, which admits only IPv4 */
    bool serves_udp;
    bool limits_egress;
    bool has_images;
};

static struct features find_features(const struct desired *desired)
{
    struct features found = {.closes_tcp = policy_isolates(desired),
                             .closes_ipv6 = policy_isolates(desired)};

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        enum policy_closure closure = policy_closure(desired, w);

        found.limits_egress |= policy_limits_egress(w);
        found.has_images |= w->image != NULL;
        found.closes_ipv6 |= closure == POLICY_CLOSED_BY_INGRESS;
        for (size_t k = 0; k < w->port_count; k++) {
            found.serves_udp |= w->ports[k].udp;
            found.closes_udp |= w->ports[k].udp && closure != POLICY_NOT_CLOSED;
            found.closes_tcp |= !w->ports[k].udp && closure != POLICY_NOT_CLOSED;
        }
    }
    return found;
}

bool policy_rules_are_needed(const struct desired *desired)
{
    struct features found;

    if (desired == NULL)
        return false;
    for (size_t i = 0; i < desired->route_count; i++)
        if (desired_route_restricts(&desired->routes[i]))
            return true;
    found = find_features(desired);
    return found.closes_tcp || found.closes_udp || found.limits_egress || found.has_images;
}

/* Adds the rule that begins with the sender's user and goes on with @rest. */
static void put_for_user(const struct policy_view *view, struct text *script, const char *chain,
                         const char *rest)
{
    text_put(script, RULE "%s " USER " %s\n", chain, rest);
    if (view->has_images)
        text_put(script, RULE "%s " BLOCK " %s\n", chain, rest);
}

static void put_declarations(struct text *script)
{
    static const char *const chains[] = {"judge",   "ports",   "here",      "elsewhere", "group",
                                         "nearby",  "unknown", "beyond",    "home",      "refuse",
                                         "to_home", "guarded", "undeclared"};

    text_put(script, "add table " TABLE "\n");
    for (size_t i = 0; i < POLICY_SETS; i++) {
        const struct policy_set_type *type = &policy_set_types[i];
        char key[64] = "";

        if (type->has_uid)
            text_join(key, sizeof key, " . ", "uid");
        if (type->has_ip)
            text_join(key, sizeof key, " . ", "ipv4_addr");
        if (type->has_port)
            text_join(key, sizeof key, " . ", "inet_proto . inet_service");
        text_put(script, "add set " TABLE " %s { type %s; }\n", type->name, key);
    }
    /* After connection tracking, and before all address translation. */
    text_put(script, "add chain " TABLE " out { type filter hook output priority -140; }\n");
    text_put(script, "add chain " TABLE " in { type filter hook input priority 0; }\n");
    for (size_t i = 0; i < sizeof chains / sizeof chains[0]; i++)
        text_put(script, "add chain " TABLE " %s\n", chains[i]);
    text_put(script, "flush table " TABLE "\n");
}

/* Counting has rules of its own, because a full set ends the rule that adds to it. */
static void put_refusals(struct text *script)
{
    for (size_t i = 0; i < POLICY_REASONS; i++) {
        const char *name = policy_reason_names[i];

        text_put(script, "add chain " TABLE " refuse_%s\n", name);
        for (int family = 4; family <= 6; family += 2) {
            text_put(
                script,
                "add set " TABLE " refused_%s%d { type uid . ipv%d_addr . inet_proto . "
                "inet_service; flags dynamic, timeout; timeout %ds; gc-interval 1m; size %d; }\n",
                name, family, family, POLICY_REFUSAL_S, POLICY_REFUSALS_MAX);
            text_put(script,
                     RULE "refuse_%s " HAS_PORT
                          " update @refused_%s%d { meta skuid . %s daddr . " PORT " counter }\n",
                     name, name, family, family == 4 ? "ip" : "ip6");
        }
        text_put(script, RULE "refuse_%s goto refuse\n", name);
    }
    text_put(script, RULE "refuse meta l4proto tcp reject with tcp reset\n");
    text_put(script, RULE "refuse drop\n"); /* the sender gets EPERM */
}

/* A router may forward all ports, and IPv6 needs no forwarding. A client at home that has a public
 * IPv6 address is refused too, and then takes IPv4. */
static void put_home_ports(const struct home *home, struct text *script)
{
    char router[ADDR_TEXT];

    text_put(script, RULE "in tcp flags & (syn|ack) == syn " PORT " @%s jump to_home\n",
             policy_set_types[POLICY_SET_FOR_HOME].name);
    text_put(script, RULE "to_home iifname lo return\n");
    text_put(script, RULE "to_home meta mark and " PROXY_MARK " != 0 return\n");
    text_put(script, RULE "to_home ip saddr @machines return\n");
    addr_format_ip(&home->router, router);
    if (home->router.family != 0)
        text_put(script, RULE "to_home ip saddr %s goto refuse\n", router);
    text_put(script, RULE "to_home ip saddr { ");
    home_put_networks(home->networks, home->count, ", ", script);
    text_put(script, " } return\n");
    text_put(script, RULE "to_home ip6 saddr { " PRIVATE_6 " } return\n");
    text_put(script, RULE "to_home goto refuse\n");
}

/* An image may open any port on any address, so the rules find its sockets by their mark. Visitors
 * come through the reverse proxy of this node or another, or with the mark of a published port. */
static void put_image_ports(struct text *script)
{
    text_put(script, "add chain " TABLE " to_image\n");
    text_put(script, RULE "in tcp flags & (syn|ack) == syn goto to_image\n");
    text_put(script, RULE "in meta l4proto udp ct state new fib daddr type local goto to_image\n");
    text_put(script,
             RULE "to_image meta mark and " CLOSED_MARK " != 0 socket wildcard 1 goto refuse\n");
    text_put(script, RULE "to_image iifname lo accept\n");
    text_put(script, RULE "to_image meta mark and " PROXY_MARK " != 0 accept\n");
    text_put(script, RULE "to_image ip saddr @machines accept\n");
    text_put(script, RULE "to_image socket mark & %#x != 0 goto refuse\n", IMAGE_SOCKET_MARK);
}

/* What an image calls localhost is an address of its id block, which no other app may use. A
 * program that listens on all addresses answers there too. Whether the image or such a program has
 * the port shows only when the packet arrives, so one for a closed port is marked. */
static void put_image_loopbacks(const struct policy_view *view, struct text *script)
{
    text_put(script, "add chain " TABLE " own\n");
    text_put(script, RULE "own " BLOCK " . " PORT " @%s accept\n",
             policy_set_types[POLICY_SET_GRANTED + POLICY_HERE].name);
    text_put(script, RULE "own " PORT " @%s meta mark set " CLOSED_MARK "\n",
             policy_set_types[POLICY_SET_CLOSED + POLICY_HERE].name);
    text_put(script, RULE "own meta l4proto tcp " PORT " != @%s jump undeclared\n",
             policy_set_types[POLICY_SET_OPEN + POLICY_HERE].name);
    text_put(script, RULE "own accept\n");
    for (size_t i = 0; i < view->caller_count; i++) {
        uint32_t uid = view->callers[i].uid;
        struct addr first;
        char ip[ADDR_TEXT];

        if (!id_block_has(uid))
            continue;
        first = addr_from_ipv4_number(id_block_network(uid));
        addr_format_ip(&first, ip);
        text_put(script, RULE "judge ip daddr %s/24 " BLOCK " == %" PRIu32 " goto own\n", ip, uid);
    }
    text_put(script, RULE "judge ip daddr " ID_BLOCK_NETWORK " goto refuse_port\n");
}

static bool is_listed_before(const struct policy_view *view, const struct policy_caller *caller)
{
    for (const struct policy_caller *other = view->callers; other < caller; other++)
        if (other->uid == caller->uid && other->desired == caller->desired)
            return true;
    return false;
}

/* Another node may be answered on a declared port, because it has judged its own apps for that. */
static void put_guarded(const struct policy_view *view, struct text *script)
{
    text_put(script, RULE "guarded ip daddr @machines tcp sport %u-%u return\n",
             (unsigned)view->first_port, (unsigned)view->last_port);
    text_put(script, RULE "guarded ip daddr @machines meta l4proto . th sport @%s return\n",
             policy_set_types[POLICY_SET_CLOSED + POLICY_HERE].name);
    text_put(script, RULE "guarded ip daddr @machines meta l4proto . th sport @%s return\n",
             policy_set_types[POLICY_SET_OPEN + POLICY_HERE].name);
    text_put(script, RULE "guarded goto refuse\n");
    /* This rule is the last of its chain, so only a port that nobody has declared gets here. */
    text_put(script, RULE "here meta l4proto tcp jump undeclared\n");
    text_put(script, RULE "undeclared ct mark set " OTHER_APP_MARK "\n");
}

static void put_guard(const struct desired_route *guard, uint32_t uid, struct text *script)
{
    struct text answer = {0};

    text_put(&answer, USER " %" PRIu32 " meta l4proto tcp ct direction reply", uid);
    for (size_t k = 0; k < text_list_count(guard->spec->exempt_ports); k++)
        text_put(&answer, " tcp sport != %s", guard->spec->exempt_ports[k]);
    script->failed |= answer.failed;
    if (!answer.failed) {
        text_put(script, RULE "out oifname != lo %s jump guarded\n", answer.data);
        text_put(script, RULE "out oifname lo %s ct mark != { 0, %" PRIu32 " } goto refuse\n",
                 answer.data, uid);
        text_put(script, RULE "undeclared " USER " %" PRIu32 " ct mark set %" PRIu32 " return\n",
                 uid, uid);
    }
    text_free(&answer);
}

/* A port that a pushed app with a password opens without declaring it answers only that app and the
 * node's system. Each packet is judged, because with SYN cookies the first one has no user. Returns
 * whether there is such an app. */
static bool put_guards(const struct policy_view *view, struct text *script)
{
    bool has_guard = false;

    for (size_t i = 0; i < view->caller_count; i++) {
        const struct policy_caller *caller = &view->callers[i];
        const struct desired_route *guard =
            bypass_find_user_guard(caller->desired, caller->workload);
        bool has_own_user = caller->uid >= view->first_uid && caller->uid <= view->last_uid;

        if (guard == NULL || caller->is_build || !has_own_user || is_listed_before(view, caller))
            continue;
        put_guard(guard, caller->uid, script);
        has_guard = true;
    }
    return has_guard;
}

/* Only the first packet of a TCP connection is judged, so no connection needs to be tracked. */
static void put_entry(const struct policy_view *view, const struct features *features,
                      struct text *script)
{
    text_put(script, RULE "out tcp flags & (syn|ack) != syn accept\n");
    text_put(script, RULE "out meta skuid %" PRIu32 "-%" PRIu32 " goto judge\n", view->first_uid,
             view->last_uid);
    text_put(script, RULE "out meta skuid @named_users goto judge\n");
    if (view->has_images) {
        text_put(script, RULE "out meta skuid %" PRIu32 "-%" PRIu32 " goto judge\n", ID_BLOCK_FIRST,
                 ID_BLOCK_LAST);
        put_image_loopbacks(view, script);
    }
    if (features->serves_udp && (features->closes_udp || features->limits_egress))
        text_put(script, RULE "judge meta l4proto udp ct direction reply accept\n");
    text_put(script, RULE "judge " HAS_PORT " jump ports\n");
    text_put(script, RULE "judge goto beyond\n");
}

static void put_scope(const struct policy_view *view, struct text *script, const char *chain,
                      unsigned scope, const char *verdict)
{
    const char *key = scope == POLICY_AT ? "ip daddr . " PORT : PORT;
    char granted[128];

    snprintf(granted, sizeof granted, ". %s @%s %s", key,
             policy_set_types[POLICY_SET_GRANTED + scope].name, verdict);
    put_for_user(view, script, chain, granted);
    text_put(script, RULE "%s %s @%s %s\n", chain, key,
             policy_set_types[POLICY_SET_OPEN + scope].name, verdict);
    text_put(script, RULE "%s %s @%s goto refuse_port\n", chain, key,
             policy_set_types[POLICY_SET_CLOSED + scope].name);
}

/* A packet that returns from these chains is judged by the limits of its sender. */
static void put_ports(const struct policy_view *view, const struct features *features,
                      struct text *script)
{
    /* HAProxy takes every client with a loopback address for a tunnel. */
    text_put(script, RULE "ports ip saddr 127.0.0.0/8 ip daddr @machines goto refuse_port\n");
    put_scope(view, script, "ports", POLICY_AT, "accept");
    text_put(script, RULE "ports ip daddr . " PORT " @public_at return\n");
    text_put(script,
             RULE "ports ip daddr " STABLE_ADDRESS_NETWORK " tcp dport %d goto refuse_port\n",
             STABLE_ADDRESS_PORT);
    text_put(script, RULE "ports fib daddr type local goto here\n");
    text_put(script, RULE "ports ip daddr @machines goto elsewhere\n");
    text_put(script, RULE "ports fib daddr type { broadcast, multicast } jump group\n");
    text_put(script, RULE "ports fib daddr type { broadcast, multicast } goto nearby\n");
    /* The members' IPv6 addresses are not known, so any in the home network may be one. */
    if (features->closes_ipv6)
        text_put(script, RULE "ports ip6 daddr { " PRIVATE_6 "%s } goto nearby\n",
                 view->networks[1]);
    put_scope(view, script, "here", POLICY_HERE, "accept");
    put_scope(view, script, "group", POLICY_HERE, "return");
    put_scope(view, script, "elsewhere", POLICY_ELSEWHERE, "accept");
    text_put(script, RULE "elsewhere goto unknown\n");
    put_scope(view, script, "nearby", POLICY_ELSEWHERE, "return");
    text_put(script, RULE "nearby goto unknown\n");

    /* A process on another node listens before this node hears of it. */
    put_for_user(view, script, "unknown", "@to_all return");
    for (int udp = 0; udp <= 1; udp++)
        if (udp ? features->closes_udp : features->closes_tcp)
            text_put(script, RULE "unknown %s dport %u-%u goto refuse_port\n", udp ? "udp" : "tcp",
                     (unsigned)view->first_port, (unsigned)view->last_port);
}

static void put_ip_blocks(const struct policy_caller *caller, struct text *script)
{
    const char *const *blocks = policy_egress(caller->workload)->ip_blocks;

    for (; blocks != NULL && *blocks != NULL; blocks++) {
        char ip[ADDR_TEXT];
        struct addr first;
        uint8_t prefix;

        if (!format_read_network(*blocks, &first, &prefix))
            continue;
        addr_format_ip(&first, ip);
        text_put(script, RULE "beyond %s %" PRIu32 " ip daddr %s/%u accept\n",
                 id_block_has(caller->uid) ? BLOCK " ==" : USER, caller->uid, ip, (unsigned)prefix);
    }
}

static void put_limits(const struct policy_view *view, struct text *script)
{
    text_put(script, RULE "beyond ip daddr 127.0.0.0/8 accept\n");
    text_put(script, RULE "beyond ip6 daddr ::1 accept\n");
    for (size_t i = 0; i < view->caller_count; i++)
        put_ip_blocks(&view->callers[i], script);
    text_put(script, RULE "beyond ip daddr { " PRIVATE_4 "%s } goto home\n", view->networks[0]);
    text_put(script, RULE "beyond ip6 daddr { " PRIVATE_6 "%s } goto home\n", view->networks[1]);
    text_put(script, RULE "beyond ip daddr @machines goto home\n");
    put_for_user(view, script, "beyond", "@no_internet goto refuse_internet");
    /* The internet is of no use without names, and the name server is usually the router. */
    text_put(script, RULE "home " HAS_PORT " th dport 53 " USER " != @no_internet %saccept\n",
             view->has_images ? BLOCK " != @no_internet " : "");
    put_for_user(view, script, "home", "@no_home goto refuse_home");
}

void policy_rules(const struct policy_view *view, struct text *script)
{
    const struct features features = find_features(view->desired);
    bool has_guard;

    put_declarations(script);
    put_refusals(script);
    has_guard = put_guards(view, script);
    put_entry(view, &features, script);
    put_ports(view, &features, script);
    if (has_guard)
        put_guarded(view, script);
    put_limits(view, script);
    put_home_ports(&view->home, script);
    if (view->has_images)
        put_image_ports(script);
}
