/* Adds an object to the plan, and settles what happens when two folders define the same one. */
#include <stdio.h>
#include <string.h>

#include "agent/k3s/manifest/flux.h"
#include "agent/k3s/manifest/os_plan_inside.h"

/* Names the app of a manifest: "web" for "apps/web/api.yaml", and the name of its Kustomization for
 * a file outside apps/. */
static void get_app_name(const struct plan *plan, unsigned set, const char *source, char *app,
                         size_t size)
{
    const char *slash = strrchr(plan->sets[set].name, '/');
    size_t len = strlen(PLAN_APPS "/");

    if (strncmp(source, PLAN_APPS "/", len) == 0)
        snprintf(app, size, "%.*s", (int)strcspn(source + len, "/"), source + len);
    else
        snprintf(app, size, "%s", slash != NULL ? slash + 1 : source);
}

static bool is_kept(const struct plan *plan, unsigned set)
{
    const json_t *document = plan->sets[set].document;

    return document != NULL && !json_is_true(object_at(document, "spec.prune"));
}

/* Returns @known with those labels and annotations of @body that it lacks (a new reference). */
static json_t *merge_namespace(const struct object *known, const json_t *body)
{
    json_t *merged = json_loads(known->text, 0, NULL);
    json_t *marks =
        json_pack("{s:{s:O*, s:O*}}", "metadata", "labels", object_at(body, "metadata.labels"),
                  "annotations", object_at(body, "metadata.annotations"));
    json_t *all = json_deep_copy(marks);

    json_object_update_recursive(all, merged);
    json_decref(marks);
    json_decref(merged);
    return all;
}

/* Handles the second definition @body of @known. Flux applies the one of each Kustomization, and
 * fails only if one Kustomization has both. */
static void add_again(struct plan *plan, const struct render *render, unsigned set,
                      struct object *known, json_t *body, const char *source)
{
    bool is_namespace = strcmp(known->kind, "Namespace") == 0, shared = known->set != set;
    json_t *wanted = is_namespace ? merge_namespace(known, body) : json_incref(body);
    char place[RENDER_PATH_MAX + 16];
    struct objects one = {0};
    struct err ignored;
    bool read = objects_add(&one, wanted, known->app, known->source, 0, &ignored) == ERR_NONE;

    if (read && is_namespace) {
        struct object first = *known;
        *known = one.list[0];
        known->set = first.set;
        known->keep = known->keep || first.keep;
        one.list[0] = first;
    } else if (!read || one.list[0].digest != known->digest) {
        render_locate(render, source, known->kind, known->name, "", place, sizeof place);
        if (shared)
            plan_add_unsupported(plan, place,
                                 "%s %s: another definition than in %s is not supported: that one "
                                 "is used",
                                 known->kind, known->name, known->source);
        else
            plan_add_message(plan->faults, "%s: %s %s is defined twice; the first is used", place,
                             known->kind, known->name);
    }
    known->keep = known->keep || is_kept(plan, set);
    if (shared) /* one Kustomization may wait for the other, so the object waits for neither */
        known->set = 0;
    objects_free(&one);
    json_decref(wanted);
}

struct object *plan_add_object(struct plan *plan, const struct render *render, unsigned set,
                               json_t *body, const char *source)
{
    struct object *object;
    char app[256];
    struct err err;

    get_app_name(plan, set, source, app, sizeof app);
    if (strcmp(object_namespace(body), FLUX_NAMESPACE) == 0)
        json_object_set_new(json_object_get(body, "metadata"), "namespace",
                            json_string(FLUX_NEW_NAMESPACE));
    object = objects_find(&plan->objects, object_text(body, "apiVersion"),
                          object_text(body, "kind"), object_namespace(body), object_name(body));
    if (object != NULL) {
        add_again(plan, render, set, object, body, source);
        return NULL;
    }
    if (objects_add(&plan->objects, body, app, source, set, &err) != ERR_NONE) {
        plan_add_message(plan->faults, "%s", err.text);
        plan->whole = false;
        return NULL;
    }
    object = &plan->objects.list[plan->objects.count - 1];
    plan->memory += strlen(object->text);
    object->keep = object->keep || is_kept(plan, set);
    object->force =
        object->force || json_is_true(object_at(plan->sets[set].document, "spec.force"));
    return object;
}
