/* What the commits of a simulation say. */
#include "tests/sim/cluster_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DOCUMENT_MAX 8192

static void write_cluster(const struct cluster *c, const struct cluster_spec *spec, char *text,
                          size_t size)
{
    char defaults[128] = "";
    char hold_down[40] = "";
    size_t n;

    if (spec->hold_down_s > 0)
        snprintf(hold_down, sizeof hold_down, "  holdDownSeconds: %u\n", spec->hold_down_s);
    if (spec->order != NULL || spec->data.by_default || spec->singleton_failover)
        snprintf(defaults, sizeof defaults, "  defaults:\n%s%s%s%s\n",
                 spec->data.by_default ? "    data: keep\n" : "",
                 spec->singleton_failover ? "    singletonFailover: true\n" : "",
                 spec->order != NULL ? "    updateOrder: " : "",
                 spec->order != NULL ? spec->order : "");
    n = (size_t)snprintf(text, size,
                         "apiVersion: covey.dev/v1\nkind: Cluster\nmetadata: {name: sim}\n"
                         "spec:\n  pool: 10.77.0.210-10.77.0.230\n%s"
                         "  sync: {healthTimeoutSeconds: %u%s}\n%s  nodes:\n",
                         hold_down, spec->health_s, spec->canary ? ", canary: pi1" : "", defaults);
    for (size_t i = 0; i < c->options.nodes && i < DESIRED_NODES_MAX && n < size; i++)
        n += (size_t)snprintf(text + n, size - n, "    - {name: pi%zu, labels: {zone: %s}}\n",
                              i + 1, i % 2 == 0 ? "a" : "b");
}

static size_t write_rest_api(const struct cluster_spec *spec, char *text, size_t size)
{
    static const char probes[] =
        "  readinessProbe: {httpGet: {path: /ready, port: http}, periodSeconds: 2}\n"
        "  livenessProbe: {httpGet: {path: /health, port: http}, initialDelaySeconds: 5, "
        "periodSeconds: 5, timeoutSeconds: 2}\n";
    char crash[64] = "";
    char files[96] = "";
    const char *build =
        spec->bad_sources ? "  build: {command: [\"false\"]}\n" : "  build: {command: [make]}\n";
    const char *step = spec->bad_step ? "  lifecycle: {preUpdate: {exec: {command: [fails]}}}\n"
                                      : "  lifecycle: {preUpdate: {exec: {command: [migrate]}}}\n";

    if (spec->conf > 0)
        snprintf(files, sizeof files, "  files: [{path: conf, content: %s%u, onChange: Signal}]\n",
                 spec->bad_conf ? PROCESS_SICK : "conf-", spec->conf);
    if (spec->crash_ms > 0)
        snprintf(crash, sizeof crash, ", {name: CRASH_MS, value: \"%u\"}", spec->crash_ms);
    return (size_t)snprintf(text, size,
                            "apiVersion: covey.dev/v1\nkind: Workload\n"
                            "metadata: {name: rest-api}\nspec:\n  replicas: %u\n"
                            "  command: [rest-api]\n  data: scratch\n"
                            "  ports: [{name: http, port: 5000}]\n"
                            "  env: [{name: REVISION, value: \"%s%u\"}%s]\n"
                            "  terminationGracePeriodSeconds: 10\n"
                            "  updateStrategy: {maxUnavailable: %u, handOver: %s}\n%s%s%s%s",
                            spec->replicas, spec->fails ? PROCESS_SICK : "", spec->revision, crash,
                            spec->away > 0 ? spec->away : 1, spec->hand_over ? "true" : "false",
                            spec->probed ? probes : "", files, spec->sources > 0 ? build : "",
                            spec->migrates ? step : "");
}

static size_t write_others(const struct cluster_spec *spec, char *text, size_t size)
{
    size_t n = 0;

    if (spec->web > 0)
        n += (size_t)snprintf(
            text + n, size - n,
            "---\napiVersion: covey.dev/v1\nkind: Workload\n"
            "metadata: {name: web}\nspec:\n  replicas: %u\n  command: [web]\n"
            "  ports: [{name: http, port: 8000}]\n%s"
            /* Each could lead to another replica: they are told apart by what is kept, not tried.
             */
            "  env: [{name: API_URL, value: \"http://${service:rest-api/http}\"},\n"
            "        {name: ALL, value: \"${service:rest-api/http} ${service:rest-api/http} "
            "${service:rest-api/http} ${service:rest-api/http} ${service:rest-api/http} "
            "${service:rest-api/http} ${service:rest-api/http}\"}]\n"
            "  readinessProbe: {tcpSocket: {port: http}, periodSeconds: 1}\n",
            spec->web, spec->web_depends ? "  dependsOn: [rest-api]\n" : "");
    if (spec->metrics)
        n += (size_t)snprintf(text + n, size - n,
                              "---\napiVersion: covey.dev/v1\nkind: Workload\n"
                              "metadata: {name: metrics-app}\nspec:\n  command: [metrics-app]\n"
                              "  nodeSelector: {zone: a}\n");
    if (spec->ledger)
        n += (size_t)snprintf(text + n, size - n,
                              "---\napiVersion: covey.dev/v1\nkind: Workload\n"
                              "metadata: {name: ledger}\nspec:\n  singleton: true\n"
                              "  command: [ledger]\n");
    if (spec->servers > 0)
        n += (size_t)snprintf(text + n, size - n,
                              "---\napiVersion: covey.dev/v1\nkind: K3s\nmetadata: {name: home}\n"
                              "spec: {servers: [%.*s]}\n",
                              (int)(4 * spec->servers - 1), "pi1,pi2,pi3");
    if (spec->cron != NULL)
        n += (size_t)snprintf(text + n, size - n,
                              "---\napiVersion: covey.dev/v1\nkind: CronWorkload\n"
                              "metadata: {name: job}\nspec:\n  schedule: \"%s\"\n"
                              "  concurrencyPolicy: %s\n  command: [job]\n",
                              spec->cron, spec->overlap != NULL ? spec->overlap : "Forbid");
    return n;
}

static void write_data(const struct cluster_data *data, char *text, size_t size)
{
    static const char *const selectors[] = {"{}", "{zone: a}", "{zone: b}"};
    char backup[96] = "";

    if (data->replicas == 0)
        return;
    if (data->backup != NULL)
        snprintf(backup, sizeof backup, "  backup: %s\n", data->backup);
    snprintf(text, size,
             "---\napiVersion: covey.dev/v1\nkind: Workload\nmetadata: {name: %s}\nspec:\n"
             "  command: [db%s]\n  replicas: %u\n  singleton: %s\n  nodeSelector: %s\n%s%s%s"
             "  env: [{name: REVISION, value: \"%u\"}]\n  ports: [{name: sql, port: 5432}]\n"
             "  updateStrategy: {handOver: %s}\n  terminationGracePeriodSeconds: 5\n"
             "---\napiVersion: covey.dev/v1\nkind: Workload\nmetadata: {name: notes}\nspec:\n"
             "  command: [notes]\n  backup: {suspend: true}\n"
             "  dataFormat: {export: {exec: {command: [e]}}, import: {exec: {command: [i]}},\n"
             "               prepare: {exec: {command: [p]}}}\n"
             "  env: [{name: REVISION, value: \"%u\"}]\n",
             data->renamed ? "renamed" : "db", data->saves ? ", saves" : "", data->replicas,
             data->singleton ? "true" : "false", selectors[data->zone],
             data->keep ? "  data: keep\n" : "", backup,
             data->is_built ? "  build: {command: [make]}\n" : "", data->revision,
             data->hand_over ? "true" : "false", data->revision);
}

static size_t write_shop(const struct cluster_spec *spec, char *text, size_t size)
{
    static const char pair[] =
        "  replicas: 2\n  pair:\n    address: 10.77.0.229\n"
        "    follow: {exec: {command: [follow]}}\n    pair: {exec: {command: [pair]}}\n"
        "    alone: {exec: {command: [alone]}}\n    keepsUp: {exec: {command: [keeps-up]}}\n";
    /* The model has no folder for the shop, and so no copy of its files. */
    const char *backup =
        spec->dumps ? "schedule: \"* * * * *\", exec: {command: [dump]}" : "suspend: true";
    bool is_pair = spec->shop == CLUSTER_SHOP_PAIR;

    if (spec->shop == CLUSTER_NO_SHOP)
        return 0;
    return (size_t)snprintf(
        text, size,
        "---\napiVersion: covey.dev/v1\nkind: Workload\nmetadata: {name: shop}\nspec:\n"
        "  command: [shop]\n  data: keep\n  ports: [{name: sql, port: 5432}]\n"
        "  env: [{name: REVISION, value: \"%s%u\"}]\n  terminationGracePeriodSeconds: 5\n"
        "  readinessProbe: {tcpSocket: {}, periodSeconds: 1}\n%s  backup: {%s%s}\n",
        spec->fails ? PROCESS_SICK : "", spec->shop_revision, is_pair ? pair : "", backup,
        spec->dumps && !is_pair ? ", currentCopy: never" : "");
}

static void write_vips(const struct cluster_spec *spec, char *text, size_t size)
{
    size_t n =
        (size_t)snprintf(text, size,
                         "apiVersion: covey.dev/v1\nkind: VirtualIP\nmetadata: {name: front}\n"
                         "spec: {mode: solo, address: 10.77.0.210}\n%s",
                         spec->strict_vip ? "---\napiVersion: covey.dev/v1\nkind: VirtualIP\n"
                                            "metadata: {name: back}\n"
                                            "spec: {mode: strict, address: 10.77.0.230}\n"
                                          : "");

    for (unsigned i = 0; i < spec->vips && n < size; i++)
        n += (size_t)snprintf(text + n, size - n,
                              "---\napiVersion: covey.dev/v1\nkind: VirtualIP\n"
                              "metadata: {name: pooled-%02u}\nspec: {mode: solo}\n",
                              i);
}

static void move_pool(char *text, unsigned subnet)
{
    while ((text = strstr(text, "10.77.0.")) != NULL) {
        text += strlen("10.77.");
        *text = (char)('0' + subnet);
    }
}

static struct sim_tree *write_tree(const struct cluster *c, const struct cluster_spec *spec)
{
    struct sim_tree *tree =
        world_must(malloc(sizeof *tree + 3 * DOCUMENT_MAX + CLUSTER_APPS * APP_DOCUMENT_MAX));
    char *text = (char *)(tree + 1);
    size_t n;

    write_cluster(c, spec, text, DOCUMENT_MAX);
    n = write_rest_api(spec, text + DOCUMENT_MAX, DOCUMENT_MAX);
    n += write_others(spec, text + DOCUMENT_MAX + n, DOCUMENT_MAX - n);
    n += write_shop(spec, text + DOCUMENT_MAX + n, DOCUMENT_MAX - n);
    write_data(&spec->data, text + DOCUMENT_MAX + n, DOCUMENT_MAX - n);
    text[2 * DOCUMENT_MAX] = '\0';
    if (!spec->no_vips)
        write_vips(spec, text + 2 * DOCUMENT_MAX, DOCUMENT_MAX);
    for (size_t i = 0; i < 3; i++)
        move_pool(text + i * DOCUMENT_MAX, spec->subnet);
    *tree =
        (struct sim_tree){.files = {{.path = "cluster.yaml", .data = text},
                                    {.path = "apps/web/all.yaml", .data = text + DOCUMENT_MAX},
                                    {.path = "apps/web/vip.yaml", .data = text + 2 * DOCUMENT_MAX},
                                    {.path = "apps/web//apps/web/src/", .data = tree->sources}},
                          .count = spec->sources > 0 ? 4 : 3};
    snprintf(tree->sources, sizeof tree->sources, "%040u", spec->sources);
    tree->count += apps_write(spec, text + 3 * DOCUMENT_MAX, tree->files + tree->count);
    for (size_t i = 0; i < tree->count; i++)
        tree->files[i].size = strlen(tree->files[i].data);
    return tree;
}

const struct sim_tree *git_tree(struct cluster *c, int commit)
{
    static const struct sim_tree empty;

    if (commit < 0)
        return &empty;
    if (c->commits[commit].tree == NULL)
        c->commits[commit].tree = write_tree(c, &c->commits[commit].spec);
    return c->commits[commit].tree;
}

struct desired *git_desired(struct cluster *c, int commit)
{
    const struct sim_tree *tree = git_tree(c, commit);
    struct desired *desired;
    struct err err;

    if (desired_parse(c->commits[commit].id, tree->files, tree->count, &desired, NULL, &err) !=
        ERR_NONE) {
        fprintf(stderr, "cluster: %s\n", err.text);
        abort();
    }
    return desired;
}
