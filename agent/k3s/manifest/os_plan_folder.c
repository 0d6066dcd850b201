/* Reads the manifests of a folder of the repository into the plan. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/k3s/manifest/document.h"
#include "agent/k3s/manifest/flux.h"
#include "agent/k3s/manifest/os_checkout.h"
#include "agent/k3s/manifest/os_plan_text.h"

#define DEPTH_MAX 32
#define COMPONENTS "gotk-components.yaml" /* Flux's own components, written by `flux bootstrap` */

static bool is_yaml(const char *name)
{
    return text_ends_with(name, ".yaml") || text_ends_with(name, ".yml");
}

/* ---- folders ---- */

static bool has_name(const json_t *names, const char *name)
{
    return object_find_item(names, "", name) != NULL;
}

static bool is_kustomized(const json_t *names)
{
    return has_name(names, "kustomization.yaml") || has_name(names, "kustomization.yml") ||
           has_name(names, "Kustomization");
}

static int add_file(const struct walk *walk, const char *path)
{
    size_t size;
    char *text = render_text(walk->render, path, &size);
    int rc = ERR_NONE;

    if (text == NULL) {
        err_set(walk->err, ERR_LIMIT, "the file cannot be read: it has more than %d bytes",
                RENDER_FILE_MAX);
        walk_record_fault(walk, path);
    } else if (strstr(text, "apiVersion") != NULL) { /* skips Helm values and SOPS configuration */
        rc = walk_add_text(walk, text, size, path);
    }
    free(text);
    return rc;
}

/* Sets @path to what @name in a kustomization.yaml of @folder refers to. False: there is no such
 * file or folder in the checkout. */
static bool resolve_reference(const struct walk *walk, const char *folder, const char *name,
                              char path[RENDER_PATH_MAX])
{
    char joined[2 * RENDER_PATH_MAX], real[PATH_MAX], top[PATH_MAX];

    snprintf(joined, sizeof joined, "%s/%s", folder, name != NULL ? name : "");
    return name != NULL && checkout_resolve(walk->render, "", top) &&
           checkout_resolve(walk->render, joined, real) && real[strlen(top)] == '/' &&
           snprintf(path, RENDER_PATH_MAX, "%s", real + strlen(top) + 1) < RENDER_PATH_MAX;
}

/* Checks every file that is named anywhere in @value, a part of a kustomization.yaml. */
static void check_named_files(const struct walk *walk, const char *folder, json_t *value)
{
    const char *name = json_string_value(value), *key;
    char path[RENDER_PATH_MAX];
    json_t *item;
    size_t at;

    if (name != NULL && strchr(name, '=') != NULL) /* "KEY=FILE" */
        name = strchr(name, '=') + 1;
    if (resolve_reference(walk, folder, name, path))
        walk_check_encryption(walk, path);
    json_array_foreach(value, at, item) check_named_files(walk, folder, item);
    json_object_foreach(value, key, item) check_named_files(walk, folder, item);
}

/* Returns the documents of the kustomization.yaml in @folder, or NULL if it is missing or invalid.
 * @file is its path, or "" if it is missing. */
static json_t *read_kustomization(const struct walk *walk, const char *folder,
                                  char file[RENDER_PATH_MAX])
{
    static const char *const names[] = {"kustomization.yaml", "kustomization.yml", "Kustomization"};
    json_t *documents = NULL;
    char *text = NULL;
    size_t size = 0;

    for (size_t i = 0; text == NULL && i < sizeof names / sizeof names[0]; i++)
        if (resolve_reference(walk, folder, names[i], file))
            text = render_text(walk->render, file, &size);
    if (text == NULL)
        file[0] = '\0';
    else
        (void)document_read(text, size, &documents, walk->err);
    free(text);
    return documents;
}

/* Adds the file @path, or the resources of the folder @path, without running kustomize. @seen is
 * the set of paths that have been added. */
static int add_unrendered(const struct walk *walk, const char *path, json_t *seen, int depth)
{
    static const char *const lists[] = {"resources", "bases", "components"};
    json_t *documents, *item;
    char inner[RENDER_PATH_MAX];
    size_t at;
    int rc = ERR_NONE;

    if (depth == DEPTH_MAX || json_object_get(seen, path) != NULL)
        return ERR_NONE;
    json_object_set_new(seen, path, json_true());
    documents = read_kustomization(walk, path, inner);
    if (inner[0] == '\0')
        return add_file(walk, path);
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++)
        json_array_foreach(object_at(json_array_get(documents, 0), lists[i]), at, item)
        {
            if (rc == ERR_NONE && resolve_reference(walk, path, json_string_value(item), inner))
                rc = add_unrendered(walk, inner, seen, depth + 1);
        }
    check_named_files(walk, path, json_object_get(json_array_get(documents, 0), "secretGenerator"));
    check_named_files(walk, path, json_object_get(json_array_get(documents, 0), "patches"));
    json_decref(documents);
    return rc;
}

/* kustomize refuses a kustomization.yaml that sets nothing, as when every line of its resources is
 * commented out. Flux accepts it, so the checkout gets one with an empty list. */
static void complete_empty_kustomization(const struct walk *walk, const char *path)
{
    char file[RENDER_PATH_MAX];
    json_t *documents = read_kustomization(walk, path, file), *value;
    json_t *first = json_array_get(documents, 0);
    bool empty = documents != NULL && json_array_size(documents) <= 1 &&
                 (first == NULL || json_is_null(first) || json_is_object(first));
    const char *key;

    json_object_foreach(first, key, value)
    {
        empty = empty &&
                (json_is_null(value) || strcmp(key, "apiVersion") == 0 || strcmp(key, "kind") == 0);
    }
    if (empty) {
        value = json_pack("{s:[]}", "resources");
        (void)render_put(walk->render, file, value); /* otherwise kustomize reports the file */
        json_decref(value);
    }
    json_decref(documents);
}

static int add_kustomized(const struct walk *walk, const char *path, const json_t *overlay)
{
    char *text = NULL;
    int rc;

    if (walk->render->k3s == NULL) {
        json_t *seen = json_object();
        rc = add_unrendered(walk, path, seen, 0);
        json_decref(seen);
        return rc;
    }
    complete_empty_kustomization(walk, path);
    rc = render_kustomize(walk->render, path, overlay, &text, walk->err);
    if (rc == ERR_NOTFOUND && walk->plan->may_lack_renderer && walk->sources == NULL) {
        walk->plan->lacks_renderer = true;
        walk->plan->whole = false;
        return ERR_NONE;
    }
    if (rc == ERR_NOMEM)
        return rc;
    if (rc != ERR_NONE) {
        walk_record_fault(walk, path);
        free(text);
        return ERR_NONE;
    }
    rc = walk_add_text(walk, text, strlen(text), path);
    free(text);
    return rc;
}

/* Matches "apps/APP/files", which holds files for native workloads. */
static bool is_for_workloads(const char *path)
{
    const char *app = strncmp(path, "apps/", 5) == 0 ? strchr(path + 5, '/') : NULL;

    return app != NULL && strcmp(app, "/files") == 0;
}

static int add_folder(const struct walk *walk, const char *path, int depth)
{
    json_t *names = checkout_list(walk->render, path), *item;
    char inner[RENDER_PATH_MAX];
    bool flux = has_name(names, COMPONENTS);
    size_t at;
    int rc = ERR_NONE;

    if (is_kustomized(names) && !flux) {
        json_decref(names);
        return add_kustomized(walk, path, NULL);
    }
    if (has_name(names, "Chart.yaml")) {
        plan_add_message(walk->plan->notes, "%s is a Helm chart: only a HelmRelease installs it",
                         path);
        json_array_clear(names);
    }
    walk->plan->flux += flux;
    json_array_foreach(names, at, item)
    {
        const char *name = json_string_value(item);
        if (rc != ERR_NONE || (flux && strcmp(name, COMPONENTS) == 0))
            continue;
        if (!render_join(path, item, inner) || depth == DEPTH_MAX) {
            err_set(walk->err, ERR_LIMIT, "the path is too long");
            walk_record_fault(walk, path);
        } else if (text_ends_with(name, "/")) {
            rc = is_for_workloads(inner) ? ERR_NONE : add_folder(walk, inner, depth + 1);
        } else if (is_yaml(name)) {
            rc = add_file(walk, inner);
        }
    }
    json_decref(names);
    return rc;
}

/* Lists all manifests under a folder, as Flux does, for a generated kustomization.yaml. */
static void list_resources(const struct walk *walk, const char *base, const char *below,
                           json_t *list, int depth)
{
    char path[2 * RENDER_PATH_MAX], inner[RENDER_PATH_MAX];
    json_t *names, *item;
    size_t at, size;

    snprintf(path, sizeof path, "%s%s%s", base, below[0] != '\0' ? "/" : "", below);
    names = checkout_list(walk->render, path);
    if (below[0] != '\0' && is_kustomized(names))
        json_array_append_new(list, json_string(below));
    else if (!has_name(names, "Chart.yaml"))
        json_array_foreach(names, at, item)
        {
            const char *name = json_string_value(item);
            (void)render_join(below, item, inner);
            snprintf(path, sizeof path, "%s/%s", base, inner);
            if (text_ends_with(name, "/") && depth < DEPTH_MAX) {
                list_resources(walk, base, inner, list, depth + 1);
            } else if (is_yaml(name)) {
                char *text = render_text(walk->render, path, &size);
                if (text != NULL && strstr(text, "apiVersion:") != NULL)
                    json_array_append_new(list, json_string(inner));
                free(text);
            }
        }
    json_decref(names);
}

/* Adds the folder @path, rendered with @overlay. */
static int add_overlaid(const struct walk *walk, const char *path, const json_t *overlay,
                        bool kustomized)
{
    char file[RENDER_PATH_MAX + 32];
    json_t *list = json_array(), *whole = json_pack("{s:o}", "resources", list);
    int rc;

    snprintf(file, sizeof file, "%s/kustomization.yaml", path);
    if (!kustomized) {
        list_resources(walk, path, "", list, 0);
        render_put(walk->render, file, whole);
    }
    rc = add_kustomized(walk, path, overlay);
    if (!kustomized)
        render_put(walk->render, file, NULL);
    json_decref(whole);
    return rc;
}

/* ---- settings of a Flux Kustomization ---- */

/* Translates the fields that kustomize also has into an overlay. Returns NULL if none is set. */
static json_t *build_overlay(const json_t *document)
{
    static const char *const same[] = {"patches", "images", "namePrefix", "nameSuffix"};
    const json_t *spec = json_object_get(document, "spec"), *item;
    const char *ns = object_text(spec, "targetNamespace");
    const json_t *common = json_object_get(spec, "commonMetadata");
    json_t *overlay = json_object(), *components = json_array();
    char path[RENDER_PATH_MAX], base[RENDER_PATH_MAX];
    size_t at;

    for (size_t i = 0; i < sizeof same / sizeof same[0]; i++)
        json_object_set(overlay, same[i], json_object_get(spec, same[i]));
    if (ns[0] != '\0')
        json_object_set_new(overlay, "namespace", json_string(ns));
    if (json_object_get(common, "labels") != NULL)
        json_object_set_new(overlay, "labels",
                            json_pack("[{s:O}]", "pairs", json_object_get(common, "labels")));
    json_object_set(overlay, "commonAnnotations", json_object_get(common, "annotations"));
    flux_path(object_text(spec, "path"), base, sizeof base);
    json_array_foreach(json_object_get(spec, "components"), at, item)
    {
        flux_path(object_text(item, ""), path, sizeof path);
        json_array_append_new(components, json_sprintf("../tree/%s/%s", base, path));
    }
    if (json_array_size(components) > 0)
        json_object_set(overlay, "components", components);
    json_decref(components);
    if (json_object_size(overlay) > 0)
        return overlay;
    json_decref(overlay);
    return NULL;
}

static int read_folder(const struct walk *walk, const char *path, bool kustomized)
{
    json_t *overlay = build_overlay(walk->plan->sets[walk->set].document);
    int rc =
        overlay != NULL ? add_overlaid(walk, path, overlay, kustomized) : add_folder(walk, path, 0);

    json_decref(overlay);
    return rc;
}

/* If a source of variables is missing, the folder itself may have it. Flux needs such a Secret to
 * be created by hand first. */
static int find_variables(struct walk walk, const char *path, bool kustomized,
                          struct substitution *substitution)
{
    int rc = walk_collect_variables(&walk, substitution);

    if (rc != ERR_NOTFOUND)
        return rc;
    walk.sources = json_array();
    rc = read_folder(&walk, path, kustomized);
    if (rc == ERR_NONE)
        rc = walk_collect_variables(&walk, substitution);
    json_decref(walk.sources);
    return rc;
}

static int add_set_folder(struct walk *walk, const char *path, bool kustomized)
{
    struct plan *plan = walk->plan;
    const json_t *document = plan->sets[walk->set].document;
    struct substitution substitution = {json_object(), json_object(), .secrets = plan->secrets};
    int rc = find_variables(*walk, path, kustomized, &substitution);

    if (rc == ERR_NOTFOUND) {
        plan_add_message(plan->missing, "Kustomization %s waits: %s", plan->sets[walk->set].name,
                         walk->err->text);
        plan->sets[walk->set].unread = true;
        plan->whole = false;
        rc = ERR_NONE;
    } else if (rc == ERR_NONE) {
        if (json_object_size(substitution.variables) > 0 ||
            object_is(document, "spec.postBuild.substituteStrategy", "Always"))
            walk->substitution = &substitution;
        rc = read_folder(walk, path, kustomized);
        walk->substitution = NULL;
    }
    json_decref(substitution.variables);
    json_decref(substitution.secret_names);
    return rc;
}

int plan_add_folder(struct plan *plan, struct render *render, unsigned set, struct err *err)
{
    const struct set *current = &plan->sets[set];
    struct walk walk = {plan, render, set, .err = err};
    char path[RENDER_PATH_MAX]; /* a copy, because plan->sets may be reallocated */
    enum origin origin;
    json_t *names;
    int rc = ERR_NONE;

    snprintf(path, sizeof path, "%s", current->path);
    names = render_list(render, path);
    if (json_is_true(object_at(current->document, "spec.suspend"))) {
        walk.sources = plan->known;
        rc = names != NULL ? read_folder(&walk, path, is_kustomized(names)) : ERR_NONE;
    } else if (set > 0 && (origin = plan_check_origin(plan, render, current->document,
                                                      names != NULL)) != ORIGIN_HERE) {
        plan->whole = plan->whole && origin != ORIGIN_OTHER_REF;
    } else if (names != NULL) {
        rc = add_set_folder(&walk, path, is_kustomized(names));
    } else if (set > 0) {
        plan_add_message(plan->faults, "Kustomization %s: there is no folder %s", current->name,
                         path);
        plan->whole = false;
    }
    json_decref(names);
    return rc;
}
