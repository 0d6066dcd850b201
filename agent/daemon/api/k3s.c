/* The state of k3s on each node, its kubeconfig (GET /v1/k3s/kubeconfig on any node) and its
 * metrics. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/daemon/api/inside.h"
#include "agent/k3s/install/plan.h"
#include "agent/k3s/storage/os_storage.h"
#include "agent/k3s/uv_k3s.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"

#define FILE_BYTES_MAX 65536 /* of the join token and of the kubeconfig */

/* Adds the file @path to @answer, as @name. */
static bool add_file(json_t *answer, const char *name, const char *path, struct err *err)
{
    struct text text;
    json_t *value;
    int rc = os_file_read(AT_FDCWD, path, 0, FILE_BYTES_MAX, &text, err);

    if (rc == ERR_NOTFOUND)
        err_set(err, rc, "k3s has written no %s yet", path);
    if (rc != ERR_NONE)
        return false;
    value = json_stringn(text.data,
                         strcmp(path, K3S_TOKEN) == 0 ? strcspn(text.data, "\r\n") : text.size);
    text_free(&text);
    if (value == NULL)
        err_set(err, ERR_INVALID, "%s must be a string", path);
    return value != NULL && json_object_set_new(answer, name, value) == 0;
}

/* Records in the journal that the administrator's certificate was sent to another node. */
static void report_kubeconfig_access(const struct api *api)
{
    const struct value_head *peer = node_peer(api->self->node, api->wire->asker);

    if (!node_id_none(api->wire->asker))
        journal_report(api->journal, EFFECT_INFO, "k3s",
                       "%s was given the administrator's kubeconfig of k3s",
                       peer != NULL ? peer->name : "a member");
}

/* The argument "for" is "token" (to join k3s) or "kubeconfig". With "optional", a missing token is
 * null instead of an error. Any member may ask, because members run k3s as root anyway. */
json_t *api_answer_k3s(struct api *api, const json_t *arguments, struct err *err)
{
    const char *what = json_string_value(json_object_get(arguments, "for"));
    bool token = text_equals(what, "token");
    bool kubeconfig = text_equals(what, "kubeconfig");
    json_t *answer = json_object();
    char restored[32] = "";

    (void)os_file_read_into(AT_FDCWD, K3S_SERVER_DIR "/" K3S_RESTORED, 0, restored,
                            sizeof restored - 1);
    json_object_set_new(answer, "restored", json_integer(strtoll(restored, NULL, 10)));
    if (token && json_is_true(json_object_get(arguments, "optional")) &&
        access(K3S_TOKEN, F_OK) != 0 && errno == ENOENT) {
        json_object_set_new(answer, "token", json_null());
        token = false;
    }
    if ((token && !add_file(answer, "token", K3S_TOKEN, err)) ||
        (kubeconfig && !add_file(answer, "kubeconfig", api->self->config->kubeconfig, err))) {
        json_decref(answer);
        return NULL;
    }
    if (kubeconfig)
        report_kubeconfig_access(api);
    return answer;
}

/* Prefers a virtual address as the server, because it keeps working if this node fails. */
static void answer_kubeconfig(struct api *api, struct http_request *request, const json_t *answers)
{
    const json_t *answer = api_only_answer(request, answers);
    struct status *status = answer != NULL ? api_take_status(api, request) : NULL;
    const struct status_node *server =
        status != NULL ? k3s_server(node_desired(api->self->node), status, true) : NULL;
    struct addr at = server != NULL ? server->addr : (struct addr){0};
    char ip[ADDR_TEXT];

    if (status == NULL)
        return;
    for (size_t i = status->vip_count; i-- > 0;)
        if (status->vips[i].address.family == 4 && !node_id_none(status->vips[i].owner) &&
            !status_is_service(&status->vips[i]) && !status->vips[i].is_pair)
            at = status->vips[i].address;
    addr_format_ip(&at, ip);
    api_reply_json(request, json_pack("{s:s, s:s, s:s, s:o, s:O}", "apiVersion", API_VERSION,
                                      "kind", "Kubeconfig", "cluster", status->cluster, "server",
                                      json_sprintf("https://%s:%d", ip, K3S_PORT), "kubeconfig",
                                      json_object_get(answer, "kubeconfig")));
    status_free(status);
}

/* Describes the problem of k3s on @node, or returns NULL. */
static const char *find_problem(const struct status *status, const struct status_node *node)
{
    if (node->state != STATUS_ALIVE)
        return status_member_state_name(node->state);
    for (size_t i = 0; i < status->trouble_count; i++)
        if (strcmp(status->troubles[i].subject, "k3s") == 0 &&
            strcmp(status->troubles[i].node_name, node->name) == 0)
            return status->troubles[i].value.what;
    return k3s_node_problem(status, node->name);
}

json_t *api_k3s(const struct api *api, const struct status *status)
{
    const struct desired *desired = node_desired(api->self->node);
    json_t *items = json_array();

    for (size_t i = 0; i < status->node_count; i++) {
        const struct status_node *node = &status->nodes[i];
        enum k3s_role role = k3s_role(desired, node->name);
        const char *what = find_problem(status, node);
        if (role != K3S_NONE)
            json_array_append_new(items,
                                  json_pack("{s:s, s:s, s:b, s:s}", "node", node->name, "role",
                                            role == K3S_AGENT ? "agent" : "server", "good",
                                            what == NULL, "state", what != NULL ? what : "runs"));
    }
    return items;
}

void api_get_kubeconfig(struct api *api, struct http_request *request)
{
    const struct desired *desired = node_desired(api->self->node);
    struct status *status = api_take_status(api, request);
    const struct status_node *server = status != NULL ? k3s_server(desired, status, true) : NULL;

    if (status == NULL)
        return;
    if (desired == NULL || desired->k3s_count == 0)
        uv_http_text(request, 404,
                     "the desired state has no document of kind K3s: agentctl explain k3s\n");
    else if (server == NULL)
        uv_http_text(request, 503, "no k3s server responds: is %s switched on?\n",
                     desired->k3s[0].servers[0]);
    else
        api_query_nodes(api, request, "k3s", json_pack("{s:s}", "for", "kubeconfig"), server->name,
                        answer_kubeconfig);
    status_free(status);
}

/* Returns the settings of agent-kube, so that agentctl k3s adopt can start its own. */
void api_get_applier(struct api *api, struct http_request *request)
{
    const struct desired *desired = node_desired(api->self->node);
    const struct config *config = api->self->config;
    char k3s[4096];

    if (desired == NULL) {
        uv_http_text(request, 404, "no commit was pushed yet: see agentctl help push\n");
        return;
    }
    if (desired->sync.applier == DESIRED_APPLIER_FLUX && http_query(request, "any") == NULL) {
        uv_http_text(request, 409,
                     "Flux applies to k3s by choice: first remove sync.applier from cluster.yaml, "
                     "and push\n");
        return;
    }
    kube_find_k3s(config, k3s);
    api_reply_json(request,
                   json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:b}", "apiVersion",
                             API_VERSION, "kind", "Applier", "repository", config->repository.path,
                             "runDir", config->run_dir, "kubeconfig", config->kubeconfig, "k3s",
                             k3s, "commit", desired->k3s_commit, "cluster", desired->cluster_name,
                             "flux", desired->sync.applier == DESIRED_APPLIER_FLUX));
}

/* GET /metrics/k3s?of=apiserver|kubelet|cadvisor&node=NAME serves the metrics of the k3s components
 * on the node that manages k3s. agent-kube fetches them, so the administrator's certificate stays
 * on that node. */

#define METRICS_BYTES_MAX (16 * 1024 * 1024) /* bytes; the example's Prometheus accepts no more */
#define METRICS_TIMEOUT_MS 9000              /* below Prometheus' timeout of 10 s */

struct metrics_fetch {
    struct http_request *request;
    const char *program, *kubeconfig;
    char path[160];
    mono_t until; /* includes the time in the queue, so that slow fetches do not pile up */
    struct child_result result; /* unless err has a code */
    struct err err;
};

static void run_fetch(void *value, struct store *store)
{
    struct metrics_fetch *f = value;
    const char *const argv[] = {f->program, "metrics", f->kubeconfig, f->path, NULL};
    const int left_ms = (int)(f->until.ms - os_clock_now().ms);
    const struct child_spec spec = {
        .argv = argv, .output_max = METRICS_BYTES_MAX, .timeout_ms = left_ms};

    (void)store;
    if (left_ms <= 0)
        err_set(&f->err, ERR_TIMEOUT, "k3s is still busy with earlier requests for metrics");
    else
        f->err.code = child_run(&spec, &f->result, &f->err);
}

static void on_fetched(void *value)
{
    struct metrics_fetch *f = value;

    if (f->err.code != ERR_NONE) {
        uv_http_text(f->request, 503, "%s\n", f->err.text);
    } else if (f->result.status != 0) {
        uv_http_text(f->request, 503, "%.300s", f->result.errors);
        child_result_free(&f->result);
    } else { /* the reply takes ownership of the output */
        uv_http_reply(f->request, 200, "text/plain; version=0.0.4; charset=utf-8", f->result.output,
                      f->result.output_size, NULL);
    }
}

void api_get_k3s_metrics(struct api *api, struct http_request *request)
{
    static const char *const parts[][2] = {{"kubelet", "/proxy/metrics"},
                                           {"cadvisor", "/proxy/metrics/cadvisor"}};
    const char *of = http_query(request, "of"), *node = http_query(request, "node");
    struct metrics_fetch f = {.request = request,
                              .until = mono_add(os_clock_now(), METRICS_TIMEOUT_MS),
                              .program = api->k3s->kube.program,
                              .kubeconfig = api->self->config->kubeconfig};
    struct err err;

    if (of != NULL && strcmp(of, "apiserver") == 0)
        snprintf(f.path, sizeof f.path, "/metrics");
    for (size_t i = 0; i < 2 && of != NULL && node != NULL && name_valid(node); i++)
        if (strcmp(of, parts[i][0]) == 0)
            snprintf(f.path, sizeof f.path, "/api/v1/nodes/%.63s%s", node, parts[i][1]);
    if (f.path[0] == '\0')
        uv_http_text(request, 400, "expected ?of=apiserver, or ?of=kubelet&node=pi1\n");
    else if (!api->k3s->kube.runs)
        uv_http_text(request, 404, "this node does not manage k3s\n");
    else if (task_start(api->fetcher, run_fetch, on_fetched, &f, sizeof f, &err) != ERR_NONE)
        api_reply_error(request, &err);
}
