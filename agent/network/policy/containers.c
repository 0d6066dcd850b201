#include "agent/network/policy/containers.h"

#include <inttypes.h>

#include "agent/desired/image/grants.h"
#include "agent/desired/reference.h"
#include "agent/network/net/transit.h"
#include "agent/network/policy/inside.h"
#include "agent/network/proxy/plan/rules.h"

#define FROM "iifname " CONTAINER_LINKS " "
#define TO "oifname " CONTAINER_LINKS " "
#define HOST "ip daddr & 0.0.0.255"
#define SET_JUDGED "meta mark set meta mark or %#" PRIx32 "\n"
/* Servers trust a low source port, and a fixed one would take the answers for a program of the Pi.
 */
#define HIGH_PORTS "32768-60999"
#define FORWARD_PORT "fib daddr type local dnat ip to " PORT " map @forwards\n"
#define TO_PI FROM "udp dport 9 ip daddr " POLICY_TEST_LOOPBACK
#define OUTWARD FROM "udp dport 9 ip daddr " POLICY_TEST_ADDRESS
#define INWARD TO "iifname != " CONTAINER_LINKS " ct state new ct status dnat"

#define SHARED_SOCKET_MARK "0x00200000" /* of each socket of a container of Covey 0.7 */
#define CLOSED_MARK "0x00800000"        /* of a packet to its localhost, for a closed port */

const char *const policy_way_names[POLICY_WAYS] = {"local", "outward", "inward"};

/* The guards of os_guard.h come after "from" and "sent". All address translation comes before that
 * of the reverse proxy's UDP ports and of k3s. */
static void put_chains(struct text *script)
{
    static const char *const chains[][2] = {{"sources", "filter hook prerouting priority -350"},
                                            {"from", "filter hook prerouting priority -140"},
                                            {"routed", "filter hook prerouting priority 0"},
                                            {"transit", "filter hook forward priority -200"},
                                            {"translated", "filter hook output priority -90"},
                                            {"sent", "filter hook postrouting priority -140"},
                                            {"passed_input", "filter hook input priority 1000"},
                                            {"passed_transit", "filter hook forward priority 1000"},
                                            {"nat_in", "nat hook prerouting priority -111"},
                                            {"nat_own", "nat hook output priority -111"},
                                            {"nat_local", "nat hook input priority 89"},
                                            {"nat_out", "nat hook postrouting priority 89"}};

    for (size_t i = 0; i < sizeof chains / sizeof chains[0]; i++)
        text_put(script, "add chain " TABLE " %s { type %s; }\n", chains[i][0], chains[i][1]);
    text_put(script, "add chain " TABLE " container\nadd chain " TABLE " absent\n");
    for (size_t i = 0; i < 2 * (size_t)POLICY_WAYS; i++)
        text_put(script, "add set " TABLE " %s_%s { type inet_proto; flags dynamic; size 256; }\n",
                 i < POLICY_WAYS ? "entered" : "passed", policy_way_names[i % POLICY_WAYS]);
}

/* Only its own route leads to a container. Connection tracking must not see a forged packet. */
static void put_source_checks(struct text *script)
{
    text_put(script, RULE "sources " FROM "meta nfproto != ipv4 drop\n");
    text_put(script, RULE "sources " FROM "ip saddr 0.0.0.0/8 drop\n"); /* fib passes these */
    text_put(script, RULE "sources " FROM "fib saddr . iif oif missing drop\n");
    text_put(script, RULE "sources " FROM "accept\n");
    text_put(script, RULE "sources iifname != lo ip saddr " SUBNET " == @subnets drop\n");
}

static void put_count(struct text *script, const char *start, const char *stage,
                      enum policy_way way, const char *verdict)
{
    text_put(script, RULE "%s update @%s_%s { meta l4proto counter } %s\n", start, stage,
             policy_way_names[way], verdict);
}

/* Nothing can send a test packet inward, so the new connections of other Pis stand for one. */
static void put_tests(struct text *script)
{
    _Static_assert(POLICY_TEST_PORT == 9, "the rules name it");

    put_count(script, "container " TO_PI, "entered", POLICY_TO_PI, "accept");
    put_count(script, "passed_input " TO_PI, "passed", POLICY_TO_PI, "drop");
    text_put(script, RULE "container " OUTWARD " accept\n");
    put_count(script, "transit " OUTWARD, "entered", POLICY_OUTWARD, "accept");
    put_count(script, "passed_transit " OUTWARD, "passed", POLICY_OUTWARD, "drop");
    put_count(script, "transit " INWARD, "entered", POLICY_INWARD, "accept");
    put_count(script, "passed_transit " INWARD, "passed", POLICY_INWARD, "accept");
}

/* A container is judged by the same chains as any workload, before its destination is translated.
 * Its connections to the reverse proxy are not tracked. */
static void put_judgement(struct text *script)
{
    text_put(script, RULE "from " FROM "goto container\n");
    text_put(script, RULE "container " SET_JUDGED, CONTAINER_JUDGED_MARK | TRANSIT_MARK);
    text_put(script,
             RULE "container tcp flags & (syn|ack) != syn ct state established,untracked accept\n");
    text_put(script, RULE "container ct direction reply accept\n");
    text_put(script, RULE "container ct state invalid drop\n");
    text_put(script, RULE "container ct state related accept\n");
}

static void put_destinations(struct text *script)
{
    text_put(script,
             RULE "container ip saddr @internal ip daddr " SUBNET " != @subnets goto refuse\n");
    text_put(script, RULE "container ip saddr @internal fib daddr type local goto refuse\n");
    text_put(script, RULE "container ip daddr " STABLE_ADDRESS_NETWORK " tcp dport %d goto judge\n",
             STABLE_ADDRESS_PORT);
    text_put(script, RULE "container ip daddr 127.0.0.0/8 goto refuse_port\n");
    text_put(script, RULE "container ip saddr 127.0.0.0/8 drop\n");
    text_put(script, RULE "container fib daddr type local goto judge\n");
    text_put(script, RULE "container iifgroup . ip daddr " SUBNET " == @own_subnets accept\n");
    text_put(script, RULE "container ip daddr " SUBNET " == @subnets goto refuse_port\n");
    text_put(script, RULE "container goto judge\n");
}

/* A packet for a container that has ended must not go to the router. */
static void put_transit(const struct policy_view *view, struct text *script)
{
    text_put(script, RULE "routed ip daddr " SUBNET " == @subnets " TRANSIT_SET_MARK " accept\n");
    text_put(script, RULE "routed ct status dnat " TRANSIT_SET_MARK "\n");
    text_put(script, RULE "transit ip daddr " SUBNET " == @subnets oifname != " CONTAINER_LINKS
                          " goto absent\n");
    /* A closed port of another app's container is counted, so that describe shows it. */
    text_put(script, RULE "absent " FROM HOST " >= 0.0.0.%d " HOST " < 0.0.0.%d goto refuse_port\n",
             CONTAINER_FIRST_PEER_HOST, CONTAINER_FIRST_SPARE_HOST);
    text_put(script, RULE "absent goto refuse\n");
    text_put(script, RULE "translated ct status dnat ip daddr " SUBNET
                          " == @subnets rt ip nexthop " SUBNET " != @subnets goto refuse\n");
    /* This comes after the translation, so it also closes the way through an assigned port. */
    text_put(script, RULE "transit " FROM "ip saddr . ip daddr @apart goto refuse\n");
    text_put(script, RULE "transit " FROM "accept\n");
    text_put(script, RULE "transit ct status dnat accept\n");
    text_put(script, RULE "transit " TO "ct state established,related accept\n");
    text_put(script, RULE "transit " TO "drop\n");
    if (view->closed_interfaces[0] != '\0')
        text_put(script, RULE "transit meta nfproto ipv4 iifname { %s } drop\n",
                 view->closed_interfaces);
    text_put(script, RULE "sent " TO SET_JUDGED, CONTAINER_JUDGED_MARK);
}

/* Outside its app, a container has the source address that a program of the Pi would have. */
static void put_translation(struct text *script)
{
    text_put(script, RULE "nat_in " FROM FORWARD_PORT);
    text_put(script, RULE "nat_in " FROM "dnat ip to ip saddr . ip daddr . " PORT " map @peers\n");
    text_put(script, RULE "nat_in ip saddr @machines " FORWARD_PORT);
    text_put(script, RULE "nat_own " FORWARD_PORT);
    text_put(script, RULE "nat_local " FROM HAS_PORT
                          " fib daddr type local snat ip to ip daddr : " HIGH_PORTS "\n");
    text_put(script, RULE "nat_out " TO "ip saddr 127.0.0.0/8 masquerade\n");
    /* A VPN client would send its answers for the reverse proxy, probes and links into its tunnel.
     */
    text_put(script, RULE "nat_out " TO "ip daddr @managed ip saddr @machines masquerade\n");
    text_put(script, RULE "nat_out " FROM TO "ip daddr @managed ct status dnat masquerade\n");
    text_put(script, RULE "nat_out " FROM TO HAS_PORT
                          " ct status dnat snat ip to ct original ip daddr : " HIGH_PORTS "\n");
    text_put(script, RULE "nat_out " TO "accept\n");
    text_put(script, RULE "nat_out " FROM HAS_PORT " masquerade to :" HIGH_PORTS "\n");
    text_put(script, RULE "nat_out " FROM "masquerade\n");
}

void policy_put_containers(const struct policy_view *view, struct text *script)
{
    if (!view->has_containers)
        return;
    put_chains(script);
    put_source_checks(script);
    put_judgement(script);
    put_tests(script);
    put_destinations(script);
    put_transit(view, script);
    put_translation(script);
}

void policy_put_host_containers(const struct policy_view *view, struct text *script)
{
    for (size_t i = 0; i < view->caller_count; i++) {
        const struct policy_caller *caller = &view->callers[i];
        const struct desired_workload *w = caller->workload;

        if (caller->is_build || w->container == NULL || (w->grants & GRANT_HOST_NETWORK) == 0 ||
            !id_block_has(caller->uid))
            continue;
        text_put(script, RULE "judge " BLOCK " == %" PRIu32 " oifgroup %" PRIu32 " accept\n",
                 caller->uid, caller->uid);
    }
}

/* ---- containers that Covey 0.7 has started, until their next start ---- */

/* They may open any port on any address, so the rules find their sockets by the mark. Visitors come
 * through the reverse proxy of this node or another, or with the mark of a published port. */
static void put_shared_ports(struct text *script)
{
    text_put(script, "add chain " TABLE " to_image\n");
    text_put(script, RULE "in tcp flags & (syn|ack) == syn goto to_image\n");
    text_put(script, RULE "in meta l4proto udp ct state new fib daddr type local goto to_image\n");
    text_put(script,
             RULE "to_image meta mark and " CLOSED_MARK " != 0 socket wildcard 1 goto refuse\n");
    text_put(script, RULE "to_image iifname lo accept\n");
    /* At a loopback address, a container must reach no program of the Pi. */
    text_put(script, RULE "to_image " FROM "ip daddr " ID_BLOCK_NETWORK
                          " socket mark & " SHARED_SOCKET_MARK " == 0 goto refuse\n");
    text_put(script, RULE "to_image " FROM "accept\n");
    text_put(script, RULE "to_image meta mark and " PROXY_MARK " != 0 accept\n");
    text_put(script, RULE "to_image ip saddr @machines accept\n");
    text_put(script, RULE "to_image socket mark & " SHARED_SOCKET_MARK " != 0 goto refuse\n");
}

/* What they call localhost is an address of their id block, which no other app may use. A program
 * that listens on all addresses answers there too. Whether the container or such a program has the
 * port shows only when the packet arrives, so one for a closed port is marked. */
static void put_shared_loopbacks(const struct policy_view *view, struct text *script)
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
        char ip[ADDR_TEXT];

        if (id_block_has(uid))
            text_put(script, RULE "judge ip daddr %s/24 " BLOCK " == %" PRIu32 " goto own\n",
                     container_format_address(id_block_network(uid), ip), uid);
    }
    text_put(script, RULE "judge ip daddr " ID_BLOCK_NETWORK " goto refuse_port\n");
}

static bool has_address(const struct policy_view *view, uint32_t address, uint32_t mask,
                        bool is_shared)
{
    for (size_t i = 0; i < view->container_count; i++)
        if (view->containers[i].is_shared == is_shared &&
            ((view->containers[i].address ^ address) & mask) == 0)
            return true;
    return false;
}

/* The services of one app may start one by one. Each knows the others by the addresses of its own
 * kind, so these rules lead from the address that @network lacks to the one that it has. */
static void put_other_address(const struct container_network *network, struct text *script)
{
    char address[ADDR_TEXT], loopback[ADDR_TEXT];

    container_format_address(network->address, address);
    container_format_address(container_find_loopback(network->address), loopback);
    if (!network->is_shared) {
        text_put(script, RULE "nat_own ip daddr %s dnat ip to %s\n", loopback, address);
        return;
    }
    for (uint8_t i = 0; i < network->forward_count; i++) {
        const struct container_forward *port = &network->forwards[i];

        text_put(script, RULE "nat_in " FROM "ip daddr %s %s dport %u dnat ip to %s:%u\n", address,
                 port->udp ? "udp" : "tcp", (unsigned)port->inside, loopback,
                 (unsigned)port->given);
    }
    text_put(script, RULE "nat_in " FROM "ip daddr %s dnat ip to %s\n", address, loopback);
}

void policy_put_shared_containers(const struct policy_view *view, struct text *script)
{
    if (!has_address(view, 0, 0, true))
        return;
    put_shared_ports(script);
    put_shared_loopbacks(view, script);
    for (size_t i = 0; i < view->container_count; i++) {
        const struct container_network *network = &view->containers[i];
        bool is_mixed =
            has_address(view, network->address, CONTAINER_SUBNET_MASK, !network->is_shared);

        if (is_mixed && !has_address(view, network->address, UINT32_MAX, !network->is_shared))
            put_other_address(network, script);
    }
}
