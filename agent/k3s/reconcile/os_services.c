/* Watches Services of type LoadBalancer, their EndpointSlices and the k3s nodes, and writes the
 * addresses that agentd assigns to the Services' status. Also watches Ingresses. */
#include <stdio.h>
#include <string.h>

#include "agent/k3s/reconcile/os_reconcile.h"

#define MERGE "application/merge-patch+json"

static void rename_node(const struct nodes *nodes, json_t *holder, const char *field)
{
    const char *name = object_text(holder, field), *member = nodes_member_name(nodes, name);

    if (member != name)
        json_object_set_new(holder, field, json_string(member));
}

/* Replaces the names of Nodes in @live with those of their members. */
static void rename_nodes(const struct kube_informer *informer, const json_t *live)
{
    json_t *endpoint;
    size_t at;

    if (strcmp(informer->spec->kind, "Node") == 0)
        rename_node(&informer->kube->nodes, json_object_get(live, "metadata"), "name");
    json_array_foreach(json_object_get(live, "endpoints"), at, endpoint)
    {
        rename_node(&informer->kube->nodes, endpoint, "nodeName");
    }
}

static void on_list(struct kube_informer *informer, const json_t *items)
{
    const json_t *live;
    size_t at;

    json_array_foreach(items, at, live)
    {
        rename_nodes(informer, live);
    }
    services_replace_kind(&informer->kube->services,
                          (enum services_kind)(informer - informer->kube->service_informers),
                          items);
}

static void on_object(struct kube_informer *informer, const json_t *live, bool gone)
{
    rename_nodes(informer, live);
    services_observe(&informer->kube->services,
                     (enum services_kind)(informer - informer->kube->service_informers), live,
                     gone);
}

static const struct kube_informer_spec kinds[SERVICES_KINDS] = {
    {"Service", "/api/v1/services?fieldSelector=spec.type%3DLoadBalancer", false, on_list,
     on_object},
    {"EndpointSlice",
     "/apis/discovery.k8s.io/v1/endpointslices?labelSelector=kubernetes.io%2Fservice-name", false,
     on_list, on_object},
    {"Node", "/api/v1/nodes?limit=0", true, on_list, on_object}};

static void on_ingress_list(struct kube_informer *informer, const json_t *items)
{
    ingresses_replace(&informer->kube->ingresses, items);
}

static void on_ingress(struct kube_informer *informer, const json_t *live, bool gone)
{
    ingresses_observe(&informer->kube->ingresses, live, gone);
}

static const struct kube_informer_spec ingresses = {
    "Ingress", "/apis/networking.k8s.io/v1/ingresses?limit=0", false, on_ingress_list, on_ingress};

static bool write_service(struct kube *kube, struct service *service)
{
    static const struct kind services = {"", "v1", "Service", "services", true};
    char name[300], path[KIND_PATH_MAX], body[1024];
    const struct api_call call = {.method = "PATCH", .path = path, .type = MERGE, .body = body};
    struct api_result result;

    snprintf(name, sizeof name, "%s%s", service->name, service->release != NULL ? "" : "/status");
    kind_path(&services, service->ns, name, "fieldManager=" KUBE_MANAGER, path, sizeof path);
    service_patch(service, body, sizeof body);
    (void)api_request(kube->api, &call, NULL, &result);
    service_record_write(service, kube->now_ms);
    return result.status != 0;
}

bool kube_sync_services(struct kube *kube)
{
    struct service *service;

    kube->services_listed = true;
    for (size_t i = 0; i < SERVICES_KINDS; i++) {
        struct kube_informer *informer = &kube->service_informers[i];
        if (i > 0 && !services_any(&kube->services)) { /* needed only while a Service exists */
            informer->listed = informer->listed && informer->watch != NULL;
            continue;
        }
        if (!kube_run_informer(kube, informer, &kinds[i]))
            return false;
        kube->services_listed = kube->services_listed && informer->listed;
    }
    /* Only mDNS names depend on it, so a failure stops nothing. */
    (void)kube_try_informer(kube, &kube->ingress_informer, &ingresses);
    while ((service = services_due(&kube->services, kube->now_ms, &kube->next_ms)) != NULL)
        if (!write_service(kube, service))
            return false;
    return true;
}
