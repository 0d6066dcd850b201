/* Route, K3s and SealedSecret: from what is written to the objects of desired.h. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/parse/build.h"
#include "proto/base/array.h"
#include "proto/base/text.h"
#include "proto/keys/seal.h"

int route_read(const struct object *object)
{
    const struct kind_route *spec = object->document->spec;
    struct build *build = object->build;
    struct route_item *item = arena_alloc(&build->scratch, sizeof *item);
    const char *port = spec->service->port != NULL ? spec->service->port : "";
    char path[SCHEMA_PATH_MAX];
    int rc;

    if (item == NULL)
        return report_no_memory(&build->report);
    item->route = (struct desired_route){
        .app = object->app,
        .name = object->document->metadata->name,
        .file = object->file,
        .line = object_line(object),
        .spec = spec,
        .hosts = spec->hosts,
        .path = spec->path != NULL ? spec->path : "/",
        .workload = spec->service->name,
        .port = port,
        .vip = spec->vip,
        .strip_prefix = spec->strip_prefix,
    };
    for (size_t i = 0; spec->hosts[i] != NULL; i++)
        for (size_t j = 0; j < i; j++)
            if (strcmp(spec->hosts[i], spec->hosts[j]) == 0) {
                snprintf(path, sizeof path, "spec.hosts[%zu]", i);
                return object_error(object, path, "%s is listed twice", spec->hosts[i]);
            }
    rc = needs_add_service(object, &item->needs, "spec.service", spec->service->name, port);
    if (rc == 0 && spec->vip != NULL)
        rc = needs_add(object, &item->needs, "spec.virtualIP", "VirtualIP", spec->vip, NULL, true);
    if (rc == 0)
        rc = route_read_access(object, item);
    item->next = build->route_items;
    build->route_items = item;
    return rc;
}

static uint64_t add_texts(uint64_t hash, const char *const *texts)
{
    for (size_t i = 0; texts != NULL && texts[i] != NULL; i++)
        hash = hash64_mix(hash, hash64_string(texts[i]));
    return hash64_mix(hash, 1);
}

static uint64_t add_map(uint64_t hash, const struct desired_map *map)
{
    for (size_t i = 0; i < map->count; i++) {
        hash = hash64_mix(hash, hash64_string(map->pairs[i].name));
        hash = hash64_mix(hash, hash64_string(map->pairs[i].value));
    }
    return hash64_mix(hash, map->count);
}

/* 0: it has none. */
static uint16_t ingress_of(const struct kind_k3s *spec)
{
    if (spec->ingress > 0 || text_list_has(spec->disable, "traefik"))
        return (uint16_t)spec->ingress;
    return DESIRED_HTTP_PORT;
}

int k3s_read(const struct object *object)
{
    const struct kind_k3s *spec = object->document->spec;
    struct build *build = object->build;
    const struct desired_k3s *other = build->desired->k3s;
    struct desired_k3s *k3s = arena_alloc(build->arena, sizeof *k3s);
    uint64_t hash = add_map(add_texts(1, spec->servers), &spec->agents);

    if (k3s == NULL)
        return report_no_memory(&build->report);
    hash = hash64_mix(hash, spec->version != NULL ? hash64_string(spec->version) : 0);
    hash = hash64_mix(hash, spec->interface != NULL ? hash64_string(spec->interface) : 0);
    hash = add_texts(add_texts(hash, spec->disable), spec->args);
    *k3s = (struct desired_k3s){
        .app = object->app,
        .name = object->document->metadata->name,
        .file = object->file,
        .line = object_line(object),
        .spec = spec,
        .generation = schema_mix_added(hash, &kind_k3s_table, spec, true),
        .servers = spec->servers,
        .agents = spec->agents,
        .version = spec->version,
        .interface = spec->interface,
        .disable = spec->disable,
        .args = spec->args,
        .ingress = ingress_of(spec),
    };
    if (other != NULL)
        return object_error(object, "kind", "there is already a K3s (%s:%d): remove one",
                            other->file, other->line);
    build->desired->k3s = k3s;
    build->desired->k3s_count = 1;
    if (spec->servers[1] != NULL && spec->servers[2] == NULL)
        return note_line(build, object->file, k3s->line,
                         "spec.servers: with two servers, k3s stops when either is down, because "
                         "one is not a majority; they also need etcd, which wears out SD cards. "
                         "List one server: the other node becomes an agent");
    return 0;
}

/* Copies the recipients, and adds a blank one that is not counted. A node that has joined later
 * puts its own key there (agent/cluster/trust/reseal.c). NULL: out of memory. */
static const struct desired_recipient *add_blank_recipient(struct build *build,
                                                           const struct schema_list *written)
{
    struct desired_recipient *all = arena_array(build->arena, written->count + 1, sizeof *all);
    const char *key = arena_alloc(build->arena, SEAL_KEY_TEXT);

    if (all == NULL || key == NULL)
        return NULL;
    memcpy(all, written->items, written->count * sizeof *all);
    all[written->count] = (struct desired_recipient){.node = "", .key = key};
    return all;
}

int secret_read(const struct object *object)
{
    const struct kind_secret *spec = object->document->spec;
    const struct desired_recipient *written = spec->recipients.items;
    size_t count = spec->recipients.count;
    struct build *build = object->build;
    struct secret_item *item = arena_alloc(&build->scratch, sizeof *item);
    uint64_t digest = add_map(1, &spec->data);
    char path[SCHEMA_PATH_MAX];

    if (spec->scope == SECRET_SCOPE_CLUSTER)
        written = add_blank_recipient(build, &spec->recipients);
    if (item == NULL || written == NULL)
        return report_no_memory(&build->report);
    if (spec->scope != SECRET_SCOPE_UNSET)
        digest = hash64_mix(digest, spec->scope);
    for (size_t i = 0; i < count; i++) {
        digest = hash64_mix(digest, hash64_string(written[i].key));
        snprintf(path, sizeof path, "spec.recipients[%zu].node", i);
        for (size_t j = 0; j < i; j++)
            if (strcmp(written[i].node, written[j].node) == 0)
                return object_error(object, path, "%s is listed twice", written[i].node);
    }
    item->secret = (struct desired_secret){
        .app = object->app,
        .name = object->document->metadata->name,
        .file = object->file,
        .line = object_line(object),
        .spec = spec,
        .digest = digest,
        .recipients = written,
        .recipient_count = count,
        .data = spec->data,
    };
    item->next = build->secret_items;
    build->secret_items = item;
    /* Release 0.2 knows at most 32 values. */
    return spec->data.count > 32 ? object_uses(object, "spec.encryptedData", SCHEMA_0_3) : 0;
}

static const char *find_shared_host(const struct desired_route *a, const struct desired_route *b)
{
    for (const char *const *x = a->hosts; *x != NULL; x++)
        if (text_list_has(b->hosts, *x))
            return *x;
    return NULL;
}

/* Two routes for one host and path: nobody could say which is meant. A commit does not
 * show which of them was there first, so the message names both. */
static int check_route(struct build *build, const struct desired_route *routes, size_t index)
{
    const struct desired_route *a = &routes[index], *page = build->desired->page;

    /* A program under that name would get the cookies of all devices. */
    if (page != NULL && find_shared_host(page, a) != NULL)
        return report_add(&build->report, ERR_INVALID, a->file, a->line,
                          "spec.hosts: %s is the name of Covey's page. Choose another one, or "
                          "change spec.pageHost in cluster.yaml",
                          page->hosts[0]);
    for (size_t i = 0; i < index; i++) {
        const struct desired_route *b = &routes[i];
        bool both = a->vip == NULL || b->vip == NULL || strcmp(a->vip, b->vip) == 0;
        const char *host = find_shared_host(a, b);

        if (both && strcmp(a->path, b->path) == 0 && host != NULL)
            return report_add(
                &build->report, ERR_INVALID, a->file, a->line,
                "spec.hosts: the Routes %s and %s (%s:%d) cannot have the same host and path: %s%s",
                a->name, b->name, b->file, b->line, host, a->path);
    }
    return 0;
}

const struct desired_port *workload_port(const struct desired *desired, const char *workload,
                                         const char *port, bool udp)
{
    const struct desired_workload *w = desired_workload(desired, workload);

    return w != NULL ? desired_port(w, port, udp) : NULL;
}

static int resolve_port(struct build *build, struct desired_route *route)
{
    const struct desired_port *port =
        workload_port(build->desired, route->workload, route->port, false);

    if (port == NULL)
        return 0; /* graph.c reports it */
    route->port = port->name;
    if (!port->udp)
        return 0;
    return report_add(&build->report, ERR_INVALID, route->file, route->line,
                      "spec.service.port: %s of %s is a UDP port; a Route needs a TCP port",
                      port->name, route->workload);
}

int routes_finish(struct build *build)
{
    struct desired *desired = build->desired;
    struct desired_route *routes;
    size_t count = 0;
    int rc = 0;

    for (const struct route_item *i = build->route_items; i != NULL; i = i->next)
        count++;
    if (count > DESIRED_ROUTES_MAX)
        return report_add(&build->report, ERR_LIMIT, build->route_items->route.file,
                          build->route_items->route.line, "%zu routes; expected at most %d", count,
                          DESIRED_ROUTES_MAX);
    routes = arena_array(build->arena, count, sizeof *routes);
    if (routes == NULL)
        return report_no_memory(&build->report);
    count = 0;
    for (const struct route_item *i = build->route_items; i != NULL; i = i->next)
        routes[count++] = i->route;
    array_sort(routes, count, sizeof *routes, offsetof(struct desired_route, name));
    for (size_t i = 0; i < count; i++)
        if (resolve_port(build, &routes[i]) != 0 || check_route(build, routes, i) != 0 ||
            route_inherit_access(build, routes, count, &routes[i]) != 0)
            rc = ERR_INVALID;
    desired->routes = routes;
    desired->route_count = count;
    return rc;
}

int secrets_finish(struct build *build)
{
    struct desired_secret *secrets;
    size_t count = 0;

    for (const struct secret_item *i = build->secret_items; i != NULL; i = i->next)
        count++;
    if (count > DESIRED_SECRETS_MAX)
        return report_add(&build->report, ERR_LIMIT, build->secret_items->secret.file,
                          build->secret_items->secret.line, "%zu secrets; expected at most %d",
                          count, DESIRED_SECRETS_MAX);
    secrets = arena_array(build->arena, count, sizeof *secrets);
    if (secrets == NULL)
        return report_no_memory(&build->report);
    count = 0;
    for (const struct secret_item *i = build->secret_items; i != NULL; i = i->next)
        secrets[count++] = i->secret;
    array_sort(secrets, count, sizeof *secrets, offsetof(struct desired_secret, name));
    build->desired->secrets = secrets;
    build->desired->secret_count = count;
    return 0;
}
