#include "agent/network/proxy/plan/hosts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/kinds.h"
#include "proto/base/encoding.h"

#define SITE_MAX 288  /* "ADDRESS@HOST"; no Host header can have that form */
#define PAGE_MAX 6000 /* bytes of names on the 404 page, which must fit into HAProxy's buffer */

/* ---- paths ---- */

/* The length of @path without a final slash: "/shop" and "/shop/" are the same prefix. */
static size_t path_length(const char *path)
{
    size_t len = strlen(path);

    return path[len - 1] == '/' ? len - 1 : len;
}

/* The number of segments: 0 for "/", 2 for "/shop/admin". */
static unsigned path_depth(const char *path)
{
    unsigned depth = 0;

    for (size_t i = path_length(path); i-- > 0;)
        depth += path[i] == '/';
    return depth;
}

/* Appends @path as the most lenient program would read it: decoded, in lower case and without
 * parameters. It is written in hexadecimal, because a map's key cannot hold every byte. The rule
 * that sets txn.lenient does the same to a request. */
static void put_lenient_path(struct text *out, const char *path)
{
    size_t len = path_length(path);
    bool in_parameter = false;

    for (size_t i = 0; i < len; i++) {
        int c = (unsigned char)path[i];
        if (c == '%' && hex_digit(path[i + 1]) >= 0 && hex_digit(path[i + 2]) >= 0) {
            c = 16 * hex_digit(path[i + 1]) + hex_digit(path[i + 2]);
            i += 2;
        }
        in_parameter = c != '/' && (in_parameter || c == ';' || c == '?' || c == '#');
        if (!in_parameter)
            text_put(out, "%02X", (unsigned)(c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c));
    }
    text_put(out, "%02X", (unsigned)'/');
}

/* ---- sites ---- */

struct site {
    const char *host;
    struct addr vip; /* family 0: any address */
    const struct proxy_name **names;
    size_t count;
};

static bool same_policy(const struct desired_route *a, const struct desired_route *b)
{
    return desired_same_networks(a, b) && desired_same_auth(a, b);
}

/* Whether @name leads to a part of a workload that another Route restricts differently. */
static bool is_part_of_restricted(const struct proxy_plan *plan, const struct proxy_name *name)
{
    for (size_t i = 0; i < plan->policy_count && path_depth(name->path) > 0; i++) {
        const struct desired_route *other = plan->policies[i].route;
        if (desired_route_restricts(other) && !same_policy(other, name->route) &&
            strcmp(other->workload, name->route->workload) == 0)
            return true;
    }
    return false;
}

static bool is_strict(const struct proxy_plan *plan, const struct site *site)
{
    for (size_t i = 0; i < site->count; i++)
        if (!same_policy(site->names[0]->route, site->names[i]->route) || site->names[i]->exempt ||
            is_part_of_restricted(plan, site->names[i]))
            return true;
    return false;
}

/* A restricted path keeps its policy on the addresses that its Route does not name, if a Route for
 * all addresses would lead there to the same workload. */
static bool is_on_address(const struct proxy_name *name, const struct site *candidates)
{
    if (name->vip.family == 0 || addr_equal(&name->vip, &candidates->vip))
        return true;
    for (size_t i = 0; i < candidates->count && desired_route_restricts(name->route); i++) {
        const struct proxy_name *other = candidates->names[i];
        size_t len = path_length(other->path);
        if (other->vip.family == 0 && strcmp(other->route->workload, name->route->workload) == 0 &&
            strncmp(name->path, other->path, len) == 0 && name->path[len] == '/')
            return true;
    }
    return false;
}

/* Of several names with the same path, the one with the highest rank is served. */
static int rank_name(const struct proxy_name *name, const struct site *site)
{
    bool bound_here = name->vip.family != 0 && addr_equal(&name->vip, &site->vip);

    return (name->host[0] != '*' ? 4 : 0) + (bound_here ? 2 : 0) +
           (desired_route_restricts(name->route) && !name->exempt ? 1 : 0);
}

static void add_name(struct site *site, const struct proxy_name *name)
{
    size_t len = path_length(name->path);

    for (size_t i = 0; i < site->count; i++) {
        const struct proxy_name *other = site->names[i];
        if (path_length(other->path) != len || memcmp(other->path, name->path, len) != 0)
            continue;
        if (rank_name(name, site) > rank_name(other, site))
            site->names[i] = name;
        return;
    }
    site->names[site->count++] = name;
}

/* Whether any rule needs to know that a request is for @route. */
static bool has_rules(const struct desired_route *route)
{
    return proxy_has_policy(route) || route->strip_prefix || route->spec->hides_home_clients;
}

/* A line of PROXY_NAMES_FILE is "SITE/PATH/ SERVICE|ROUTE|EXEMPT|DEPTH|SITE". It has the last three
 * fields only on a strict site, whose paths PROXY_STRICT_FILE also maps to their depth. */
static void put_site(const struct proxy_plan *plan, const struct site *site, struct text *names,
                     struct text *strict)
{
    bool checked = is_strict(plan, site);
    char key[SITE_MAX];
    char ip[ADDR_TEXT] = "";

    if (site->vip.family != 0)
        addr_format_ip(&site->vip, ip);
    snprintf(key, sizeof key, "%.15s%s%s", ip, ip[0] != '\0' ? "@" : "", site->host);
    for (size_t i = 0; i < site->count; i++) {
        const struct proxy_name *name = site->names[i];
        text_put(names, "%s%.*s/ %s|%s", key, (int)path_length(name->path), name->path,
                 plan->services[name->service].name,
                 has_rules(name->route) ? name->route->name : "");
        if (checked) {
            text_put(names, "|%d|%u|%s", name->exempt, path_depth(name->path), key);
            text_put(strict, "%s/", key);
            put_lenient_path(strict, name->path);
            text_put(strict, " %u\n", path_depth(name->path));
        }
        text_put(names, "\n");
    }
}

/* Writes the sites of one host: one for any address, and one for each address that a Route names.
 * @chosen has room for all @candidates. */
static void put_host(const struct proxy_plan *plan, struct site *candidates,
                     const struct proxy_name **chosen, struct text *names, struct text *strict)
{
    for (size_t v = 0; v <= plan->vip_count; v++) {
        struct site site = {.host = candidates->host, .names = chosen};
        bool needed = v == plan->vip_count;
        if (v < plan->vip_count)
            site.vip = plan->vips[v].address;
        candidates->vip = site.vip;
        for (size_t i = 0; i < candidates->count; i++)
            needed = needed || addr_equal(&candidates->names[i]->vip, &site.vip);
        for (size_t i = 0; needed && i < candidates->count; i++)
            if (is_on_address(candidates->names[i], candidates))
                add_name(&site, candidates->names[i]);
        put_site(plan, &site, names, strict);
    }
}

/* A wildcard stands for one label, as in an Ingress. */
static bool is_wildcard_for(const char *wildcard, const char *host)
{
    return host[0] != '*' && strcmp(wildcard + 1, host + strcspn(host, ".")) == 0;
}

/* Orders by host, so wildcards come first, then as in the plan. */
static int compare_names(const void *left, const void *right)
{
    const struct proxy_name *a = *(const struct proxy_name *const *)left;
    const struct proxy_name *b = *(const struct proxy_name *const *)right;
    int order = strcmp(a->host, b->host);

    return order != 0 ? order : (a > b) - (a < b);
}

void proxy_hosts_put_maps(const struct proxy_plan *plan, struct text *names, struct text *strict)
{
    size_t count = plan->name_count;
    const struct proxy_name **sorted =
        (const struct proxy_name **)calloc(3 * count + 1, sizeof(void *));

    if (sorted == NULL) {
        names->failed = true;
        return;
    }
    for (size_t i = 0; i < count; i++)
        sorted[i] = &plan->names[i];
    qsort((void *)sorted, count, sizeof(void *), compare_names);
    for (size_t i = 0; i < count;) {
        struct site candidates = {.host = sorted[i]->host, .names = sorted + count};
        while (i < count && strcmp(sorted[i]->host, candidates.host) == 0)
            candidates.names[candidates.count++] = sorted[i++];
        for (size_t k = 0; k < count && sorted[k]->host[0] == '*'; k++)
            if (is_wildcard_for(sorted[k]->host, candidates.host))
                candidates.names[candidates.count++] = sorted[k];
        put_host(plan, &candidates, sorted + 2 * count, names, strict);
    }
    free((void *)sorted);
}

/* ---- HAProxy configuration ---- */

#define REFUSE "    http-request return status 400 content-type text/plain string "

/* A host name with a slash in it would be read as the beginning of the path. */
static const char read_host[] =
    "    acl host_valid req.fhdr(host) -m reg -i "
    "'^([a-z0-9._-]*|\\[[0-9a-f:.]+\\])(:[0-9]*)?$'\n" REFUSE
    "\"The Host header is not a host name.\\n\" if { req.fhdr(host) -m found } !host_valid\n"
    "    http-request set-var(txn.host) req.fhdr(host),field(1,:),lower,rtrim(.)\n"
    "    http-request set-var-fmt(txn.name) \"%[var(txn.host)]%[path]/\"\n";

static const char look_up[] =
    "    http-request set-var(txn.to) dst,concat(@,txn.name),map_beg(" PROXY_NAMES_FILE ")\n"
    "    http-request set-var(txn.to) var(txn.name),map_beg(" PROXY_NAMES_FILE ") unless "
    "{ var(txn.to) -m found }\n";

static const char look_up_wildcard[] =
    "    http-request set-var(txn.wild) 'var(txn.name),regsub(\"^[^./]+\",\"*\")' unless "
    "{ var(txn.to) -m found }\n"
    "    http-request set-var(txn.to) dst,concat(@,txn.wild),map_beg(" PROXY_NAMES_FILE ") unless "
    "{ var(txn.to) -m found }\n"
    "    http-request set-var(txn.to) var(txn.wild),map_beg(" PROXY_NAMES_FILE ") unless "
    "{ var(txn.to) -m found }\n";

/* A path is ambiguous if programs disagree about its segments, or if a lenient program would take
 * it for the path of a longer Route. Some frameworks let the last two headers replace the path. */
static const char check_path[] =
    "    http-request set-var(txn.site) var(txn.to),field(5,|)\n"
    "    acl exempt var(txn.to),field(3,|) -m str 1\n"
    "    acl strict var(txn.site) -m len gt 0\n"
    "    http-request set-var(txn.depth) var(txn.to),field(4,|) if strict\n"
    "    http-request set-var(txn.decoded) path,url_dec if strict\n"
    "    http-request set-var(txn.lenient) "
    "'var(txn.decoded),lower,regsub(\"[;?#][^/]*\",\"\",g),concat(/),hex' if strict\n"
    "    acl plain url -m reg -i '^(https?://[a-z0-9._:-]+)?/[^#]*$'\n"
    "    acl ambiguous path -m reg -i '%(2f|00|c0|c1|(?![0-9a-f]{2}))'\n"
    "    acl ambiguous var(txn.decoded) -m reg -i "
    "'[\\\\[:cntrl:]]|%[0-9a-f]{2}|/([;?#][^/]*)?/|/\\.\\.?([/;?# ]|$)'\n"
    "    acl ambiguous var(txn.site),concat(/,txn.lenient),map_beg_int(" PROXY_STRICT_FILE ",0),"
    "sub(txn.depth) -m int gt 0\n" REFUSE
    "\"This path is ambiguous, and parts of this host are protected. Write it without dot "
    "segments, repeated slashes or needless escapes, and in the same case as the Route.\\n\" "
    "if strict !plain || strict ambiguous\n"
    "    http-request del-header ^x.(original|rewrite).url$ -m reg if strict\n";

void proxy_hosts_put_rules(const struct proxy_plan *plan, struct text *out)
{
    bool wildcards = false;

    for (size_t i = 0; i < plan->name_count; i++)
        wildcards = wildcards || plan->names[i].host[0] == '*';
    text_put(out, "%s%s%s", read_host, look_up, wildcards ? look_up_wildcard : "");
    text_put(out, "    http-request set-var(txn.route) var(txn.to),field(2,|)\n");
}

void proxy_hosts_put_path_rules(struct text *out)
{
    text_put(out, "%s", check_path);
}

/* The prefix is counted in segments, so that no path appears in the configuration. */
static void put_prefix_rules(const struct desired_route *route, struct text *out)
{
    unsigned depth = path_depth(route->path);

    if (route->strip_prefix && depth > 0)
        text_put(out,
                 "    http-request set-header X-Forwarded-Prefix /%%[path,field(2,/,%u)] if "
                 "{ var(txn.route) -m str %s }\n"
                 "    http-request replace-path '^(?:/[^/]*){%u}/?(.*)' '/\\1' if "
                 "{ var(txn.route) -m str %s }\n",
                 depth, route->name, depth, route->name);
}

/* Such a program trusts a request without the header as one from home. So the header stays for a
 * tunnel, a proxy and the router, which may carry anybody. */
static void put_hiding_rule(const struct desired_route *route, struct text *out)
{
    if (route->spec->hides_home_clients)
        text_put(out,
                 "    http-request del-header X-Forwarded-For if { var(txn.route) -m str %s } "
                 "{ src 10.0.0.0/8 172.16.0.0/12 192.168.0.0/16 } !proxy !router\n",
                 route->name);
}

void proxy_hosts_put_rewrites(const struct proxy_plan *plan, struct text *out)
{
    for (size_t i = 0; i < plan->name_count; i++) {
        const struct desired_route *route = plan->names[i].route;

        if (i > 0 && plan->names[i - 1].route == route)
            continue;
        put_prefix_rules(route, out);
        put_hiding_rule(route, out);
    }
}

/* Appends a user's @text to a log format, in which only '%' is special. Paths reach HAProxy here
 * and as the keys of maps; all other texts are names, whose characters need no escaping. */
static void put_escaped(struct text *out, const char *text)
{
    for (; *text != '\0'; text++)
        text_append(out, *text == '%' ? "%%" : text, *text == '%' ? 2 : 1);
}

void proxy_hosts_put_unknown(const struct proxy_plan *plan, struct text *out)
{
    size_t listed = 0;

    if (plan->name_count == 0) {
        text_put(out, "No host names are configured. Add a Route to create one.\n");
        return;
    }
    text_put(out, "%%[var(txn.name),bytes(0,500),rtrim(/)] was not found. Known routes:\n");
    for (; listed < plan->name_count && out->size < PAGE_MAX; listed++) {
        text_put(out, "  http://%s", plan->names[listed].host);
        put_escaped(out, plan->names[listed].path);
        text_put(out, "\n");
    }
    if (listed < plan->name_count)
        text_put(out, "  and %zu more\n", plan->name_count - listed);
}
