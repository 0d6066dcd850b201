#include "agent/k3s/rules/prune.h"

#include <string.h>

#include "proto/base/text.h"

enum prune_start prune_decide_start(const struct plan *plan, const struct inventory *inventory)
{
    if (!plan->whole)
        return PRUNE_WAIT;
    for (size_t i = 0; i < plan->objects.count; i++)
        if (!object_is_applied(&plan->objects.list[i]))
            return PRUNE_WAIT;
    return plan->objects.count == 0 && inventory->count > 0 ? PRUNE_EMPTY_COMMIT : PRUNE_START;
}

unsigned prune_phase(const char *kind)
{
    static const char *const workloads[] = {"Deployment", "StatefulSet", "DaemonSet", "CronJob",
                                            "Job",        "Pod",         "HelmChart", NULL};

    if (text_list_has(workloads, kind))
        return 0;
    if (strcmp(kind, "CustomResourceDefinition") == 0)
        return 2;
    return strcmp(kind, "Namespace") == 0 ? 3 : 1;
}

static bool uses_namespace(const struct plan *plan, const char *ns)
{
    for (size_t i = 0; i < plan->objects.count; i++)
        if (strcmp(plan->objects.list[i].ns, ns) == 0 ||
            strcmp(plan->objects.list[i].chart.target, ns) == 0)
            return true;
    return false;
}

bool prune_is_obsolete(const struct plan *plan, const struct inventory_entry *entry)
{
    return objects_find(&plan->objects, entry->api_version, entry->kind, entry->ns, entry->name) ==
               NULL &&
           json_object_get(json_object_get(plan->sealed, entry->kind), entry->name) == NULL &&
           !(strcmp(entry->kind, "Namespace") == 0 && uses_namespace(plan, entry->name));
}

static bool has_annotation(const json_t *live, const char *name, const char *value)
{
    return strcmp(object_annotation(live, name), value) == 0;
}

static bool is_protected(const struct inventory_entry *entry, const json_t *live)
{
    const json_t *owner;
    size_t at;

    /* It was written down, but never applied: this one is somebody else's of that name. */
    if (json_object_get(object_at(live, "metadata.labels"), OBJECT_APP) == NULL)
        return true;
    json_array_foreach(object_at(live, "metadata.ownerReferences"), at, owner)
    {
        if (json_is_true(json_object_get(owner, "controller")))
            return true;
    }
    return entry->keep || object_has_mark(live, "covey.dev/prune", "disabled") ||
           object_has_mark(live, OBJECT_FLUX "prune", "disabled") || object_is_excluded(live);
}

const char *prune_claim_namespace(const struct inventory_entry *entry, const json_t *live)
{
    if (strcmp(entry->kind, "HelmChart") == 0)
        return object_text_or(live, "spec.targetNamespace", entry->ns);
    return strcmp(entry->kind, "Namespace") == 0 ? entry->name : NULL;
}

/* Returns a claim that would be deleted with @entry and is not annotated to allow that, or NULL. */
static const char *find_protected_claim(const struct inventory_entry *entry, const json_t *live,
                                        const json_t *claims)
{
    bool chart = strcmp(entry->kind, "HelmChart") == 0;
    const char *name = NULL;
    const json_t *item;
    size_t at;

    if (strcmp(entry->kind, "PersistentVolumeClaim") == 0)
        return has_annotation(live, "covey.dev/prune", "enabled") ? NULL : entry->name;
    json_array_foreach(json_object_get(claims, "items"), at, item)
    {
        if (!has_annotation(item, "covey.dev/prune", "enabled") &&
            (!chart || has_annotation(item, "meta.helm.sh/release-name", entry->name)))
            name = object_name(item);
    }
    return name;
}

enum prune_action prune_decide(const struct inventory_entry *entry, const json_t *live,
                               const json_t *claims, const char **claim)
{
    *claim = find_protected_claim(entry, live, claims);
    if (claims == NULL && prune_claim_namespace(entry, live) != NULL)
        return PRUNE_RETRY;
    if (is_protected(entry, live))
        return PRUNE_KEEP;
    return *claim != NULL ? PRUNE_KEEP_DATA : PRUNE_DELETE;
}

bool prune_needs_charts(const struct inventory_entry *entry)
{
    return strcmp(entry->kind, "Secret") == 0 || strcmp(entry->kind, "Namespace") == 0;
}

static bool chart_needs(const json_t *chart, const struct inventory_entry *entry)
{
    const char *ns = object_namespace(chart);
    bool named =
        object_is(chart, "spec.authSecret.name", entry->name) ||
        object_is(chart, "spec.dockerRegistrySecret.name", entry->name) ||
        object_find_item(object_at(chart, "spec.valuesSecrets"), "name", entry->name) != NULL;

    if (strcmp(entry->kind, "Namespace") == 0)
        return strcmp(ns, entry->name) == 0 ||
               object_is(chart, "spec.targetNamespace", entry->name);
    return named && strcmp(ns, entry->ns) == 0;
}

enum prune_action prune_check_charts(const struct plan *plan, const struct inventory_entry *entry,
                                     const json_t *charts, const char **chart)
{
    enum prune_action action = charts != NULL ? PRUNE_DELETE : PRUNE_RETRY;
    const json_t *item;
    size_t at;

    json_array_foreach(json_object_get(charts, "items"), at, item)
    {
        const char *name = object_name(item);
        const struct object *own = objects_find(&plan->objects, "helm.cattle.io/v1", "HelmChart",
                                                object_namespace(item), name);
        /* If the commit keeps a chart and removes its Secret, that is the user's decision. */
        if (!chart_needs(item, entry) || (own != NULL && own->skip == OBJECT_SKIP_NONE))
            continue;
        *chart = name;
        if (object_at(item, "metadata.deletionTimestamp") == NULL)
            return PRUNE_KEEP_CHART;
        action = PRUNE_RETRY;
    }
    return action;
}

enum prune_action prune_check_version(const char *pruned_by, const char *version)
{
    return strcmp(pruned_by, version) == 0 ? PRUNE_DELETE : PRUNE_KEEP_UPGRADE;
}
