#include "agent/network/proxy/plan/udp.h"

#include <stdlib.h>

#include "agent/network/net/transit.h"
#include "agent/network/proxy/plan/published.h"
#include "agent/network/proxy/plan/rules.h"
#include "proto/base/array.h"

#define TABLE "inet " PROXY_UDP_TABLE
#define SET_MARK "meta mark set meta mark or " PROXY_MARK
#define TO_SERVICE                                                                                 \
    "ip daddr . udp dport @ports fib daddr type local ip daddr . udp dport vmap @services"

/* "admit" runs before the lock, and the NAT chains before those of kube-proxy. */
static const char chains[] =
    "add table " TABLE "\n"
    "add set " TABLE " ports { type ipv4_addr . inet_service; }\n"
    "add map " TABLE " services { type ipv4_addr . inet_service : verdict; }\n"
    "add chain " TABLE " admit { type filter hook prerouting priority -300; }\n"
    "add chain " TABLE " in { type nat hook prerouting priority -110; }\n"
    "add chain " TABLE " own { type nat hook output priority -110; }\n"
    "add chain " TABLE " out { type nat hook postrouting priority 90; }\n"
    "add rule " TABLE " admit ip daddr . udp dport @ports " SET_MARK "\n"
    "add rule " TABLE " in " TO_SERVICE "\n"
    "add rule " TABLE " own " TO_SERVICE "\n"
    "add rule " TABLE " out meta mark and " PROXY_DIRECT_MARK " != 0 accept\n"
    "add rule " TABLE " out meta mark and " PROXY_MARK " != 0 ct status dnat oifname != lo "
    "oifname != " CONTAINER_LINKS " "
    "masquerade\n";

static const char no_routing[] =
    "add chain " TABLE " transit { type filter hook forward priority 0; }\n"
    "add chain " TABLE " routed { type filter hook prerouting priority 0; }\n"
    "add rule " TABLE " routed ct status dnat " TRANSIT_SET_MARK "\n"
    "add rule " TABLE " transit ct status dnat accept\n"
    "add rule " TABLE " transit oifname " CONTAINER_LINKS " accept\n"
    "add rule " TABLE " transit meta nfproto ipv4 iifname \"%s\" drop\n";

static unsigned count_used(const struct addr *slots, uint8_t count)
{
    unsigned used = 0;

    for (uint8_t i = 0; i < count; i++)
        used += slots[i].family != 0;
    return used;
}

/* A datagram is translated only once, so it goes straight to a local container. */
static struct addr find_target(const struct proxy_plan *plan, const struct addr *slot, bool is_here)
{
    struct addr inside =
        container_follow_port(plan->containers, plan->container_count, slot->port, true);

    return is_here && inside.family != 0 ? inside : *slot;
}

/* Of n endpoints the first takes one flow in n, the second one in n - 1 of the rest, and so on. */
static void put_service(const struct proxy_plan *plan, struct text *rules, size_t index,
                        const struct proxy_row *row)
{
    const struct addr *slots = count_used(row->here, row->slots) > 0 ? row->here : row->remote;
    unsigned left = count_used(slots, row->slots);
    char to[ADDR_TEXT];

    text_put(rules, "add chain " TABLE " service%zu\n", index);
    for (uint8_t i = 0; i < row->slots; i++) {
        struct addr target;

        if (slots[i].family == 0)
            continue;
        target = find_target(plan, &slots[i], slots == row->here);
        addr_format(&target, to);
        text_put(rules, "add rule " TABLE " service%zu meta l4proto udp ", index);
        if (left > 1)
            text_put(rules, "numgen random mod %u == 0 ", left);
        text_put(rules, SET_MARK " dnat ip to %s\n", to);
        left--;
    }
}

void proxy_udp_add_target(struct proxy_udp *udp, struct proxy_udp_target target)
{
    struct proxy_udp_target *targets =
        array_grow(udp->targets, udp->target_count, &udp->target_capacity, sizeof *targets);

    if (targets == NULL) {
        udp->rules.failed = true;
        return;
    }
    udp->targets = targets;
    targets[udp->target_count++] = target;
}

static void add_listener(const struct proxy_plan *plan, struct proxy_udp *udp,
                         const struct proxy_listener *listener, const struct proxy_row *row)
{
    size_t first = udp->target_count;
    unsigned port = listener->at.port;
    char ip[ADDR_TEXT];

    for (unsigned i = 0; i < 2U * row->slots; i++) {
        const struct addr *to = proxy_row_slot(row, i);
        if (to->family != 0)
            proxy_udp_add_target(
                udp, (struct proxy_udp_target){listener->at,
                                               .to = find_target(plan, to, i < row->slots)});
    }
    if (udp->target_count == first) {
        proxy_udp_add_target(udp, (struct proxy_udp_target){.at = listener->at});
        return;
    }
    addr_format_ip(&listener->at, ip);
    text_put(&udp->rules,
             "add element " TABLE " ports { %s . %u }\n"
             "add element " TABLE " services { %s . %u : goto service%zu }\n",
             ip, port, ip, port, listener->service);
}

static void put_table(const struct proxy_plan *plan, const struct proxy_slots *slots,
                      const char *interface, bool router, struct proxy_udp *udp)
{
    bool is_needed = false;

    text_put(&udp->rules, "add table " TABLE "\ndelete table " TABLE "\n");
    for (size_t i = 0; i < plan->listener_count; i++)
        is_needed |= slots->rows[plan->listeners[i].service].udp;
    if (!is_needed)
        return;
    text_put(&udp->rules, "%s", chains);
    if (!router)
        text_put(&udp->rules, no_routing, interface);
    for (size_t i = 0; i < slots->count; i++)
        if (slots->rows[i].udp)
            put_service(plan, &udp->rules, i, &slots->rows[i]);
    for (size_t i = 0; i < plan->listener_count; i++)
        if (slots->rows[plan->listeners[i].service].udp)
            add_listener(plan, udp, &plan->listeners[i], &slots->rows[plan->listeners[i].service]);
}

int proxy_udp_make(const struct proxy_plan *plan, const struct proxy_slots *slots,
                   const char *interface, bool router, struct proxy_udp *udp)
{
    *udp = (struct proxy_udp){0};
    put_table(plan, slots, interface, router, udp);
    if (udp->rules.failed)
        return ERR_NOMEM;
    udp->rule_count = proxy_rules_count(udp->rules.data);
    proxy_published_add(plan, interface, udp);
    if (udp->rules.failed)
        return ERR_NOMEM;
    udp->published_rule_count = proxy_rules_count(udp->rules.data) - udp->rule_count;
    return ERR_NONE;
}

void proxy_udp_free(struct proxy_udp *udp)
{
    text_free(&udp->rules);
    free(udp->targets);
    *udp = (struct proxy_udp){0};
}

static bool is_for(const struct proxy_udp_target *target, const struct proxy_udp_target *flow)
{
    if (target->is_tcp != flow->is_tcp)
        return false;
    if (target->following == 0)
        return addr_equal(&target->at, &flow->at);
    return addr_ipv4_number(&target->at) == addr_ipv4_number(&flow->at) &&
           flow->at.port > target->at.port && flow->at.port - target->at.port <= target->following;
}

/* A TCP connection is left alone until there is another place for its client. */
bool proxy_udp_is_stale(const struct proxy_udp *before, const struct proxy_udp *now,
                        const struct proxy_udp_target *flow)
{
    bool served = false;

    for (size_t i = 0; i < now->target_count; i++) {
        struct addr to = now->targets[i].to;

        if (!is_for(&now->targets[i], flow))
            continue;
        if (now->targets[i].following > 0)
            to.port = flow->at.port;
        if (addr_equal(&to, &flow->to))
            return false;
        served = true;
    }
    for (size_t i = 0; i < before->target_count && !served && !flow->is_tcp; i++)
        served = is_for(&before->targets[i], flow);
    return served;
}
