/* Cluster and VirtualIP. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/certificates.h"
#include "agent/desired/offsite.h"
#include "agent/desired/parse/build.h"
#include "agent/desired/yaml/formats.h"
#include "proto/base/array.h"

static int read_nodes(const struct object *object, const struct kind_cluster *spec)
{
    struct desired *desired = object->build->desired;
    const struct desired_node *nodes = spec->nodes.items;
    char path[SCHEMA_PATH_MAX];

    for (size_t i = 0; i < spec->nodes.count; i++) {
        snprintf(path, sizeof path, "spec.nodes[%zu].name", i);
        for (size_t j = 0; j < i; j++)
            if (strcmp(nodes[j].name, nodes[i].name) == 0)
                return object_error(object, path, "the node %s is listed twice", nodes[i].name);
    }
    desired->nodes = nodes;
    desired->node_count = spec->nodes.count;
    return 0;
}

static int read_sync(const struct object *object, const struct kind_sync *sync)
{
    struct desired *desired = object->build->desired;
    const struct desired_app *apps = sync->apps.items;
    char path[SCHEMA_PATH_MAX];

    for (size_t i = 0; i < sync->apps.count; i++) {
        snprintf(path, sizeof path, "spec.sync.apps[%zu].name", i);
        for (size_t j = 0; j < i; j++)
            if (strcmp(apps[j].name, apps[i].name) == 0)
                return object_error(object, path, "the app %s is listed twice", apps[i].name);
    }
    desired->sync = sync->sync;
    desired->apps = apps;
    desired->app_count = sync->apps.count;
    return 0;
}

static int read_offsite(const struct object *object, const struct desired_offsite *written)
{
    struct desired_offsite *offsite = arena_alloc(object->build->arena, sizeof *offsite);

    if (offsite == NULL)
        return report_no_memory(&object->build->report);
    *offsite = *written;
    offsite->line = tree_line(object->root, "spec.offsite.secret");
    if (offsite->schedule == NULL)
        offsite->schedule = OFFSITE_SCHEDULE;
    object->build->desired->offsite = offsite;
    return object_check_schedule(object, "spec.offsite.schedule", offsite->schedule);
}

int offsite_finish(struct build *build)
{
    static const struct {
        const char *prefix, *key;
    } needs[] = {{"", OFFSITE_PASSWORD},
                 {"sftp:", OFFSITE_SSH_KEY},
                 {"s3:", OFFSITE_ENV_PREFIX "ACCESS_KEY_ID"},
                 {"s3:", OFFSITE_ENV_PREFIX "SECRET_ACCESS_KEY"}};
    const struct desired_offsite *offsite = build->desired->offsite;
    const struct desired_secret *secret =
        offsite != NULL ? desired_secret(build->desired, offsite->secret) : NULL;

    if (offsite == NULL)
        return 0;
    if (secret == NULL)
        return report_add(&build->report, ERR_INVALID, "cluster.yaml", offsite->line,
                          "spec.offsite.secret: there is no SealedSecret %s. Make it: agentctl "
                          "secret seal %s password > apps/offsite/secret.yaml",
                          offsite->secret, offsite->secret);
    for (size_t i = 0; i < sizeof needs / sizeof needs[0]; i++)
        if (strncmp(offsite->repository, needs[i].prefix, strlen(needs[i].prefix)) == 0 &&
            desired_map_get(&secret->data, needs[i].key) == NULL)
            return report_add(&build->report, ERR_INVALID, "cluster.yaml", offsite->line,
                              "spec.offsite.secret: the secret %s has no key %s, which this "
                              "repository needs. Seal it again with that key",
                              secret->name, needs[i].key);
    return 0;
}

/* The name of this Route is none that a manifest can have. */
static int read_page(const struct object *object, const char *host)
{
    static const struct kind_route no_spec;
    struct build *build = object->build;
    struct desired_route *page = arena_alloc(build->arena, sizeof *page);
    const char **hosts = (const char **)arena_array(build->arena, 2, sizeof *hosts);

    if (page == NULL || hosts == NULL)
        return report_no_memory(&build->report);
    if (host[0] == '*' || !desired_is_private_host(host))
        return object_error(object, "spec.pageHost",
                            "the page is for the home network only; expected one name that ends "
                            "in " DESIRED_PRIVATE_TEXT);
    hosts[0] = host;
    hosts[1] = NULL;
    *page = (struct desired_route){.app = "",
                                   .name = "covey_page",
                                   .file = object->file,
                                   .line = object_line(object),
                                   .spec = &no_spec,
                                   .hosts = hosts,
                                   .path = "/",
                                   .workload = "",
                                   .port = "",
                                   .issuer = DESIRED_ISSUER_CLUSTER};
    build->desired->page = page;
    return 0;
}

int cluster_read(const struct object *object)
{
    const struct kind_cluster *spec = object->document->spec;
    const struct tree_node *hold_down = tree_get(tree_get(object->root, "spec"), "holdDownSeconds");
    struct build *build = object->build;
    int rc;

    if (build->cluster_line != 0)
        return object_error(object, "kind", "there is already a Cluster on line %d: remove one",
                            build->cluster_line);
    build->cluster_line = object_line(object);
    build->desired->spec = spec;
    build->desired->cluster_name = object->document->metadata->name;
    build->desired->hold_down_s = spec->hold_down_s;
    build->desired->has_hold_down = hold_down != NULL && !tree_is_null(hold_down);
    if (spec->defaults != NULL) {
        build->desired->default_data = spec->defaults->data;
        build->desired->default_order = spec->defaults->order;
        build->desired->singleton_failover = spec->defaults->singleton_failover;
        build->desired->default_memory = schema_value(&format_memory, spec->defaults->memory_limit);
        build->desired->disk_reserve = schema_value(&format_memory, spec->defaults->disk_reserve);
    }
    if (spec->pool != NULL)
        format_read_pool(spec->pool, &build->desired->pool_first, &build->desired->pool_last);
    build->desired->logs_to = spec->logs_to;
    build->desired->certificates = spec->certificates;
    rc = access_read_networks(build, spec->proxies, &build->desired->proxies,
                              &build->desired->proxy_count);
    if (rc == 0 && spec->page_host != NULL)
        rc = read_page(object, spec->page_host);
    if (rc == 0 && spec->offsite != NULL)
        rc = read_offsite(object, spec->offsite);
    if (rc == 0 && spec->system_updates != NULL)
        rc = object_check_schedule(object, "spec.systemUpdates.schedule",
                                   spec->system_updates->schedule);
    if (rc == 0 && spec->image_updates != NULL)
        rc = object_check_schedule(object, "spec.imageUpdates.schedule",
                                   spec->image_updates->schedule);
    if (rc == 0 && spec->sync != NULL)
        rc = read_sync(object, spec->sync);
    return rc != 0 ? rc : read_nodes(object, spec);
}

int vip_read(const struct object *object)
{
    const struct kind_vip *spec = object->document->spec;
    struct build *build = object->build;
    struct vip_item *item = arena_alloc(&build->scratch, sizeof *item);

    if (item == NULL)
        return report_no_memory(&build->report);
    item->vip = (struct desired_vip){
        .app = object->app,
        .name = object->document->metadata->name,
        .file = object->file,
        .line = object_line(object),
        .spec = spec,
        .strict = spec->mode == 1,
    };
    item->address_line = tree_line(object->root, "spec.address");
    if (spec->address != NULL)
        format_read_ipv4(spec->address, &item->vip.address);
    item->next = build->vip_items;
    build->vip_items = item;
    return vip_read_ports(object, item);
}

static int check_address(struct build *build, const struct vip_item *items, size_t index)
{
    const struct desired *desired = build->desired;
    const struct desired_vip *vip = &items[index].vip;
    const char *field = vip->pair ? "spec.pair.address" : "spec.address";
    char address[ADDR_TEXT], first[ADDR_TEXT], last[ADDR_TEXT];
    uint32_t number = addr_ipv4_number(&vip->address);

    if (desired->pool_first.family == 0)
        return report_add(&build->report, ERR_INVALID, vip->file, vip->line,
                          "there is no pool to take an address from: set spec.pool in "
                          "cluster.yaml");
    if (vip->address.family == 0)
        return 0;
    addr_format_ip(&vip->address, address);
    addr_format_ip(&desired->pool_first, first);
    addr_format_ip(&desired->pool_last, last);
    if (number < addr_ipv4_number(&desired->pool_first) ||
        number > addr_ipv4_number(&desired->pool_last))
        return report_add(&build->report, ERR_INVALID, vip->file, items[index].address_line,
                          "%s: %s is outside the pool of cluster.yaml, %s-%s", field, address,
                          first, last);
    for (size_t i = 0; i < index; i++)
        if (items[i].vip.address.family != 0 && addr_equal(&items[i].vip.address, &vip->address))
            return report_add(&build->report, ERR_INVALID, vip->file, items[index].address_line,
                              "%s: %s is taken by %s (%s:%d)", field, address, items[i].vip.name,
                              items[i].vip.file, items[i].address_line);
    return 0;
}

int vips_finish(struct build *build)
{
    struct desired *desired = build->desired;
    struct vip_item *items;
    struct desired_vip *vips;
    size_t count = 0, at;

    for (const struct vip_item *item = build->vip_items; item != NULL; item = item->next)
        count++;
    if (count > DESIRED_VIPS_MAX)
        return report_add(&build->report, ERR_LIMIT, build->vip_items->vip.file,
                          build->vip_items->vip.line, "%zu virtual IPs; expected at most %d", count,
                          DESIRED_VIPS_MAX);
    items = arena_array(&build->scratch, count, sizeof *items);
    vips = arena_array(build->arena, count, sizeof *vips);
    if (items == NULL || vips == NULL)
        return report_no_memory(&build->report);
    at = count; /* the list has the newest first */
    for (const struct vip_item *item = build->vip_items; item != NULL; item = item->next)
        items[--at] = *item;
    array_sort(items, count, sizeof *items, offsetof(struct vip_item, vip.name));
    for (size_t i = 0; i < count; i++) {
        check_address(build, items, i);
        vips[i] = items[i].vip;
    }
    desired->vips = vips;
    desired->vip_count = count;
    return 0;
}
