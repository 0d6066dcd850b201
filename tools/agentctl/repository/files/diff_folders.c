#include "tools/agentctl/repository/files/diff_folders.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/desired/parse/overlays.h"
#include "agent/sys/os_child.h"
#include "proto/base/id.h"

#define LISTING_MAX ((size_t)DESIRED_FILES_MAX * DESIRED_PATH_MAX)
#define GIT_MS 60000
#define DEPTH_MAX 16 /* of kustomize folders that include each other */

/* ---- references in a kustomization.yaml ---- */

/* The length of the folder in @path if that is a kustomization, else 0. */
static size_t kustomize_folder_length(const char *path)
{
    const char *name = strrchr(path, '/');

    if (name == NULL ||
        (strcmp(name, "/kustomization.yaml") != 0 && strcmp(name, "/kustomization.yml") != 0 &&
         strcmp(name, "/Kustomization") != 0))
        return 0;
    return (size_t)(name - path);
}

bool folders_any(const struct desired_file *files, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (kustomize_folder_length(files[i].path) > 0)
            return true;
    return false;
}

static json_t *read_references(const struct desired_file *file)
{
    char path[OVERLAYS_PATH_MAX];
    json_t *list = json_array();

    for (size_t at = 0; overlays_reference(file, &at, path);)
        if (path[0] != '\0')
            json_array_append_new(list, json_string(path));
    return list;
}

json_t *folders_references(const struct desired_file *files, size_t count)
{
    json_t *all = json_object();

    for (size_t i = 0; i < count; i++) {
        size_t len = kustomize_folder_length(files[i].path);
        char folder[DESIRED_PATH_MAX];
        if (len == 0 || len >= sizeof folder)
            continue;
        memcpy(folder, files[i].path, len);
        folder[len] = '\0';
        json_object_set_new(all, folder, read_references(&files[i]));
    }
    return all;
}

/* ---- the files of a folder ---- */

static bool run_in_folder(const char *folder, const char *const *argv, const char *input,
                          struct child_result *result)
{
    const struct child_spec spec = {.argv = argv,
                                    .cwd = folder,
                                    .input = input,
                                    .input_size = input != NULL ? strlen(input) : 0,
                                    .output_max = LISTING_MAX,
                                    .timeout_ms = GIT_MS};

    if (child_run(&spec, result, NULL) != ERR_NONE)
        return false;
    if (result->status == 0 && result->output != NULL)
        return true;
    child_result_free(result);
    return false;
}

/* Keeps the lines that name a readable file, and strips a leading "./". */
static void filter_readable(const char *folder, char *lines)
{
    char *out = lines, *rest = lines, *line;
    char path[2 * DESIRED_PATH_MAX + 1];

    while ((line = strsep(&rest, "\n")) != NULL) {
        const char *plain = strncmp(line, "./", 2) == 0 ? line + 2 : line;
        size_t len = strlen(plain);
        if (len == 0 || snprintf(path, sizeof path, "%s/%s", folder, plain) >= (int)sizeof path ||
            access(path, R_OK) != 0)
            continue;
        memmove(out, plain, len);
        out += len;
        *out++ = '\n';
    }
    *out = '\0';
}

json_t *folders_blobs(const char *folder)
{
    static const char *const tracked[] = {
        "git", "-c", "core.quotePath=false", "ls-files", "-co", "--exclude-standard", NULL};
    static const char *const found[] = {"find", ".",     "-name", ".git",   "-prune",
                                        "-o",   "-type", "f",     "-print", NULL};
    static const char *const hash[] = {"git", "hash-object", "--stdin-paths", NULL};
    struct child_result names, ids;
    json_t *blobs = NULL;
    char *name, *id, *next_name, *next_id;

    if (!run_in_folder(folder, tracked, NULL, &names) &&
        !run_in_folder(folder, found, NULL, &names))
        return NULL;
    filter_readable(folder, names.output);
    if (run_in_folder(folder, hash, names.output, &ids)) {
        blobs = json_object();
        next_name = names.output;
        next_id = ids.output;
        while ((name = strsep(&next_name, "\n")) != NULL && (id = strsep(&next_id, "\n")) != NULL)
            if (name[0] != '\0')
                json_object_set_new(blobs, name, json_string(id));
        child_result_free(&ids);
    }
    child_result_free(&names);
    return blobs;
}

/* ---- digests ---- */

/* Hashes a file, or a folder with its files and references. The order of the files does not matter.
 */
static uint64_t hash_path(const json_t *references, const json_t *blobs, const char *path,
                          int depth)
{
    size_t len = strlen(path);
    uint64_t sum = 0;
    const char *name;
    json_t *value;
    size_t i;

    json_object_foreach((json_t *)blobs, name, value) if (strncmp(name, path, len) == 0 &&
                                                          (name[len] == '/' || name[len] == '\0'))
        sum += hash64_mix(hash64_string(name), hash64_string(json_string_value(value)));
    json_array_foreach(depth < DEPTH_MAX ? json_object_get(references, path) : NULL, i, value) sum =
        hash64_mix(sum, hash_path(references, blobs, json_string_value(value), depth + 1));
    return sum;
}

void folders_mix(struct desired *desired, const json_t *references, const json_t *blobs)
{
    for (size_t i = 0; i < desired->foreign_count; i++) {
        const struct desired_foreign *foreign = &desired->foreign[i];
        if (foreign->api_version[0] == '\0')
            desired_mix_foreign(desired, i, hash_path(references, blobs, foreign->name, 0));
    }
}
