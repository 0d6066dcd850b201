#include "agent/k3s/rules/order.h"

#include <stdio.h>
#include <string.h>

#include "agent/k3s/manifest/flux.h"
#include "proto/base/id.h"

#define STAGES 3

/* A failed or refused object is not pending, so the others are applied without it. */
static bool is_pending(const struct object *object)
{
    return object->state == OBJECT_DUE || object->state == OBJECT_PROGRESS ||
           object->state == OBJECT_WAITING;
}

/* Held objects are skipped. Otherwise a namespace that waits for another Flux Kustomization would
 * block that Kustomization's own objects. */
struct order_barrier order_find_barrier(const struct objects *objects)
{
    for (size_t i = 0; i < objects->count; i++) /* the list is sorted by stage */
        if (is_pending(&objects->list[i]) && !objects->list[i].held)
            return (struct order_barrier){object_stage(objects->list[i].kind), &objects->list[i]};
    return (struct order_barrier){STAGES, NULL};
}

static void explain_wait(const struct object *pending, char *why, size_t size)
{
    char title[512];

    snprintf(why, size, "waits for %s", object_title(pending, title, sizeof title));
}

/* Returns the first unready object that matches @name ("Deployment/db"), or NULL. *@known tells
 * whether any object matches. */
static const struct object *find_unready(const struct objects *objects, const char *name,
                                         bool *known)
{
    *known = false;
    for (size_t i = 0; i < objects->count; i++) {
        const struct object *object = &objects->list[i];
        if (!object_is_called(object, name))
            continue;
        *known = true;
        if (object->state != OBJECT_READY)
            return object;
    }
    return NULL;
}

static bool waits_for_objects(const struct plan *plan, const struct object *object,
                              bool (*is_external_ready)(void *context, const char *name),
                              void *context, char *why, size_t size)
{
    char copy[1024], *rest = copy, *name;

    snprintf(copy, sizeof copy, "%s", object->needs != NULL ? object->needs : "");
    while ((name = strsep(&rest, ", \n")) != NULL) {
        const struct object *pending;
        bool known;
        if (name[0] == '\0')
            continue;
        pending = find_unready(&plan->objects, name, &known);
        if (pending != NULL)
            explain_wait(pending, why, size);
        else if (!known && !is_external_ready(context, name))
            snprintf(why, size, "waits for %.100s", name);
        else
            continue;
        return true;
    }
    return false;
}

/* Whether the entry @check of healthChecks has the kind and the name of @object. */
static bool has_checked_name(const json_t *check, const struct object *object)
{
    const char *kind = object_text(check, "kind"), *name = object_text(check, "name");

    if (strcmp(kind, "HelmRelease") == 0)
        return object->chart.release == hash64_string(name);
    return strcmp(kind, object->kind) == 0 && strcmp(name, object->name) == 0;
}

/* Flux has no default for an entry's namespace: without one, it finds only cluster-scoped objects.
 * Here such an entry matches every namespace. */
static bool has_checked_namespace(const json_t *check, const struct object *object)
{
    const char *ns = object_text(check, "namespace");
    bool is_release = object_is(check, "kind", "HelmRelease");

    return ns[0] == '\0' ||
           flux_is_same_namespace(is_release ? object->chart.release_ns : object->ns, ns);
}

/* Returns an unready object that @check of the Kustomization @set waits for, or NULL. If the plan
 * lacks the named object, a chart probably creates it, or the entry's namespace is wrong. So the
 * set's charts must be ready, and its objects of that name. */
static const struct object *find_unhealthy(const struct objects *objects, unsigned set,
                                           const json_t *check)
{
    const struct object *own = NULL, *other = NULL, *guess = NULL;

    for (size_t i = 0; i < objects->count; i++) {
        const struct object *item = &objects->list[i];
        const struct object **match = item->set == set ? &own : &other;
        bool named = has_checked_name(check, item), ready = item->state == OBJECT_READY;
        if (named && has_checked_namespace(check, item) && (*match == NULL || !ready))
            *match = item;
        if (item->set == set && (named || object_is_chart(item)) && !ready)
            guess = item;
    }
    own = own != NULL ? own : other != NULL ? other : guess;
    return own != NULL && own->state != OBJECT_READY ? own : NULL;
}

/* Flux only has to store a HelmRelease, which then waits for its own dependencies and values. */
static bool is_handed_over(const struct object *object)
{
    return object_is_applied(object) ||
           (object_is_chart(object) && (object->chart.unblocked || !is_pending(object)));
}

/* Returns an object that keeps the Kustomization @set from being ready, or NULL. With "wait" all
 * its objects must be ready; otherwise they must be applied, and its healthChecks must pass. */
static const struct object *find_blocker(const struct plan *plan, unsigned set)
{
    const json_t *spec = json_object_get(plan->sets[set].document, "spec"), *check;
    bool wait = json_is_true(json_object_get(spec, "wait"));
    size_t at;

    for (size_t i = 0; i < plan->objects.count; i++) {
        const struct object *item = &plan->objects.list[i];
        if (item->set == set && (wait ? item->state != OBJECT_READY : !is_handed_over(item)))
            return item;
    }
    json_array_foreach(wait ? NULL : json_object_get(spec, "healthChecks"), at, check)
    {
        const struct object *item = find_unhealthy(&plan->objects, set, check);
        if (item != NULL)
            return item;
    }
    return NULL;
}

/* Implements dependsOn of Flux Kustomizations. */
static bool waits_for_kustomizations(const struct plan *plan, const struct object *object,
                                     char *why, size_t size)
{
    const json_t *document = plan->sets[object->set].document, *need;
    size_t at;

    json_array_foreach(object_at(document, "spec.dependsOn"), at, need)
    {
        const char *ns = object_text_or(document, "metadata.namespace", "flux-system");
        const struct object *blocker;
        char name[512];
        int other;
        snprintf(name, sizeof name, "%s/%s", object_text_or(need, "namespace", ns),
                 object_text(need, "name"));
        other = plan_set(plan, name);
        if (other < 0) {
            snprintf(why, size,
                     "waits for Kustomization %.180s, which the repository does not have", name);
            return true;
        }
        if (plan->sets[other].unread) {
            snprintf(why, size, "waits for Kustomization %.180s", name);
            return true;
        }
        blocker = find_blocker(plan, (unsigned)other);
        if (blocker != NULL) {
            explain_wait(blocker, why, size);
            return true;
        }
    }
    return false;
}

bool order_must_wait(const struct plan *plan, struct order_barrier *barrier, struct object *object,
                     bool (*is_external_ready)(void *context, const char *name), void *context)
{
    unsigned stage = object_stage(object->kind);
    char why[OBJECT_WHY_MAX];

    object->held = object->incomplete;
    if (object->incomplete) { /* its reason stays */
        object->chart.unblocked = !waits_for_kustomizations(plan, object, why, sizeof why);
        return true;
    }
    if (stage > barrier->stage) {
        explain_wait(barrier->pending, object->why, sizeof object->why);
        return true;
    }
    object->chart.unblocked =
        !waits_for_kustomizations(plan, object, object->why, sizeof object->why);
    object->held =
        !object->chart.unblocked || waits_for_objects(plan, object, is_external_ready, context,
                                                      object->why, sizeof object->why);
    if (!object->held && stage < barrier->stage) /* a released object blocks later stages again */
        *barrier = (struct order_barrier){stage, object};
    return object->held;
}

/* @pending: other objects are still in progress and may provide what @object lacks. */
static enum order_state classify_object(const struct object *object, bool pending)
{
    if (object->state == OBJECT_READY || !object->changed)
        return ORDER_READY;
    if (object->state == OBJECT_UNHEALTHY || object->state == OBJECT_REFUSED)
        return ORDER_FAILED;
    return object->failing && (object->state != OBJECT_FAILED || !pending) ? ORDER_FAILED
                                                                           : ORDER_STARTING;
}

void order_summarize(const struct plan *plan, const struct blame *blame,
                     struct order_summary *summary)
{
    const char *fault = blame_find_new(blame, plan->faults);
    const char *missing = blame_find_new(blame, plan->missing);
    char title[300];
    bool pending = false;

    *summary = (struct order_summary){.state = ORDER_READY};
    if (fault != NULL || missing != NULL) {
        summary->state = fault != NULL ? ORDER_FAILED : ORDER_STARTING;
        snprintf(summary->why, sizeof summary->why, "%s", fault != NULL ? fault : missing);
    }
    for (size_t i = 0; i < plan->objects.count; i++)
        pending = pending || is_pending(&plan->objects.list[i]);
    for (size_t i = 0; i < plan->objects.count; i++) {
        const struct object *object = &plan->objects.list[i];
        enum order_state state = classify_object(object, pending);
        summary->ready += object->state == OBJECT_READY;
        if (state <= summary->state)
            continue;
        summary->state = state;
        snprintf(summary->why, sizeof summary->why, "%s: %s",
                 object_title(object, title, sizeof title),
                 object->why[0] != '\0' ? object->why : "not ready yet");
    }
}

void order_check_deadline(struct order_progress *progress, struct order_summary *summary,
                          int64_t now_ms)
{
    if (progress->since_ms == 0 || summary->ready > progress->ready ||
        summary->state == ORDER_READY)
        *progress = (struct order_progress){summary->ready, now_ms};
    if (now_ms - progress->since_ms >= (int64_t)ORDER_DEADLINE_MINUTES * 60000)
        summary->state = ORDER_FAILED;
}
