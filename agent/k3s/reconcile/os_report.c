#include "agent/k3s/reconcile/os_report.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "agent/desired/rank.h"
#include "agent/sys/os_clock.h"
#include "proto/base/id.h"
#include "proto/base/text.h"

#define NAME_TEXT 900
#define AWAY_MS 20000   /* k3s may be unreachable this long, as during a restart */
#define FRESH_MS 600000 /* the same for its first start, which downloads k3s and images */

static const char *const states[] = {
    [OBJECT_WAITING] = "waiting", [OBJECT_DUE] = "waiting",      [OBJECT_PROGRESS] = "starting",
    [OBJECT_READY] = "ready",     [OBJECT_UNHEALTHY] = "failed", [OBJECT_FAILED] = "waiting",
    [OBJECT_REFUSED] = "refused",
};

/* Emits a line unless its hash equals *@last_hash; @last_hash may be NULL. A long line is truncated
 * at a character boundary. */
__attribute__((format(printf, 3, 4))) static void
emit_line(const struct kube_report *report, uint64_t *last_hash, const char *format, ...)
{
    char text[REPORT_LINE_MAX];
    va_list args;
    uint64_t hash;
    size_t len;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    len = strlen(text);
    if (len + 1 == sizeof text) /* truncated, perhaps inside a character */
        for (; len > 0 && (text[len - 1] & 0x80) != 0; len--)
            text[len - 1] = '\0';
    for (char *at = text; *at != '\0'; at++)
        if (*at == '\n' || *at == '\r')
            *at = ' ';
    hash = hash64_string(text);
    if (last_hash != NULL && *last_hash == hash)
        return;
    if (last_hash != NULL)
        *last_hash = hash;
    report->emit(text);
}

/* Returns the reason to show for @object. In drift mode "warn", drift is shown as long as it lasts.
 */
static const char *explain_object(const struct kube *kube, const struct object *object)
{
    if (!kube->flux.applies && kube->guard != KUBE_GUARD_OPEN && object->state != OBJECT_READY &&
        object->why[0] == '\0')
        return kube->trouble; /* it waits because Flux is active */
    if (object->left == OBJECT_DRIFT_NONE || object->why[0] != '\0' ||
        policy_drift(&kube->policy, object->app) != POLICY_WARN)
        return object->why;
    return object->left == OBJECT_DRIFT_REMOVED
               ? "was deleted manually and is not restored (drift: warn)"
               : "was changed manually and is not reverted (drift: warn)";
}

/* If not all objects fit into the report, the earlier ranks win. */
enum rank { RANK_FAILED, RANK_PENDING, RANK_DRIFTED, RANK_HEALTHY, RANK_OMITTED };

static enum rank rank_object(const struct kube *kube, const struct object *object)
{
    static const char *const workloads[] = {"Deployment", "StatefulSet",   "DaemonSet",   "CronJob",
                                            "HelmChart",  "Kustomization", "HelmRelease", NULL};
    bool has_reason = explain_object(kube, object)[0] != '\0';
    bool is_workload = text_list_has(workloads, object->kind);

    if ((!has_reason && !is_workload) || object->skip == OBJECT_SKIP_MANIFEST)
        return RANK_OMITTED;
    if (object->state == OBJECT_UNHEALTHY || object->state == OBJECT_REFUSED || object->failing)
        return RANK_FAILED;
    if (object->state != OBJECT_READY)
        return RANK_PENDING;
    return has_reason && object->left != OBJECT_DRIFT_NONE ? RANK_DRIFTED
           : is_workload                                   ? RANK_HEALTHY
                                                           : RANK_OMITTED;
}

static const char *format_name(const struct object *object, char name[NAME_TEXT])
{
    snprintf(name, NAME_TEXT, "%s\t%s\t%s", object->kind, object->ns, object->name);
    return name;
}

/* Returns for how many milliseconds k3s has been unreachable. */
static int64_t track_downtime(struct kube_report *report, const struct kube *kube)
{
    if (kube->trouble[0] == '\0')
        report->since_ms = 0;
    else if (report->since_ms == 0)
        report->since_ms = os_clock_now().ms;
    return report->since_ms != 0 ? os_clock_now().ms - report->since_ms : 0;
}

/* Returns a problem that affects a part of the commit but belongs to no single object, or "". */
static const char *find_partial_trouble(const struct kube *kube)
{
    const char *fault = json_string_value(json_array_get(kube->plan.faults, 0));
    const char *missing = json_string_value(json_array_get(kube->plan.missing, 0));

    if (kube->write_failure.why[0] != '\0')
        return kube->write_failure.why;
    return fault != NULL ? fault : missing != NULL ? missing : kube->unlisted;
}

/* Selects the objects to report and returns their number. */
static size_t choose_objects(const struct kube *kube,
                             const struct object *chosen[DESIRED_REPORTED_MAX])
{
    const struct objects *objects = &kube->plan.objects;
    size_t count = 0;

    for (enum rank rank = RANK_FAILED; rank < RANK_OMITTED; rank++)
        for (size_t i = 0; i < objects->count && count < DESIRED_REPORTED_MAX; i++)
            if (rank_object(kube, &objects->list[i]) == rank)
                chosen[count++] = &objects->list[i];
    return count;
}

/* Emits the "gone" lines first, so that agentd has capacity for the new objects. */
static void report_objects(struct kube_report *report, const struct kube *kube)
{
    const struct object *chosen[DESIRED_REPORTED_MAX];
    size_t count = choose_objects(kube, chosen);
    json_t *names = json_object(), *last;
    char name[NAME_TEXT];
    const char *key;
    void *next;

    for (size_t i = 0; i < count; i++)
        json_object_set_new(names, format_name(chosen[i], name), json_true());
    json_object_foreach_safe(report->objects, next, key, last)
    {
        if (json_object_get(names, key) == NULL) {
            emit_line(report, NULL, "gone\t%s", key);
            json_object_del(report->objects, key);
        }
    }
    json_decref(names);
    for (size_t i = 0; i < count; i++) {
        const struct object *object = chosen[i];
        uint64_t hash = (uint64_t)json_integer_value(
            json_object_get(report->objects, format_name(object, name)));
        emit_line(report, &hash, "object\t%s\t%s\t%s\t%d\t%d\t%s", name, object->app,
                  object->failing && object->state != OBJECT_FAILED ? "backoff"
                                                                    : states[object->state],
                  object->ready, object->replicas, explain_object(kube, object));
        json_object_set_new(report->objects, name, json_integer((json_int_t)hash));
    }
}

void report_changes(struct kube_report *report, const struct kube *kube)
{
    static const char *const names[] = {
        [ORDER_READY] = "ready", [ORDER_STARTING] = "starting", [ORDER_FAILED] = "failed"};
    struct order_summary summary;
    int64_t away;

    report_objects(report, kube);
    away = track_downtime(report, kube);
    emit_line(report, &report->trouble, "trouble\t%s",
              away >= AWAY_MS ? kube->trouble : find_partial_trouble(kube));
    if (kube->commit[0] == '\0')
        return;
    order_summarize(&kube->plan, &kube->blame, &summary);
    if (kube->fresh && summary.state == ORDER_FAILED) /* rendering needs k3s to be installed */
        summary.state = ORDER_STARTING;
    if (away > 0)
        report->progress.since_ms = 0;
    order_check_deadline(&report->progress, &summary, os_clock_now().ms);
    emit_line(report, &report->commit, "commit\t%s\t%s\t%zu\t%zu\t%s", kube->commit,
              away >= (kube->fresh ? FRESH_MS : AWAY_MS) ? "away" : names[summary.state],
              summary.ready, kube->plan.objects.count, summary.why);
}

void report_event(const struct kube_report *report, const char *severity, const char *text)
{
    emit_line(report, NULL, "event\t%s\t%s", severity, text);
}

void report_load_failure(struct kube_report *report, const char *commit, const char *why,
                         bool is_new)
{
    emit_line(report, &report->commit, "commit\t%s\t%s\t0\t0\t%s", commit,
              is_new ? "failed" : "ready", why);
    emit_line(report, &report->trouble, "trouble\t%s", why);
}
