#include "agent/k3s/adopt/managed_fields.h"

#include <stdbool.h>
#include <string.h>

#include "agent/k3s/manifest/object.h"
#include "proto/base/text.h"

/* Returns whether @manager applies whole manifests. Managers that set single fields keep them:
 * removing the annotation of `kubectl rollout restart` would restart the pods, and k3s's own
 * helm-controller sets finalizers. Fields of "before-first-apply" can belong to anyone, for example
 * a volume binding. With "ssa: Merge", the fields that kubectl has added must stay. */
static bool is_applier(const json_t *live, const char *manager)
{
    static const char *const names[] = {"kustomize-controller", "flux", NULL};
    static const char *const by_hand[] = {"kubectl-client-side-apply", "kubectl", NULL};
    static const char *const chart_managers[] = {"helm-controller", "helm", NULL};
    const char *by = object_label(live, "app.kubernetes.io/managed-by");

    return text_list_has(names, manager) ||
           (text_list_has(by_hand, manager) &&
            !object_has_mark(live, OBJECT_FLUX "ssa", "Merge")) ||
           (strcmp(by, "Helm") == 0 && text_list_has(chart_managers, manager));
}

/* Older kubectl versions set the restartedAt annotation under the manager name that they also apply
 * with. Do not take it over. */
static void exclude_restart_annotation(json_t *fields)
{
    static const char *const path[] = {"f:spec", "f:template", "f:metadata", "f:annotations"};

    for (size_t i = 0; i < sizeof path / sizeof path[0]; i++)
        fields = json_object_get(fields, path[i]);
    json_object_del(fields, "f:kubectl.kubernetes.io/restartedAt");
}

json_t *managed_fields_transfer(const json_t *live, const char *api_version, const char *manager)
{
    json_t *fields = json_object(), *all = json_array(), *entry;
    bool found = false;
    size_t at;

    json_array_foreach(object_at(live, "metadata.managedFields"), at, entry)
    {
        const char *name = object_text(entry, "manager");
        bool own = strcmp(name, manager) == 0 && object_is(entry, "operation", "Apply");
        json_t *copy;
        if (object_text(entry, "subresource")[0] != '\0' || (!own && !is_applier(live, name)) ||
            !object_is(entry, "apiVersion", api_version)) {
            json_array_append(all, entry);
            continue;
        }
        found = found || !own;
        /* The merge below shares subtrees. */
        copy = json_deep_copy(json_object_get(entry, "fieldsV1"));
        json_object_update_recursive(fields, copy);
        json_decref(copy);
    }
    exclude_restart_annotation(fields);
    json_array_insert_new(all, 0,
                          json_pack("{s:s, s:s, s:s, s:s, s:O}", "manager", manager, "operation",
                                    "Apply", "apiVersion", api_version, "fieldsType", "FieldsV1",
                                    "fieldsV1", fields));
    json_decref(fields);
    if (found)
        return all;
    json_decref(all);
    return NULL;
}

const char *managed_fields_find_applier(const json_t *live, const char *otherwise)
{
    const json_t *entry;
    size_t at;

    json_array_foreach(object_at(live, "metadata.managedFields"), at, entry)
    {
        if (object_is(entry, "operation", "Apply") &&
            is_applier(live, object_text(entry, "manager")))
            return object_text(entry, "manager");
    }
    return otherwise;
}
