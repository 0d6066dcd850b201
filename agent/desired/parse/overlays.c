/* In a Flux repository, k3s gets only what this cluster's Kustomizations reference, not every
 * overlay below apps/. This file approximates what agent-kube renders: a file counts if its folder
 * does. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "agent/desired/parse/files.h"
#include "agent/desired/parse/metallb.h"
#include "agent/desired/parse/overlays.h"
#include "agent/desired/rank.h"
#include "agent/desired/roots.h"
#include "proto/base/id.h"

#define FLUX "kustomize.toolkit.fluxcd.io/"
#define INSTANCE "FluxInstance"
#define KUSTOMIZATIONS_MAX 1024 /* Flux Kustomizations; agent-kube has the same limit */
#define INCLUDED_MAX 4096       /* folders that they reference, directly or not */

struct included {
    struct path_part path;
    bool applied; /* false: it is only a base of a folder that is applied */
};

struct overlays {
    struct build *build;
    const struct desired_file *files;
    size_t file_count;
    struct root *kustomizations;
    size_t kustomization_count;
    struct included *included;
    size_t included_count;
};

static struct path_part make_path(const char *text)
{
    return (struct path_part){text, strlen(text)};
}

/* ---- references out of a kustomize folder ---- */

bool overlays_reference(const struct desired_file *file, size_t *at, char path[OVERLAYS_PATH_MAX])
{
    static const char ends[] = " \t\r\n\"',]})#?";
    const char *slash = memrchr(file->path, '/', strlen(file->path)), *text;
    size_t used = slash != NULL ? (size_t)(slash - file->path) : 0, len = 0;

    text = memmem(file->data + *at, file->size - *at, "../", 3);
    if (text == NULL || used >= DESIRED_PATH_MAX)
        return false;
    while (text + len < file->data + file->size && strchr(ends, text[len]) == NULL)
        len++;
    *at = (size_t)(text - file->data) + len;
    memcpy(path, file->path, used);
    path[used] = '\0';
    for (; len >= 3 && memcmp(text, "../", 3) == 0; text += 3, len -= 3) {
        if (used == 0) { /* it leaves the repository */
            path[0] = '\0';
            return true;
        }
        while (used > 0 && path[--used] != '/') {
        }
    }
    while (len > 0 && text[len - 1] == '/')
        len--;
    if (len >= DESIRED_PATH_MAX)
        len = used = 0;
    if (used > 0)
        path[used++] = '/';
    memcpy(path + used, text, len);
    path[used + len] = '\0';
    return true;
}

/* ---- Flux Kustomizations ---- */

static const char *get_text(const struct tree_node *node, const char *first, const char *second)
{
    return tree_text(tree_get(node, first), second);
}

static void add_kustomization(struct overlays *o, const char *file, const struct tree_node *root)
{
    const char *from = get_text(tree_get(root, "spec"), "sourceRef", "kind");

    if (!text_starts_with(tree_text(root, "apiVersion"), FLUX) ||
        strcmp(tree_text(root, "kind"), "Kustomization") != 0 ||
        o->kustomization_count == KUSTOMIZATIONS_MAX)
        return;
    o->kustomizations[o->kustomization_count++] = (struct root){
        .file = file,
        .path = build_text(o->build, &o->build->scratch, "%s", get_text(root, "spec", "path")),
        .left_out = strcmp(get_text(root, "spec", "suspend"), "true") == 0 ||
                    (from[0] != '\0' && strcmp(from, "GitRepository") != 0),
    };
}

/* flux-operator creates a Kustomization for spec.sync of a FluxInstance. As in agent-kube, it
 * counts as defined in the folder that it applies, and only if that folder exists. */
static void add_instance(struct overlays *o, const struct tree_node *root)
{
    const struct tree_node *spec = tree_get(root, "spec");
    struct path_part path = path_normalize(get_text(spec, "sync", "path"));
    struct build *build = o->build;
    bool exists = false;

    if (strcmp(tree_text(root, "kind"), INSTANCE) != 0 ||
        strcmp(get_text(spec, "sync", "kind"), "GitRepository") != 0 ||
        o->kustomization_count == KUSTOMIZATIONS_MAX)
        return;
    for (size_t i = 0; i < o->file_count && !exists; i++)
        exists = path_is_within(make_path(o->files[i].path), path);
    if (exists)
        o->kustomizations[o->kustomization_count++] = (struct root){
            .file = build_text(build, &build->scratch, "%.*s/" INSTANCE, (int)path.len, path.text),
            .path = build_text(build, &build->scratch, "%.*s", (int)path.len, path.text),
        };
}

static void find_kustomizations(struct overlays *o)
{
    for (size_t i = 0; i < o->file_count; i++) {
        const struct desired_file *file = &o->files[i];
        const struct tree_document *document;
        struct arena trees = {0};
        if (!files_has_line(file->data, file->size, "apiVersion: " FLUX) &&
            memmem(file->data, file->size, INSTANCE, strlen(INSTANCE)) == NULL)
            continue;
        if (tree_parse(&trees, file->path, file->data, file->size, &document, NULL) == 0)
            for (; document != NULL; document = document->next) {
                add_kustomization(o, file->path, document->root);
                add_instance(o, document->root);
            }
        arena_free(&trees);
    }
}

/* ---- the folders that they include ---- */

static void include_folder(struct overlays *o, struct path_part path, bool applied)
{
    for (size_t i = 0; i < o->included_count; i++)
        if (path_is_within(path, o->included[i].path) && (o->included[i].applied || !applied))
            return;
    if (o->included_count < INCLUDED_MAX)
        o->included[o->included_count++] = (struct included){path, applied};
}

/* A base is listed as part of its overlay. What a cluster's folder includes is listed itself. */
static void include_references(struct overlays *o, const struct desired_file *file)
{
    char path[OVERLAYS_PATH_MAX];
    size_t at = 0;

    while (overlays_reference(file, &at, path))
        if (path[0] != '\0')
            include_folder(o, make_path(build_text(o->build, &o->build->scratch, "%s", path)),
                           !text_starts_with(file->path, APPS));
}

/* Walks the references breadth first: each folder appends those that it includes. */
static void follow_references(struct overlays *o)
{
    for (size_t i = 0; i < o->kustomization_count; i++)
        if (o->kustomizations[i].chosen && !o->kustomizations[i].left_out)
            include_folder(o, path_normalize(o->kustomizations[i].path), true);
    for (size_t t = 0; t < o->included_count; t++) {
        const struct path_part path = o->included[t].path;
        for (size_t i = 0; i < o->kustomization_count; i++)
            if (!o->kustomizations[i].left_out &&
                path_is_within(make_path(o->kustomizations[i].file), path))
                include_folder(o, path_normalize(o->kustomizations[i].path), true);
        for (size_t i = 0; i < o->file_count; i++)
            if (files_kustomization(o->files[i].path) &&
                path_is_within(make_path(o->files[i].path), path))
                include_references(o, &o->files[i]);
    }
}

static bool is_applied(const struct overlays *o, const struct desired_foreign *foreign)
{
    for (size_t i = 0; i < o->included_count; i++) {
        const struct included *included = &o->included[i];
        if (included->applied && (path_is_within(make_path(foreign->file), included->path) ||
                                  (foreign->api_version[0] == '\0' &&
                                   path_is_within(included->path, make_path(foreign->name)))))
            return true;
    }
    return false;
}

static void drop_unapplied(struct overlays *o)
{
    struct foreign_item **at = &o->build->foreign_items;

    while (*at != NULL)
        if (is_applied(o, &(*at)->foreign)) {
            at = &(*at)->next;
        } else {
            *at = (*at)->next;
            o->build->foreign_count--;
        }
}

/* If no manifest is below apps/, lists the cluster's entry folder to represent everything that
 * waits for k3s. */
static int add_entry_folder(const struct overlays *o)
{
    struct desired_foreign folder = {.line = 1, .api_version = "", .kind = "Kustomization"};
    const struct root *root = o->kustomizations;
    struct path_part path;

    while (root < o->kustomizations + o->kustomization_count &&
           !(root->chosen && desired_beside(root->file)))
        root++;
    if (root == o->kustomizations + o->kustomization_count)
        return 0;
    path = path_normalize(root->path);
    if (root->left_out || path.len == 0)
        path =
            (struct path_part){root->file, (size_t)(files_base_name(root->file) - root->file) - 1};
    for (size_t i = 0; i < o->file_count; i++)
        if (desired_beside(o->files[i].path) && desired_wants(o->files[i].path) &&
            strncasecmp(o->files[i].path, APPS, strlen(APPS)) != 0)
            folder.digest += hash64(o->files[i].data, o->files[i].size);
    folder.file = build_text(o->build, o->build->arena, "%s", root->file);
    folder.name = build_text(o->build, o->build->arena, "%.*s", (int)path.len, path.text);
    folder.rank = desired_kind_rank(folder.kind);
    return foreign_add(o->build, &folder, NULL);
}

/* @chosen: this cluster's folders are known. Otherwise everything below apps/ is searched. */
static int find_metallb_pool(const struct overlays *o, bool chosen)
{
    struct metallb found = {0};

    for (size_t i = 0; i < o->file_count; i++) {
        const char *path = o->files[i].path;
        bool counts = !chosen && strncmp(path, APPS, strlen(APPS)) == 0;
        for (size_t t = 0; t < o->included_count && !counts; t++)
            counts = path_is_within(make_path(path), o->included[t].path);
        if (counts && desired_wants(path) && !files_astray(path))
            metallb_scan(&found, &o->files[i]);
    }
    return metallb_finish(o->build, &found);
}

/* Nothing is applied to k3s until the cluster is named, so a push without workloads is rejected. */
static int note_ambiguous_cluster(struct build *build, const struct err *err)
{
    return note_add(build, build->workload_items == NULL, CLUSTER_FILE, NULL, "", "%s", err->text);
}

int overlays_finish(struct build *build, const struct desired_file *files, size_t count)
{
    struct overlays o = {.build = build, .files = files, .file_count = count};
    struct desired *desired = build->desired;
    struct err err;
    int rc = 0;

    o.kustomizations = arena_array(&build->scratch, KUSTOMIZATIONS_MAX, sizeof *o.kustomizations);
    o.included = arena_array(&build->scratch, INCLUDED_MAX, sizeof *o.included);
    if (o.kustomizations == NULL || o.included == NULL)
        return report_no_memory(&build->report);
    find_kustomizations(&o);
    for (size_t i = 0; i < o.kustomization_count; i++)
        desired->for_flux = desired->for_flux || desired_beside(o.kustomizations[i].file);
    /* If the entry point is outside the known folders, its references are unknown and nothing is
     * dropped. */
    if (desired->for_flux) {
        rc = roots_choose(o.kustomizations, o.kustomization_count, desired->cluster_name, &err);
        if (rc == ERR_NOMEM)
            return report_no_memory(&build->report);
        if (rc != ERR_NONE)
            return note_ambiguous_cluster(build, &err);
        follow_references(&o);
        drop_unapplied(&o);
        if (build->foreign_items == NULL)
            rc = add_entry_folder(&o);
    }
    return rc == 0 && desired->pool_first.family == 0 ? find_metallb_pool(&o, desired->for_flux)
                                                      : rc;
}
