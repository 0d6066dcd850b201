#include "agent/k3s/rules/flux_view.h"

#include <stdio.h>
#include <string.h>

#include "agent/k3s/manifest/flux.h"
#include "agent/k3s/rules/apply.h"
#include "agent/k3s/rules/kstatus.h"
#include "proto/base/unicode.h"

#define KEY_MAX 700
#define HEADS "refs/heads/"
#define APPLIER "kustomize-controller" /* the name of its Deployment, and its field manager */

static bool is_workload(const char *kind)
{
    return strcmp(kind, "Deployment") == 0 || strcmp(kind, "StatefulSet") == 0 ||
           strcmp(kind, "DaemonSet") == 0 || strcmp(kind, "CronJob") == 0;
}

/* The app of a workload is its HelmRelease or Kustomization; "" if it is not Flux's. */
static const char *find_app(const json_t *live)
{
    const char *release = object_label(live, "helm.toolkit.fluxcd.io/name");
    const char *kustomization = object_label(live, OBJECT_FLUX "name");

    if (!is_workload(object_text(live, "kind")))
        return object_name(live);
    if (release[0] != '\0' || kustomization[0] != '\0')
        return release[0] != '\0' ? release : kustomization;
    return flux_part(live) == FLUX_OWN ? FLUX_NAMESPACE : "";
}

/* Follows the conditions of fluxcd/pkg/apis/meta. Ready is Unknown during every periodic run, so
 * the result of the run before it (@last, or NULL) stands until the spec changes. */
static enum object_state read_conditions(const json_t *live, const json_t *last, const char **why)
{
    const json_t *ready = object_condition(live, "Ready");
    const char *status = object_text(ready, "status");
    long generation = object_number(live, "metadata.generation", 0);

    *why = "";
    if (json_is_true(object_at(live, "spec.suspend"))) {
        *why = "is suspended in Flux";
        return OBJECT_READY;
    }
    if (object_is(live, "spec.type", "oci")) /* a HelmRepository without a status */
        return OBJECT_READY;
    if (ready == NULL || object_number(ready, "observedGeneration", generation) < generation) {
        *why = "Flux has not seen this version yet";
        return OBJECT_PROGRESS;
    }
    if (strcmp(status, "True") == 0)
        return OBJECT_READY;
    if (strcmp(status, "False") != 0 && object_number(last, "generation", -1) == generation &&
        object_number(last, "state", OBJECT_PROGRESS) != OBJECT_PROGRESS) {
        *why = object_text(last, "why");
        return (enum object_state)object_number(last, "state", OBJECT_PROGRESS);
    }
    *why = object_text(ready, "message");
    return strcmp(status, "False") == 0 && !object_is(ready, "reason", "DependencyNotReady")
               ? OBJECT_UNHEALTHY
               : OBJECT_PROGRESS;
}

/* Whether @live is a GitRepository that is meant to get every commit: it follows the branch main,
 * or it is the cluster's own source and follows any branch. A pinned one stays behind on purpose.
 */
static bool follows_pushes(const json_t *live)
{
    const char *name = object_text(live, "spec.ref.name");
    const char *branch = object_text(live, "spec.ref.branch");

    if (!object_is(live, "kind", "GitRepository") ||
        object_text(live, "spec.ref.commit")[0] != '\0')
        return false;
    if (strncmp(name, HEADS, strlen(HEADS)) == 0) /* it takes precedence over the fields below */
        branch = name + strlen(HEADS);
    else if (name[0] != '\0' || object_text(live, "spec.ref.semver")[0] != '\0' ||
             object_text(live, "spec.ref.tag")[0] != '\0')
        return false;
    return strcmp(branch, "main") == 0 || strcmp(object_name(live), FLUX_NAMESPACE) == 0;
}

/* The key of a Kustomization's source and the commit that it has applied, or NULL. A revision is
 * "main@sha1:COMMIT". */
static json_t *summarize_applied(const json_t *live)
{
    const char *commit = strrchr(object_text(live, "status.lastAppliedRevision"), ':');
    const char *ns = object_text_or(live, "spec.sourceRef.namespace", object_namespace(live));

    if (commit == NULL || !object_is(live, "kind", "Kustomization"))
        return NULL;
    return json_pack("{s:o, s:s}", "source",
                     json_sprintf("%s\t%s\t%s", object_text(live, "spec.sourceRef.kind"), ns,
                                  object_text(live, "spec.sourceRef.name")),
                     "commit", commit + 1);
}

static json_t *summarize(const json_t *live, const json_t *last)
{
    const char *kind = object_text(live, "kind"), *ns = object_namespace(live);
    char text[OBJECT_WHY_MAX], release[256];
    const char *why = text;
    enum object_state state;
    int wanted = -1, ready = -1;
    json_t *summary;

    if (is_workload(kind)) {
        enum ready_state result = ready_evaluate(live, text, sizeof text);
        state = result == READY_YES      ? OBJECT_READY
                : result == READY_FAILED ? OBJECT_UNHEALTHY
                                         : OBJECT_PROGRESS;
        (void)ready_replicas(live, &wanted, &ready);
    } else {
        state = read_conditions(live, last, &why);
    }
    flux_release_name(live, release, sizeof release);
    summary = json_pack("{s:s, s:s, s:{s:s, s:s}, s:{s:O*}}", "apiVersion", "v1", "kind", kind,
                        "metadata", "namespace", ns, "name", object_name(live), "spec", "selector",
                        object_at(live, "spec.selector"));
    return json_pack("{s:o, s:s, s:i, s:o, s:i, s:i, s:i, s:b, s:s, s:s, s:b, s:o*}", "body",
                     summary, "app", find_app(live), "state", (int)state, "why",
                     json_string_nocheck(why), "wanted", wanted, "ready", ready, "generation",
                     (int)object_number(live, "metadata.generation", 0), "suspended",
                     (int)json_is_true(object_at(live, "spec.suspend")), "release", release,
                     "target", object_text_or(live, "spec.targetNamespace", ns), "follows",
                     (int)follows_pushes(live), "applied", summarize_applied(live));
}

static void observe_after(struct flux_view *view, const json_t *before, const json_t *live,
                          bool gone)
{
    char key[KEY_MAX];

    snprintf(key, sizeof key, "%s\t%s\t%s", object_text(live, "kind"), object_namespace(live),
             object_name(live));
    if (gone || find_app(live)[0] == '\0')
        json_object_del(view->items, key);
    else
        json_object_set_new(view->items, key, summarize(live, json_object_get(before, key)));
    view->changed = true;
}

void flux_view_observe(struct flux_view *view, const json_t *live, bool gone)
{
    if (view->items == NULL)
        view->items = json_object();
    observe_after(view, view->items, live, gone);
}

static bool is_kind(const json_t *item, const char *kind)
{
    return object_is(item, "body.kind", kind);
}

void flux_view_replace(struct flux_view *view, const char *kind, const json_t *items)
{
    json_t *before = view->items, *item;
    const char *key;
    size_t at;

    view->items = json_object();
    json_object_foreach(before, key, item)
    {
        if (!is_kind(item, kind))
            json_object_set(view->items, key, item);
    }
    json_array_foreach(items, at, item)
    {
        observe_after(view, before, item, false);
    }
    view->changed = true;
    json_decref(before);
}

void flux_view_free(struct flux_view *view)
{
    json_decref(view->items);
    *view = (struct flux_view){0};
}

/* Flux's messages have several lines, and are longer than a reason. */
static void set_reason(struct object *object, const char *why)
{
    size_t len = utf8_prefix(why, strlen(why), sizeof object->why - 1);

    for (size_t i = 0; i < len; i++)
        object->why[i] = (char)((unsigned char)why[i] < ' ' ? ' ' : why[i]);
    object->why[len] = '\0';
}

void flux_view_build(struct flux_view *view, const struct objects *before, struct objects *objects)
{
    const char *key;
    json_t *item;

    json_object_foreach(view->items, key, item)
    {
        const struct object *old;
        struct object *object;
        struct err ignored; /* beyond OBJECTS_MAX, objects are not shown */
        if (objects_add(objects, json_object_get(item, "body"), object_text(item, "app"), "", 0,
                        &ignored) != ERR_NONE)
            continue;
        object = &objects->list[objects->count - 1];
        old = objects_find(before, object->api_version, object->kind, object->ns, object->name);
        object->state = (enum object_state)object_number(item, "state", OBJECT_PROGRESS);
        object->replicas = (int)object_number(item, "wanted", -1);
        object->ready = (int)object_number(item, "ready", -1);
        object->failing = old != NULL && old->failing && object->state != OBJECT_READY;
        set_reason(object, object->failing ? old->why : object_text(item, "why"));
    }
    view->changed = false;
}

const char *flux_view_find_problem(const struct flux_view *view)
{
    bool any = false, active = false, stopped = false;
    const char *key;
    json_t *item;

    json_object_foreach(view->items, key, item)
    {
        bool applies = is_kind(item, "Kustomization") || is_kind(item, "HelmRelease");
        any = any || applies;
        active = active || (applies && !json_is_true(json_object_get(item, "suspended")));
        stopped =
            stopped || (is_kind(item, "Deployment") && object_number(item, "wanted", 1) == 0 &&
                        object_is(item, "body.metadata.name", APPLIER));
    }
    if (!any)
        return "nothing applies to k3s: sync.applier is flux, but k3s has no Kustomization of "
               "Flux. Run sudo agentctl k3s hand-over, then flux bootstrap";
    if (stopped)
        return "nothing applies to k3s: sync.applier is flux, but Flux is stopped: sudo agentctl "
               "k3s hand-over starts it";
    return active ? NULL
                  : "nothing applies to k3s: sync.applier is flux, but Flux is suspended: after "
                    "adopt, sudo agentctl k3s hand-over resumes it";
}

bool flux_view_find_lag(const struct flux_view *view,
                        bool (*is_behind)(void *context, const char *commit), void *context,
                        struct flux_lag *lag)
{
    const char *key;
    json_t *item;

    json_object_foreach(view->items, key, item)
    {
        const json_t *source = json_object_get(view->items, object_text(item, "applied.source"));
        *lag = (struct flux_lag){object_text(item, "body.metadata.name"),
                                 object_text(item, "applied.commit")};
        if (json_is_true(json_object_get(source, "follows")) && is_behind(context, lag->commit))
            return true;
    }
    return false;
}

bool flux_view_has_release(const struct flux_view *view, const char *name, const char *target)
{
    const char *key;
    json_t *item;

    json_object_foreach(view->items, key, item)
    {
        if (is_kind(item, "HelmRelease") && !json_is_true(json_object_get(item, "suspended")) &&
            object_is(item, "release", name) && object_is(item, "target", target))
            return true;
    }
    return false;
}

json_t *flux_view_hand_over_fields(const json_t *live, const char *from)
{
    json_t *all = json_deep_copy(object_at(live, "metadata.managedFields"));
    json_t *entry, *own = NULL, *theirs = NULL;
    size_t at, own_at = 0;

    json_array_foreach(all, at, entry)
    {
        if (apply_is_entry_of(entry, APPLIER))
            theirs = entry;
        if (apply_is_entry_of(entry, from)) {
            own = entry;
            own_at = at;
        }
    }
    if (own == NULL) {
        json_decref(all);
        return NULL;
    }
    if (theirs == NULL) {
        json_object_set_new(own, "manager", json_string(APPLIER));
    } else {
        json_object_update_recursive(json_object_get(theirs, "fieldsV1"),
                                     json_object_get(own, "fieldsV1"));
        json_array_remove(all, own_at);
    }
    return all;
}
