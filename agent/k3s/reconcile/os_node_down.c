/* Marks a dead node and its pods as not ready in the API server, and undoes that when the node is
 * back. Watches the Nodes of the members that run k3s. */
#include <stdio.h>

#include "agent/k3s/client/os_agent.h"
#include "agent/k3s/client/os_alive.h"
#include "agent/k3s/reconcile/os_reconcile.h"
#include "agent/sys/os_clock.h"
#include "proto/base/rfc3339.h"

#define KUBELET_TIMEOUT_MS 300L
#define RETRY_MS 2000
#define WAIT_MS 1000
#define PATCH "application/strategic-merge-patch+json"

static const struct kind nodes = {"", "v1", "Node", "nodes", false};

/* The Ready condition to write to one node and its pods. */
struct status_update {
    bool dead;
    char mark[128], now[RFC3339_TEXT];
    unsigned in_flight; /* requests without a response yet */
    bool failed;        /* a patch or the pod list failed */
};

static void prepare_update(const struct kube *kube, const struct node_liveness *node,
                           struct status_update *update)
{
    char life[32];

    rfc3339_format(os_clock_wall_ms() * 1000, 0, update->now);
    update->dead = node->dead;
    if (agent_get_start_time(kube->socket, node->name, life))
        snprintf(update->mark, sizeof update->mark, "no node of the flock hears it (agentd of %s)",
                 life);
    else /* the timestamp makes the message unique, so it is never undone */
        snprintf(update->mark, sizeof update->mark, "no node of the flock hears it (%s)",
                 update->now);
}

static void on_response(void *context, struct api_reply *reply)
{
    struct status_update *update = context;

    update->in_flight--;
    /* 409: the object has changed since it was read, for example by Kubernetes' own taint. */
    update->failed = update->failed || reply->status == 0 || reply->status == 409 ||
                     reply->status == 429 || reply->status >= 500;
}

static void patch_status(struct kube *kube, const struct kind *kind, const json_t *live,
                         struct status_update *update)
{
    char name[300], path[KIND_PATH_MAX], body[1024];
    const struct api_call call = {.method = "PATCH", .path = path, .type = PATCH, .body = body};

    if (!node_patch(live, update->dead, update->mark, update->now, body, sizeof body))
        return;
    snprintf(name, sizeof name, "%s/status", object_name(live));
    kind_path(kind, object_namespace(live), name, "fieldManager=" KUBE_MANAGER, path, sizeof path);
    if (api_send(kube->api, &call, on_response, update))
        update->in_flight++;
    else
        update->failed = true;
}

/* Sends all patches concurrently, because traffic goes to a dead pod until it is patched. */
static bool patch_node_and_pods(struct kube *kube, const json_t *live, struct status_update *update)
{
    char query[300];
    json_t *answer, *pod;
    size_t at;

    snprintf(query, sizeof query, "fieldSelector=spec.nodeName%%3D%s", object_name(live));
    answer = kube_list(kube, &kind_pods, "", query, NULL);
    update->failed = answer == NULL;
    json_array_foreach(json_object_get(answer, "items"), at, pod)
    {
        patch_status(kube, &kind_pods, pod, update);
    }
    patch_status(kube, &nodes, live, update);
    while (update->in_flight > 0)
        api_wait(kube->api, -1, WAIT_MS);
    json_decref(answer);
    return !update->failed;
}

/* A node counts as dead only if its kubelet is unreachable too. If only agentd has stopped, the
 * pods keep their traffic. */
static bool is_kubelet_reachable(const json_t *live)
{
    struct addr kubelet;

    return node_kubelet(live, &kubelet) && host_is_alive(&kubelet, KUBELET_TIMEOUT_MS);
}

/* Updates the API server about @node. After a failure, the node is due again in RETRY_MS. */
static void sync_node(struct kube *kube, struct node_liveness *node)
{
    long status;
    json_t *live = kube_get(kube, "v1", "Node", "",
                            node->alias[0] != '\0' ? node->alias : node->name, &status);
    struct status_update update = {0};

    node->due_ms = kube->now_ms + RETRY_MS;
    node->reported = status == 404; /* the node does not run k3s */
    if (live == NULL || (node->dead && is_kubelet_reachable(live)))
        goto out;
    prepare_update(kube, node, &update);
    if ((node->dead || node->marked || node_is_marked(live)) &&
        !patch_node_and_pods(kube, live, &update))
        goto out;
    node->reported = true;
    if (node->dead == node->marked)
        goto out;
    node->marked = node->dead;
    kube_report_event(kube, "info", NULL,
                      node->dead ? "%s is not responding: k3s sends no more requests to its pods"
                                 : "%s is back: its pods get requests when they are ready",
                      node->name);

out:
    json_decref(live);
}

static void on_list(struct kube_informer *informer, const json_t *items)
{
    nodes_replace(&informer->kube->nodes, items);
}

static void on_object(struct kube_informer *informer, const json_t *live, bool gone)
{
    nodes_observe(&informer->kube->nodes, live, gone);
}

static void watch_nodes(struct kube *kube)
{
    static const struct kube_informer_spec spec = {"Node", "/api/v1/nodes?limit=100", false,
                                                   on_list, on_object};
    bool expected = false;

    for (size_t i = 0; i < kube->nodes.count; i++)
        expected = expected || kube->nodes.list[i].address[0] != '\0';
    if (expected)
        (void)kube_try_informer(kube, &kube->node_informer, &spec); /* it retries by itself */
}

void kube_sync_nodes(struct kube *kube)
{
    struct node_liveness *node;

    while ((node = nodes_due(&kube->nodes, kube->now_ms, &kube->next_ms)) != NULL)
        sync_node(kube, node);
    watch_nodes(kube);
    if (!nodes_update_aliases(&kube->nodes))
        return;
    /* agentd knows endpoints and pods by the names of members. */
    for (size_t i = SERVICES + 1; i < SERVICES_KINDS; i++)
        kube->service_informers[i].listed = false;
    kube->pod_list.informer.listed = false;
    kube->next_ms = 0;
}
