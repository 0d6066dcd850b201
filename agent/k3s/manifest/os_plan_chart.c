/* Adds a HelmRelease to the plan: its HelmChart, and the Secrets and namespace that this needs. */
#include <string.h>

#include "agent/k3s/manifest/flux.h"
#include "agent/k3s/manifest/login.h"
#include "agent/k3s/manifest/os_checkout.h"
#include "agent/k3s/manifest/os_plan_inside.h"
#include "agent/k3s/manifest/values.h"
#include "proto/base/id.h"
#include "proto/base/shorten.h"

/* Adds a chart's namespace, as Flux does, because ConfigMaps and Ingresses next to the chart need
 * it. As with Flux, the namespace is not pruned with the chart. */
static void add_namespace(struct plan *plan, const struct render *render, unsigned set,
                          const char *name, const char *source)
{
    json_t *body;

    if (name[0] == '\0' || objects_find(&plan->objects, "v1", "Namespace", "", name) != NULL)
        return;
    body = json_pack("{s:s, s:s, s:{s:s, s:{s:s}}}", "apiVersion", "v1", "kind", "Namespace",
                     "metadata", "name", name, "annotations", "covey.dev/prune", "disabled");
    if (body != NULL)
        plan_add_object(plan, render, set, body, source);
    json_decref(body);
}

static json_t *find_values_source(void *plan, const char *kind, const char *ns, const char *name)
{
    return plan_find(plan, kind, ns, name);
}

/* A chart that targets flux-system stays there if that namespace exists. Otherwise it moves to
 * kube-system, like its Secrets. */
static int move_target(struct plan *plan, json_t *chart, struct err *err)
{
    json_t *ns;

    if (!object_is(chart, "spec.targetNamespace", FLUX_NAMESPACE))
        return ERR_NONE;
    ns = plan->lookup != NULL ? plan->lookup(plan, "Namespace", "", FLUX_NAMESPACE) : NULL;
    if (json_is_null(ns))
        return err_set(err, ERR_NOTFOUND, "k3s does not answer");
    if (ns == NULL)
        json_object_set_new(json_object_get(chart, "spec"), "targetNamespace",
                            json_string(FLUX_NEW_NAMESPACE));
    json_object_del(json_object_get(chart, "spec"), "createNamespace");
    json_decref(ns);
    return ERR_NONE;
}

/* Whether a ResourceQuota of the commit limits the processors or the memory of pods in @ns. */
static bool has_quota(const struct plan *plan, const char *ns)
{
    static const char *const resources[] = {
        "cpu", "memory", "requests.cpu", "requests.memory", "limits.cpu", "limits.memory"};
    bool found = false;

    for (size_t i = 0; i < plan->objects.count && !found; i++) {
        const struct object *object = &plan->objects.list[i];
        json_t *body = strcmp(object->kind, "ResourceQuota") == 0 && strcmp(object->ns, ns) == 0
                           ? json_loads(object->text, 0, NULL)
                           : NULL;
        for (size_t k = 0; k < sizeof resources / sizeof resources[0]; k++)
            found = found || json_object_get(object_at(body, "spec.hard"), resources[k]) != NULL;
        json_decref(body);
    }
    return found;
}

static const struct object *find_chart(const struct plan *plan, const json_t *chart, const char *ns)
{
    return objects_find(&plan->objects, object_text(chart, "apiVersion"), "HelmChart", ns,
                        object_name(chart));
}

/* k3s runs Helm in the HelmChart's namespace, where a quota would refuse its pod. A HelmChart also
 * has the name of its release, which releases in several namespaces may share. */
static void choose_namespace(const struct plan *plan, json_t *chart)
{
    const char *ns = object_namespace(chart);
    const char *target = object_text(chart, "spec.targetNamespace");
    const struct object *other = find_chart(plan, chart, ns);

    if (other != NULL && target[0] != '\0' && strcmp(other->chart.target, target) != 0)
        ns = target;
    if (has_quota(plan, ns) && find_chart(plan, chart, FLUX_NEW_NAMESPACE) == NULL)
        ns = FLUX_NEW_NAMESPACE;
    json_object_set_new(json_object_get(chart, "metadata"), "namespace", json_string(ns));
}

/* Adds @chart with its values. If some values do not exist yet, the chart is not applied, but its
 * dependents still wait for it. Fails if the values are invalid. */
static int add_chart(struct plan *plan, const struct render *render, const json_t *release,
                     json_t *chart, struct err *err)
{
    const char *source = object_text(release, PLAN_MARK ".source");
    unsigned set = (unsigned)object_number(release, PLAN_MARK ".set", 0);
    const struct values_source sources = {find_values_source, plan};
    json_t *secrets[2] = {NULL, NULL};
    struct object *object;
    int rc = ERR_NONE;

    if (flux_chart_is_local(release))
        rc = checkout_pack_chart(render, object_at(release, "spec.chart.spec"), chart, err);
    if (rc == ERR_NONE)
        rc = move_target(plan, chart, err);
    choose_namespace(plan, chart);
    if (rc == ERR_NONE)
        rc = values_add(release, &sources, chart, &secrets[0], err);
    if (rc == ERR_NONE)
        rc = login_add(flux_chart_repository(release, plan->known), &sources, chart, &secrets[1],
                       err);
    for (size_t i = 0; i < 2; i++) {
        if (secrets[i] != NULL && rc == ERR_NONE &&
            (object = plan_add_object(plan, render, set, secrets[i], source)) != NULL)
            object->keep = false; /* it is generated, and stays only while a chart needs it */
        json_decref(secrets[i]);
    }
    if (rc != ERR_NONE && rc != ERR_NOTFOUND)
        return rc;
    if (json_is_true(object_at(chart, "spec.createNamespace")))
        add_namespace(plan, render, set, object_text(chart, "spec.targetNamespace"), source);
    object = plan_add_object(plan, render, set, chart, source);
    if (object != NULL) {
        object->chart.release = hash64_string(object_name(release));
        snprintf(object->chart.release_ns, sizeof object->chart.release_ns, "%.63s",
                 object_namespace(release));
    }
    if (rc == ERR_NOTFOUND && object != NULL) {
        object->incomplete = true;
        object->state = OBJECT_WAITING;
        shorten_format(object->why, sizeof object->why, "waits for %s", err->text);
        plan_add_message(plan->missing, "HelmRelease %s %s", object_name(release), object->why);
        plan->whole = false;
    }
    return ERR_NONE;
}

static void add_release(struct plan *plan, const struct render *render, const json_t *release)
{
    const char *name = object_name(release);
    enum flux_part part = flux_release_part(release, plan->known);
    char place[RENDER_PATH_MAX + 16];
    json_t *chart;
    struct err err;
    size_t first = plan->objects.count;
    int rc;

    plan->flux += part == FLUX_OWN;
    plan->metallb += part == FLUX_METALLB;
    if (part != FLUX_RELEASE)
        return;
    rc = flux_chart(release, plan->known, &chart, &err);
    render_locate(render, object_text(release, PLAN_MARK ".source"), "HelmRelease", name, "", place,
                  sizeof place);
    if (rc == ERR_NONE && json_is_true(object_at(release, "spec.suspend"))) {
        plan_add_message(
            plan->notes,
            "%s: HelmRelease %s is suspended; as long as it is, nothing is removed from k3s", place,
            name);
        plan->whole = false;
    } else if (rc != ERR_NONE || add_chart(plan, render, release, chart, &err) != ERR_NONE) {
        plan_add_message(plan->faults, "%s: HelmRelease %s: %s", place, name, err.text);
        plan->whole = false;
    }
    for (size_t i = first; i < plan->objects.count; i++) {
        struct object *object = &plan->objects.list[i];
        object->secret = strcmp(object->kind, "Secret") == 0 ||
                         json_is_true(object_at(release, PLAN_MARK ".secret"));
    }
    json_decref(chart);
}

/* Leaves @release out if its chart is in Git, but not in the pushed commit. */
static void check_origin(struct plan *plan, const struct render *render, json_t *release)
{
    char path[RENDER_PATH_MAX], real[PATH_MAX], name[256];

    if (!flux_chart_is_local(release) || flux_release_part(release, plan->known) != FLUX_RELEASE)
        return;
    flux_path(object_text(release, "spec.chart.spec.chart"), path, sizeof path);
    if (plan_check_origin(plan, render, release, checkout_resolve(render, path, real)) ==
        ORIGIN_HERE)
        return;
    json_object_set_new(release, FLUX_LEFT_OUT, json_true());
    flux_release_name(release, name, sizeof name);
    json_object_set_new(object_ensure(plan->sealed, "HelmChart"), name, json_true());
}

void plan_add_releases(struct plan *plan, const struct render *render)
{
    json_t *document;
    size_t at;

    json_array_foreach(plan->known, at, document)
    {
        if (json_object_get(document, PLAN_MARK) != NULL)
            check_origin(plan, render, document);
    }
    json_array_foreach(plan->known, at, document)
    {
        if (json_object_get(document, PLAN_MARK) != NULL &&
            json_object_get(document, FLUX_LEFT_OUT) == NULL)
            add_release(plan, render, document);
    }
}
