/* Watches the ConfigMaps and Secrets in the cluster from which the commit takes variables and Helm
 * values. When one is created, changed or deleted, the commit is rendered again. */
#include <stdio.h>
#include <string.h>

#include "agent/k3s/manifest/flux.h"
#include "agent/k3s/reconcile/os_reconcile.h"

#define KEY_MAX 400

static void format_key(const char *ns, const char *name, char key[KEY_MAX])
{
    snprintf(key, KEY_MAX, "%s/%s", ns, name);
}

static json_t *fetch_source(struct kube *kube, struct plan *plan, const char *kind, const char *ns,
                            const char *name)
{
    long status = 0;
    json_t *live = kube->api != NULL ? kube_get(kube, "v1", kind, ns, name, &status) : NULL;
    char key[KEY_MAX];

    format_key(ns, name, key);
    json_object_set_new(object_ensure(plan->borrowed, kind), key,
                        json_string(object_text(live, "metadata.resourceVersion")));
    return live != NULL || status == 404 ? live : json_null();
}

json_t *kube_lookup_value_source(struct plan *plan, const char *kind, const char *ns,
                                 const char *name)
{
    json_t *live = fetch_source(plan->context, plan, kind, ns, name);

    /* An object that a user created in Flux's namespace may have been moved during adoption. */
    return live == NULL && strcmp(ns, FLUX_NAMESPACE) == 0
               ? fetch_source(plan->context, plan, kind, FLUX_NEW_NAMESPACE, name)
               : live;
}

/* Returns the resourceVersion of @live that the plan used: "" if the object did not exist, NULL if
 * the plan does not use it. */
static const char *find_version_read(const struct kube_informer *informer, const json_t *live)
{
    char key[KEY_MAX];

    format_key(object_namespace(live), object_name(live), key);
    return json_string_value(
        json_object_get(json_object_get(informer->kube->plan.borrowed, informer->spec->kind), key));
}

static void on_object(struct kube_informer *informer, const json_t *live, bool gone)
{
    const char *read = find_version_read(informer, live);

    if (read != NULL &&
        strcmp(read, gone ? "" : object_text(live, "metadata.resourceVersion")) != 0)
        informer->kube->stale = true;
}

static void on_list(struct kube_informer *informer, const json_t *items)
{
    const char *key;
    json_t *item;
    size_t at, unmatched = 0;

    json_array_foreach(items, at, item)
    {
        unmatched += find_version_read(informer, item) != NULL;
        on_object(informer, item, false);
    }
    json_object_foreach(json_object_get(informer->kube->plan.borrowed, informer->spec->kind), key,
                        item)
    {
        unmatched -= json_string_length(item) > 0;
    }
    informer->kube->stale = informer->kube->stale || unmatched != 0;
}

static const struct kube_informer_spec kinds[KUBE_VALUE_SOURCE_KINDS] = {
    {"ConfigMap", "/api/v1/configmaps?limit=0", true, on_list, on_object},
    {"Secret", "/api/v1/secrets?limit=0", true, on_list, on_object}};

bool kube_watch_value_sources(struct kube *kube)
{
    for (size_t i = 0; i < KUBE_VALUE_SOURCE_KINDS; i++)
        if (json_object_get(kube->plan.borrowed, kinds[i].kind) != NULL &&
            !kube_run_informer(kube, &kube->value_sources[i], &kinds[i]))
            return false;
    return true;
}
