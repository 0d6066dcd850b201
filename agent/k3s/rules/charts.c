#include "agent/k3s/rules/charts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/k3s/rules/kstatus.h"
#include "proto/base/id.h"

#define KEY_MAX 400
#define INSTALLING "the chart is being installed"

/* ---- Jobs and workloads ---- */

static void observe_revision(struct charts *charts, const json_t *live, bool gone)
{
    const char *name = object_name(live);
    char key[KEY_MAX];
    json_t *release;

    snprintf(key, sizeof key, "%s/%s", object_namespace(live), object_label(live, "name"));
    if (charts->revisions == NULL)
        charts->revisions = json_object();
    release = object_ensure(charts->revisions, key);
    if (gone)
        json_object_del(release, name);
    else
        json_object_set_new(release, name,
                            json_pack("{s:i, s:s, s:s}", "version",
                                      (int)strtol(object_label(live, "version"), NULL, 10),
                                      "status", object_label(live, "status"), "created",
                                      object_text(live, "metadata.creationTimestamp")));
    if (json_object_size(release) == 0)
        json_object_del(charts->revisions, key);
}

static void observe_part(struct charts *charts, const json_t *live, bool gone)
{
    const char *kind = object_text(live, "kind"), *ns = object_namespace(live);
    bool job = strcmp(kind, "Job") == 0;
    char key[KEY_MAX], why[OBJECT_WHY_MAX];
    enum ready_state state = ready_evaluate(live, why, sizeof why);
    json_t *part;
    int wanted = 0, ready = 0;

    snprintf(key, sizeof key, "%s/%s\t%s", kind, object_name(live), ns);
    if (gone || state == READY_TERMINATING) {
        json_object_del(charts->parts, key);
        return;
    }
    if (job && state == READY_YES && object_number(live, "status.succeeded", 0) == 0)
        state = READY_NOT_YET; /* k3s creates the Job suspended and resumes it later */
    ready_replicas(live, &wanted, &ready);
    part = json_pack("{s:s, s:s, s:s, s:s, s:i, s:i, s:i, s:O?}", "space", ns, "uid",
                     object_text(live, "metadata.uid"), "chart",
                     object_annotation(live, "meta.helm.sh/release-name"), "target",
                     object_annotation(live, "meta.helm.sh/release-namespace"), "state", (int)state,
                     "wanted", wanted, "ready", ready, "labels",
                     object_at(live, "spec.selector.matchLabels"));
    json_object_set_new(part, "why", json_string_nocheck(why));
    json_object_set_new(part, "created",
                        json_string(object_text(live, "metadata.creationTimestamp")));
    json_object_set_new(part, "config",
                        json_string(object_annotation(object_at(live, "spec.template"),
                                                      "helmcharts.helm.cattle.io/configHash")));
    if (charts->parts == NULL)
        charts->parts = json_object();
    json_object_set_new(charts->parts, key, part);
}

void charts_observe(struct charts *charts, const json_t *live, bool gone)
{
    if (object_is(live, "kind", "Secret"))
        observe_revision(charts, live, gone);
    else
        observe_part(charts, live, gone);
}

void charts_replace_kind(struct charts *charts, const char *kind, const json_t *items)
{
    const char *key;
    json_t *item;
    void *next;
    size_t at;

    if (strcmp(kind, "Secret") == 0)
        json_object_clear(charts->revisions);
    json_object_foreach_safe(charts->parts, next, key, item)
    {
        if (strncmp(key, kind, strlen(kind)) == 0)
            json_object_del(charts->parts, key);
    }
    json_array_foreach(items, at, item)
    {
        charts_observe(charts, item, false);
    }
}

void charts_free(struct charts *charts)
{
    json_decref(charts->parts);
    json_decref(charts->revisions);
    *charts = (struct charts){0};
}

const char *charts_owner(const struct charts *charts, const char *part, const char *ns)
{
    char key[KEY_MAX];

    snprintf(key, sizeof key, "%s\t%s", part, ns);
    return object_text(json_object_get(charts->parts, key), "chart");
}

/* ---- readiness ---- */

static const json_t *find_job(const struct charts *charts, const struct object *chart)
{
    char key[KEY_MAX];

    snprintf(key, sizeof key, "Job/helm-install-%s\t%s", chart->name, chart->ns);
    return json_object_get(charts->parts, key);
}

static enum ready_state get_state(const json_t *part)
{
    return (enum ready_state)object_number(part, "state", READY_YES);
}

static bool has_succeeded(const json_t *job)
{
    return job != NULL && get_state(job) == READY_YES;
}

/* Returns the newest revision of @chart if it has @status, or NULL. */
static const json_t *find_newest(const struct charts *charts, const struct object *chart,
                                 const char *status)
{
    json_t *newest = NULL, *revision;
    const char *name;
    char key[KEY_MAX];

    snprintf(key, sizeof key, "%s/%s", chart->chart.target, chart->name);
    json_object_foreach(json_object_get(charts->revisions, key), name, revision)
    {
        if (object_number(revision, "version", 0) > object_number(newest, "version", 0))
            newest = revision;
    }
    return object_is(newest, "status", status) ? newest : NULL;
}

bool charts_is_installed(const struct charts *charts, const struct object *chart, const json_t *job)
{
    const json_t *revision = find_newest(charts, chart, "deployed");

    if (!has_succeeded(job))
        return false;
    if (revision != NULL)
        return strcmp(object_text(revision, "created"), object_text(job, "created")) >= 0;
    /* With this driver Helm keeps its revisions where Covey does not look. */
    return chart->text != NULL && strstr(chart->text, "\"driver\":\"configmap\"") != NULL;
}

bool charts_begin_apply(const struct charts *charts, struct object *chart, int64_t now_ms)
{
    const json_t *job = find_job(charts, chart);

    chart->chart.old_job = hash64_string(object_text(job, "uid"));
    chart->chart.old_until_ms = now_ms + CHARTS_NEW_JOB_MS;
    chart->chart.retry_ms = 0;
    chart->chart.since[0] = '\0';
    chart->chart.helm_failed = chart->chart.job_replaced = false;
    return !charts_is_installed(charts, chart, job);
}

const json_t *charts_find_job(const struct charts *charts, const struct object *chart,
                              int64_t now_ms)
{
    const json_t *job = find_job(charts, chart);
    bool old = now_ms < chart->chart.old_until_ms &&
               hash64_string(object_text(job, "uid")) == chart->chart.old_job;

    return old ? NULL : job;
}

/* Counts the pods of @chart. Returns its least ready workload and sets @why, or returns NULL if all
 * are ready. */
static const json_t *sum_parts(const struct charts *charts, struct object *chart, char *why,
                               size_t size)
{
    const json_t *unready = NULL, *part;
    const char *key;
    int wanted = 0, ready = 0;

    json_object_foreach(charts->parts, key, part)
    {
        if (!object_is(part, "chart", chart->name) ||
            !object_is(part, "target", chart->chart.target))
            continue;
        wanted += (int)object_number(part, "wanted", 0);
        ready += (int)object_number(part, "ready", 0);
        if (get_state(part) <= get_state(unready))
            continue;
        unready = part;
        snprintf(why, size, "%.*s: %s", (int)strcspn(key, "\t"), key, object_text(part, "why"));
    }
    chart->replicas = wanted > 0 ? wanted : -1;
    chart->ready = wanted > 0 ? ready : -1;
    return unready;
}

/* The API server writes both times, in whole seconds. k3s creates a Job only after the pod of the
 * previous one has ended, and no pod starts and fails within the same second. */
static bool is_of_this_version(const struct object *chart, const char *created)
{
    return chart->chart.since[0] != '\0' && strcmp(created, chart->chart.since) > 0;
}

/* A failure lasts through new Jobs and retries, until a revision is deployed. The Job also changes
 * without an apply, with a HelmChartConfig or an upgrade of k3s. */
static void track_failure(const struct charts *charts, struct object *chart, const json_t *job)
{
    uint64_t config = hash64_string(object_text(job, "config"));

    if (job != NULL && (chart->chart.since[0] == '\0' || chart->chart.config != config)) {
        snprintf(chart->chart.since, sizeof chart->chart.since, "%s", object_text(job, "created"));
        chart->chart.config = config;
    }
    if (charts_is_installed(charts, chart, job)) {
        chart->failing = chart->failing && !chart->chart.helm_failed;
        chart->chart.helm_failed = chart->chart.job_replaced = false;
        chart->chart.retry_ms = 0;
    } else if (is_of_this_version(chart,
                                  object_text(find_newest(charts, chart, "failed"), "created"))) {
        chart->chart.helm_failed = true;
    }
}

const json_t *charts_evaluate(const struct charts *charts, struct object *chart, int64_t now_ms)
{
    const json_t *job = charts_find_job(charts, chart, now_ms), *unready;
    char why[OBJECT_WHY_MAX] = "";

    if (!object_is_applied(chart) || chart->chart.failed || chart->terminating ||
        chart->left == OBJECT_DRIFT_REMOVED || chart->skip != OBJECT_SKIP_NONE)
        return NULL;
    unready = sum_parts(charts, chart, why, sizeof why);
    track_failure(charts, chart, job);
    if (!charts_is_installed(charts, chart, job)) {
        unready = job;
        snprintf(why, sizeof why, "%s",
                 get_state(job) == READY_FAILED ? object_text(job, "why") : INSTALLING);
    }
    chart->state = get_state(unready) == READY_FAILED ? OBJECT_UNHEALTHY
                   : job == NULL || unready != NULL   ? OBJECT_PROGRESS
                                                      : OBJECT_READY;
    chart->failing = chart->failing && (unready != NULL || chart->chart.helm_failed);
    if (!chart->failing) /* a reason found in its pods or in the revision is more specific */
        snprintf(chart->why, sizeof chart->why, "%s",
                 chart->chart.helm_failed ? "Helm's newest revision has failed" : why);
    chart->failing = chart->failing || chart->chart.helm_failed;
    return unready;
}

/* ---- failed installations ---- */

bool charts_owns_revision(const struct object *chart, const json_t *revision)
{
    return is_of_this_version(chart, object_text(revision, "metadata.creationTimestamp"));
}

void charts_schedule_retry(struct object *chart, const json_t *job, bool blocked, int64_t now_ms)
{
    bool soon = !blocked && has_succeeded(job) && !chart->chart.job_replaced;

    if (!blocked && !has_succeeded(job) && get_state(job) != READY_FAILED)
        chart->chart.retry_ms = 0;
    else if (chart->chart.retry_ms <= now_ms)
        chart->chart.retry_ms = now_ms + (soon ? CHARTS_RERUN_MS : CHARTS_RETRY_MS);
}

bool charts_is_retry_due(const struct object *chart, int64_t now_ms)
{
    return chart->chart.retry_ms != 0 && chart->chart.retry_ms <= now_ms;
}

bool charts_must_replace_job(const struct object *chart, const json_t *job)
{
    return has_succeeded(job) ||
           (get_state(job) == READY_FAILED && strstr(chart->text, "\"backOffLimit\":") == NULL);
}

/* The Job controller writes: Error creating: pods "helm-install-x-" is forbidden: REASON. A service
 * account is missing only for a moment, because k3s creates it along with the Job. */
const char *charts_find_refusal(const json_t *events)
{
    static const char mark[] = " is forbidden: ";
    const json_t *event;
    size_t at;

    json_array_foreach(json_object_get(events, "items"), at, event)
    {
        const char *reason = strstr(object_text(event, "message"), mark);
        if (reason != NULL && strstr(reason, "service account") == NULL)
            return reason + strlen(mark);
    }
    return NULL;
}

/* ---- charts that move ---- */

bool charts_is_predecessor(const struct objects *objects, const struct object *chart,
                           const json_t *old)
{
    const struct object *wanted =
        objects_find(objects, chart->api_version, chart->kind, object_namespace(old), chart->name);

    return json_object_get(object_at(old, "metadata.labels"), OBJECT_APP) != NULL &&
           strcmp(object_chart_target(old), chart->chart.target) == 0 &&
           (wanted == NULL || strcmp(wanted->chart.target, chart->chart.target) != 0);
}

/* The claims of a StatefulSet have its labels, but not Helm's annotation. */
const char *charts_find_claim(const struct object *chart, const json_t *claims)
{
    static const char *const marks[] = {"meta.helm.sh/release-name", "app.kubernetes.io/instance",
                                        "release"};
    const json_t *claim;
    size_t at;

    json_array_foreach(json_object_get(claims, "items"), at, claim)
    {
        for (size_t i = 0; i < sizeof marks / sizeof marks[0]; i++)
            if (object_has_mark(claim, marks[i], chart->name) &&
                !object_has_mark(claim, "covey.dev/prune", "enabled"))
                return object_name(claim);
    }
    return NULL;
}
