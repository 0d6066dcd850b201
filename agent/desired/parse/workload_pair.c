/* A workload's spec.pair. It becomes one kept instance with two copies, and a VirtualIP of the
 * workload's name that has its ports. */
#include <string.h>

#include "agent/desired/parse/build.h"

#define FOLLOW_TIMEOUT_S 3600
#define PAIR_TIMEOUT_S 10
#define ALONE_TIMEOUT_S 60
#define KEEPS_UP_TIMEOUT_S 5

static struct desired_hook read_hook(const struct kind_hook *hook, uint32_t default_s)
{
    return (struct desired_hook){hook->exec->command,
                                 hook->timeout_s != 0 ? hook->timeout_s : default_s};
}

static int check_pair(const struct object *object, const struct kind_workload *spec,
                      const struct desired_workload *w)
{
    bool has_ports = w->port_count > 0;

    for (size_t i = 0; i < w->port_count; i++)
        has_ports = has_ports && w->ports[i].port != 0 && !w->ports[i].udp;
    if (w->replicas != 0 && w->replicas != 2)
        return object_error(object, "spec.pair",
                            "a pair needs replicas: 2, or replicas: 0 to switch it off");
    if (!has_ports)
        return object_error(object, "spec.pair",
                            "a pair needs spec.ports, each with a number and the protocol TCP");
    if (w->listen != DESIRED_LISTEN_NODE && w->listen != DESIRED_LISTEN_CLUSTER)
        return object_error(object, "spec.listen",
                            "clients reach a pair through its virtual IP: use node or cluster");
    if (spec->data == DESIRED_DATA_SCRATCH)
        return object_error(object, "spec.data", "a pair keeps its data: remove this line");
    if (w->singleton || w->hand_over || w->restart != DESIRED_RESTART_ALWAYS)
        return object_error(object, "spec.pair",
                            "a pair decides by itself when its processes start: remove singleton, "
                            "handOver and restartPolicy");
    return 0;
}

static int add_address(const struct object *object, const struct kind_pair *written,
                       const struct desired_workload *w)
{
    struct kind_vip_port *ports = arena_array(object->build->arena, w->port_count, sizeof *ports);
    struct kind_vip *vip = schema_new(object->build->arena, &kind_vip_table);
    struct kind_document document = {.metadata = object->document->metadata, .spec = vip};
    struct object copy = *object;
    struct vip_item *item;
    int rc;

    if (ports == NULL || vip == NULL)
        return report_no_memory(&object->build->report);
    vip->address = written->address;
    vip->ports = (struct schema_list){ports, w->port_count};
    for (size_t i = 0; i < w->port_count; i++)
        ports[i] = (struct kind_vip_port){
            .port = w->ports[i].port, .workload = w->name, .target = w->ports[i].name};
    copy.document = &document;
    object->build->objects++; /* graph_finish sizes its arrays by this count */
    rc = vip_read(&copy);
    if (rc != 0)
        return rc;
    item = object->build->vip_items;
    item->vip.pair = true;
    item->address_line = tree_line(object->root, "spec.pair.address");
    return 0;
}

int workload_read_pair(const struct object *object, const struct kind_workload *spec,
                       struct desired_workload *w)
{
    const struct kind_pair *written = spec->pair;
    struct desired_pair_hooks *hooks;
    int rc = written != NULL ? check_pair(object, spec, w) : 0;

    if (written == NULL || rc != 0)
        return rc;
    hooks = arena_alloc(object->build->arena, sizeof *hooks);
    if (hooks == NULL)
        return report_no_memory(&object->build->report);
    *hooks =
        (struct desired_pair_hooks){.follow = read_hook(written->follow, FOLLOW_TIMEOUT_S),
                                    .pair = read_hook(written->pair, PAIR_TIMEOUT_S),
                                    .alone = read_hook(written->alone, ALONE_TIMEOUT_S),
                                    .keeps_up = read_hook(written->keeps_up, KEEPS_UP_TIMEOUT_S)};
    w->pair = hooks;
    w->data = DESIRED_DATA_KEEP;
    w->replicas = w->replicas > 0;
    return w->replicas > 0 ? add_address(object, written, w) : 0;
}

static bool bypasses_address(const struct desired *desired, const char *workload, const char *vip)
{
    const struct desired_workload *w =
        workload != NULL ? desired_workload(desired, workload) : NULL;

    return w != NULL && w->pair != NULL && (vip == NULL || strcmp(vip, workload) != 0);
}

/* Only the node with the lease knows for certain which copy is the primary. */
int pairs_finish(struct build *build)
{
    const struct desired *desired = build->desired;
    int rc = 0;

    for (size_t i = 0; i < desired->route_count; i++) {
        const struct desired_route *route = &desired->routes[i];

        if (bypasses_address(desired, route->workload, route->vip))
            rc = report_add(&build->report, ERR_INVALID, route->file, route->line,
                            "spec.service: %s is a pair, which is served on its own virtual IP. "
                            "Add virtualIP: %s",
                            route->workload, route->workload);
    }
    for (size_t i = 0; i < desired->vip_count; i++)
        for (size_t k = 0; k < desired->vips[i].port_count; k++) {
            const struct desired_vip *vip = &desired->vips[i];

            if (bypasses_address(desired, vip->ports[k].workload, vip->name))
                rc = report_add(&build->report, ERR_INVALID, vip->file, vip->ports[k].line,
                                "spec.ports: %s is a pair, which is served on its own virtual IP. "
                                "Remove this port",
                                vip->ports[k].workload);
        }
    return rc;
}
