/* Finds out why a workload is not ready. Its own status only counts pods; the pods have the reason.
 */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "agent/k3s/reconcile/os_reconcile.h"
#include "agent/k3s/rules/kstatus.h"

#define CHECK_MS 3000
#define CHECKS_MAX 32 /* objects diagnosed per check; the next check continues after them */

static json_t *get_pods(struct kube *kube, const char *ns, const char *selector)
{
    char query[1024];

    snprintf(query, sizeof query, "limit=20&labelSelector=%s", selector);
    return kube_list(kube, &kind_pods, ns, query, NULL);
}

void kube_format_selector(const json_t *labels, char *text, size_t size)
{
    size_t used = 0, plain_used = 0;
    char plain[512] = "";
    const char *key;
    json_t *value;

    json_object_foreach((json_t *)labels, key, value)
    {
        int n = snprintf(plain + plain_used, sizeof plain - plain_used, "%s%s=%s",
                         plain_used > 0 ? "," : "", key, json_string_value(value));
        if (n < 0 || (size_t)n >= sizeof plain - plain_used)
            break;
        plain_used += (size_t)n;
    }
    plain[plain_used] = '\0';
    for (const char *at = plain; *at != '\0' && used + 4 < size; at++)
        if (isalnum((unsigned char)*at) || strchr("-_.", *at) != NULL)
            text[used++] = *at;
        else
            used += (size_t)snprintf(text + used, size - used, "%%%02X", (unsigned char)*at);
    text[used] = '\0';
}

/* An image with a single build is pulled on any processor. Its container then exits at once, and
 * its whole log is runc's "exec /app: exec format error". */
static void check_architecture(struct kube *kube, const json_t *pod, char *why, size_t size)
{
    static const char *const lists[] = {"status.initContainerStatuses", "status.containerStatuses"};
    char name[300], query[200], path[1024];
    const struct api_call call = {.method = "GET", .path = path, .accept = "*/*"};
    const json_t *status;
    size_t at;

    snprintf(name, sizeof name, "%s/log", object_name(pod));
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++)
        json_array_foreach(object_at(pod, lists[i]), at, status)
        {
            long code = object_number(status, "lastState.terminated.exitCode", 0);
            struct api_reply reply;
            if ((code != 1 && code != 255) || object_at(status, "state.running") != NULL)
                continue;
            snprintf(query, sizeof query, "container=%s&limitBytes=512",
                     object_text(status, "name"));
            kind_path(&kind_pods, object_namespace(pod), name, query, path, sizeof path);
            api_call(kube->api, &call, &reply);
            if (reply.status == 200 && reply.body != NULL && strncmp(reply.body, "exec ", 5) == 0 &&
                ready_is_wrong_architecture(reply.body))
                ready_explain_architecture(pod, status, why, size);
            api_reply_free(&reply);
        }
}

static void update_reason(struct kube *kube, struct object *object, const char *ns,
                          const char *selector)
{
    json_t *pods = selector[0] != '\0' ? get_pods(kube, ns, selector) : NULL, *pod;
    char why[OBJECT_WHY_MAX];
    bool failing = false;
    size_t at;

    json_array_foreach(json_object_get(pods, "items"), at, pod)
    {
        failing = ready_explain_pod(pod, why, sizeof why);
        if (!failing)
            continue;
        check_architecture(kube, pod, why, sizeof why);
        break;
    }
    /* The message changes with each retry of the pod, so only the first one becomes an event. */
    if (failing && !object->failing)
        kube_report_event(kube, "warning", object, "does not start: %s", why);
    if (failing)
        snprintf(object->why, sizeof object->why, "%s", why);
    else if (object->failing && object->state == OBJECT_PROGRESS)
        snprintf(object->why, sizeof object->why, "its pods are starting");
    object->failing = failing;
    json_decref(pods);
}

static void diagnose_chart(struct kube *kube, struct object *object)
{
    const json_t *part;
    char selector[1024];

    if (kube_repair_chart(kube, object))
        return;
    part = charts_evaluate(&kube->charts, object, kube->now_ms);
    kube_format_selector(json_object_get(part, "labels"), selector, sizeof selector);
    update_reason(kube, object, object_text(part, "space"), selector);
}

int kube_diagnose_pods(struct kube *kube)
{
    int left = (int)(kube->pods_ms + CHECK_MS - kube->now_ms), checks = 0, unready = 0;
    size_t first = kube->pods_next;

    for (size_t n = 0; n < kube->plan.objects.count; n++) {
        size_t i = (first + n) % kube->plan.objects.count;
        struct object *object = &kube->plan.objects.list[i];
        bool chart = object_is_chart(object);
        char selector[1024];
        json_t *body;
        if ((object->state != OBJECT_PROGRESS && object->state != OBJECT_UNHEALTHY) ||
            (object->replicas < 0 && !chart && strcmp(object->kind, "Job") != 0))
            continue;
        unready++;
        if (left > 0 || checks == CHECKS_MAX)
            continue;
        checks++;
        kube->pods_next = i + 1;
        kube->pods_ms = kube->now_ms;
        if (chart) {
            diagnose_chart(kube, object);
            continue;
        }
        body = json_loads(object->text, 0, NULL);
        if (object->replicas < 0)
            snprintf(selector, sizeof selector, "job-name%%3D%s", object->name);
        else
            kube_format_selector(object_at(body, "spec.selector.matchLabels"), selector,
                                 sizeof selector);
        json_decref(body);
        update_reason(kube, object, object->ns, selector);
    }
    return unready == 0 ? -1 : left > 0 ? left : CHECK_MS;
}
