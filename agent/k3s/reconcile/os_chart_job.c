/* Looks after a chart that Helm has not installed: removes what blocks Helm, and finds
 * Helm's own error. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/k3s/manifest/document.h"
#include "agent/k3s/reconcile/os_reconcile.h"
#include "agent/k3s/rules/helm.h"
#include "proto/base/id.h"
#include "proto/base/shorten.h"

#define LOG_QUERY "container=helm&tailLines=40&limitBytes=65536"

/* ---- Helm's error ---- */

static void mask_secret(struct kube *kube, const struct object *chart, const json_t *spec,
                        const char *name, char *text)
{
    json_t *secret = kube_get(kube, "v1", "Secret", chart->ns, name, NULL), *value;
    const char *key;

    if (secret == NULL) /* without the values, nothing of the text is known to be harmless */
        text[0] = '\0';
    json_object_foreach(json_object_get(secret, "data"), key, value)
    {
        json_t *documents;
        struct err ignored;
        size_t size;
        char *plain = document_decode(object_text(value, ""), &size);
        if (plain != NULL && document_read(plain, size, &documents, &ignored) == ERR_NONE) {
            helm_mask_values(text, documents, object_text(spec, "valuesContent"));
            json_decref(documents);
        }
        free(plain);
    }
    json_decref(secret);
}

static bool shows_helm_error(const struct object *chart)
{
    return chart->failing && hash64_string(chart->why) == chart->chart.error_hash;
}

/* Makes Helm's message @error, which may be NULL, the reason of @chart. False: there is none. */
static bool set_error(struct kube *kube, struct object *chart, const char *error, uint64_t source)
{
    json_t *body = json_loads(chart->text, 0, NULL), *item;
    char *text = body != NULL && error != NULL ? strdup(error) : NULL;
    bool reported = shows_helm_error(chart), found;
    size_t at;

    json_array_foreach(text != NULL ? object_at(body, "spec.valuesSecrets") : NULL, at, item)
    {
        mask_secret(kube, chart, json_object_get(body, "spec"), object_text(item, "name"), text);
    }
    found = text != NULL && text[0] != '\0';
    if (found) {
        shorten_format(chart->why, sizeof chart->why, "Helm: %s", helm_shorten_error(text));
        chart->failing = true;
        chart->chart.error_source = source;
        chart->chart.error_hash = hash64_string(chart->why);
        if (!reported)
            kube_report_event(kube, "warning", chart, "cannot be installed: %s", chart->why);
    }
    free(text);
    json_decref(body);
    return found;
}

static bool has_error(const struct object *chart, uint64_t source)
{
    return shows_helm_error(chart) && chart->chart.error_source == source;
}

static bool read_revision_error(struct kube *kube, struct object *chart, const json_t *revision)
{
    uint64_t source = hash64_string(object_text(revision, "metadata.uid"));
    json_t *release;
    bool found;

    if (has_error(chart, source))
        return true;
    release = kube_read_revision(kube, chart, revision);
    found = set_error(kube, chart, object_text(release, "info.description"), source);
    json_decref(release);
    return found;
}

/* Errors in a download or a template leave no revision, so only the Job's log has them. */
static bool read_log_error(struct kube *kube, struct object *chart, const json_t *pod)
{
    const json_t *status = json_array_get(object_at(pod, "status.containerStatuses"), 0);
    long restarts = object_number(status, "restartCount", 0);
    bool running = object_at(status, "state.running") != NULL, found;
    uint64_t source =
        hash64_mix(hash64_string(object_text(pod, "metadata.uid")), (uint64_t)(restarts - running));
    char name[300], path[KIND_PATH_MAX];
    const struct api_call call = {.method = "GET", .path = path, .accept = "*/*"};
    struct api_reply reply;

    if (object_number(status, "state.terminated.exitCode",
                      object_number(status, "lastState.terminated.exitCode", 0)) == 0)
        return false;
    if (has_error(chart, source))
        return true;
    snprintf(name, sizeof name, "%s/log", object_name(pod));
    kind_path(&kind_pods, chart->ns, name, running ? LOG_QUERY "&previous=true" : LOG_QUERY, path,
              sizeof path);
    api_call(kube->api, &call, &reply);
    found = reply.status == 200 && reply.body != NULL &&
            set_error(kube, chart, helm_find_error(reply.body), source);
    api_reply_free(&reply);
    return found;
}

/* A Job whose pod is refused, as by a ResourceQuota, says so only in its events. */
static bool read_refusal(struct kube *kube, struct object *chart, const json_t *job)
{
    static const struct kind kind = {"", "v1", "Event", "events", true};
    char query[200];
    const char *reason;
    json_t *events;

    snprintf(query, sizeof query, "fieldSelector=reason%%3DFailedCreate,involvedObject.uid%%3D%s",
             object_text(job, "uid"));
    events = kube_list(kube, &kind, chart->ns, query, NULL);
    reason = charts_find_refusal(events);
    if (reason != NULL) {
        shorten_format(chart->why, sizeof chart->why, "k3s refuses the pod that runs Helm: %s",
                       reason);
        if (!chart->failing)
            kube_report_event(kube, "warning", chart, "cannot be installed: %s", chart->why);
        chart->failing = true;
    }
    json_decref(events);
    return reason != NULL;
}

static bool read_job_error(struct kube *kube, struct object *chart, const json_t *job)
{
    char query[200];
    json_t *list, *pod;
    bool found;

    snprintf(query, sizeof query,
             "limit=1&labelSelector=batch.kubernetes.io%%2Fcontroller-uid%%3D%s",
             object_text(job, "uid"));
    list = kube_list(kube, &kind_pods, chart->ns, query, NULL);
    pod = json_array_get(json_object_get(list, "items"), 0);
    found = pod != NULL ? read_log_error(kube, chart, pod) : read_refusal(kube, chart, job);
    json_decref(list);
    return found;
}

/* ---- retries ---- */

/* If a deletion fails, the next check finds the object again. */
bool kube_repair_chart(struct kube *kube, struct object *chart)
{
    static const struct kind jobs = {"batch", "v1", "Job", "jobs", true};
    const json_t *item, *own = NULL;
    json_t *revisions,
        *job = json_incref((json_t *)charts_find_job(&kube->charts, chart, kube->now_ms));
    bool retry = charts_is_retry_due(chart, kube->now_ms), found;
    char name[300];
    size_t at;

    if (charts_is_installed(&kube->charts, chart, job)) {
        json_decref(job);
        return false;
    }
    revisions = kube_list_revisions(kube, chart, "failed");
    json_array_foreach(json_object_get(revisions, "items"), at, item)
    {
        if (!retry && charts_owns_revision(chart, item))
            own = item;
        else
            (void)kube_send(kube, "DELETE", &kind_secrets, chart->chart.target, object_name(item),
                            NULL);
    }
    snprintf(name, sizeof name, "helm-install-%s", chart->name);
    if (retry && charts_must_replace_job(chart, job)) /* k3s creates it again */
        chart->chart.job_replaced = kube_send(kube, "DELETE", &jobs, chart->ns, name, NULL);
    charts_schedule_retry(chart, job, own != NULL, kube->now_ms);
    found = own != NULL ? read_revision_error(kube, chart, own)
                        : job != NULL && read_job_error(kube, chart, job);
    json_decref(revisions);
    json_decref(job);
    return found || chart->chart.helm_failed;
}
