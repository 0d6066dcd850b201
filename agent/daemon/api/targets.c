/* Lists scrape targets in the format of Prometheus' http_sd_config: the agents, and each workload
 * port named "http", "metrics" or "prometheus" that serves metrics at GET /metrics. The labels name
 * the replica, not its address, so that a series continues when the replica moves. */
#include <stdlib.h>
#include <string.h>

#include "agent/daemon/api/inside.h"
#include "agent/daemon/web/page_parts.h"
#include "agent/k3s/k3s.h"
#include "agent/sys/os_http.h"

#define PROBE_MS 1500       /* per probe; must fit into Prometheus' timeout for the list */
#define NODE_EXPORTER 9100  /* its port */
#define JOB_AGENT "covey"   /* the agents themselves */
#define JOB_EXPORTER "node" /* the job name that node_exporter dashboards expect */
#define JOB_K3S "k3s"       /* the k3s components, through the agent that manages k3s */

struct target {
    struct scrape scrape;
    uint64_t key; /* identifies the process behind the port */
    bool known;   /* needs no probe: it served metrics before, or is always listed */
    char job[NODE_NAME_MAX + 1];
    char app[NODE_NAME_MAX + 1]; /* "": none */
    char node[NODE_NAME_MAX + 1];
    char instance[INSTANCE_MAX];
    const char *part; /* the k3s component, or NULL */
};

static const char *const parts_of_k3s[] = {"apiserver", "kubelet", "cadvisor"};
#define PARTS_OF_K3S (sizeof parts_of_k3s / sizeof parts_of_k3s[0])

struct targets {
    size_t count;
    struct target list[];
};

static int by_key(const void *a, const void *b)
{
    const uint64_t *x = a, *y = b;

    return *x < *y ? -1 : *x > *y;
}

static bool is_known(const struct api *api, uint64_t key)
{
    return api->exporters != NULL && bsearch(&key, api->exporters, api->exporter_count,
                                             sizeof *api->exporters, by_key) != NULL;
}

static struct target *add_target(struct targets *targets, const char *job, const char *app,
                                 const struct status_node *node, const char *instance)
{
    struct target *t = &targets->list[targets->count++];

    snprintf(t->job, sizeof t->job, "%s", job);
    snprintf(t->app, sizeof t->app, "%s", app);
    snprintf(t->node, sizeof t->node, "%s", node->name);
    snprintf(t->instance, sizeof t->instance, "%s", instance);
    t->scrape.address = node->addr;
    return t;
}

/* Returns the node of an instance and sets its @address. NULL: it is not reachable from here. */
static const struct status_node *locate_instance(const struct api *api, const struct status *status,
                                                 const struct status_app *app,
                                                 const struct status_instance *instance,
                                                 struct addr *address)
{
    const struct desired_workload *w = desired_workload(node_desired(api->self->node), app->name);
    const struct status_node *node = page_find_node(status, instance->node);
    bool local = w != NULL && w->listen == DESIRED_LISTEN_LOCAL;

    if (w == NULL || node == NULL || !instance->node_alive || (local && !node->self) ||
        (instance->value.state != VALUE_READY && instance->value.state != VALUE_RUNNING))
        return NULL;
    *address = local ? (struct addr){.family = 4, .ip = {127, 0, 0, 1}} : node->addr;
    return node;
}

bool api_find_port(const struct api *api, const struct status *status, const char *workload,
                   const char *port, struct addr *address)
{
    for (size_t a = 0; a < status->app_count; a++) {
        const struct status_app *app = &status->apps[a];
        for (size_t i = 0; strcmp(app->name, workload) == 0 && i < app->count; i++) {
            const struct status_instance *instance = &status->instances[app->first + i];
            for (uint8_t k = 0; k < instance->value.port_count; k++)
                if (strcmp(instance->value.ports[k].name, port) == 0 &&
                    locate_instance(api, status, app, instance, address) != NULL) {
                    address->port = instance->value.ports[k].port;
                    return address->family == 4;
                }
        }
    }
    return false;
}

static void add_instance(const struct api *api, struct targets *targets,
                         const struct status *status, const struct status_app *app,
                         const struct status_instance *instance)
{
    const struct value_instance *value = &instance->value;
    struct addr address;
    const struct status_node *node = locate_instance(api, status, app, instance, &address);

    if (node == NULL)
        return;
    for (uint8_t i = 0; i < value->port_count; i++) {
        const struct value_port *port = &value->ports[i];
        struct target *t;
        if (strcmp(port->name, "http") != 0 && strcmp(port->name, "metrics") != 0 &&
            strcmp(port->name, "prometheus") != 0)
            continue;
        t = add_target(targets, app->name, app->app, node, instance->name);
        t->scrape.address = address;
        t->scrape.address.port = port->port;
        t->key = hash64_mix(hash64_mix(hash64_string(instance->name), value->pid),
                            hash64_mix(node->id.v, port->port));
        t->known = t->scrape.has_metrics = is_known(api, t->key);
    }
}

/* Lists an agent even if it does not answer, so that Prometheus sees that it is down. */
static void add_node(const struct api *api, struct targets *targets, const struct status_node *node)
{
    struct target *t;

    if (node->state == STATUS_LEFT)
        return;
    t = add_target(targets, JOB_AGENT, "", node, node->name);
    t->scrape.address.port = api->self->config->web.listen.port;
    t->known = t->scrape.has_metrics = true;
    t = add_target(targets, JOB_EXPORTER, "", node, node->name);
    t->scrape.address.port = NODE_EXPORTER;
    t->key = hash64_mix(node->id.v, NODE_EXPORTER);
    t->known = t->scrape.has_metrics = is_known(api, t->key);
}

/* Adds the API server, and the kubelet and cAdvisor of each live node. */
static void add_k3s(const struct api *api, struct targets *targets, const struct status *status)
{
    const struct desired *desired = node_desired(api->self->node);
    const struct status_node *server = k3s_live_server(desired, status);

    for (size_t i = 0; server != NULL && i < status->node_count; i++) {
        const struct status_node *node = &status->nodes[i];
        for (size_t k = node == server ? 0 : 1; k < PARTS_OF_K3S; k++) {
            struct target *t;
            if (!k3s_runs_on(desired, node->name) || node->state == STATUS_LEFT ||
                node->state == STATUS_DEAD)
                continue;
            t = add_target(targets, JOB_K3S, "", node, "");
            t->part = parts_of_k3s[k];
            snprintf(t->instance, sizeof t->instance, "%s.%s", t->part, node->name);
            t->scrape.address = server->addr;
            t->scrape.address.port = api->self->config->web.listen.port;
            t->known = t->scrape.has_metrics = true;
        }
    }
}

static json_t *run_targets(struct api *api, void *value, struct store *store, struct err *err)
{
    struct targets *targets = value;
    struct scrape *open = calloc(targets->count + 1, sizeof *open);
    json_t *document = json_array();
    size_t count = 0;

    (void)api;
    (void)store;
    if (open == NULL) {
        json_decref(document);
        err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        return NULL;
    }
    for (size_t i = 0; i < targets->count; i++)
        if (!targets->list[i].known)
            open[count++] = targets->list[i].scrape;
    os_scrape(open, count, PROBE_MS);
    count = 0;
    for (size_t i = 0; i < targets->count; i++) {
        struct target *t = &targets->list[i];
        char address[ADDR_TEXT];
        json_t *item;
        if (!t->known)
            t->scrape = open[count++];
        /* List slow targets too: Prometheus waits longer, and alerts if they still time out. */
        if (!t->scrape.has_metrics && !t->scrape.slow)
            continue;
        addr_format(&t->scrape.address, address);
        item = json_pack("{s:[s], s:{s:s, s:s, s:s, s:s}}", "targets", address, "labels", "job",
                         t->job, "app", t->app, "node", t->node, "instance", t->instance);
        if (t->part != NULL)
            json_object_update_new(json_object_get(item, "labels"),
                                   json_pack("{s:s, s:s, s:s}", "__metrics_path__", "/metrics/k3s",
                                             "__param_of", t->part, "__param_node", t->node));
        json_array_append_new(document, item);
    }
    free(open);
    return document;
}

/* Caches the targets that serve metrics. Probing them again could be expensive. */
static void cache_exporters(struct api *api, void *value)
{
    const struct targets *targets = value;
    uint64_t *exporters = calloc(targets->count + 1, sizeof *exporters);
    size_t count = 0;

    if (exporters == NULL)
        return; /* they will be probed again */
    for (size_t i = 0; i < targets->count; i++)
        if (targets->list[i].scrape.has_metrics && targets->list[i].key != 0)
            exporters[count++] = targets->list[i].key;
    qsort(exporters, count, sizeof *exporters, by_key);
    free(api->exporters);
    api->exporters = exporters;
    api->exporter_count = count;
}

void api_get_targets(struct api *api, struct http_request *request)
{
    struct status *status = api_take_status(api, request);
    struct targets *targets;
    size_t size;

    if (status == NULL)
        return;
    size = sizeof *targets +
           ((2 + PARTS_OF_K3S) * status->node_count + VALUE_PORTS_MAX * status->instance_count) *
               sizeof targets->list[0];
    targets = calloc(1, size);
    if (targets == NULL) {
        status_free(status);
        api_reply_nomem(request);
        return;
    }
    for (size_t i = 0; i < status->node_count; i++)
        add_node(api, targets, &status->nodes[i]);
    add_k3s(api, targets, status);
    for (size_t a = 0; a < status->app_count; a++)
        for (size_t i = 0; i < status->apps[a].count; i++)
            add_instance(api, targets, status, &status->apps[a],
                         &status->instances[status->apps[a].first + i]);
    size = sizeof *targets + targets->count * sizeof targets->list[0];
    api_run(api, request, api->repository->git, run_targets, cache_exporters, targets, size);
    free(targets);
    status_free(status);
}
