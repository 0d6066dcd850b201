#include "agent/policy/rules.h"

#include <inttypes.h>

#include "agent/desired/reference.h"
#include "agent/desired/yaml/formats.h"
#include "agent/policy/sets.h"

#define TABLE "inet " POLICY_TABLE
#define RULE "add rule " TABLE " "
#define PORT "meta l4proto . th dport"
#define HAS_PORT "meta l4proto { tcp, udp }"
/* Private, link-local and multicast addresses, and the shared ones that VPNs use. */
#define PRIVATE_4                                                                                  \
    "10.0.0.0/8, 100.64.0.0/10, 169.254.0.0/16, 172.16.0.0/12, 192.168.0.0/16, 224.0.0.0/3"
#define PRIVATE_6 "fc00::/7, fe80::/10, ff00::/8"

const char *const policy_reason_names[POLICY_REASONS] = {"port", "home", "internet"};

/* Some rules can affect traffic that is no workload's, so they exist only where they are needed. */
struct features {
    bool closes_tcp, closes_udp;
    bool closes_ipv6; /* else the lock of protected ports does, which admits only IPv4 */
    bool serves_udp;
    bool limits_egress;
};

static struct features find_features(const struct desired *desired)
{
    struct features found = {.closes_tcp = policy_isolates(desired),
                             .closes_ipv6 = policy_isolates(desired)};

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        enum policy_closure closure = policy_closure(desired, w);

        found.limits_egress |= policy_limits_egress(w);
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
    return found.closes_tcp || found.closes_udp || found.limits_egress;
}

static void put_declarations(struct text *script)
{
    static const char *const chains[] = {"judge",  "ports",   "here",   "elsewhere", "group",
                                         "nearby", "unknown", "beyond", "home",      "refuse"};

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

/* Only the first packet of a TCP connection is judged, so no connection needs to be tracked. */
static void put_entry(const struct policy_view *view, const struct features *features,
                      struct text *script)
{
    text_put(script, RULE "out tcp flags & (syn|ack) != syn accept\n");
    text_put(script, RULE "out meta skuid %" PRIu32 "-%" PRIu32 " goto judge\n", view->first_uid,
             view->last_uid);
    text_put(script, RULE "out meta skuid @named_users goto judge\n");
    if (features->serves_udp && (features->closes_udp || features->limits_egress))
        text_put(script, RULE "judge meta l4proto udp ct direction reply accept\n");
    text_put(script, RULE "judge " HAS_PORT " jump ports\n");
    text_put(script, RULE "judge goto beyond\n");
}

static void put_scope(struct text *script, const char *chain, unsigned scope, const char *verdict)
{
    const char *key = scope == POLICY_AT ? "ip daddr . " PORT : PORT;

    text_put(script, RULE "%s meta skuid . %s @%s %s\n", chain, key,
             policy_set_types[POLICY_SET_GRANTED + scope].name, verdict);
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
    put_scope(script, "ports", POLICY_AT, "accept");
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
    put_scope(script, "here", POLICY_HERE, "accept");
    put_scope(script, "group", POLICY_HERE, "return");
    put_scope(script, "elsewhere", POLICY_ELSEWHERE, "accept");
    text_put(script, RULE "elsewhere goto unknown\n");
    put_scope(script, "nearby", POLICY_ELSEWHERE, "return");
    text_put(script, RULE "nearby goto unknown\n");

    /* A process on another node listens before this node hears of it. */
    text_put(script, RULE "unknown meta skuid @to_all return\n");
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
        text_put(script, RULE "beyond meta skuid %" PRIu32 " ip daddr %s/%u accept\n", caller->uid,
                 ip, (unsigned)prefix);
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
    text_put(script, RULE "beyond meta skuid @no_internet goto refuse_internet\n");
    /* The internet is of no use without names, and the name server is usually the router. */
    text_put(script, RULE "home " HAS_PORT " th dport 53 meta skuid != @no_internet accept\n");
    text_put(script, RULE "home meta skuid @no_home goto refuse_home\n");
}

void policy_rules(const struct policy_view *view, struct text *script)
{
    const struct features features = find_features(view->desired);

    put_declarations(script);
    put_refusals(script);
    put_entry(view, &features, script);
    put_ports(view, &features, script);
    put_limits(view, script);
}
