#include "agent/k3s/manifest/plan.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/k3s/manifest/document.h"
#include "agent/k3s/manifest/flux.h"
#include "agent/k3s/manifest/os_checkout.h"
#include "agent/k3s/manifest/os_plan_inside.h"
#include "agent/k3s/manifest/support/unsupported.h"

#define SETS_MAX 1024

void plan_add_message(json_t *list, const char *format, ...)
{
    char text[ERR_TEXT_MAX + RENDER_PATH_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    json_array_append_new(list, json_string(text));
}

void plan_add_unsupported(struct plan *plan, const char *place, const char *format, ...)
{
    struct text text = {0};
    va_list args;

    text_put(&text, "%s: ", place);
    va_start(args, format);
    text_vput(&text, format, args);
    va_end(args);
    if (!text.failed && object_find_item(plan->unsupported, "", text.data) == NULL)
        json_array_append_new(plan->unsupported, json_string(text.data));
    text_free(&text);
}

int plan_add_memory(struct plan *plan, size_t bytes, const char *source, struct err *err)
{
    plan->memory += bytes;
    if (plan->memory <= PLAN_MEMORY_MAX)
        return ERR_NONE;
    return err_set(err, ERR_LIMIT,
                   "%.200s: the manifests of this commit need more than %zu MiB of memory, so none "
                   "is applied: remove large ones, or move their data to a volume",
                   source, PLAN_MEMORY_MAX >> 20);
}

json_t *plan_find(struct plan *plan, const char *kind, const char *ns, const char *name)
{
    json_t *known = flux_find_document(plan->known, kind, ns, name);

    if (known != NULL)
        return json_incref(known);
    return plan->lookup != NULL ? plan->lookup(plan, kind, ns, name) : NULL;
}

/* ---- sets ---- */

int plan_set(const struct plan *plan, const char *name)
{
    for (size_t i = 0; i < plan->set_count; i++)
        if (strcmp(plan->sets[i].name, name) == 0)
            return (int)i;
    return -1;
}

static int add_set(struct plan *plan, const char *name, const char *path, json_t *document,
                   struct err *err)
{
    struct set *grown;

    if (plan_set(plan, name) >= 0)
        return ERR_NONE;
    if (plan->set_count == SETS_MAX)
        return err_set(err, ERR_LIMIT, "more than %d Kustomizations of Flux", SETS_MAX);
    grown = realloc(plan->sets, (plan->set_count + 1) * sizeof *grown);
    if (grown == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    plan->sets = grown;
    grown[plan->set_count++] =
        (struct set){.name = strdup(name), .path = strdup(path), .document = json_incref(document)};
    if (grown[plan->set_count - 1].name == NULL || grown[plan->set_count - 1].path == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return ERR_NONE;
}

static int add_kustomization(struct plan *plan, json_t *document, const char *source,
                             struct err *err)
{
    const char *from = object_text(document, "spec.sourceRef.kind");
    const char *ns = object_text_or(document, "metadata.namespace", FLUX_NAMESPACE);
    char name[512], path[RENDER_PATH_MAX];

    snprintf(name, sizeof name, "%s/%s", ns, object_name(document));
    if (strcmp(from, "ExternalArtifact") == 0 &&
        flux_artifact(plan->artifacts, source, object_text(document, "spec.sourceRef.name"),
                      object_text(document, "spec.path"), path, sizeof path)) {
        json_object_set_new(json_object_get(document, "spec"), "path", json_string(path));
    } else if (from[0] != '\0' && strcmp(from, "GitRepository") != 0) {
        plan_add_message(plan->notes,
                         "%s: Kustomization %s is left out: it comes from a %s, not from here",
                         source, name, from);
        return ERR_NONE;
    }
    if (json_is_true(object_at(document, "spec.suspend"))) {
        plan_add_message(
            plan->notes,
            "%s: Kustomization %s is suspended; as long as it is, nothing is removed from k3s",
            source, name);
        plan->whole = false;
    }
    flux_path(object_text(document, "spec.path"), path, sizeof path);
    json_object_set_new(document, PLAN_MARK, json_pack("{s:s}", "source", source));
    return add_set(plan, name, path, document, err);
}

/* ---- documents ---- */

static bool is_ignored(const json_t *document)
{
    const char *version = object_text(document, "apiVersion");

    return version[0] == '\0' || object_in_group(version, "covey.dev") ||
           object_in_group(version, "kustomize.config.k8s.io");
}

/* Matches "List" and typed lists such as "ConfigMapList". A kind such as "AllowList" has no items
 * and is an ordinary object. */
static bool is_list(const json_t *document)
{
    const char *kind = object_text(document, "kind");

    return strcmp(kind, "List") == 0 ||
           (text_ends_with(kind, "List") && json_is_array(json_object_get(document, "items")));
}

/* Names the features of @document that Covey lacks. False: it is left out because of one. */
static bool check_features(struct plan *plan, const struct render *render, const json_t *document,
                           const char *source)
{
    const char *kind = object_text(document, "kind");
    const char *name = object_name(document);
    const struct unsupported *feature;
    char place[RENDER_PATH_MAX + 16];
    bool usable = true;

    for (size_t cursor = 0; (feature = unsupported_next(document, &cursor)) != NULL;) {
        const char *value = feature->harmless != NULL ? object_text(document, feature->field) : "";
        render_locate(render, source, kind, name, feature->field, place, sizeof place);
        plan_add_unsupported(
            plan, place, "%s %s%s%s%s%s is not supported: %s", kind, name,
            feature->field[0] != '\0' ? ": " : "", feature->field, value[0] != '\0' ? " " : "",
            value, feature->consequence != NULL ? feature->consequence : "it is left out");
        usable = usable && feature->consequence != NULL;
    }
    return usable;
}

int plan_add_document(struct plan *plan, const struct render *render, unsigned set,
                      json_t *document, const char *source, struct err *err)
{
    const char *kind = object_text(document, "kind");
    enum flux_part part = flux_part(document);
    bool is_known = (part != FLUX_NONE && part != FLUX_OWN) || strcmp(kind, "ConfigMap") == 0 ||
                    strcmp(kind, "Secret") == 0;
    json_t *item;
    size_t at;
    int rc = ERR_NONE;

    if (plan->releases != NULL && strcmp(kind, "HelmRelease") == 0)
        json_array_append(plan->releases, document);
    if (!check_features(plan, render, document, source) || is_ignored(document))
        return ERR_NONE;
    if (is_list(document)) {
        json_array_foreach(json_object_get(document, "items"), at, item)
        {
            if (rc == ERR_NONE)
                rc = plan_add_document(plan, render, set, item, source, err);
        }
        return rc;
    }
    /* Other documents are kept only as the text that plan_add_object counts. */
    rc = plan_add_memory(plan, is_known ? document_memory(document) : 0, source, err);
    if (rc != ERR_NONE)
        return rc;
    if (part == FLUX_KUSTOMIZATION)
        return add_kustomization(plan, document, source, err);
    plan->flux += part == FLUX_OWN;
    plan->metallb += part == FLUX_METALLB;
    if (part == FLUX_METALLB && strcmp(kind, "HelmRelease") == 0)
        json_array_append(plan->known, document); /* others may depend on it */
    if (part == FLUX_OWN || part == FLUX_METALLB)
        return ERR_NONE;
    if (part == FLUX_RELEASE)
        json_object_set_new(document, PLAN_MARK,
                            json_pack("{s:i, s:s}", "set", (int)set, "source", source));
    if (is_known)
        json_array_append(plan->known, document);
    if (part == FLUX_NONE)
        plan_add_object(plan, render, set, document, source);
    return ERR_NONE;
}

/* ---- building the plan ---- */

static bool has_line(const char *text, const char *line)
{
    size_t len = strlen(line);

    for (; text != NULL; text = strchr(text, '\n')) {
        text += *text == '\n';
        if (strncmp(text, line, len) == 0)
            return true;
    }
    return false;
}

/* Adds the Kustomization that flux-operator creates for a FluxInstance to @found. It counts as
 * defined in the folder that it applies, because that folder identifies the cluster. */
static void add_instance(struct plan *plan, const struct render *render, const json_t *instance,
                         json_t *found)
{
    json_t *root = flux_instance_root(instance), *names;
    char path[RENDER_PATH_MAX];

    if (root == NULL)
        return;
    flux_path(object_text(root, "spec.path"), path, sizeof path);
    plan_patch_root(render, path, object_at(instance, "spec.kustomize.patches"), root);
    names = render_list(render, path);
    if (names != NULL) { /* otherwise it belongs to another repository, or is a template */
        json_array_append_new(found, json_pack("{s:s+, s:O, s:b}", "file", path, "/FluxInstance",
                                               "document", root, "instance", true));
        json_array_append_new(plan->artifacts,
                              json_pack("{s:s+, s:o}", "file", path, "/FluxInstance", "document",
                                        flux_instance_source(instance, root)));
    }
    json_decref(names);
    json_decref(root);
}

/* Adds the Flux Kustomizations in the file @path to @found, and the sources that they may use to
 * plan->artifacts. */
static void find_kustomizations(struct plan *plan, const struct render *render, const char *path,
                                json_t *found)
{
    const char *name = strrchr(path, '/') != NULL ? strrchr(path, '/') : path;
    json_t *documents = NULL, *document;
    struct err ignored; /* the error is reported when the file is read for its objects */
    size_t at, size;
    char *data = strstr(name, ".y") != NULL ? render_text(render, path, &size) : NULL;

    if (data != NULL &&
        (has_line(data, "apiVersion: kustomize.toolkit.fluxcd.io") ||
         has_line(data, "apiVersion: source.extensions.fluxcd.io") ||
         strstr(data, "GitRepository") != NULL || strstr(data, "FluxInstance") != NULL))
        (void)document_read(data, size, &documents, &ignored);
    json_array_foreach(documents, at, document)
    {
        json_t *list = flux_part(document) == FLUX_KUSTOMIZATION ? found
                       : flux_part(document) == FLUX_SOURCE      ? plan->artifacts
                                                                 : NULL;
        add_instance(plan, render, document, found);
        plan->memory += list != NULL ? document_memory(document) : 0;
        json_array_append_new(list, json_pack("{s:s, s:O}", "file", path, "document", document));
    }
    json_decref(documents);
    free(data);
}

/* Drops the Kustomizations in files that .sourceignore excludes, unless none would remain: without
 * any, all of apps/ would be applied. A FluxInstance goes last, so that a Kustomization of the same
 * name in the repository wins. Returns a new array. */
static json_t *select_candidates(const struct render *render, json_t *found)
{
    json_t *kept = json_array(), *instances = json_array(), *item;
    char real[PATH_MAX];
    size_t at;

    json_array_foreach(found, at, item)
    {
        if (json_object_get(item, "instance") != NULL)
            json_array_append(instances, item);
        else if (checkout_resolve(render, object_text(item, "file"), real))
            json_array_append(kept, item);
    }
    json_array_extend(kept, instances);
    if (json_array_size(kept) == 0)
        json_array_extend(kept, found);
    json_decref(instances);
    return kept;
}

static int add_root_sets(struct plan *plan, const struct render *render, const char *cluster,
                         struct err *err)
{
    json_t *files = render_find(render, "", RENDER_PATH_MAX, checkout_list);
    json_t *found = json_array(), *candidates, *roots = NULL, *root;
    size_t at;
    int rc;

    for (at = 0; at < json_array_size(files) && plan->memory <= PLAN_MEMORY_MAX; at++)
        find_kustomizations(plan, render, json_string_value(json_array_get(files, at)), found);
    json_decref(files);
    rc = plan_add_memory(plan, 0, "Kustomizations", err);
    if (rc == ERR_NONE)
        rc = checkout_prepare(render, err);
    candidates = select_candidates(render, found);
    if (rc == ERR_NONE)
        rc = flux_roots(candidates, cluster, &roots, err);
    if (rc == ERR_NONE)
        rc = add_set(plan, "", json_array_size(roots) == 0 ? PLAN_APPS : "", NULL, err);
    json_array_foreach(roots, at, root)
    {
        json_t *document = json_object_get(root, "document");
        const char *file = object_text(root, "file");
        if (json_object_get(root, "instance") == NULL)
            plan_patch_bootstrap(render, file, document);
        if (rc == ERR_NONE && check_features(plan, render, document, file))
            rc = add_kustomization(plan, document, file, err);
    }
    json_decref(roots);
    json_decref(candidates);
    json_decref(found);
    return rc;
}

/* A user name such as "postgres" is often both a value of a Secret and the name of an object.
 * Hiding it in messages would make them unreadable, and protect nothing. */
static void forget_names(struct plan *plan)
{
    for (size_t i = 0; i < plan->objects.count; i++) {
        const struct object *object = &plan->objects.list[i];
        if (object->secret)
            continue;
        json_object_del(plan->secrets, object->name);
        json_object_del(plan->secrets, object->ns);
    }
}

int plan_make(struct plan *plan, struct render *render, const char *cluster, struct err *err)
{
    int rc;

    plan->known = json_array();
    plan->faults = json_array();
    plan->notes = json_array();
    plan->missing = json_array();
    plan->artifacts = json_array();
    plan->unsupported = json_array();
    plan->secrets = json_object();
    plan->sealed = json_object();
    plan->borrowed = json_object();
    plan->whole = true;
    rc = checkout_find_sources(render, err);
    if (rc == ERR_NONE)
        rc = add_root_sets(plan, render, cluster, err);
    /* A set can append further sets, which this loop then reaches. */
    for (unsigned set = 0; rc == ERR_NONE && set < plan->set_count; set++)
        if (set > 0 || plan->sets[0].path[0] != '\0')
            rc = plan_add_folder(plan, render, set, err);
    if (rc != ERR_NONE)
        return rc;
    plan_add_releases(plan, render);
    json_array_clear(plan->known);
    json_array_clear(plan->encrypted_files);
    forget_names(plan);
    if (plan->flux > 0)
        plan_add_message(
            plan->notes,
            "Flux's own objects are skipped (%u): Covey applies this repository itself",
            plan->flux);
    if (plan->metallb > 0)
        plan_add_message(plan->notes,
                         "MetalLB's objects are skipped (%u): Covey assigns the virtual IPs",
                         plan->metallb);
    objects_sort(&plan->objects);
    return ERR_NONE;
}

void plan_free(struct plan *plan)
{
    for (size_t i = 0; i < plan->set_count; i++) {
        free(plan->sets[i].name);
        free(plan->sets[i].path);
        json_decref(plan->sets[i].document);
    }
    free(plan->sets);
    objects_free(&plan->objects);
    json_decref(plan->known);
    json_decref(plan->faults);
    json_decref(plan->notes);
    json_decref(plan->missing);
    json_decref(plan->artifacts);
    json_decref(plan->unsupported);
    json_decref(plan->secrets);
    json_decref(plan->encrypted_files);
    json_decref(plan->sealed);
    json_decref(plan->borrowed);
    *plan = (struct plan){.lookup = plan->lookup, .context = plan->context};
}
