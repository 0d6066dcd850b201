/* Watches k3s' install Jobs and Helm's revisions and workloads while the commit has a HelmChart,
 * and chooses the version of unpinned charts. */
#include <stdio.h>

#include "agent/k3s/reconcile/os_reconcile.h"
#include "agent/k3s/rules/helm.h"
#include "proto/base/id.h"

#define METADATA "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json"
#define BY_HELM "?labelSelector=app.kubernetes.io%2Fmanaged-by%3DHelm"

static void on_list(struct kube_informer *informer, const json_t *items)
{
    charts_replace_kind(&informer->kube->charts, informer->spec->kind, items);
}

static void on_object(struct kube_informer *informer, const json_t *live, bool gone)
{
    charts_observe(&informer->kube->charts, live, gone);
}

static const struct kube_informer_spec kinds[KUBE_HELM_KINDS] = {
    {"Deployment", "/apis/apps/v1/deployments" BY_HELM, false, on_list, on_object},
    {"StatefulSet", "/apis/apps/v1/statefulsets" BY_HELM, false, on_list, on_object},
    {"DaemonSet", "/apis/apps/v1/daemonsets" BY_HELM, false, on_list, on_object},
    {"Job", "/apis/batch/v1/jobs?labelSelector=helmcharts.helm.cattle.io%2Fchart", false, on_list,
     on_object},
    {"Secret", "/api/v1/secrets?labelSelector=owner%3Dhelm", true, on_list, on_object}};

json_t *kube_list_revisions(struct kube *kube, const struct object *chart, const char *status)
{
    char query[400], path[1024];

    snprintf(query, sizeof query, "labelSelector=owner%%3Dhelm,status%%3D%s,name%%3D%s", status,
             chart->name);
    kind_path(&kind_secrets, chart->chart.target, "", query, path, sizeof path);
    return api_list(kube->api, path, METADATA, NULL);
}

json_t *kube_read_revision(struct kube *kube, const struct object *chart, const json_t *item)
{
    json_t *secret = kube_get(kube, "v1", "Secret", chart->chart.target, object_name(item), NULL);
    json_t *release = helm_decode_release(secret);

    json_decref(secret);
    return release;
}

/* Sets chart->chart.version to the version that Helm has deployed, or "". False: k3s does not
 * answer. */
static bool read_version(struct kube *kube, struct object *chart)
{
    json_t *list = kube_list_revisions(kube, chart, "deployed"), *release = NULL;
    const json_t *item = json_array_get(json_object_get(list, "items"), 0);
    bool answered = list != NULL;

    if (item != NULL)
        release = kube_read_revision(kube, chart, item);
    snprintf(chart->chart.version, sizeof chart->chart.version, "%s",
             object_text(release, "chart.metadata.version"));
    json_decref(release);
    json_decref(list);
    return answered;
}

/* Remembers which version of the ready @chart belongs to this commit, for a rollback. */
static void record_version(struct kube *kube, struct object *chart)
{
    uint64_t job =
        hash64_string(object_text(charts_find_job(&kube->charts, chart, kube->now_ms), "uid"));

    if (chart->chart.version_job != job && read_version(kube, chart))
        chart->chart.version_job = job;
    if (helm_record_version(kube->chart_versions, kube->commit, chart))
        kube->extras_changed = kube->inventory_dirty = true;
}

bool kube_watch_charts(struct kube *kube)
{
    for (size_t i = 0; i < kube->plan.objects.count; i++) {
        struct object *object = &kube->plan.objects.list[i];
        if (!object_is_chart(object))
            continue;
        for (size_t k = 0; k < KUBE_HELM_KINDS; k++)
            if (!kube_run_informer(kube, &kube->helm[k], &kinds[k]))
                return false;
        (void)charts_evaluate(&kube->charts, object, kube->now_ms);
        if (object->chart.unpinned && object->state == OBJECT_READY &&
            object->skip == OBJECT_SKIP_NONE)
            record_version(kube, object);
    }
    return true;
}

/* An unpinned chart takes the newest version only when its release changes in a new commit. In a
 * rollback it returns to the version of that commit, and otherwise it keeps the one it has. Returns
 * that version, "" for the newest, or NULL if k3s does not answer. */
static const char *choose_version(struct kube *kube, struct object *chart, const json_t *live)
{
    const char *before = helm_find_version(kube->chart_versions, kube->commit, chart);

    if (!chart->chart.unpinned)
        return "";
    if (before[0] != '\0' || !helm_is_same_release(chart, live))
        return before;
    return read_version(kube, chart) ? chart->chart.version : NULL;
}

/* Sets *@has to whether k3s' HelmChart has the field forceConflicts, which came with Helm 4. */
static bool read_force_conflicts(struct kube *kube, bool *has)
{
    long status;
    json_t *definition = kube_get(kube, "apiextensions.k8s.io/v1", "CustomResourceDefinition", "",
                                  "helmcharts.helm.cattle.io", &status);

    *has = object_at(json_array_get(object_at(definition, "spec.versions"), 0),
                     "schema.openAPIV3Schema.properties.spec.properties.forceConflicts") != NULL;
    json_decref(definition);
    return status == 200;
}

char *kube_prepare_chart(struct kube *kube, struct object *chart)
{
    long status;
    json_t *live = kube_get(kube, chart->api_version, chart->kind, chart->ns, chart->name, &status);
    const char *version = NULL;
    char *text = NULL;
    bool force = false;

    snprintf(chart->why, sizeof chart->why, "cannot read its installed release from k3s");
    if ((live != NULL || status == 404) && read_force_conflicts(kube, &force) &&
        kube_move_chart(kube, chart, &live))
        version = choose_version(kube, chart, live);
    if (version != NULL)
        text = helm_build_request(chart, live, version, force);
    json_decref(live);
    if (text == NULL)
        return NULL;
    chart->why[0] = '\0';
    chart->failing = false;
    if (charts_begin_apply(&kube->charts, chart, kube->now_ms))
        (void)kube_repair_chart(kube, chart);
    return text;
}
