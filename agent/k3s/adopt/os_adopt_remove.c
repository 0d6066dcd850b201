/* Uninstalls Flux and MetalLB from an adopted cluster. The order matters: otherwise Flux's
 * controllers, or ones that are started later, would delete everything that they ever applied. */
#include <stdio.h>
#include <string.h>

#include "agent/k3s/adopt/os_adopt_inside.h"
#include "agent/k3s/manifest/flux.h"
#include "agent/k3s/client/os_agent.h"

/* Objects of the repository may have Flux's label too. */
#define FLUX_SELECTOR "labelSelector=app.kubernetes.io%2Fpart-of%3Dflux%2C%21covey.dev%2Fapp"
/* Helm's release history has been copied already. */
#define NO_HISTORY "labelSelector=owner%21%3Dhelm"

static int delete_object(struct kube *kube, const json_t *document, struct err *err)
{
    const struct kind *kind = kinds_find(&kube->kinds, object_text(document, "apiVersion"),
                                         object_text(document, "kind"));
    json_t *bare = json_pack("{s:{s:n}}", "metadata", "finalizers");
    json_t *body = json_pack("{s:s, s:{s:s}}", "propagationPolicy", "Background", "preconditions",
                             "uid", object_text(document, "metadata.uid"));
    char path[KIND_PATH_MAX];
    int rc;

    kind_path(kind, object_namespace(document), object_name(document), "", path, sizeof path);
    rc = object_at(document, "metadata.finalizers") != NULL
             ? adopt_send(kube, "PATCH", path, bare, err)
             : ERR_NONE;
    if (rc == ERR_NONE)
        rc = adopt_send(kube, "DELETE", path, body, err);
    json_decref(bare);
    json_decref(body);
    return rc == ERR_NOTFOUND ? ERR_NONE : rc;
}

static bool is_metallb(const json_t *document)
{
    return flux_part(document) == FLUX_METALLB;
}

static bool is_flux(const json_t *document)
{
    return flux_part(document) != FLUX_NONE && !is_metallb(document);
}

/* Deletes the objects of @group and @kind that match @query and @filter (may be NULL), in all
 * namespaces. */
static int delete_all(struct kube *kube, const char *group, const char *kind, const char *query,
                      bool (*filter)(const json_t *document), struct err *err)
{
    json_t *items = NULL, *item;
    size_t at;
    int rc = adopt_list(kube, group, kind, "", query, &items, err);

    json_array_foreach(items, at, item)
    {
        if (rc == ERR_NONE && (filter == NULL || filter(item)))
            rc = delete_object(kube, item, err);
    }
    json_decref(items);
    return rc;
}

/* Deletes the custom resources of MetalLB or of Flux, and then their definitions. */
static int delete_kinds(struct kube *kube, bool (*filter)(const json_t *document), struct err *err)
{
    int rc = ERR_NONE;

    for (size_t i = 0; i < kube->kinds.count && rc == ERR_NONE; i++) {
        const struct kind *kind = &kube->kinds.list[i];
        json_t *sample = json_pack("{s:s++, s:s}", "apiVersion", kind->group, "/", kind->version,
                                   "kind", kind->name);
        if (filter(sample))
            rc = delete_all(kube, kind->group, kind->name, "", NULL, err);
        json_decref(sample);
    }
    if (rc == ERR_NONE)
        rc = delete_all(kube, "apiextensions.k8s.io", "CustomResourceDefinition", "", filter, err);
    return rc;
}

/* Deletes the namespace @ns, unless it still holds workloads or data, which may be the user's. */
static int delete_namespace(struct kube *kube, const char *ns, struct err *err)
{
    static const struct {
        const char *group, *kind;
    } blockers[] = {{"", "Pod"},
                    {"", "PersistentVolumeClaim"},
                    {"apps", "Deployment"},
                    {"apps", "StatefulSet"},
                    {"apps", "DaemonSet"},
                    {"batch", "CronJob"},
                    {"", "Secret"}};
    /* MetalLB generates its Secrets, but one of Flux's may be the only copy of the SOPS key. */
    size_t count = sizeof blockers / sizeof blockers[0] - (strcmp(ns, METALLB_NAMESPACE) == 0);
    json_t *items = NULL;
    int rc = ERR_NONE;

    for (size_t i = 0; i < count && rc == ERR_NONE; i++) {
        rc = adopt_list(kube, blockers[i].group, blockers[i].kind, ns, NO_HISTORY, &items, err);
        if (rc == ERR_NONE && json_array_size(items) > 0) {
            printf("The namespace %s stays: it has %s %s.\n", ns, blockers[i].kind,
                   object_text(json_array_get(items, 0), "metadata.name"));
            json_decref(items);
            return ERR_NONE;
        }
        json_decref(items);
        items = NULL;
    }
    items = rc == ERR_NONE ? kube_get(kube, "v1", "Namespace", "", ns, NULL) : NULL;
    if (items != NULL)
        rc = delete_object(kube, items, err);
    json_decref(items);
    return rc;
}

static int delete_roles(struct kube *kube, const char *query, struct err *err)
{
    static const char group[] = "rbac.authorization.k8s.io";
    int rc = delete_all(kube, group, "ClusterRoleBinding", query, NULL, err);

    return rc == ERR_NONE ? delete_all(kube, group, "ClusterRole", query, NULL, err) : rc;
}

int adopt_remove_flux(struct adoption *adoption, struct err *err)
{
    struct kube *kube = &adoption->kube;
    int rc = adopt_stop_controllers(kube, adoption->controllers, err);

    if (rc == ERR_NONE)
        rc = delete_kinds(kube, is_flux, err);
    if (rc == ERR_NONE)
        rc = delete_all(kube, "apps", "Deployment", FLUX_SELECTOR, NULL, err);
    if (rc == ERR_NONE)
        rc = delete_roles(kube, FLUX_SELECTOR, err);
    return rc == ERR_NONE ? delete_namespace(kube, FLUX_NAMESPACE, err) : rc;
}

/* ---- MetalLB ---- */

/* Fails unless a Covey node holds every address that MetalLB has assigned to a Service. */
static int check_addresses(struct kube *kube, struct err *err)
{
    json_t *services = NULL, *service, *ingress;
    size_t at, k;
    int rc = adopt_list(kube, "", "Service", "", "", &services, err);

    json_array_foreach(services, at, service)
    {
        json_array_foreach(object_at(service, "status.loadBalancer.ingress"), k, ingress)
        {
            const char *address = object_text(ingress, "ip");
            if (rc == ERR_NONE && !agent_has_address(kube->socket, address))
                rc = err_set(err, ERR_CONFLICT,
                             "no node of the cluster holds %s, the address of Service %s/%s, yet: "
                             "agentctl vip says why",
                             address, object_namespace(service), object_name(service));
        }
    }
    json_decref(services);
    return rc;
}

/* Without its controller, MetalLB's webhook would block the deletion of its custom resources. */
static bool is_metallb_webhook(const json_t *document)
{
    const json_t *first = json_array_get(json_object_get(document, "webhooks"), 0);

    return object_is(first, "clientConfig.service.namespace", METALLB_NAMESPACE);
}

/* The controller is deleted first, because it revokes all addresses when its pools are deleted. The
 * speakers follow; Covey already answers for their addresses. */
int adopt_remove_metallb(struct adoption *adoption, struct err *err)
{
    static const char *const kinds[] = {"Deployment", "DaemonSet"};
    struct kube *kube = &adoption->kube;
    int rc = check_addresses(kube, err);

    for (size_t i = 0; i < 2 && rc == ERR_NONE; i++) {
        json_t *items = NULL, *item;
        size_t at;
        rc = adopt_list(kube, "apps", kinds[i], METALLB_NAMESPACE, "", &items, err);
        json_array_foreach(items, at, item)
        {
            if (rc == ERR_NONE)
                rc = delete_object(kube, item, err);
            if (rc == ERR_NONE)
                rc = adopt_wait_for_pods(kube, item, err);
        }
        json_decref(items);
    }
    if (rc == ERR_NONE)
        rc = delete_all(kube, "admissionregistration.k8s.io", "ValidatingWebhookConfiguration", "",
                        is_metallb_webhook, err);
    if (rc == ERR_NONE)
        rc = delete_kinds(kube, is_metallb, err);
    if (rc == ERR_NONE) /* the Helm chart and the plain manifests use different labels */
        rc = delete_roles(kube, "labelSelector=app.kubernetes.io%2Fname%3Dmetallb", err);
    if (rc == ERR_NONE)
        rc = delete_roles(kube, "labelSelector=app%3Dmetallb", err);
    return rc == ERR_NONE ? delete_namespace(kube, METALLB_NAMESPACE, err) : rc;
}
