#include "agent/network/proxy/plan/strangers.h"

#include <stdio.h>
#include <string.h>

#include "agent/desired/certificates.h"

#define HOST_MAX 256
#define PRIVATE_IPV6 "fc00::/7 fe80::/10" /* a trusted proxy may name such a client */
#define NOT_FOUND "    http-request return status 404 content-type text/plain string "
#define IS_STRANGER "{ var(txn.stranger) -m found }"

/* ---- who may know a host ---- */

static bool opens_route(const struct proxy_plan *plan, const struct desired_route *route)
{
    for (size_t i = 0; i < route->allow_count; i++)
        if (home_is_opened_by(&plan->home, &route->allow[i]))
            return true;
    return false;
}

static bool is_opened(const struct proxy_plan *plan, const char *host)
{
    for (size_t i = 0; i < plan->policy_count; i++) {
        const struct desired_route *route = plan->policies[i].route;

        if (opens_route(plan, route) && desired_route_has_host(route, host))
            return true;
    }
    return false;
}

static bool may_know(const struct proxy_plan *plan, enum proxy_audience audience, const char *host)
{
    if (audience == PROXY_FOR_HOME || is_opened(plan, host))
        return true;
    return audience == PROXY_FOR_TUNNELS ? tunnels_lead_to(&plan->tunnels, host)
                                         : home_is_public_name(host);
}

void proxy_strangers_put_names(const struct proxy_plan *plan, const char *names,
                               enum proxy_audience audience, struct text *out)
{
    size_t start = out->size;
    bool is_needed = false;
    char name[HOST_MAX];

    while (*(names += strspn(names, " ")) != '\0') {
        int length = (int)strcspn(names, " ");
        bool is_exception = names[0] == '!';

        snprintf(name, sizeof name, "%.*s", length, names);
        names += length;
        if (!is_exception && !may_know(plan, audience, name))
            continue;
        text_put(out, " %s", name);
        is_needed |= !is_exception;
    }
    if (!is_needed && out->size > start)
        text_truncate(out, start);
}

/* ---- HAProxy configuration ---- */

/* The hosts of the k3s ingress are not known, so it needs every ending. Otherwise only a Route can
 * answer, or a program that has port 80, and HAProxy saves the memory. */
static bool needs_all_endings(const struct proxy_plan *plan)
{
    for (size_t i = 0; i < plan->listener_count; i++)
        if (plan->listeners[i].at.port == DESIRED_HTTP_PORT ||
            plan->listeners[i].at.port == DESIRED_NODE_PORT)
            return true;
    return plan->ingress;
}

void proxy_strangers_put_public(const struct proxy_plan *plan, struct text *out)
{
    if (needs_all_endings(plan))
        text_put(out, "%s", home_top_level_domains);
    for (size_t i = 0; i < plan->name_count; i++) {
        const char *host = plan->names[i].host;
        bool is_address = host[strspn(host, "0123456789.")] == '\0';

        if (home_is_public_name(host))
            text_put(out, "%s\n", is_address ? host : strrchr(host, '.') + 1);
    }
}

/* Defines the ACLs "private" and "router" for the address that @fetch gives. */
static void put_home(const struct home *home, const char *fetch, struct text *out)
{
    char ip[ADDR_TEXT];

    text_put(out, "    acl private %s -m ip " PRIVATE_IPV6 " ", fetch);
    home_put_networks(home->networks, home->count, " ", out);
    addr_format_ip(&home->router, ip);
    if (home->router.family != 0)
        text_put(out, "\n    acl router %s -m ip %s\n", fetch, ip);
    else
        text_put(out, "\n    acl router always_false\n");
}

/* Defines the ACL opens.ROUTE: whether its "allow" admits the client, even as a stranger. */
static void put_opening(const struct proxy_plan *plan, const struct desired_route *route,
                        struct text *out)
{
    text_put(out, "    acl opens.%s always_false\n", route->name);
    for (size_t i = 0; i < route->allow_count; i++) {
        if (!home_is_opened_by(&plan->home, &route->allow[i]))
            continue;
        text_put(out, "    acl opens.%s var(txn.client) -m ip ", route->name);
        home_put_networks(&route->allow[i], 1, "", out);
        text_put(out, "\n");
    }
    if (opens_route(plan, route))
        text_put(out,
                 "    http-request set-var(txn.opened) bool(true) if " IS_STRANGER
                 " { var(txn.route) -m str %s } opens.%s\n",
                 route->name, route->name);
}

/* A program that has port 80 gets the hosts without a Route. If it has a name, strangers must use
 * that, or the name's rules would not hold. */
static void put_programs_with_names(const struct proxy_plan *plan, struct text *out)
{
    text_put(out, "    acl has_name always_false\n");
    for (size_t i = 0; i < plan->listener_count; i++) {
        const struct proxy_listener *listener = &plan->listeners[i];
        const struct proxy_service *service = &plan->services[listener->service];
        bool has_port_of_names =
            listener->at.port == DESIRED_HTTP_PORT || listener->at.port == DESIRED_NODE_PORT;

        if (has_port_of_names && service->workload != NULL && service->workload->is_routed)
            text_put(out, "    acl has_name var(sess.gate) -m str %s\n", service->name);
    }
}

/* A host without a dot has no ending, even if it is the same word as one. */
static const char hosts[] =
    "    http-request set-var(txn.stranger) str(!Service) if local || !private || router\n"
    "    acl public var(txn.host),regsub(^[^.]*$,),field(-1,.) -m str -f " PROXY_PUBLIC_FILE "\n"
    "    acl public var(txn.host),regsub(^[^.]*$,) -m str -f " PROXY_PUBLIC_FILE "\n"
    "    acl of_router var(txn.host) -m str " HOME_ROUTER_DOMAIN "\n"
    "    acl of_router var(txn.host) -m end ." HOME_ROUTER_DOMAIN "\n"
    "    acl tunneled var(txn.host) -m str -f " PROXY_TUNNEL_FILE "\n"
    "    acl tunneled var(txn.host),regsub(^[^.]*,*) -m str -f " PROXY_TUNNEL_FILE "\n"
    "    acl routed var(txn.to) -m found\n";

static const char refusal[] =
    "    http-request set-var(txn.opened) bool(true) if " IS_STRANGER
    " local tunneled || " IS_STRANGER " %spublic !of_router\n"
    "    http-request unset-var(txn.opened) if " IS_STRANGER " !routed has_name\n" NOT_FOUND
    "\"Not found.\\nThis request has the router's address, so it counts as one from the "
    "internet. If it is not, see privateNetworks in Covey's manual.\\n\" if " IS_STRANGER
    " !{ var(txn.opened) -m found } router\n" NOT_FOUND "\"Not found.\\n\" if " IS_STRANGER
    " !{ var(txn.opened) -m found }\n";

void proxy_strangers_put_rules(const struct proxy_plan *plan, struct text *out)
{
    put_home(&plan->home, "var(txn.client)", out);
    text_put(out, "%s", hosts);
    put_programs_with_names(plan, out);
    for (size_t i = 0; i < plan->policy_count; i++)
        if (plan->policies[i].route->allow_count > 0)
            put_opening(plan, plan->policies[i].route, out);
    text_put(out, refusal, plan->tunnels.lead_to_public ? "" : "!local ");
}

void proxy_strangers_put_port_rule(const struct proxy_plan *plan, struct text *out)
{
    put_home(&plan->home, "src", out);
    text_put(
        out,
        "    tcp-request session set-var(sess.stranger) str(!Service) if !private || router\n");
}

/* A page on the internet can make a browser at home ask for its own name here, and read the answer.
 * So only an address or a name that is surely private gets the list of Routes. */
void proxy_strangers_put_unknown(const struct proxy_plan *plan, struct text *out)
{
    static const char *const domains[] = {DESIRED_PRIVATE_DOMAINS};

    proxy_policies_put_proxies(plan, out);
    text_put(out, "    acl at_home var(txn.host) -m reg '^([0-9.]+|[^.]+)$'\n"
                  "    acl at_home var(txn.host) -m end");
    for (size_t i = 0; i < sizeof domains / sizeof domains[0]; i++)
        text_put(out, " .%s", domains[i]);
    text_put(out, "\n" NOT_FOUND "\"Not found.\\n\" if " IS_STRANGER " || proxy || !at_home\n"
                  "    http-request return status 404 content-type \"text/plain; charset=utf-8\" "
                  "lf-file unknown.txt\n");
}
