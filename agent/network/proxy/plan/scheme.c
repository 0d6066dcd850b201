#include "agent/network/proxy/plan/scheme.h"

static bool any_tls(const struct proxy_plan *plan)
{
    for (size_t i = 0; i < plan->policy_count; i++)
        if (desired_route_has_tls(plan->policies[i].route))
            return true;
    return false;
}

void proxy_scheme_put_decision(const struct proxy_plan *plan, struct text *out)
{
    text_put(out, "    acl told req.hdr(X-Forwarded-Proto) -m found\n");
    if (any_tls(plan))
        text_put(out, "    http-request set-var(txn.untold) bool(true) if local !told\n");
    text_put(out,
             "    http-request set-header X-Forwarded-Proto %s unless local told || proxy told\n",
             proxy_policies_have_certificate(plan) ? "%[ssl_fc,iif(https,http)]" : "http");
}

/* Defines the ACL "secure" for the hosts that have a certificate, and "waiting" for those that are
 * to get one. Returns whether there are any of the latter. */
static bool put_hosts(const struct proxy_plan *plan, struct text *out)
{
    bool any_waiting = false;

    text_put(out, "    acl secure always_false\n");
    for (size_t i = 0; i < plan->policy_count; i++) {
        const struct proxy_policy *policy = &plan->policies[i];
        const char *const *hosts = policy->route->hosts;

        for (size_t k = 0; desired_route_has_tls(policy->route) && hosts[k] != NULL; k++) {
            bool waiting = (policy->waiting >> k & 1) != 0;
            bool wildcard = hosts[k][0] == '*';

            text_put(out, "    acl %s var(txn.host)%s -m str -- %s\n",
                     waiting ? "waiting" : "secure", wildcard ? ",field(2,.,0)" : "",
                     hosts[k] + (wildcard ? 2 : 0));
            any_waiting = any_waiting || waiting;
        }
    }
    return any_waiting;
}

/* Traefik calls the scheme of a WebSocket "wss". A local sender that names no scheme is a program
 * on this Pi, or a tunnel that only copies TCP: it is served, but never asked for a password. */
static const char clear[] =
    "    acl encrypted req.hdr(X-Forwarded-Proto,-1) -m str -i https wss\n"
    "    http-request set-var(txn.clear) bool(true) if !encrypted\n"
    "    http-request unset-var(txn.clear) if local { var(txn.untold) -m found } "
    "!{ var(txn.asks) -m found } !{ var(txn.signs) -m found }\n"
    "    acl clear var(txn.clear) -m found\n";

/* A proxy that ends TLS and does not say so would get this answer for ever, so it is not cached and
 * says what to change. A tunnel may have replaced the host that the client asked for. */
static const char redirects[] =
    "    http-request redirect location https://%[var(txn.host)]%[pathq] code 308 if clear secure "
    "!local !proxy\n"
    "    http-request set-header X-Forwarded-Host %[var(txn.host)] if clear secure "
    "!{ req.hdr(X-Forwarded-Host,-1) -m reg -i '^[a-z0-9._-]+(:[0-9]+)?$' }\n"
    "    http-request return status 308 hdr Location "
    "https://%[req.hdr(X-Forwarded-Host,-1),field(1,:)]%[pathq] hdr Cache-Control no-store "
    "content-type text/plain string \"This host needs HTTPS. A proxy or tunnel that ends TLS must "
    "send X-Forwarded-Proto: https.\\n\" if clear secure\n";

void proxy_scheme_put_redirects(const struct proxy_plan *plan, struct text *out)
{
    bool any_waiting;

    if (!any_tls(plan))
        return;
    any_waiting = put_hosts(plan, out);
    text_put(out, "%s%s", clear, redirects);
    for (size_t i = 0; any_waiting && i < plan->policy_count; i++) {
        const struct desired_route *route = plan->policies[i].route;

        if (desired_route_has_tls(route) || desired_route_has_auth(route))
            text_put(out,
                     "    http-request return status 503 content-type text/plain hdr Retry-After 2 "
                     "string \"This Route has no certificate yet. See agentctl status.\\n\" if "
                     "clear waiting { var(txn.route) -m str %s }\n",
                     route->name);
    }
}
