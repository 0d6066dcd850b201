#include "agent/k3s/adopt/adopt.h"

#include <stdio.h>
#include <string.h>

#include "agent/k3s/manifest/flux.h"
#include "proto/base/text.h"

/* ---- Flux inventory ---- */

json_t *adopt_document(const json_t *entry)
{
    const char *version = object_text(entry, "v");
    char id[4 * ADOPT_NAME_MAX], *name, *group, *kind, *colon;
    json_t *document;

    snprintf(id, sizeof id, "%s", object_text(entry, "id"));
    name = strchr(id, '_');
    kind = strrchr(id, '_');
    if (name == NULL || kind == name)
        return NULL;
    *name++ = *kind++ = '\0';
    group = strrchr(name, '_');
    if (group == NULL)
        return NULL;
    *group++ = '\0';
    while ((colon = strstr(name, "__")) != NULL) { /* Flux writes "system:node" as "system__node" */
        *colon = ':';
        memmove(colon + 1, colon + 2, strlen(colon + 2) + 1);
    }
    document = json_pack("{s:o, s:s, s:{s:s}}", "apiVersion",
                         json_sprintf("%s%s%s", group, group[0] != '\0' ? "/" : "", version),
                         "kind", kind, "metadata", "name", name);
    if (id[0] != '\0')
        json_object_set_new(json_object_get(document, "metadata"), "namespace", json_string(id));
    return document;
}

enum adopt_outcome adopt_outcome(const struct objects *objects, const json_t *document)
{
    const char *version = object_text(document, "apiVersion"),
               *kind = object_text(document, "kind");
    const char *ns = object_namespace(document);
    const char *name = object_name(document);

    if (objects_find(objects, version, kind, ns, name) != NULL)
        return ADOPT_MANAGED;
    if (strcmp(ns, FLUX_NAMESPACE) == 0 &&
        objects_find(objects, version, kind, FLUX_NEW_NAMESPACE, name) != NULL)
        return ADOPT_MOVED;
    return flux_part(document) != FLUX_NONE ? ADOPT_SKIPPED : ADOPT_UNMANAGED;
}

/* ---- differences ---- */

/* On entry @path names both values. If they differ, it is extended to the first field that
 * differs. */
static bool find_difference(const json_t *before, const json_t *after, char *path, size_t size)
{
    size_t used = strlen(path), at;
    const json_t *side[] = {before, after};
    const char *key;
    json_t *value;

    if (json_equal(before, after))
        return false;
    if (json_is_object(before) && json_is_object(after)) {
        for (size_t i = 0; i < 2; i++) /* both directions, to find keys that only one side has */
            json_object_foreach((json_t *)side[i], key, value)
            {
                snprintf(path + used, size - used, "%s%s", used > 0 ? "." : "", key);
                if (find_difference(value, json_object_get(side[1 - i], key), path, size))
                    return true;
            }
    } else if (json_is_array(before) && json_array_size(before) == json_array_size(after)) {
        json_array_foreach(before, at, value)
        {
            snprintf(path + used, size - used, "[%zu]", at);
            if (find_difference(value, json_array_get(after, at), path, size))
                return true;
        }
    }
    path[used] = '\0';
    return true;
}

bool adopt_restarts(const json_t *before, const json_t *after, char *path, size_t size)
{
    static const char *const kinds[] = {"Deployment", "StatefulSet", "DaemonSet", NULL};

    if (!text_list_has(kinds, object_text(before, "kind")))
        return false;
    snprintf(path, size, "spec.template");
    return find_difference(object_at(before, path), object_at(after, path), path, size);
}

bool adopt_differs(const json_t *before, const json_t *after, char *path, size_t size)
{
    static const char *const ignored[] = {"apiVersion", "kind", "metadata", "status"};
    json_t *sides[] = {json_copy((json_t *)before), json_copy((json_t *)after)};
    bool different;

    for (size_t i = 0; i < 2; i++)
        for (size_t k = 0; k < sizeof ignored / sizeof ignored[0]; k++)
            json_object_del(sides[i], ignored[k]);
    path[0] = '\0';
    different = find_difference(sides[0], sides[1], path, size);
    json_decref(sides[0]);
    json_decref(sides[1]);
    return different;
}

/* ---- Flux itself ---- */

bool adopt_is_controller(const json_t *deployment)
{
    const char *name = object_name(deployment);

    return flux_part(deployment) == FLUX_OWN || strcmp(name, "flux-operator") == 0 ||
           (strcmp(object_namespace(deployment), FLUX_NAMESPACE) == 0 &&
            (strcmp(name, "kustomize-controller") == 0 || strcmp(name, "helm-controller") == 0));
}

void adopt_release(const json_t *release, struct adopt_release *out)
{
    const char *ns = object_namespace(release);

    flux_release_name(release, out->name, sizeof out->name);
    snprintf(out->from, sizeof out->from, "%s",
             object_text_or(release, "spec.storageNamespace", ns));
    snprintf(out->to, sizeof out->to, "%s", object_text_or(release, "spec.targetNamespace", ns));
}

const struct object *adopt_find_chart(const struct objects *objects,
                                      const struct adopt_release *release)
{
    for (size_t i = 0; i < objects->count; i++) {
        const struct object *chart = &objects->list[i];

        if (object_is_chart(chart) && strcmp(chart->name, release->name) == 0 &&
            strcmp(chart->chart.target, release->to) == 0)
            return chart;
    }
    return NULL;
}

static void add_reference(json_t *list, const char *kind, const char *ns, const char *name)
{
    if (name[0] != '\0')
        json_array_append_new(list,
                              json_pack("{s:s, s:s, s:{s:s, s:s}}", "apiVersion", "v1", "kind",
                                        kind, "metadata", "name", name, "namespace", ns));
}

json_t *adopt_references(const json_t *document)
{
    static const char *const lists[] = {"spec.valuesFrom", "spec.postBuild.substituteFrom"};
    const char *ns = object_namespace(document);
    json_t *found = json_array(), *from;
    size_t at;

    for (size_t i = 0; i < 2; i++)
        json_array_foreach(object_at(document, lists[i]), at, from)
        {
            add_reference(found, object_text(from, "kind"), ns, object_text(from, "name"));
        }
    if (object_is(document, "kind", "HelmRepository") ||
        object_is(document, "kind", "OCIRepository")) {
        add_reference(found, "Secret", ns, object_text(document, "spec.secretRef.name"));
        add_reference(found, "Secret", ns, object_text(document, "spec.certSecretRef.name"));
    }
    return found;
}

/* ---- returning to Flux ---- */

bool adopt_is_suspended_by(const json_t *live, const char *manager)
{
    const json_t *entry;
    size_t at;

    json_array_foreach(object_at(live, "metadata.managedFields"), at, entry)
    {
        if (object_is(entry, "manager", manager) &&
            object_at(entry, "fieldsV1.f:spec.f:suspend") != NULL)
            return json_is_true(object_at(live, "spec.suspend"));
    }
    return false;
}

/* The API server drops null, and kustomize may drop an empty collection. */
static bool is_empty(const json_t *value)
{
    return value == NULL || json_is_null(value) ||
           ((json_is_object(value) || json_is_array(value)) &&
            json_object_size(value) + json_array_size(value) == 0);
}

/* Whether each value in @part is in @whole too. Arrays must have the same length. */
static bool is_contained(const json_t *part, const json_t *whole)
{
    const char *key;
    json_t *value;
    size_t at;

    json_object_foreach((json_t *)part, key, value)
    {
        if (!is_contained(value, json_object_get(whole, key)))
            return false;
    }
    json_array_foreach(part, at, value)
    {
        if (!is_contained(value, json_array_get(whole, at)))
            return false;
    }
    if (json_is_array(part))
        return json_array_size(part) == json_array_size(whole);
    if (json_is_number(part) && json_is_number(whole)) /* the server writes 1.0 as 1 */
        return json_number_value(part) == json_number_value(whole);
    return is_empty(part) || json_is_object(part) || json_equal(part, whole);
}

bool adopt_is_same(const json_t *a, const json_t *b, const char *path)
{
    return is_contained(object_at(a, path), object_at(b, path)) &&
           is_contained(object_at(b, path), object_at(a, path));
}

const char *adopt_find_outdated(const json_t *wanted, const json_t *live)
{
    static const char *const exact[] = {"spec.releaseName", "spec.targetNamespace",
                                        "spec.storageNamespace", "spec.values"};
    /* The API server adds defaults to these. */
    static const char *const defaulted[] = {"spec.chart", "spec.chartRef", "spec.valuesFrom"};

    for (size_t i = 0; i < sizeof exact / sizeof exact[0]; i++)
        if (!adopt_is_same(wanted, live, exact[i]))
            return exact[i];
    for (size_t i = 0; i < sizeof defaulted / sizeof defaulted[0]; i++) {
        const json_t *part = object_at(wanted, defaulted[i]);
        const json_t *whole = object_at(live, defaulted[i]);

        if (is_empty(part) != is_empty(whole) || !is_contained(part, whole))
            return defaulted[i];
    }
    return NULL;
}
