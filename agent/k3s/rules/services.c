#include "agent/k3s/rules/services.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/k3s/manifest/object.h"
#include "proto/base/backoff.h"

#define KEY_MAX 400 /* bytes of "NAMESPACE/NAME" */
#define FINALIZER "service.kubernetes.io/load-balancer-cleanup"
#define PAUSE_MIN_MS 1000
#define PAUSE_MAX_MS 60000

/* ---- Services ---- */

static struct service *find_service(struct services *services, const char *ns, const char *name)
{
    for (size_t i = 0; i < services->count; i++)
        if (strcmp(services->list[i].name, name) == 0 && strcmp(services->list[i].ns, ns) == 0)
            return &services->list[i];
    return NULL;
}

static struct service *find_or_add_service(struct services *services, const char *ns,
                                           const char *name)
{
    struct service *service = find_service(services, ns, name);

    if (service != NULL || services->count == SERVICES_MAX)
        return service;
    service = &services->list[services->count++];
    *service = (struct service){0};
    snprintf(service->ns, sizeof service->ns, "%s", ns);
    snprintf(service->name, sizeof service->name, "%s", name);
    return service;
}

void service_free(struct service *service)
{
    free(service->release);
    json_decref(service->live);
}

void services_free(struct services *services)
{
    for (size_t i = 0; i < services->count; i++)
        service_free(&services->list[i]);
    json_decref(services->slices);
    json_decref(services->nodes);
    json_decref(services->reported);
    *services = (struct services){0};
}

static bool is_ours(const json_t *live)
{
    const char *class = object_text(live, "spec.loadBalancerClass");

    return object_is(live, "spec.type", "LoadBalancer") &&
           (class[0] == '\0' || strcmp(class, SERVICES_CLASS) == 0);
}

/* k3s' servicelb adds a finalizer to each Service that it has served. Its successor must remove the
 * finalizer, or the Service is never deleted. Returns that patch, or NULL if none is needed. */
static char *make_finalizer_patch(const json_t *live)
{
    const json_t *finalizers = object_at(live, "metadata.finalizers"), *one;
    json_t *others = json_array(), *patch;
    char *text = NULL;
    size_t at;

    json_array_foreach(finalizers, at, one)
    {
        if (strcmp(json_string_value(one), FINALIZER) != 0)
            json_array_append(others, (json_t *)one);
    }
    if (json_array_size(others) == json_array_size(finalizers)) {
        json_decref(others);
        return NULL;
    }
    patch = json_pack("{s:{s:s, s:o}}", "metadata", "resourceVersion",
                      object_text(live, "metadata.resourceVersion"), "finalizers", others);
    text = json_dumps(patch, JSON_COMPACT);
    json_decref(patch);
    return text;
}

static void observe_service(struct services *services, const json_t *live, bool gone)
{
    const char *ns = object_namespace(live);
    const char *name = object_name(live);
    bool ours = !gone && is_ours(live);
    bool present = ours && object_text(live, "metadata.deletionTimestamp")[0] == '\0';
    struct service *service =
        ours ? find_or_add_service(services, ns, name) : find_service(services, ns, name);

    if (service == NULL)
        return;
    free(service->release);
    service->release = ours && !present ? make_finalizer_patch(live) : NULL;
    /* Halves the memory used. */
    json_object_del(json_object_get(live, "metadata"), "managedFields");
    json_decref(service->live);
    service->live = present ? json_incref((json_t *)live) : NULL;
}

bool services_any(const struct services *services)
{
    for (size_t i = 0; i < services->count; i++)
        if (services->list[i].live != NULL)
            return true;
    return false;
}

/* ---- endpoints ---- */

/* Returns the ready endpoints as [["10.42.0.5", "pi1"], …]. */
static json_t *list_ready_endpoints(const json_t *slice)
{
    json_t *ready = json_array();
    const json_t *endpoint;
    size_t at;

    json_array_foreach(json_object_get(slice, "endpoints"), at, endpoint)
    {
        const json_t *address = json_array_get(json_object_get(endpoint, "addresses"), 0);
        if (json_is_string(address) && !json_is_false(object_at(endpoint, "conditions.ready")))
            json_array_append_new(ready, json_pack("[s,s]", json_string_value(address),
                                                   object_text_or(endpoint, "nodeName", "-")));
    }
    return ready;
}

static void observe_slice(struct services *services, const json_t *live, bool gone)
{
    const json_t *labels = object_at(live, "metadata.labels");
    const char *ns = object_namespace(live);
    const char *service = json_string_value(json_object_get(labels, "kubernetes.io/service-name"));
    char key[KEY_MAX], owner[KEY_MAX];

    if (services->slices == NULL)
        services->slices = json_object();
    snprintf(key, sizeof key, "%s/%s", ns, object_name(live));
    json_object_del(services->slices, key);
    if (gone || service == NULL || !object_is(live, "addressType", "IPv4"))
        return;
    snprintf(owner, sizeof owner, "%s/%s", ns, service);
    json_object_set_new(services->slices, key,
                        json_pack("{s:s, s:O?, s:o}", "service", owner, "ports",
                                  json_object_get(live, "ports"), "ready",
                                  list_ready_endpoints(live)));
}

void services_observe(struct services *services, enum services_kind kind, const json_t *live,
                      bool gone)
{
    if (kind == SERVICES) {
        observe_service(services, live, gone);
    } else if (kind == SERVICES_SLICES) {
        observe_slice(services, live, gone);
    } else {
        if (services->nodes == NULL)
            services->nodes = json_object();
        json_object_set_new(services->nodes, object_name(live), json_boolean(!gone));
    }
}

void services_replace_kind(struct services *services, enum services_kind kind, const json_t *items)
{
    const json_t *live;
    size_t at;

    for (size_t i = 0; kind == SERVICES && i < services->count; i++) {
        json_decref(services->list[i].live);
        services->list[i].live = NULL;
    }
    if (kind != SERVICES)
        json_object_clear(kind == SERVICES_SLICES ? services->slices : services->nodes);
    json_array_foreach(items, at, live)
    {
        services_observe(services, kind, live, false);
    }
}

/* ---- status patches ---- */

void services_set_address(struct services *services, const char *ns, const char *name,
                          const char *address)
{
    struct service *service = strcmp(address, "-") != 0 ? find_or_add_service(services, ns, name)
                                                        : find_service(services, ns, name);

    if (service == NULL || strcmp(service->address, address) == 0)
        return;
    snprintf(service->address, sizeof service->address, "%s", address);
    service->due_ms = service->pause_ms = 0;
}

const json_t *service_ingress(const json_t *live)
{
    return json_array_get(object_at(live, "status.loadBalancer.ingress"), 0);
}

static bool is_status_current(const struct service *service)
{
    const json_t *ingress = service_ingress(service->live);

    if (strcmp(service->address, "-") == 0)
        return ingress == NULL;
    return object_is(ingress, "ip", service->address) && object_is(ingress, "ipMode", "VIP") &&
           json_array_size(object_at(service->live, "status.loadBalancer.ingress")) == 1;
}

struct service *services_due(struct services *services, int64_t now_ms, int64_t *next_ms)
{
    services_group(services);
    for (size_t i = 0; i < services->count; i++) {
        struct service *service = &services->list[i];
        if (service->release == NULL &&
            (service->live == NULL || service->address[0] == '\0' || is_status_current(service)))
            continue;
        if (service->due_ms <= now_ms)
            return service;
        if (service->due_ms < *next_ms)
            *next_ms = service->due_ms;
    }
    return NULL;
}

void service_patch(const struct service *service, char *text, size_t size)
{
    if (service->release != NULL)
        snprintf(text, size, "%s", service->release);
    else if (strcmp(service->address, "-") == 0)
        snprintf(text, size, "{\"status\":{\"loadBalancer\":{\"ingress\":null}}}");
    else
        snprintf(text, size,
                 "{\"status\":{\"loadBalancer\":{\"ingress\":[{\"ip\":\"%s\",\"ipMode\":\"VIP\"}]"
                 "}}}",
                 service->address);
}

void service_record_write(struct service *service, int64_t now_ms)
{
    bool repeated = service->due_ms != 0 && now_ms - service->due_ms < PAUSE_MAX_MS;

    service->pause_ms = backoff_next(repeated ? service->pause_ms : 0, PAUSE_MIN_MS, PAUSE_MAX_MS);
    service->due_ms = now_ms + service->pause_ms;
}
