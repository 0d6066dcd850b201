#include "agent/network/proxy/plan/published.h"

#include <netinet/in.h>
#include <stdio.h>

#include "agent/desired/image/grants.h"
#include "agent/network/net/transit.h"
#include "agent/network/proxy/plan/rules.h"

#define TABLE "ip " PROXY_PUBLISHED_TABLE
#define RULE "add rule " TABLE " "
#define AT "ip daddr . meta l4proto . th dport"
#define AT_TYPE "ipv4_addr . inet_proto . inet_service"
#define SET_DIRECT "meta mark set meta mark or " PROXY_DIRECT_MARK
#define SET_ADMITTED "meta mark set meta mark or " PROXY_MARK
#define IS_DIRECT "meta mark and " PROXY_DIRECT_MARK " != 0"
#define RETURNS "2" /* the mark of a connection whose answers go through the virtual IP */
#define MATCH_MAX 96

/* "admit" precedes the steering to HAProxy, and "in" all other translation. "ranges" follows that,
 * so that a single port wins over a range. */
static const char chains[] =
    "add table " TABLE "\n"
    "add set " TABLE " machines { type ipv4_addr; }\n"
    "add set " TABLE " ports { type " AT_TYPE "; }\n"
    "add set " TABLE " ready { type " AT_TYPE "; }\n"
    "add set " TABLE " arrivals { type " AT_TYPE "; }\n"
    "add chain " TABLE " admit { type filter hook prerouting priority -301; }\n"
    "add chain " TABLE " in { type nat hook prerouting priority -112; }\n"
    "add chain " TABLE " ranges { type nat hook prerouting priority -109; }\n"
    "add chain " TABLE " own_ranges { type nat hook output priority -109; }\n"
    "add chain " TABLE " routed { type filter hook prerouting priority 0; }\n"
    "add chain " TABLE " own_port { type nat hook postrouting priority 88; }\n"
    "add chain " TABLE " out { type nat hook postrouting priority 90; }\n"
    "add chain " TABLE " back { type filter hook postrouting priority 200; }\n"
    "add chain " TABLE " port\n"
    "add chain " TABLE " listening\n"
    "add chain " TABLE " range\n";

/* HAProxy keeps the connections that it has, and makes new clients wait while nothing is ready. */
static const char rules[] = RULE "admit iifname != \"%s\" accept\n"    //
    RULE "admit ip saddr @machines accept\n"                           //
    RULE "admit " AT " @ports fib daddr type local goto port\n"        //
    RULE "admit " AT " @arrivals " SET_DIRECT " " SET_ADMITTED "\n"    //
    RULE "port meta l4proto tcp socket transparent 1 accept\n"         //
    RULE "port tcp flags & (syn|ack) == syn " AT " != @ready accept\n" //
    RULE "port " SET_DIRECT " " SET_ADMITTED "\n"                      //
    RULE "in meta mark and " PROXY_DIRECT_MARK " == 0 accept\n"        //
    RULE "ranges jump listening\n"                                     //
    RULE "ranges fib daddr type local goto range\n"                    //
    RULE "own_ranges fib daddr type local goto range\n"                //
    RULE "routed ct status dnat " TRANSIT_SET_MARK "\n"                //
    RULE "out " IS_DIRECT " accept\n"                                  //
    RULE "out meta mark and " PROXY_MARK " != 0 ct status dnat oifname \"%s\" masquerade\n";

struct writer {
    const struct proxy_plan *plan;
    const char *interface;
    const struct addr *vip; /* the one through which other nodes answer */
    struct proxy_udp *udp;
    struct text *script;
};

static const char *name_protocol(const struct proxy_service *service)
{
    return service->udp ? "udp" : "tcp";
}

static void put_element(const struct writer *w, const char *set, const struct addr *at,
                        const struct proxy_service *service)
{
    char ip[ADDR_TEXT];

    addr_format_ip(at, ip);
    text_put(w->script, "add element " TABLE " %s { %s . %s . %u }\n", set, ip,
             name_protocol(service), (unsigned)at->port);
}

/* The port @at, or with @following only so many ports after it. */
static const char *format_match(const struct proxy_service *service, const struct addr *at,
                                unsigned following, char match[MATCH_MAX])
{
    char ip[ADDR_TEXT];

    addr_format_ip(at, ip);
    snprintf(match, MATCH_MAX, "ip daddr %s %s dport %u", ip, name_protocol(service),
             at->port + (following > 0 ? 1U : 0U));
    if (following > 1)
        text_join(match, MATCH_MAX, "-", "%u", at->port + following);
    return match;
}

/* The port of the container to which @assigned of this node leads; family 0: there is none. */
static struct addr find_container(const struct writer *w, const struct proxy_service *service,
                                  const struct addr *assigned)
{
    return container_follow_port(w->plan->containers, w->plan->container_count, assigned->port,
                                 service->udp);
}

static struct addr find_target(const struct writer *w, const struct proxy_service *service,
                               const struct addr *endpoint, bool is_here)
{
    struct addr inside = find_container(w, service, endpoint);

    return is_here && inside.family != 0 ? inside : *endpoint;
}

static void add_target(const struct writer *w, const struct proxy_service *service, struct addr at,
                       struct addr to)
{
    proxy_udp_add_target(w->udp, (struct proxy_udp_target){at, to, .is_tcp = !service->udp});
}

static void add_range_target(const struct writer *w, const struct proxy_service *service,
                             struct addr at, struct addr to)
{
    at.port = service->port->published;
    if (service->port->following > 0)
        proxy_udp_add_target(
            w->udp, (struct proxy_udp_target){at, to, !service->udp, service->port->following});
}

/* ---- on the node that has the virtual IP ---- */

/* In the Pi's network, the app's direct clients would look like those that come through here. */
static bool keeps_address(const struct writer *w, const struct proxy_listener *listener,
                          const struct proxy_endpoint *endpoint)
{
    const struct proxy_service *service = &w->plan->services[listener->service];

    if (endpoint->here)
        return find_container(w, service, &endpoint->address).family != 0;
    return endpoint->returns_answers && (service->workload->grants & GRANT_HOST_NETWORK) == 0 &&
           addr_ipv4_number(&listener->at) == addr_ipv4_number(w->vip);
}

/* Local endpoints come first, and are the only ones if there are any. */
static unsigned count_used(const struct proxy_service *service)
{
    unsigned count = 0;

    while (count < service->endpoint_count &&
           service->endpoints[count].here == service->endpoints[0].here)
        count++;
    return count;
}

/* Of n endpoints the first takes one flow in n, the second one in n - 1 of the rest, and so on. */
static void put_choices(const struct writer *w, const struct proxy_listener *listener)
{
    const struct proxy_service *service = &w->plan->services[listener->service];
    unsigned count = count_used(service);
    char match[MATCH_MAX], to[ADDR_TEXT];

    put_element(w, "ready", &listener->at, service);
    for (unsigned i = 0; i < count; i++) {
        const struct proxy_endpoint *endpoint = &service->endpoints[i];
        struct addr target = find_target(w, service, &endpoint->address, endpoint->here);

        addr_format(&target, to);
        text_put(w->script, RULE "in %s ", format_match(service, &listener->at, 0, match));
        if (count - i > 1)
            text_put(w->script, "numgen random mod %u == 0 ", count - i);
        text_put(w->script, "dnat to %s\n", to);
    }
}

/* The ports of a range belong together, so all go to the first endpoint. */
static void put_range(const struct writer *w, const struct proxy_listener *listener, bool is_direct)
{
    const struct proxy_service *service = &w->plan->services[listener->service];
    const struct proxy_endpoint *first = &service->endpoints[0];
    struct addr target = find_target(w, service, &first->address, first->here);
    char match[MATCH_MAX], to[ADDR_TEXT];

    format_match(service, &listener->at, service->port->following, match);
    addr_format_ip(&target, to);
    if (is_direct)
        text_put(w->script, RULE "range %s iifname \"%s\" ip saddr != @machines " SET_DIRECT "\n",
                 match, w->interface);
    text_put(w->script, RULE "range %s " SET_ADMITTED " dnat to %s\n", match, to);
    add_range_target(w, service, listener->at, target);
}

/* A replica that is not ready keeps its connections. udp.c lists the targets of UDP. */
static void add_tcp_targets(const struct writer *w, const struct proxy_listener *listener)
{
    const struct proxy_service *service = &w->plan->services[listener->service];

    for (const struct proxy_endpoint *endpoint = service->endpoints;
         endpoint < service->endpoints + service->endpoint_count; endpoint++)
        add_target(w, service, listener->at,
                   find_target(w, service, &endpoint->address, endpoint->here));
    for (size_t i = 0; i < w->plan->unready_count; i++) {
        const struct replica *replica = &w->plan->unready[i];
        struct addr endpoint;

        if (replica->workload != service->workload || replica->doubtful)
            continue;
        endpoint = proxy_endpoint_of(service, replica);
        add_target(w, service, listener->at, find_target(w, service, &endpoint, replica->here));
    }
}

static void put_listener(const struct writer *w, const struct proxy_listener *listener)
{
    const struct proxy_service *service = &w->plan->services[listener->service];
    bool is_direct = service->endpoint_count > 0;

    for (unsigned i = 0; i < count_used(service); i++)
        is_direct = is_direct && keeps_address(w, listener, &service->endpoints[i]);
    if (is_direct || !service->udp)
        put_element(w, "ports", &listener->at, service);
    if (is_direct)
        put_choices(w, listener);
    if (service->endpoint_count == 0)
        return;
    if (!service->udp)
        add_tcp_targets(w, listener);
    if (service->port->following > 0)
        put_range(w, listener, is_direct);
}

/* ---- on the node that runs the container ---- */

/* A program of the Pi that listens on a port of the range keeps it. */
static void put_arriving_range(const struct writer *w, const struct proxy_service *service,
                               struct addr at, const struct addr *inside)
{
    char match[MATCH_MAX], to[ADDR_TEXT];

    at.port = service->port->published;
    format_match(service, &at, service->port->following, match);
    addr_format_ip(inside, to);
    text_put(w->script, RULE "listening %s socket transparent 0 accept\n", match);
    text_put(w->script,
             RULE "range %s iifname \"%s\" ip saddr != @machines ct mark set " RETURNS "\n", match,
             w->interface);
    text_put(w->script, RULE "range %s iifname \"%s\" dnat to %s\n", match, w->interface, to);
    if (service->udp)
        add_range_target(w, service, at, *inside);
}

/* SIP, RTP and games send from the port on which they listen, and the policy would give them a high
 * one. Servers trust a port below IPPORT_RESERVED, so that stays hidden. */
static void put_own_port(const struct writer *w, const struct proxy_service *service,
                         const struct addr *inside)
{
    char ip[ADDR_TEXT];

    if (inside->port != service->port->published || inside->port < IPPORT_RESERVED)
        return;
    addr_format_ip(inside, ip);
    text_put(w->script,
             RULE "own_port ip saddr %s udp sport >= %u udp sport <= %u oifname != " CONTAINER_LINKS
                  " ip daddr != @machines masquerade\n",
             ip, (unsigned)inside->port, (unsigned)inside->port + service->port->following);
}

static void put_arrival(const struct writer *w, const struct proxy_service *service,
                        struct addr assigned)
{
    const struct addr inside = find_container(w, service, &assigned);
    char match[MATCH_MAX], to[ADDR_TEXT];

    if (inside.family == 0 || assigned.family != 4)
        return;
    addr_format(&inside, to);
    put_element(w, "arrivals", &assigned, service);
    text_put(w->script, RULE "in %s ct mark set " RETURNS " dnat to %s\n",
             format_match(service, &assigned, 0, match), to);
    if (service->udp) {
        add_target(w, service, assigned, inside);
        put_own_port(w, service, &inside);
    }
    if (service->port->following > 0)
        put_arriving_range(w, service, assigned, &inside);
}

/* They begin before the container is ready, and so before the other nodes send clients. */
static void put_arrivals(const struct writer *w, const struct proxy_service *service)
{
    for (uint8_t i = 0; i < service->endpoint_count && service->endpoints[i].here; i++)
        put_arrival(w, service, service->endpoints[i].address);
    for (const struct replica *replica = w->plan->unready;
         replica < w->plan->unready + w->plan->unready_count; replica++)
        if (replica->here && replica->workload == service->workload)
            put_arrival(w, service, proxy_endpoint_of(service, replica));
}

/* ---- the table ---- */

/* Only that node can translate an answer back. A copy goes there, which needs no routing table. */
static void put_table(const struct writer *w)
{
    char ip[ADDR_TEXT];

    text_put(w->script, "%s", chains);
    text_put(w->script, rules, w->interface, w->interface);
    addr_format_ip(w->vip, ip);
    text_put(w->script,
             RULE "back ct mark " RETURNS
                  " ct direction reply oifname \"%s\" dup to %s device \"%s\" "
                  "drop\n",
             w->interface, ip, w->interface);
    for (size_t i = 0; i < w->plan->machine_count; i++) {
        addr_format_ip(&w->plan->machines[i], ip);
        text_put(w->script, "add element " TABLE " machines { %s }\n", ip);
    }
}

void proxy_published_add(const struct proxy_plan *plan, const char *interface,
                         struct proxy_udp *udp)
{
    struct writer w = {plan, interface, .udp = udp, .script = &udp->rules};
    const struct proxy_vip *vip = plan->vips;
    bool has_table = false;

    text_put(w.script, "add table " TABLE "\ndelete table " TABLE "\n");
    for (const struct proxy_listener *listener = plan->listeners;
         listener < plan->listeners + plan->listener_count; listener++) {
        if (!listener->is_published)
            continue;
        while (vip->document->pair) /* a port is published only on the others, so there is one */
            vip++;
        w.vip = &vip->address;
        if (!has_table)
            put_table(&w);
        has_table = true;
        put_listener(&w, listener);
        if (addr_ipv4_number(&listener->at) == addr_ipv4_number(w.vip))
            put_arrivals(&w, &plan->services[listener->service]);
    }
}
