/* Covey applies nothing while Flux is active in the cluster. Two controllers for one repository
 * would undo each other's changes and install the same charts concurrently. */
#include <stdio.h>

#include "agent/k3s/reconcile/os_reconcile.h"

#define CHECK_MS 60000       /* between checks, because a user may resume Flux */
#define ACTIVE_CHECK_MS 5000 /* while Flux is active */
#define KUSTOMIZE "kustomize.toolkit.fluxcd.io"

/* Whether all objects of Flux's kind @name in @group are suspended. */
static bool is_kind_suspended(struct kube *kube, const char *group, const char *name)
{
    const struct kind *kind = kinds_served(&kube->kinds, group, name);
    long status;
    json_t *answer, *item;
    bool suspended;
    size_t at;

    if (kind == NULL)
        return true;
    answer = kube_list(kube, kind, "", "", &status);
    suspended = answer != NULL || status == 404; /* its CRD was just deleted */
    if (!suspended)
        snprintf(kube->trouble, sizeof kube->trouble, "cannot check whether Flux runs in k3s");
    json_array_foreach(json_object_get(answer, "items"), at, item)
    {
        if (json_is_true(object_at(item, "spec.suspend")))
            continue;
        suspended = false;
        snprintf(kube->trouble, sizeof kube->trouble,
                 "Flux still applies to k3s (%s %.30s), so Covey does not: sudo agentctl k3s adopt "
                 "takes it over, or set sync.applier: flux",
                 name, object_name(item));
    }
    json_decref(answer);
    return suspended;
}

/* Flux may have been installed since the kinds were read. */
static void discover_flux(struct kube *kube)
{
    struct err ignored; /* the next check tries again */
    json_t *group;

    if (kinds_served(&kube->kinds, KUSTOMIZE, "Kustomization") != NULL ||
        kube->now_ms - kube->discovered_ms < CHECK_MS)
        return;
    group = api_get(kube->api, "/apis/" KUSTOMIZE, NULL, NULL);
    if (group != NULL)
        (void)kube_discover(kube, &ignored);
    json_decref(group);
}

/* Whether MetalLB or k3s' servicelb may be giving Services their addresses. */
static bool has_load_balancer(struct kube *kube)
{
    static const struct kind kind = {"apps", "v1", "DaemonSet", "daemonsets", true};
    json_t *list;
    bool found;

    if (kinds_served(&kube->kinds, "metallb.io", "IPAddressPool") != NULL)
        return true;
    list = kube_list(kube, &kind, "", "labelSelector=svccontroller.k3s.cattle.io%2Fsvcname", NULL);
    found = list == NULL || json_array_size(json_object_get(list, "items")) > 0;
    json_decref(list);
    return found;
}

void kube_check_guard(struct kube *kube)
{
    if (kube->guard_ms > kube->now_ms)
        return;
    discover_flux(kube);
    if (is_kind_suspended(kube, KUSTOMIZE, "Kustomization") &&
        is_kind_suspended(kube, "helm.toolkit.fluxcd.io", "HelmRelease"))
        kube->guard = KUBE_GUARD_OPEN;
    else
        kube->guard = has_load_balancer(kube) ? KUBE_GUARD_CLOSED : KUBE_GUARD_ADDRESSES;
    kube->guard_ms = kube->now_ms + (kube->guard == KUBE_GUARD_OPEN ? CHECK_MS : ACTIVE_CHECK_MS);
}
