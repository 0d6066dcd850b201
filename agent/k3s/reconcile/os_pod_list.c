/* Watches the pods of the commit's workloads and reports them to agentd. */
#include <stdio.h>
#include <string.h>

#include "agent/k3s/reconcile/os_reconcile.h"
#include "agent/k3s/rules/kstatus.h"

#define PODS_MAX 192 /* pods reported to agentd */

/* ---- describing a pod ---- */

/* Writes the pod's owner as "KIND/NAME". A ReplicaSet is traced to its Deployment, and a scheduled
 * Job to its CronJob, by name. */
static void find_owner(const json_t *pod, char *owner, size_t size)
{
    const json_t *first = json_array_get(object_at(pod, "metadata.ownerReferences"), 0);
    const char *kind = object_text(first, "kind"), *name = object_text(first, "name");
    const char *dash = strrchr(name, '-');

    if (dash != NULL && strcmp(kind, "ReplicaSet") == 0)
        snprintf(owner, size, "Deployment/%.*s", (int)(dash - name), name);
    else if (dash != NULL && strcmp(kind, "Job") == 0 && strlen(dash + 1) >= 8 &&
             strspn(dash + 1, "0123456789") == strlen(dash + 1))
        snprintf(owner, size, "CronJob/%.*s", (int)(dash - name), name);
    else
        snprintf(owner, size, "%s/%s", kind, name);
}

static bool is_in_plan(const struct plan *plan, const char *owner, const char *ns)
{
    for (size_t i = 0; i < plan->objects.count; i++)
        if (object_is_called(&plan->objects.list[i], owner) &&
            strcmp(plan->objects.list[i].ns, ns) == 0)
            return true;
    return false;
}

/* Replaces @owner with the pod's HelmChart, found by Helm's annotation on the owner or else by the
 * instance label that most charts set. The pod of k3s' install Job counts until it has succeeded.
 * False: no chart of the commit matches. */
static bool find_chart(const struct kube *kube, const json_t *pod, char *owner, size_t size)
{
    const json_t *labels = object_at(pod, "metadata.labels");
    const char *name = charts_owner(&kube->charts, owner, object_namespace(pod));

    if (name[0] == '\0')
        name = json_string_value(json_object_get(labels, "app.kubernetes.io/instance"));
    if (name == NULL && !object_is(pod, "status.phase", "Succeeded"))
        name = json_string_value(json_object_get(labels, "helmcharts.helm.cattle.io/chart"));
    if (name == NULL || !objects_have_chart(&kube->plan.objects, name))
        return false;
    snprintf(owner, size, "HelmChart/%s", name);
    return true;
}

static const char *describe_state(const json_t *pod, char *why, size_t size)
{
    const char *phase = object_text(pod, "status.phase");
    enum ready_state state;

    why[0] = '\0';
    if (ready_explain_pod(pod, why, size))
        return "backoff";
    state = ready_evaluate(pod, why, size);
    if (state != READY_FAILED)
        why[0] = '\0';
    return state == READY_TERMINATING        ? "stopping"
           : strcmp(phase, "Succeeded") == 0 ? "completed"
           : state == READY_YES              ? "ready"
           : state == READY_FAILED           ? "failed"
           : strcmp(phase, "Running") == 0   ? "running"
                                             : "starting";
}

static long count_restarts(const json_t *pod)
{
    const json_t *status;
    long total = 0;
    size_t at;

    json_array_foreach(object_at(pod, "status.containerStatuses"), at, status)
    {
        total += object_number(status, "restartCount", 0);
    }
    return total;
}

static void on_object(struct kube_informer *informer, const json_t *pod, bool gone)
{
    struct kube_pod_list *pod_list = &informer->kube->pod_list;
    const char *ns = object_namespace(pod), *node;
    const struct plan *plan = &informer->kube->plan;
    char name[600], owner[300], why[OBJECT_WHY_MAX];
    const char *state;

    snprintf(name, sizeof name, "%s\t%s", ns, object_name(pod));
    find_owner(pod, owner, sizeof owner);
    if (gone ||
        (!is_in_plan(plan, owner, ns) && !find_chart(informer->kube, pod, owner, sizeof owner))) {
        json_object_del(pod_list->current, name);
        return;
    }
    state = describe_state(pod, why, sizeof why);
    node = nodes_member_name(&informer->kube->nodes, object_text(pod, "spec.nodeName"));
    json_object_set_new(pod_list->current, name,
                        json_sprintf("%s\t%s\t%s\t%ld\t%s\t%.120s", node[0] != '\0' ? node : "-",
                                     owner, state, count_restarts(pod),
                                     object_text_or(pod, "status.startTime", "-"), why));
}

/* ---- watching ---- */

static void on_list(struct kube_informer *informer, const json_t *items)
{
    const json_t *pod;
    size_t at;

    json_decref(informer->kube->pod_list.current);
    informer->kube->pod_list.current = json_object();
    json_array_foreach(items, at, pod)
    {
        on_object(informer, pod, false);
    }
}

bool kube_watch_pods(struct kube *kube)
{
    static const struct kube_informer_spec pods = {"Pod", "/api/v1/pods?limit=500", false, on_list,
                                                   on_object};

    return kube_run_informer(kube, &kube->pod_list.informer, &pods);
}

/* ---- reporting ---- */

void pod_list_report(struct kube_pod_list *pod_list, void (*emit)(const char *line))
{
    const char *name;
    json_t *line, *reported = json_object();
    char text[700];

    json_object_foreach(pod_list->current, name, line)
    {
        if (json_object_size(reported) == PODS_MAX)
            break;
        json_object_set(reported, name, line);
        snprintf(text, sizeof text, "pod\t%s\t%s", name, json_string_value(line));
        if (strlen(text) < REPORT_LINE_MAX &&
            !json_equal(json_object_get(pod_list->reported, name), line))
            emit(text);
    }
    json_object_foreach(pod_list->reported, name, line)
    {
        snprintf(text, sizeof text, "unpod\t%s", name);
        if (json_object_get(reported, name) == NULL)
            emit(text);
    }
    json_decref(pod_list->reported);
    pod_list->reported = reported;
}

void pod_list_free(struct kube_pod_list *pod_list)
{
    json_decref(pod_list->current);
    json_decref(pod_list->reported);
    *pod_list = (struct kube_pod_list){0};
}
