/* Prepares the cluster for a chart that has moved. k3s knows a release only by the HelmChart as it
 * is now, and uninstalls it whenever that HelmChart is deleted. */
#include <stdio.h>
#include <string.h>

#include "agent/k3s/reconcile/os_reconcile.h"

static const struct kind charts = {"helm.cattle.io", "v1", "HelmChart", "helmcharts", true};

bool kube_send(struct kube *kube, const char *method, const struct kind *kind, const char *ns,
               const char *name, const char *patch)
{
    char path[KIND_PATH_MAX];
    const struct api_call call = {.method = method,
                                  .path = path,
                                  .type = patch != NULL ? "application/merge-patch+json" : NULL,
                                  .body = patch};
    struct api_result result;

    kind_path(kind, ns, name,
              patch != NULL ? "fieldManager=" KUBE_MANAGER "-hand-over"
                            : "propagationPolicy=Background",
              path, sizeof path);
    return api_request(kube->api, &call, NULL, &result) || result.status == 404;
}

bool kube_release_chart(struct kube *kube, const char *ns, const char *name)
{
    return kube_send(kube, "PATCH", &charts, ns, name,
                     "{\"metadata\":{\"finalizers\":null,\"annotations\":{\"" CHARTS_UNMANAGED
                     "\":\"" KUBE_MANAGER "\"}}}");
}

/* Deletes the HelmChart that had the release of @chart in another namespace, and leaves the release
 * installed. Sets *@before to it, unless that is set already. */
static bool remove_predecessor(struct kube *kube, struct object *chart, json_t **before)
{
    for (size_t i = 0; i < kube->inventory.count; i++) {
        const struct inventory_entry *entry = &kube->inventory.list[i];
        long status;
        json_t *old;
        bool done;
        if (strcmp(entry->kind, chart->kind) != 0 || strcmp(entry->name, chart->name) != 0 ||
            strcmp(entry->ns, chart->ns) == 0)
            continue;
        old = kube_get(kube, entry->api_version, entry->kind, entry->ns, entry->name, &status);
        done = old != NULL || status == 404;
        if (charts_is_predecessor(&kube->plan.objects, chart, old)) {
            done = kube_release_chart(kube, entry->ns, entry->name) &&
                   kube_send(kube, "DELETE", &charts, entry->ns, entry->name, NULL);
            if (done)
                kube_report_event(kube, "info", chart,
                                  "has moved here from the namespace %s; its release stays",
                                  entry->ns);
            if (*before == NULL)
                *before = json_incref(old);
        }
        json_decref(old);
        if (!done)
            return false;
    }
    return true;
}

/* Has k3s uninstall the release of @live, which is in another namespace than @chart wants. Sets
 * the reason for which @chart waits. */
static void uninstall_old_release(struct kube *kube, struct object *chart, const json_t *live)
{
    const char *old = object_chart_target(live), *claim;
    json_t *claims;

    snprintf(chart->why, sizeof chart->why, "waits until k3s has uninstalled it from %s", old);
    if (object_at(live, "metadata.deletionTimestamp") != NULL)
        return;
    claims = kube_list(kube, &kind_claims, old, "", NULL);
    claim = charts_find_claim(chart, claims);
    if (claim != NULL) {
        snprintf(chart->why, sizeof chart->why,
                 "cannot move to %s without its data in PersistentVolumeClaim %s/%s: annotate "
                 "that with covey.dev/prune: enabled to start empty",
                 chart->chart.target, old, claim);
        if (!chart->failing)
            kube_report_event(kube, "error", chart, "%s", chart->why);
    } else if (claims != NULL && kube_send(kube, "DELETE", &charts, chart->ns, chart->name, NULL)) {
        kube_report_event(kube, "info", chart, "moves to %s; k3s first uninstalls it from %s",
                          chart->chart.target, old);
    }
    chart->failing = claim != NULL;
    json_decref(claims);
}

bool kube_move_chart(struct kube *kube, struct object *chart, json_t **live)
{
    if (strcmp(object_annotation(*live, CHARTS_UNMANAGED), KUBE_MANAGER) == 0 &&
        !kube_send(kube, "PATCH", &charts, chart->ns, chart->name,
                   "{\"metadata\":{\"annotations\":{\"" CHARTS_UNMANAGED "\":null}}}"))
        return false;
    if (json_object_get(object_at(*live, "metadata.labels"), OBJECT_APP) != NULL &&
        strcmp(object_chart_target(*live), chart->chart.target) != 0) {
        uninstall_old_release(kube, chart, *live);
        return false;
    }
    return remove_predecessor(kube, chart, live);
}
