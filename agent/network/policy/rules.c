#include "agent/network/policy/rules.h"

#include <inttypes.h>
#include <stdio.h>

#include "agent/desired/bypass.h"
#include "agent/desired/reference.h"
#include "agent/desired/yaml/formats.h"
#include "agent/network/policy/containers.h"
#include "agent/network/policy/inside.h"
#include "agent/network/proxy/plan/rules.h"

/* Private, link-local and multicast addresses, and the shared ones that VPNs use. */
#define PRIVATE_4                                                                                  \
    "10.0.0.0/8, 100.64.0.0/10, 169.254.0.0/16, 172.16.0.0/12, 192.168.0.0/16, 224.0.0.0/3"
#define PRIVATE_6 "fc00::/7, fe80::/10, ff00::/8"
#define OTHER_APP_MARK "1" /* of a connection; that of an app with a password is its user */
#define USER "meta skuid"
#define GROUP "iifgroup" /* of the interface of a container: the first id of its block */

const char *const policy_reason_names[POLICY_REASONS] = {"port", "home", "internet"};
const struct policy_sender policy_senders[POLICY_SENDERS] = {
    {"4", 4, false}, {"6", 6, false}, {"_containers", 4, true}};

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

/* Adds the rules that look the sender up in @set, whose key goes on with @key. */
static void put_for_user(const struct policy_view *view, struct text *script, const char *chain,
                         const char *key, unsigned set, const char *verdict)
{
    const struct policy_set_type *type = &policy_set_types[set];

    text_put(script, RULE "%s " USER "%s @%s %s\n", chain, key, type->name, verdict);
    if (view->has_images)
        text_put(script, RULE "%s " BLOCK "%s @%s %s\n", chain, key, type->name, verdict);
    if (view->has_containers)
        text_put(script, RULE "%s " GROUP "%s @%s %s\n", chain, key,
                 policy_set_types[type->twin].name, verdict);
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
            text_join(key, sizeof key, " . ", "%s", type->is_by_group ? "devgroup" : "uid");
        if (type->has_source)
            text_join(key, sizeof key, " . ", "ipv4_addr");
        if (type->has_ip)
            text_join(key, sizeof key, " . ", "ipv4_addr");
        if (type->has_port)
            text_join(key, sizeof key, " . ", "inet_proto . inet_service");
        text_put(script, "add %s " TABLE " %s { type %s%s; }\n", type->is_map ? "map" : "set",
                 type->name, key, type->is_map ? " : ipv4_addr . inet_service" : "");
    }
    /* After connection tracking, and before all address translation. */
    text_put(script, "add chain " TABLE " out { type filter hook output priority -140; }\n");
    text_put(script, "add chain " TABLE " in { type filter hook input priority 0; }\n");
    for (size_t i = 0; i < sizeof chains / sizeof chains[0]; i++)
        text_put(script, "add chain " TABLE " %s\n", chains[i]);
    text_put(script, "flush table " TABLE "\n");
}

static void put_counting(const char *reason, const struct policy_sender *sender,
                         struct text *script)
{
    text_put(script,
             "add set " TABLE " refused_%s%s { type %s . ipv%d_addr . inet_proto . "
             "inet_service; flags dynamic, timeout; timeout %ds; gc-interval 1m; size %d; }\n",
             reason, sender->suffix, sender->is_container ? "devgroup" : "uid", sender->family,
             POLICY_REFUSAL_S, POLICY_REFUSALS_MAX);
    text_put(
        script,
        RULE "refuse_%s %s" HAS_PORT " update @refused_%s%s { %s . %s daddr . " PORT " counter }\n",
        reason, sender->is_container ? "iifname " CONTAINER_LINKS " " : "", reason, sender->suffix,
        sender->is_container ? GROUP : USER, sender->family == 4 ? "ip" : "ip6");
}

/* Counting has rules of its own, because a full set ends the rule that adds to it. */
static void put_refusals(const struct policy_view *view, struct text *script)
{
    for (size_t i = 0; i < POLICY_REASONS; i++) {
        const char *name = policy_reason_names[i];

        text_put(script, "add chain " TABLE " refuse_%s\n", name);
        for (size_t k = 0; k < POLICY_SENDERS; k++)
            if (view->has_containers || !policy_senders[k].is_container)
                put_counting(name, &policy_senders[k], script);
        text_put(script, RULE "refuse_%s goto refuse\n", name);
    }
    text_put(script, RULE "refuse meta l4proto tcp reject with tcp reset\n");
    if (view->has_containers)
        text_put(script, RULE "refuse iifname " CONTAINER_LINKS " reject\n");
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

static bool is_listed_before(const struct policy_view *view, const struct policy_caller *caller)
{
    for (const struct policy_caller *other = view->callers; other < caller; other++)
        if (other->uid == caller->uid && other->desired == caller->desired &&
            bypass_find_user_guard(other->desired, other->workload) != NULL)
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
    const char *user = id_block_has(uid) ? BLOCK " ==" : USER;
    struct text answer = {0};

    text_put(&answer, "%s %" PRIu32 " meta l4proto tcp ct direction reply", user, uid);
    for (size_t k = 0; k < text_list_count(guard->spec->exempt_ports); k++)
        text_put(&answer, " tcp sport != %s", guard->spec->exempt_ports[k]);
    script->failed |= answer.failed;
    if (!answer.failed) {
        if (id_block_has(uid))
            text_put(script,
                     RULE "undeclared " GROUP " %" PRIu32 " ct mark set %" PRIu32 " return\n", uid,
                     uid);
        text_put(script, RULE "out oifname != lo %s jump guarded\n", answer.data);
        text_put(script, RULE "out oifname lo %s ct mark != { 0, %" PRIu32 " } goto refuse\n",
                 answer.data, uid);
        text_put(script, RULE "undeclared %s %" PRIu32 " ct mark set %" PRIu32 " return\n", user,
                 uid, uid);
    }
    text_free(&answer);
}

/* A port that a pushed app with a password opens without declaring it answers only that app and the
 * node's system, and so does one of an image in the Pi's network. Each packet is judged, because
 * with SYN cookies the first one has no user. Returns whether there is such an app. */
static bool put_guards(const struct policy_view *view, struct text *script)
{
    bool has_guard = false;

    for (size_t i = 0; i < view->caller_count; i++) {
        const struct policy_caller *caller = &view->callers[i];
        const struct desired_route *guard =
            bypass_find_user_guard(caller->desired, caller->workload);
        bool has_own_user = (caller->uid >= view->first_uid && caller->uid <= view->last_uid) ||
                            id_block_has(caller->uid);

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
    if (view->has_images)
        text_put(script, RULE "out meta skuid %" PRIu32 "-%" PRIu32 " goto judge\n", ID_BLOCK_FIRST,
                 ID_BLOCK_LAST);
    policy_put_host_containers(view, script);
    policy_put_shared_containers(view, script);
    if (features->serves_udp && (features->closes_udp || features->limits_egress))
        text_put(script, RULE "judge meta l4proto udp ct direction reply accept\n");
    if (view->has_containers) { /* the Pi's programs reach one only at its assigned ports */
        text_put(script, RULE "judge oifname " CONTAINER_LINKS " goto refuse_port\n");
        text_put(script, RULE "judge ip daddr " SUBNET
                              " == @subnets fib daddr type != local goto refuse_port\n");
    }
    text_put(script, RULE "judge " HAS_PORT " jump ports\n");
    text_put(script, RULE "judge goto beyond\n");
}

static void put_scope(const struct policy_view *view, struct text *script, const char *chain,
                      unsigned scope, const char *verdict)
{
    const char *key = scope == POLICY_AT ? "ip daddr . " PORT : PORT;

    put_for_user(view, script, chain, scope == POLICY_AT ? " . ip daddr . " PORT : " . " PORT,
                 POLICY_SET_GRANTED + scope, verdict);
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
    put_for_user(view, script, "unknown", "", POLICY_SET_TO_ALL, "return");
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
        if (id_block_has(caller->uid))
            text_put(script, RULE "beyond " GROUP " %" PRIu32 " ip daddr %s/%u accept\n",
                     caller->uid, ip, (unsigned)prefix);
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
    put_for_user(view, script, "beyond", "", POLICY_SET_NO_INTERNET, "goto refuse_internet");
    /* The internet is of no use without names, and the name server is usually the router. */
    text_put(script, RULE "home " HAS_PORT " th dport 53 " USER " != @no_internet %saccept\n",
             view->has_images ? BLOCK " != @no_internet " : "");
    if (view->has_containers)
        text_put(script, RULE "home " HAS_PORT " th dport 53 " GROUP " != @%s accept\n",
                 policy_set_types[POLICY_SET_GROUP_NO_INTERNET].name);
    put_for_user(view, script, "home", "", POLICY_SET_NO_HOME, "goto refuse_home");
}

void policy_rules(const struct policy_view *view, struct text *script)
{
    const struct features features = find_features(view->desired);
    bool has_guard;

    put_declarations(script);
    put_refusals(view, script);
    policy_put_containers(view, script);
    put_home_ports(&view->home, script);
    has_guard = put_guards(view, script);
    put_entry(view, &features, script);
    put_ports(view, &features, script);
    if (has_guard)
        put_guarded(view, script);
    put_limits(view, script);
}
