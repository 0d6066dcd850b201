/* Runs an informer for each kind in the commit and passes its events to rules/drift.h. An object
 * that nobody changes costs no request. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/k3s/reconcile/os_reconcile.h"
#include "agent/k3s/rules/drift.h"
#include "agent/k3s/rules/kstatus.h"
#include "agent/sys/os_clock.h"

#define APP_SELECTOR "labelSelector=covey.dev%2Fapp"

struct kube_watched {
    struct kube_informer informer; /* must be first: callbacks cast it to this struct */
    struct kube_informer_spec spec;
    char api_version[320], kind[64]; /* see struct kind */
    char path[KIND_PATH_MAX];
    struct kube_watched *next;
};

static struct drift_context make_drift_context(const struct kube *kube)
{
    return (struct drift_context){&kube->policy, &kube->inventory, kube->now_ms};
}

/* @live is NULL if the object was deleted. */
static void report_drift(struct kube *kube, const struct object *object, const json_t *live,
                         enum drift_action action)
{
    static const char *const outcomes[] = {
        [DRIFT_WARN] = "left as it is (drift: warn)",
        [DRIFT_REVERT] = "it is reverted",
        [DRIFT_REVERT_LATER] = "it is reverted after a delay, because this keeps happening",
    };
    const char *manager;

    if (action == DRIFT_IGNORE || action == DRIFT_WARN)
        kube->inventory_dirty = true;
    if (action == DRIFT_NONE || action == DRIFT_IGNORE)
        return;
    manager = drift_find_manager(live);
    kube_report_event(kube, "warning", object, "was %s%s%s; %s",
                      live != NULL ? "changed" : "removed", manager[0] != '\0' ? " by " : "",
                      manager, outcomes[action]);
}

void kube_observe_object(struct kube *kube, struct object *object, const json_t *live)
{
    const struct drift_context context = make_drift_context(kube);
    struct kube_request *request = kube_find_request(kube, object);
    enum object_skip before = object->skip;

    if (request != NULL) { /* the response may be older than this event, so it is handled first */
        json_decref(request->deferred);
        request->deferred = json_incref((json_t *)live);
        request->removed = false;
        return;
    }
    report_drift(kube, object, live, drift_check_live(&context, object, live));
    if (object->skip == before)
        return;
    kube->inventory_dirty = true;
    if (object->skip == OBJECT_SKIP_MARKED)
        kube_report_event(kube, "info", object, "is left as it is: %s", object->why);
}

/* Remembers excluded objects even if the plan lacks them, because a later commit may add them. */
static void note_exclusion(struct kube *kube, const json_t *live)
{
    char key[KIND_PATH_MAX];

    if (!object_is_excluded(live))
        return;
    snprintf(key, sizeof key, "%s %s/%s", object_text(live, "kind"), object_namespace(live),
             object_name(live));
    if (kube->excluded == NULL)
        kube->excluded = json_object();
    json_object_set_new(kube->excluded, key, json_true());
}

bool kube_was_excluded(const struct kube *kube, const struct object *object)
{
    char key[KIND_PATH_MAX];

    snprintf(key, sizeof key, "%s %s/%s", object->kind, object->ns, object->name);
    return json_object_get(kube->excluded, key) != NULL;
}

static struct object *find_object(const struct kube_watched *watched, const json_t *live)
{
    const struct plan *plan = &watched->informer.kube->plan;
    const char *ns = object_namespace(live);
    const char *name = object_name(live);
    struct object *object =
        objects_find(&plan->objects, watched->api_version, watched->kind, ns, name);

    if (object == NULL && strcmp(ns, "default") == 0)
        object = objects_find(&plan->objects, watched->api_version, watched->kind, "", name);
    return object;
}

static void on_object(struct kube_informer *informer, const json_t *live, bool gone)
{
    struct kube *kube = informer->kube;
    struct object *object = find_object((struct kube_watched *)informer, live);
    struct kube_request *request;

    kube->now_ms = os_clock_now().ms;
    note_exclusion(kube, live);
    if (object == NULL)
        return;
    if (!gone) {
        kube_observe_object(kube, object, live);
        return;
    }
    request = kube_find_request(kube, object);
    if (request == NULL) {
        const struct drift_context context = make_drift_context(kube);
        report_drift(kube, object, NULL, drift_check_deleted(&context, object));
        return;
    }
    request->removed = true;
    object->terminating = false;
    object->revision = 0;
}

static void on_list(struct kube_informer *informer, const json_t *items)
{
    const struct kube_watched *watched = (struct kube_watched *)informer;
    struct kube *kube = informer->kube;
    bool *found = calloc(kube->plan.objects.count + 1, sizeof *found);
    const json_t *live;
    size_t at;

    json_array_foreach(items, at, live)
    {
        struct object *object = find_object(watched, live);
        note_exclusion(kube, live);
        if (object == NULL)
            continue;
        if (found != NULL)
            found[object - kube->plan.objects.list] = true;
        kube_observe_object(kube, object, live);
    }
    for (size_t i = 0; found != NULL && i < kube->plan.objects.count; i++) {
        struct object *object = &kube->plan.objects.list[i];
        const struct drift_context context = make_drift_context(kube);
        if (!found[i] && kube_find_request(kube, object) == NULL &&
            strcmp(object->kind, watched->kind) == 0 &&
            strcmp(object->api_version, watched->api_version) == 0)
            report_drift(kube, object, NULL, drift_check_unlisted(&context, object));
    }
    free(found);
}

/* ---- kinds ---- */

static struct kube_watched *find_or_add_watch(struct kube *kube, const struct object *object,
                                              const struct kind *kind)
{
    struct kube_watched *watched;

    for (watched = kube->watched; watched != NULL; watched = watched->next)
        if (strcmp(watched->kind, object->kind) == 0 &&
            strcmp(watched->api_version, object->api_version) == 0)
            return watched;
    watched = calloc(1, sizeof *watched);
    if (watched == NULL)
        return NULL;
    snprintf(watched->api_version, sizeof watched->api_version, "%s", object->api_version);
    snprintf(watched->kind, sizeof watched->kind, "%s", object->kind);
    kind_path(kind, "", "", APP_SELECTOR, watched->path, sizeof watched->path);
    watched->spec = (struct kube_informer_spec){
        watched->kind, watched->path, !ready_has_status(object->api_version, object->kind), on_list,
        on_object};
    watched->next = kube->watched;
    kube->watched = watched;
    return watched;
}

/* A kind that cannot be listed, for example because its webhook is down, does not block others. */
bool kube_watch_objects(struct kube *kube)
{
    kube->unlisted[0] = '\0';
    for (size_t i = 0; i < kube->plan.objects.count && !kube->lost; i++) {
        const struct object *object = &kube->plan.objects.list[i];
        const struct kind *kind = kinds_find(&kube->kinds, object->api_version, object->kind);
        struct kube_watched *watched = kind != NULL ? find_or_add_watch(kube, object, kind) : NULL;
        if (watched != NULL && watched->informer.watch == NULL &&
            !kube_try_informer(kube, &watched->informer, &watched->spec))
            memcpy(kube->unlisted, watched->informer.fault, sizeof kube->unlisted);
    }
    if (kube->lost)
        snprintf(kube->trouble, sizeof kube->trouble, "%s", kube->unlisted);
    return !kube->lost;
}

void kube_free_watches(struct kube *kube)
{
    for (struct kube_watched *next; kube->watched != NULL; kube->watched = next) {
        next = kube->watched->next;
        free(kube->watched);
    }
}
