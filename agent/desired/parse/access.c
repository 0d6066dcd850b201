/* The access policy of a Route (users, allowed networks, rate limit) and its certificate. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "agent/desired/certificates.h"
#include "agent/desired/parse/build.h"
#include "agent/desired/yaml/formats.h"
#include "proto/base/array.h"
#include "proto/base/text.h"

/* The node that serves the Route decrypts the two references in memory. */
static int read_certificate(const struct object *object, struct route_item *item,
                            const char *secret)
{
    static const char path[] = "spec.tls.secret";

    item->route.certificate =
        build_text(object->build, object->build->arena, "${secret:%s/%s}\n${secret:%s/%s}\n",
                   secret, DESIRED_CERTIFICATE, secret, DESIRED_CERTIFICATE_KEY);
    if (needs_add(object, &item->needs, path, "SealedSecret", secret, DESIRED_CERTIFICATE, false) !=
        0)
        return ERR_INVALID;
    return needs_add(object, &item->needs, path, "SealedSecret", secret, DESIRED_CERTIFICATE_KEY,
                     false);
}

bool desired_is_private_host(const char *host)
{
    static const char *const domains[] = {DESIRED_PRIVATE_DOMAINS};

    for (size_t i = 0; i < sizeof domains / sizeof domains[0]; i++)
        if (strlen(host) > strlen(domains[i]) && text_ends_with(host, domains[i]) &&
            host[strlen(host) - strlen(domains[i]) - 1] == '.')
            return true;
    return false;
}

static int read_tls(const struct object *object, struct route_item *item,
                    const struct kind_tls *tls)
{
    const char *const *hosts = item->route.hosts;
    char at[SCHEMA_PATH_MAX];

    if ((tls->secret != NULL) == (tls->issuer != DESIRED_ISSUER_NONE))
        return object_error(object, "spec.tls",
                            "expected one of issuer: cluster, issuer: acme and secret: NAME");
    if (tls->secret != NULL)
        return read_certificate(object, item, tls->secret);
    item->route.issuer = tls->issuer;
    for (size_t i = 0; tls->issuer == DESIRED_ISSUER_CLUSTER && hosts[i] != NULL; i++) {
        snprintf(at, sizeof at, "spec.hosts[%zu]", i);
        if (!desired_is_private_host(hosts[i]))
            return object_error(object, at,
                                "the cluster CA cannot sign %s, but only names that end in %s. For "
                                "a domain of your own, use issuer: acme",
                                hosts[i], DESIRED_PRIVATE_TEXT);
        if (hosts[i][0] == '*' && strchr(hosts[i] + 2, '.') == NULL)
            return object_error(object, at,
                                "browsers refuse a certificate for %s: use one such as *.apps%s",
                                hosts[i], hosts[i] + 1);
    }
    return 0;
}

/* Each exempt path must lie below the Route's own. */
static int read_exempt(const struct object *object, struct desired_route *route,
                       const char *const *exempt)
{
    size_t len = strlen(route->path);
    char at[SCHEMA_PATH_MAX];

    len -= route->path[len - 1] == '/';
    route->exempt = exempt;
    for (size_t i = 0; exempt != NULL && exempt[i] != NULL; i++) {
        if (strncmp(exempt[i], route->path, len) == 0 && exempt[i][len] == '/' &&
            exempt[i][len + 1] != '\0')
            continue;
        snprintf(at, sizeof at, "spec.auth.exemptPaths[%zu]", i);
        return object_error(object, at, "expected a path below the Route's, such as %.*s/api",
                            (int)len, route->path);
    }
    return 0;
}

/* These frame a request, or are set by the reverse proxy. */
static int check_forward_header(const struct object *object, const char *path, const char *name)
{
    static const char *const reserved[] = {
        "Host",    "Connection",      "Content-Length",   "Transfer-Encoding",
        "Upgrade", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto"};

    for (size_t i = 0; i < sizeof reserved / sizeof reserved[0]; i++)
        if (strcasecmp(name, reserved[i]) == 0)
            return object_error(object, path,
                                "the reverse proxy needs %s itself: name another header", name);
    return 0;
}

/* access_finish replaces the port by its name. */
static int read_forward(const struct object *object, struct route_item *item,
                        const struct kind_forward *spec)
{
    struct desired_forward *forward = arena_alloc(object->build->arena, sizeof *forward);
    int rc;

    if (forward == NULL)
        return report_no_memory(&object->build->report);
    *forward = (struct desired_forward){
        .workload = spec->service->name,
        .port = spec->service->port != NULL ? spec->service->port : "",
        .path = spec->path != NULL ? spec->path : "/",
        .user_header = spec->user_header != NULL ? spec->user_header : "X-Auth-Request-User",
        .headers = spec->headers};
    item->route.forward = item->forward = forward;
    if (spec->path == NULL && strcmp(forward->workload, item->route.workload) == 0)
        return object_error(object, "spec.auth.forward.service.name",
                            "%s is the program that this Route protects, and its front page would "
                            "let everybody pass. Name the sign-in service, or set path",
                            forward->workload);
    rc = check_forward_header(object, "spec.auth.forward.userHeader", forward->user_header);
    for (size_t i = 0; rc == 0 && spec->headers != NULL && spec->headers[i] != NULL; i++)
        rc = check_forward_header(object, "spec.auth.forward.headers", spec->headers[i]);
    return rc != 0 ? rc
                   : needs_add_service(object, &item->needs, "spec.auth.forward.service",
                                       forward->workload, forward->port);
}

static int read_auth(const struct object *object, struct route_item *item,
                     const struct kind_auth *auth)
{
    const char *key = auth->key != NULL ? auth->key : DESIRED_USERS_KEY;
    int rc = read_exempt(object, &item->route, auth->exempt);

    item->route.exempt_preflight = auth->exempt_preflight;
    if (rc != 0)
        return rc;
    if (auth->forward != NULL ? auth->secret != NULL || auth->key != NULL : auth->secret == NULL)
        return object_error(object, "spec.auth",
                            "expected either secret: NAME, for passwords, or forward, for a "
                            "sign-in");
    if (auth->forward != NULL)
        return read_forward(object, item, auth->forward);
    item->route.users =
        build_text(object->build, object->build->arena, "${secret:%s/%s}", auth->secret, key);
    return needs_add(object, &item->needs, auth->key != NULL ? "spec.auth.key" : "spec.auth.secret",
                     "SealedSecret", auth->secret, key, false);
}

int access_read_networks(struct build *build, const char *const *texts,
                         const struct desired_allowed **networks, size_t *count)
{
    size_t n = text_list_count(texts);
    struct desired_allowed *list = arena_array(build->arena, n, sizeof *list);

    if (list == NULL)
        return report_no_memory(&build->report);
    for (size_t i = 0; i < n; i++)
        format_read_network(texts[i], &list[i].address, &list[i].prefix);
    *networks = list;
    *count = n;
    return 0;
}

int route_read_access(const struct object *object, struct route_item *item)
{
    const struct kind_route *spec = object->document->spec;
    int rc = access_read_networks(object->build, spec->allow, &item->route.allow,
                                  &item->route.allow_count);

    item->route.rate = spec->rate;
    if (spec->access_from != NULL && (spec->auth != NULL || spec->allow != NULL))
        return object_error(object, "spec.accessFrom", "expected either this, or auth and allow");
    if (rc == 0 && spec->auth != NULL)
        rc = read_auth(object, item, spec->auth);
    if (rc == 0 && spec->tls != NULL)
        rc = read_tls(object, item, spec->tls);
    return rc;
}

/* Exempt paths are not taken over, because they belong to another program. */
int route_inherit_access(struct build *build, const struct desired_route *routes, size_t count,
                         struct desired_route *route)
{
    const char *name = route->spec->access_from;
    const struct desired_route *from;

    if (name == NULL)
        return 0;
    from = array_find(routes, count, sizeof *routes, offsetof(struct desired_route, name), name);
    if (from == NULL || strcmp(from->app, route->app) != 0 || from->spec->access_from != NULL)
        return report_add(&build->report, ERR_INVALID, route->file, route->line,
                          "spec.accessFrom: the app %s has no Route %s with rules of its own. Name "
                          "one in the same folder of apps/",
                          route->app, name);
    route->users = from->users;
    route->forward = from->forward;
    route->allow = from->allow;
    route->allow_count = from->allow_count;
    return 0;
}

/* ---- the effect of an access policy on its workload ---- */

/* Rejects a VirtualIP port that bypasses the access policy of a Route. */
static int check_bypass(struct build *build, const struct desired_vip *vip,
                        const struct desired_vip_port *port)
{
    const struct desired *desired = build->desired;

    for (size_t i = 0; port->workload != NULL && i < desired->route_count; i++) {
        const struct desired_route *route = &desired->routes[i];
        if (desired_route_restricts(route) && strcmp(route->workload, port->workload) == 0 &&
            strcmp(route->port, port->target) == 0)
            return report_add(&build->report, ERR_INVALID, vip->file, port->line,
                              "spec.ports: port %u of %s routes to %s and bypasses the access "
                              "control of the Route %s (%s:%d): remove one of them",
                              (unsigned)port->port, vip->name, route->workload, route->name,
                              route->file, route->line);
    }
    return 0;
}

/* Without its prefix, a request for /open/admin would reach the protected /admin. */
static int check_strip_prefix(struct build *build, const struct desired_route *route)
{
    const struct desired_route *other = desired_restricting_route(build->desired, route->workload);

    if (!route->strip_prefix || desired_route_restricts(route) || other == NULL)
        return 0;
    return report_add(&build->report, ERR_INVALID, route->file, route->line,
                      "spec.stripPrefix: this opens every path of %s, which the Route %s (%s:%d) "
                      "protects: add auth or allow here too",
                      route->workload, other->name, other->file, other->line);
}

/* Whether everybody whom @route admits is also admitted by @other. */
static bool is_as_strict(const struct desired_route *route, const struct desired_route *other)
{
    return (!desired_route_has_auth(other) || desired_same_auth(route, other)) &&
           (other->allow_count == 0 || desired_same_networks(route, other));
}

/* Likewise for a protected Route beside a path with other rules. Earlier releases accepted that. */
static int check_stripped_paths(struct build *build, const struct desired_route *route)
{
    char message[REPORT_LINE];

    for (size_t i = 0; route->strip_prefix && i < build->desired->route_count; i++) {
        const struct desired_route *other = &build->desired->routes[i];

        if (other->strip_prefix || strcmp(other->path, "/") == 0 ||
            strcmp(other->workload, route->workload) != 0 ||
            strcmp(other->port, route->port) != 0 || is_as_strict(route, other))
            continue;
        snprintf(
            message, sizeof message,
            "spec.stripPrefix: through the Route %s, %.100s of %s is reached without the rules "
            "of the Route %s: give both the same auth and allow, or remove stripPrefix",
            route->name, other->path, route->workload, other->name);
        return note_fault(build, route->file, route->line, message);
    }
    return 0;
}

/* ---- ACME ---- */

static int check_acme_route(struct build *build, const struct desired_route *route)
{
    const struct desired_acme *acme = desired_certificates(build->desired).acme;

    if (acme == NULL)
        return report_add(&build->report, ERR_INVALID, route->file, route->line,
                          "spec.tls.issuer: acme needs an account: add certificates: {acme: "
                          "{email: YOUR@ADDRESS}} to the spec of cluster.yaml");
    for (const char *const *host = route->hosts; *host != NULL; host++) {
        if (acme->server == NULL && (desired_is_private_host(*host) || strchr(*host, '.') == NULL))
            return report_add(&build->report, ERR_INVALID, route->file, route->line,
                              "spec.hosts: Let's Encrypt signs only public names, and %s is not "
                              "one: give it a Route of its own with issuer: cluster",
                              *host);
        if (**host == '*' && acme->dns == NULL)
            return report_add(&build->report, ERR_INVALID, route->file, route->line,
                              "spec.hosts: the wildcard %s needs the challenge DNS-01: set "
                              "spec.certificates.acme.dns in cluster.yaml",
                              *host);
    }
    return 0;
}

static int check_acme(struct build *build)
{
    const struct desired *desired = build->desired;
    const struct desired_acme *acme = desired_certificates(desired).acme;
    const char *name = acme != NULL && acme->dns != NULL ? acme->dns->secret : NULL;
    const struct desired_secret *secret = name != NULL ? desired_secret(desired, name) : NULL;
    int rc = 0;

    if (name != NULL && secret == NULL)
        return report_add(&build->report, ERR_INVALID, "cluster.yaml", build->cluster_line,
                          "spec.certificates.acme.dns.secret: there is no SealedSecret %s: create "
                          "it with agentctl secret seal, in a folder below apps/",
                          name);
    for (size_t i = 0; secret != NULL && i < secret->data.count; i++)
        if (!format_env_name.check(secret->data.pairs[i].name))
            return report_add(&build->report, ERR_INVALID, secret->file, secret->line,
                              "spec.encryptedData: lego gets these values as variables, but %s "
                              "cannot be the name of one. lego dnshelp -c %s lists them",
                              secret->data.pairs[i].name, acme->dns->provider);
    for (size_t i = 0; rc == 0 && i < desired->route_count; i++)
        if (desired->routes[i].issuer == DESIRED_ISSUER_ACME)
            rc = check_acme_route(build, &desired->routes[i]);
    return rc;
}

static uint64_t add_text(uint64_t hash, const char *text)
{
    return hash64_mix(hash, text != NULL ? hash64_string(text) : 0);
}

uint64_t desired_certificates_hash(const struct desired *desired)
{
    struct desired_certificates all = desired_certificates(desired);
    const struct desired_acme_dns *dns = all.acme != NULL ? all.acme->dns : NULL;
    const struct desired_secret *secret = NULL;
    uint64_t hash = hash64_mix(all.generation, all.lifetime_s);

    if (all.acme != NULL)
        hash = add_text(add_text(add_text(hash, all.acme->email), all.acme->server),
                        all.acme->server_ca);
    if (dns == NULL)
        return hash;
    for (size_t i = 0; dns->resolvers != NULL && dns->resolvers[i] != NULL; i++)
        hash = add_text(hash, dns->resolvers[i]);
    if (dns->secret != NULL)
        secret = desired_secret(desired, dns->secret);
    hash = hash64_mix(add_text(hash, dns->provider), dns->skip_propagation_check);
    return hash64_mix(hash, secret != NULL ? secret->digest : 0);
}

static int resolve_forward_port(struct build *build, const struct route_item *item)
{
    struct desired_forward *forward = item->forward;
    const struct desired_port *port =
        workload_port(build->desired, forward->workload, forward->port, false);

    if (port == NULL)
        return 0; /* graph.c reports it */
    forward->port = port->name;
    if (!port->udp)
        return 0;
    return report_add(&build->report, ERR_INVALID, item->route.file, item->route.line,
                      "spec.auth.forward.service.port: %s of %s is a UDP port; expected a TCP port",
                      port->name, forward->workload);
}

int access_finish(struct build *build)
{
    const struct desired *desired = build->desired;
    int rc = check_acme(build);

    for (const struct route_item *item = build->route_items; item != NULL; item = item->next)
        if (rc == 0 && item->forward != NULL)
            rc = resolve_forward_port(build, item);
    for (size_t i = 0; i < desired->vip_count; i++)
        for (size_t k = 0; k < desired->vips[i].port_count; k++)
            if (check_bypass(build, &desired->vips[i], &desired->vips[i].ports[k]) != 0)
                rc = ERR_INVALID;
    for (size_t i = 0; rc == 0 && i < desired->route_count; i++)
        rc = check_strip_prefix(build, &desired->routes[i]);
    for (size_t i = 0; rc == 0 && i < desired->route_count; i++)
        rc = check_stripped_paths(build, &desired->routes[i]);
    return rc;
}
