/* The first Kustomization of a cluster is generated, so users change it by a patch: in the
 * kustomization.yaml next to it, or in their FluxInstance. That is how it gets `decryption` and
 * `postBuild`, which must be known before its folder is read. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/k3s/manifest/document.h"
#include "agent/k3s/manifest/os_plan_inside.h"

/* Returns the documents of @text, or NULL. kustomize reports what is wrong with them. */
static json_t *parse_documents(const char *text)
{
    json_t *documents = NULL;
    struct err ignored;

    if (text != NULL)
        (void)document_read(text, strlen(text), &documents, &ignored);
    return documents;
}

static json_t *read_documents(const struct render *render, const char *folder, const char *name)
{
    char path[2 * RENDER_PATH_MAX];
    json_t *documents;
    size_t size;
    char *text;

    snprintf(path, sizeof path, "%s/%s", folder, name);
    text = strstr(name, "..") == NULL ? render_text(render, path, &size) : NULL;
    documents = parse_documents(text);
    free(text);
    return documents;
}

/* @patch is a merge patch, or a JSON patch of which only whole fields of the spec count. */
static void apply_patch(json_t *root, const json_t *target, const json_t *patch)
{
    static const char spec[] = "/spec/";
    const char *kind = object_text(target != NULL ? target : patch, "kind");
    const char *name = target != NULL ? object_text(target, "name") : object_name(patch);
    const json_t *step;
    size_t at;

    if (strcmp(kind, "Kustomization") != 0 || object_at(target, "labelSelector") != NULL ||
        (name[0] != '\0' && strcmp(name, object_name(root)) != 0))
        return;
    json_object_update_recursive(json_object_get(root, "spec"), json_object_get(patch, "spec"));
    json_array_foreach(patch, at, step)
    {
        const char *path = object_text(step, "path");
        if (strncmp(path, spec, strlen(spec)) == 0 && strchr(path + strlen(spec), '/') == NULL)
            json_object_set(json_object_get(root, "spec"), path + strlen(spec),
                            json_object_get(step, "value"));
    }
}

void plan_patch_root(const struct render *render, const char *folder, const json_t *patches,
                     json_t *root)
{
    const json_t *entry, *patch;
    size_t i, k;

    json_array_foreach(patches, i, entry)
    {
        const char *file =
            json_is_string(entry) ? json_string_value(entry) : object_text(entry, "path");
        json_t *documents = file[0] != '\0' ? read_documents(render, folder, file)
                                            : parse_documents(object_text(entry, "patch"));
        json_array_foreach(documents, k, patch)
        {
            apply_patch(root, json_object_get(entry, "target"), patch);
        }
        json_decref(documents);
    }
}

void plan_patch_bootstrap(const struct render *render, const char *file, json_t *root)
{
    const char *slash = strrchr(file, '/');
    char folder[RENDER_PATH_MAX];
    json_t *documents;

    snprintf(folder, sizeof folder, "%.*s", slash != NULL ? (int)(slash - file) : 0, file);
    documents = read_documents(render, folder, "kustomization.yaml");
    plan_patch_root(render, folder,
                    object_at(json_array_get(documents, 0), "patchesStrategicMerge"), root);
    plan_patch_root(render, folder, object_at(json_array_get(documents, 0), "patches"), root);
    json_decref(documents);
}
