#include "agent/network/proxy/plan/access.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/network/proxy/plan/plan.h"
#include "agent/network/proxy/plan/scheme.h"
#include "agent/network/proxy/plan/sign_in.h"
#include "proto/base/unicode.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._@-"
#define HASH_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789./$="

/* ---- users ---- */

/* Returns why HAProxy cannot or should not verify @hash, or NULL if it is usable. */
static const char *check_hash(const char *hash, size_t len)
{
    unsigned long rounds = 0;

    if (strspn(hash, HASH_CHARACTERS) < len)
        return "is not in a format that htpasswd writes";
    if (len == 60 && strncmp(hash, "$2", 2) == 0 && strchr("aby", hash[2]) != NULL &&
        hash[3] == '$')
        return strtoul(hash + 4, NULL, 10) <= POLICY_BCRYPT_MAX
                   ? NULL
                   : "takes too long to verify: htpasswd -B -C 10, or less than 10";
    if (len > 20 && strncmp(hash, "$6$", 3) == 0) {
        if (strncmp(hash + 3, "rounds=", 7) == 0)
            rounds = strtoul(hash + 10, NULL, 10);
        return rounds <= POLICY_SHA_MAX ? NULL : "takes too long to verify: at most 100000 rounds";
    }
    return "is neither bcrypt nor SHA-512: create it with htpasswd -B";
}

/* Removes an earlier line of the user whose name is the first @len bytes of @name. */
static void remove_user(struct text *users, const char *name, size_t len)
{
    char start[POLICY_USER_MAX + sizeof "    user  "];
    char *line;
    size_t size;

    snprintf(start, sizeof start, "    user %.*s ", (int)len, name);
    line = users->data != NULL ? strstr(users->data, start) : NULL;
    if (line == NULL)
        return;
    size = strcspn(line, "\n") + 1;
    memmove(line, line + size, strlen(line + size));
    text_truncate(users, users->size - size);
}

static bool read_user(struct proxy_policy *policy, const char *line, size_t len, struct err *err)
{
    size_t name = strcspn(line, ":\n");
    const char *why;

    if (name >= len || name == 0 || name > POLICY_USER_MAX ||
        strspn(line, NAME_CHARACTERS) < name) {
        err_set(err, ERR_INVALID,
                "a line is not NAME:HASH, with a name of at most %d letters, digits and . _ @ -",
                POLICY_USER_MAX);
        return false;
    }
    remove_user(&policy->users, line, name);
    why = check_hash(line + name + 1, len - name - 1);
    if (why != NULL) {
        err_set(err, ERR_INVALID, "the password hash of %.*s %s", (int)name, line, why);
        return false;
    }
    text_put(&policy->users, "    user %.*s password %.*s\n", (int)name, line,
             (int)(len - name - 1), line + name + 1);
    return true;
}

int proxy_policy_add_users(struct proxy_policy *policy, const char *lines, struct err *err)
{
    int rc = ERR_NONE;

    while (*lines != '\0') {
        lines += utf8_bom_length(lines, strnlen(lines, 3)); /* of each file that was appended */
        size_t whole = strcspn(lines, "\r\n"), len = whole;
        while (len > 0 && strchr(" \t", lines[len - 1]) != NULL)
            len--;
        if (len > 0 && lines[0] != '#' &&
            !read_user(policy, lines, len, rc == ERR_NONE ? err : NULL))
            rc = ERR_INVALID;
        lines += whole + (lines[whole] != '\0');
    }
    return policy->users.failed ? err_set(err, ERR_NOMEM, "read the users") : rc;
}

static void free_secret(char *text)
{
    if (text != NULL)
        explicit_bzero(text, strlen(text));
    free(text);
}

void proxy_policies_free(struct proxy_policy *policies, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (policies[i].users.data != NULL)
            explicit_bzero(policies[i].users.data, policies[i].users.capacity);
        text_free(&policies[i].users);
        free_secret(policies[i].certificate);
        for (size_t k = 0; k < policies[i].served_count; k++) {
            free_secret(policies[i].served[k].pem);
            text_free(&policies[i].served[k].names);
        }
        free(policies[i].served);
    }
    free(policies);
}

bool proxy_policies_have_certificate(const struct proxy_plan *plan)
{
    for (size_t i = 0; i < plan->policy_count; i++)
        if (plan->policies[i].served_count > 0)
            return true;
    return false;
}

/* ---- HAProxy configuration ---- */

/* HAProxy hashes a password for each user when it starts, so Routes with the same secret share one
 * list. It is named after the first of them. */
static const char *userlist_name(const struct proxy_policy *policies, size_t index)
{
    size_t first = 0;

    while (policies[first].route->users == NULL ||
           strcmp(policies[first].route->users, policies[index].route->users) != 0)
        first++;
    return policies[first].route->name;
}

void proxy_policies_put_userlists(const struct proxy_policy *policies, size_t count,
                                  struct text *out)
{
    for (size_t i = 0; i < count; i++)
        if (policies[i].route->users != NULL &&
            userlist_name(policies, i) == policies[i].route->name)
            text_put(out, "userlist %s\n%s", policies[i].route->name,
                     policies[i].users.data != NULL ? policies[i].users.data : "");
}

void proxy_policies_put_proxies(const struct proxy_plan *plan, struct text *out)
{
    text_put(out, "    acl proxy %s ", plan->proxy_count > 0 ? "src" : "always_false");
    home_put_networks(plan->proxies, plan->proxy_count, " ", out);
    text_put(out, "\n");
}

/* Both the sender and the client named in X-Forwarded-For must be in an allowed network. A tunnel
 * that names no client may carry anybody, and so may the router: each must be listed itself. */
static void put_allow(const struct desired_route *route, struct text *out)
{
    const char *name = route->name;

    text_put(out, "    acl near.%s var(txn.client) -m ip ", name);
    home_put_networks(route->allow, route->allow_count, " ", out);
    text_put(out, "\n    acl via.%s req.hdr_ip(X-Forwarded-For,-1) -m ip 127.0.0.0/8 ", name);
    home_put_networks(route->allow, route->allow_count, " ", out);
    text_put(out,
             "\n    acl for.%s var(txn.route) -m str %s\n"
             "    http-request return status 403 content-type text/plain lf-string "
             "\"%%[var(txn.host)] does not allow access from your network.\\n\" if for.%s !near.%s "
             "|| for.%s { req.hdr(X-Forwarded-For) -m found } !via.%s || for.%s router !opens.%s\n",
             name, name, name, name, name, name, name, name);
}

/* Defines the ACL @acl.ROUTE: whether the sample @fetch is one of the Route's hosts. */
static void put_hosts(const struct desired_route *route, const char *acl, const char *fetch,
                      struct text *out)
{
    for (const char *const *host = route->hosts; *host != NULL; host++)
        text_put(out, "    acl %s.%s %s -m %s -- %s\n", acl, route->name, fetch,
                 **host == '*' ? "end" : "str", *host + (**host == '*'));
}

/* A request that was admitted for one host must not reach the program as one for a protected host.
 */
static void put_forwarded_host(const struct desired_route *route, struct text *out)
{
    put_hosts(route, "own", "var(txn.host)", out);
    put_hosts(route, "claims", "req.hdr(X-Forwarded-Host),field(1,:),lower,rtrim(.)", out);
    text_put(out, "    http-request del-header X-Forwarded-Host if claims.%s !own.%s\n",
             route->name, route->name);
}

/* The answer follows from the token and the account (RFC 8555, section 8.3), so any node can give
 * it, whichever one has ordered. It is open to everybody, whatever Route has that path. */
static void put_challenge(const struct proxy_policy *policy, struct text *out)
{
    put_hosts(policy->route, "ordered", "var(txn.host)", out);
    text_put(out,
             "    http-request return status 200 content-type text/plain lf-string "
             "\"%%[path,field(4,/)].%s\" if ordered.%s { path -m reg "
             "'^/\\.well-known/acme-challenge/[A-Za-z0-9_-]+$' }\n",
             policy->thumbprint, policy->route->name);
}

static void put_route(const struct proxy_policy *policy, struct text *out)
{
    const struct desired_route *route = policy->route;
    const char *name = route->name;

    if (policy->blocked)
        text_put(out,
                 "    http-request return status 503 content-type text/plain string \"The secrets "
                 "of this Route cannot be decrypted on this Pi. See agentctl status.\\n\" if { "
                 "var(txn.route) -m str %s }\n",
                 name);
    if (desired_route_restricts(route))
        put_forwarded_host(route, out);
    if (route->allow_count > 0)
        put_allow(route, out);
    if (route->rate > 0)
        text_put(out,
                 "    http-request set-var(txn.rate) int(%u) if { var(txn.route) -m str %s }\n",
                 (unsigned)(route->rate * POLICY_RATE_SECONDS), name);
    if (route->exempt_preflight)
        text_put(
            out,
            "    http-request set-var(txn.preflight) bool(true) if METH_OPTIONS { "
            "req.hdr(Origin) -m found } { req.hdr(Access-Control-Request-Method) -m found }\n");
    if (desired_route_has_auth(route))
        text_put(out,
                 "    http-request set-var(txn.%s) bool(true) if { var(txn.route) -m str %s } "
                 "!exempt%s\n",
                 route->users != NULL ? "asks" : "signs", name,
                 route->exempt_preflight ? " !{ var(txn.preflight) -m found }" : "");
}

/* A local tunnel is trusted to name the client. The workload also gets the host name that the
 * client requested (X-Forwarded-Host), which it compares with the origin of its own pages. */
static const char client[] =
    "    http-request set-var(txn.client) src\n"
    "    http-request set-var(txn.client) req.hdr_ip(X-Forwarded-For,-1) if local { "
    "req.hdr(X-Forwarded-For) -m found }\n"
    "    http-request set-var(txn.client) req.hdr_ip(X-Forwarded-For,-1) if proxy\n"
    "    http-request set-var(txn.rate) int(%d) if local { req.hdr(X-Forwarded-For) -m found }\n";

/* One connection of HTTP/2, or of a tunnel, carries many requests, so these are counted too. */
static const char too_many_open[] =
    "    http-request return status 429 content-type text/plain hdr Retry-After 1 string \"Too "
    "many open requests.\\n\" if { sc1_conn_cur gt %d }\n";

static const char rate[] =
    "    acl counted var(txn.rate) -m found\n"
    "    acl asks var(txn.asks) -m bool\n"
    "    http-request set-var-fmt(txn.who) \"%%[var(txn.route)]/%%[var(txn.client)]\" "
    "if counted || asks || { fc_http_major eq 2 }\n"
    "    http-request track-sc1 var(txn.who) table clients if { var(txn.who) -m found }\n"
    "    http-request return status 429 content-type text/plain hdr Retry-After %d string \"Too "
    "many requests. Try again in %d seconds.\\n\" if counted "
    "{ sc1_http_req_rate,sub(txn.rate) gt 0 }\n";

/* A password is hashed only once: HAProxy keeps a digest of each user's accepted password until it
 * exits. A changed password reloads HAProxy, so clients must authenticate again. */
static const char password[] =
    "    http-request return status 400 content-type text/plain string \"There is more than one "
    "Authorization header.\\n\" if { req.fhdr_cnt(authorization) gt 1 }\n"
    "    acl basic req.fhdr(authorization) -m beg -i basic\n"
    "    http-request set-var(txn.user) http_auth_user if asks basic\n"
    "    http-request set-var(txn.digest) http_auth_pass,sha2(256),hex if asks basic\n"
    "    acl known var(txn.route),concat(/,txn.user),map(" POLICY_KNOWN_FILE
    "),strcmp(txn.digest) eq 0\n"
    "    http-request return status 429 content-type text/plain hdr Retry-After %d string \"Too "
    "many login attempts. Try again in %d seconds.\\n\" if asks basic !known { sc1_gpc0_rate ge %d "
    "}\n"
    "    http-request sc-inc-gpc0(1) if asks basic !known\n";

static const char accepted[] =
    "    http-request set-map(" POLICY_KNOWN_FILE ") %[var(txn.route)]/%[var(txn.user)] "
    "%[var(txn.digest)] if asks !known\n"
    "    http-request del-header Authorization if asks\n";

static bool any_users(const struct proxy_policy *policies, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (policies[i].route->users != NULL)
            return true;
    return false;
}

/* A browser sends a password to the open paths of its host too. It is recognized by the user's
 * name, so that a program's own users and tokens still pass. */
static void put_stray_passwords(const struct proxy_policy *policy, struct text *out)
{
    static const char prefix[] = "    user ";
    const struct desired_route *route = policy->route;

    put_hosts(route, "host", "var(txn.host)", out);
    text_put(out, "    acl host.%s var(txn.to) -m beg %s.\n", route->name, route->workload);
    for (const char *line = policy->users.data; line != NULL && *line != '\0';
         line = strchr(line, '\n') + 1) {
        const char *name = line + strlen(prefix);
        text_put(out, "    acl user.%s http_auth_user -i -m str -- %.*s\n", route->name,
                 (int)strcspn(name, " "), name);
    }
    text_put(out, "    http-request del-header Authorization if basic host.%s", route->name);
    if (policy->users.size > 0) /* otherwise the names are unknown */
        text_put(out, " user.%s", route->name);
    text_put(out, "\n");
}

void proxy_policies_put_client(struct text *out)
{
    text_put(out, client, POLICY_RATE_TUNNEL * POLICY_RATE_SECONDS);
}

void proxy_policies_put_rules(const struct proxy_plan *plan, struct text *out)
{
    const struct proxy_policy *policies = plan->policies;
    size_t count = plan->policy_count;

    proxy_scheme_put_decision(plan, out);
    for (size_t i = 0; i < count; i++)
        if (policies[i].thumbprint[0] != '\0')
            put_challenge(&policies[i], out);
    for (size_t i = 0; i < count; i++)
        put_route(&policies[i], out);
    proxy_scheme_put_redirects(plan, out);
    text_put(out, "    http-request set-header Host %%[req.hdr(X-Forwarded-Host)] if local { "
                  "req.hdr(X-Forwarded-Host) -m found } { var(txn.to) -m found }\n");
    text_put(out, rate, POLICY_RATE_SECONDS, POLICY_RATE_SECONDS);
    text_put(out, too_many_open, POLICY_CLIENT_MAX);
    if (!any_users(policies, count))
        return;
    text_put(out, password, POLICY_RATE_SECONDS, POLICY_RATE_SECONDS, POLICY_TRIES_MAX);
    /* The realm tells the paths of a host apart. A Route's name would tell strangers the app's. */
    for (size_t i = 0; i < count; i++)
        if (policies[i].route->users != NULL)
            text_put(out,
                     "    http-request auth realm area-%" PRIx32 " if asks { var(txn.route) -m str "
                     "%s } !known !{ http_auth(%s) }\n",
                     (uint32_t)hash64_string(policies[i].route->path), policies[i].route->name,
                     userlist_name(policies, i));
    text_put(out, "%s", accepted);
    for (size_t i = 0; i < count; i++)
        if (policies[i].route->users != NULL)
            put_stray_passwords(&policies[i], out);
}

void proxy_policies_put_port_rules(struct text *out)
{
    text_put(out, "    http-request track-sc1 var(sess.client) table clients if { fc_http_major eq "
                  "2 }\n");
    text_put(out, too_many_open, POLICY_CLIENT_MAX);
}

void proxy_policies_put_user_header(const struct proxy_plan *plan, struct text *out)
{
    proxy_sign_in_put_rules(plan, out);
    if (any_users(plan->policies, plan->policy_count) || proxy_sign_in_is_used(plan))
        text_put(out, "    http-request add-header X-User %%[var(txn.user)] if { var(txn.user) -m "
                      "found }\n");
}

void proxy_policies_put_tables(struct text *out)
{
    text_put(out,
             "backend clients from base\n"
             "    stick-table type string len 128 size 10k expire %ds store "
             "conn_cur,http_req_rate(%ds),gpc0_rate(%ds)\n"
             "backend connections from base\n"
             "    stick-table type ip size 10k expire 10s store conn_cur\n",
             2 * POLICY_RATE_SECONDS, POLICY_RATE_SECONDS, POLICY_RATE_SECONDS);
}

/* ---- changes of access ---- */

static uint64_t hash_policy(const struct proxy_policy *policy)
{
    const struct desired_route *route = policy->route;
    uint64_t hash = hash64_mix(hash64_string(route->path) + route->exempt_preflight,
                               hash64(policy->users.data, policy->users.size));

    if (route->forward != NULL)
        hash = hash64_mix(hash64_mix(hash, hash64_string(route->forward->workload)),
                          hash64_string(route->forward->path));
    for (size_t i = 0; i < route->allow_count; i++)
        hash = hash64_mix(hash + route->allow[i].prefix,
                          hash64(route->allow[i].address.ip, sizeof route->allow[i].address.ip));
    for (size_t i = 0; route->exempt != NULL && route->exempt[i] != NULL; i++)
        hash = hash64_mix(hash, hash64_string(route->exempt[i]));
    return hash;
}

/* A line is "\nWORKLOAD DIGEST;", with the digest 0 for a workload that is open. */
void proxy_policies_put_summary(const struct proxy_plan *plan, struct text *out)
{
    for (size_t i = 0; i < plan->service_count; i++) {
        const struct desired_workload *w = plan->services[i].workload;
        uint64_t digest = 0;
        if (w == NULL)
            continue;
        for (size_t k = 0; k < plan->policy_count; k++)
            if (desired_route_restricts(plan->policies[k].route) &&
                strcmp(plan->policies[k].route->workload, w->name) == 0)
                digest += hash_policy(&plan->policies[k]);
        text_put(out, "\n%s %" PRIx64 ";", w->name, digest);
    }
}

bool proxy_policies_revoke(const char *before, const char *now, struct text *commands)
{
    char line[NODE_NAME_MAX + 32];
    bool any = false;

    for (; (now = strchr(now, '\n')) != NULL; now++) {
        snprintf(line, sizeof line, "%.*s", (int)strcspn(now, ";") + 1, now);
        if (strstr(line, " 0;") != NULL || strstr(before, line) != NULL)
            continue;
        snprintf(line, sizeof line, "%.*s", (int)strcspn(now, " ") + 1, now);
        if (strstr(before, line) == NULL)
            continue;
        any = true;
        if (commands != NULL)
            text_put(commands, "add acl " POLICY_REVOKED_FILE " %.*s\n",
                     (int)strcspn(line + 1, " "), line + 1);
    }
    return any;
}
