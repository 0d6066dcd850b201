/* The files of a commit: which of them concern Covey, their order, folders of kustomize. */
#include "agent/desired/parse/files.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "agent/desired/parse/sources.h"
#include "proto/base/array.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"

#define SOURCES "files/" /* in the folder of an app */

const char *files_base_name(const char *path)
{
    const char *slash = strrchr(path, '/');

    return slash != NULL ? slash + 1 : path;
}

const char *files_folder_of(struct build *build, const char *path)
{
    return build_text(build, &build->scratch, "%.*s", (int)(files_base_name(path) - path) - 1,
                      path);
}

const char *files_skip_app(const char *path)
{
    const char *slash = text_starts_with(path, APPS) ? strchr(path + strlen(APPS), '/') : NULL;

    return slash != NULL ? slash + 1 : NULL;
}

bool files_kustomization(const char *path)
{
    const char *name = files_base_name(path);

    return strcmp(name, "kustomization.yaml") == 0 || strcmp(name, "kustomization.yml") == 0 ||
           strcmp(name, "Kustomization") == 0;
}

/* Below apps/APP/files/: what workloads may take in as it is. */
static bool is_source(const char *path)
{
    const char *inside = files_skip_app(path);

    return inside != NULL && text_starts_with(inside, SOURCES);
}

/* macOS stores the attributes of "x.yaml" in "._x.yaml" on FAT, network shares and in archives. */
static bool is_apple_double(const char *path)
{
    return strncmp(files_base_name(path), "._", 2) == 0;
}

static bool is_read(const char *path)
{
    if (is_apple_double(path))
        return false;
    if (strcmp(path, CLUSTER_FILE) == 0)
        return true;
    if (strncmp(path, APPS, strlen(APPS)) != 0)
        return false;
    return text_ends_with(path, ".yaml") || text_ends_with(path, ".yml") ||
           files_kustomization(path) || is_source(path) || sources_is_marker(path);
}

/* A name by which people may mean a document, and which is none: "api.YAML", "shop.yaml.txt". */
bool files_astray(const char *path)
{
    static const char *const clusters[] = {DESIRED_CLUSTERS_ASTRAY, NULL};
    const char *name = files_base_name(path);

    if (is_read(path) || is_apple_double(path))
        return false;
    if (strncasecmp(path, APPS, strlen(APPS)) == 0)
        return strcasestr(name, ".yaml") != NULL || strcasestr(name, ".yml") != NULL;
    return text_list_has(clusters, path);
}

bool desired_beside(const char *path)
{
    static const char *const folders[] = {DESIRED_BESIDE, NULL};
    size_t len = strcspn(path, "/");

    for (size_t i = 0; folders[i] != NULL; i++)
        if (strlen(folders[i]) == len && memcmp(path, folders[i], len) == 0)
            return true;
    return false;
}

bool desired_wants(const char *path)
{
    return is_read(path) || files_astray(path) ||
           (desired_beside(path) && !is_apple_double(path) &&
            (text_ends_with(path, ".yaml") || text_ends_with(path, ".yml") ||
             files_kustomization(path)));
}

bool files_has_line(const char *text, size_t size, const char *begin)
{
    int line_end = newline_is_cr(text, size) ? '\r' : '\n';

    for (const char *at = text, *end; size >= strlen(begin); size -= (size_t)(end - at), at = end) {
        if (strncmp(at, begin, strlen(begin)) == 0)
            return true;
        end = memchr(at, line_end, size);
        if (end == NULL)
            break;
        end++;
    }
    return false;
}

bool files_mentions(const struct desired_file *file, const char *word)
{
    struct unicode_text text;
    /* The parser reports a file that cannot be decoded. */
    bool has_word = unicode_decode(file->data, file->size, &text) != ERR_NONE ||
                    memmem(text.data, text.size, word, strlen(word)) != NULL;

    unicode_text_free(&text);
    return has_word;
}

static bool has_manifest(const struct desired_file *file)
{
    struct unicode_text text;
    bool has_it;

    (void)unicode_decode(file->data, file->size, &text);
    has_it = files_has_line(text.data, text.size, "apiVersion: " KIND_API_GROUP);
    unicode_text_free(&text);
    return has_it;
}

int files_note_astray(struct build *build, const struct desired_file *file)
{
    static const char *const meant[] = {".yaml", ".yml", ".txt"};
    const char *name = files_base_name(file->path);
    size_t len = strlen(name);
    bool fault = false;

    if (!has_manifest(file))
        return 0;
    if (desired_beside(file->path))
        return note_add(build, true, file->path, NULL, "",
                        "this file is not read, because its folder is %.4s and not apps. Rename "
                        "the folder: git mv %.4s tmp && git mv tmp apps",
                        file->path, file->path);
    /* What has another ending, as web.yaml.bak, was probably put aside on purpose. */
    for (size_t i = 0; i < sizeof meant / sizeof meant[0]; i++)
        fault = fault || (len > strlen(meant[i]) &&
                          strcasecmp(name + len - strlen(meant[i]), meant[i]) == 0);
    return note_add(build, fault, file->path, NULL, "",
                    "%s is not read, although it contains a manifest: expected %s", name,
                    strchr(file->path, '/') == NULL ? CLUSTER_FILE : "a name that ends in .yaml");
}

/* Whether a file that might be a source is a document all the same: none may be lost. */
bool files_document(const struct desired_file *file)
{
    if (strcmp(files_base_name(file->path), ".sops.yaml") == 0) /* whom SOPS encrypts for */
        return false;
    if (!is_source(file->path))
        return !sources_is_marker(file->path);
    if (!text_ends_with(file->path, ".yaml") && !text_ends_with(file->path, ".yml"))
        return false;
    /* A file that ends with the colon has no version. */
    return file->size > 0 && files_has_line(file->data, file->size - 1, "apiVersion:");
}

/* The index of the first source whose path is not less than @path. */
static size_t find_source(const struct build *build, const char *path)
{
    size_t low = 0, high = build->source_count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (strcmp(build->sources[middle]->path, path) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct desired_file *files_find(const struct build *build, const char *path)
{
    size_t at = find_source(build, path);

    return at < build->source_count && strcmp(build->sources[at]->path, path) == 0
               ? build->sources[at]
               : NULL;
}

const struct desired_file *build_source(const struct build *build, const char *app,
                                        const char *path)
{
    char whole[DESIRED_PATH_MAX];
    int n = snprintf(whole, sizeof whole, APPS "%s/" SOURCES "%s", app, path);

    return n >= 0 && (size_t)n < sizeof whole ? files_find(build, whole) : NULL;
}

const char *build_source_text(struct build *build, const struct desired_file *file)
{
    size_t at = find_source(build, file->path);

    assert(at < build->source_count);
    if (build->source_texts == NULL)
        build->source_texts = arena_array(&build->scratch, build->source_count, sizeof(char *));
    if (build->source_texts == NULL)
        return NULL;
    if (build->source_texts[at] == NULL)
        build->source_texts[at] = arena_text(build->arena, file->data, file->size);
    else
        build->shared_bytes += file->size;
    return build->source_texts[at];
}

struct source_folder build_source_folder(const struct build *build, const char *app,
                                         const char *path)
{
    char prefix[DESIRED_PATH_MAX];
    int n = snprintf(prefix, sizeof prefix, APPS "%s/" SOURCES "%s/", app, path);
    size_t first, end;

    if (n < 0 || (size_t)n >= sizeof prefix)
        return (struct source_folder){0};
    first = end = find_source(build, prefix);
    while (end < build->source_count && strncmp(build->sources[end]->path, prefix, (size_t)n) == 0)
        end++;
    return (struct source_folder){build->sources + first, end - first, (size_t)n};
}

static int by_path(const void *left, const void *right)
{
    const struct desired_file *a = *(const struct desired_file *const *)left;
    const struct desired_file *b = *(const struct desired_file *const *)right;

    return strcmp(a->path, b->path);
}

/* Whether the first @len bytes of @path are one of the folders of @files. */
static bool is_folder(const struct files *files, const char *path, size_t len)
{
    char folder[DESIRED_PATH_MAX];

    snprintf(folder, sizeof folder, "%.*s", (int)len, path);
    return array_find(files->folders, files->folder_count, sizeof(char *), 0, folder) != NULL;
}

/* A folder above the one that holds @path, or with @own that one itself, belongs to kustomize. */
bool files_in_folder(const struct files *files, const char *path, bool own)
{
    const char *slash = strrchr(path, '/');

    for (const char *p = strchr(path, '/'); p != NULL && p <= slash; p = strchr(p + 1, '/')) {
        if (p == slash && !own)
            return false;
        if (is_folder(files, path, (size_t)(p - path)))
            return true;
    }
    return false;
}

/* Whether @path makes its folder one of kustomize or a Helm chart, whose templates are not YAML. */
static bool marks_folder(const char *path)
{
    return files_kustomization(path) ||
           (strcmp(files_base_name(path), "Chart.yaml") == 0 && !is_source(path) &&
            strchr(path + strlen(APPS), '/') != NULL);
}

int files_folders(struct build *build, struct files *files)
{
    files->folders = arena_array(&build->scratch, files->count, sizeof(char *));
    if (files->folders == NULL)
        return report_no_memory(&build->report);
    for (size_t i = 0; i < files->count; i++)
        if (marks_folder(files->sorted[i]->path))
            files->folders[files->folder_count++] = files_folder_of(build, files->sorted[i]->path);
    array_sort(files->folders, files->folder_count, sizeof(char *), 0);
    return 0;
}

static int check_limits(struct build *build, const struct files *files)
{
    size_t total = 0;

    for (size_t i = 0; i < files->count; i++) {
        const struct desired_file *file = files->sorted[i];
        if (strlen(file->path) >= DESIRED_PATH_MAX)
            return report_add(&build->report, ERR_LIMIT, file->path, 1,
                              "the path is longer than %d bytes", DESIRED_PATH_MAX - 1);
        if (i > 0 && strcmp(files->sorted[i - 1]->path, file->path) == 0)
            return report_add(&build->report, ERR_INVALID, file->path, 1,
                              "two files have the same path");
        if (file->size > DESIRED_FILE_MAX)
            return report_add(&build->report, ERR_LIMIT, file->path, 1,
                              "the file has %zu bytes; expected at most %d", file->size,
                              DESIRED_FILE_MAX);
        total += file->size;
        if (total > DESIRED_TREE_MAX)
            return report_add(&build->report, ERR_LIMIT, file->path, 1,
                              "all files together have more than %d bytes", DESIRED_TREE_MAX);
    }
    return 0;
}

int files_sort(struct build *build, const struct desired_file *all, size_t count,
               struct files *files)
{
    size_t beside = 0;

    for (size_t i = 0; i < count; i++)
        beside += desired_beside(all[i].path);
    if (count - beside > DESIRED_FILES_MAX)
        return report_add(&build->report, ERR_LIMIT, "apps", 0, "%zu files; expected at most %d",
                          count - beside, DESIRED_FILES_MAX);
    files->sorted = arena_array(&build->scratch, count, sizeof(struct desired_file *));
    if (files->sorted == NULL)
        return report_no_memory(&build->report);
    for (size_t i = 0; i < count; i++)
        if (files_astray(all[i].path) && files_note_astray(build, &all[i]) != 0)
            return ERR_NOMEM;
        else if (is_read(all[i].path))
            files->sorted[files->count++] = &all[i];
    qsort(files->sorted, files->count, sizeof(struct desired_file *), by_path);
    return check_limits(build, files);
}

/* ---- the apps, and the folders that they build ---- */

bool desired_app_of_path(const char *path, char app[NODE_NAME_MAX + 1])
{
    size_t len;

    if (!text_starts_with(path, APPS))
        return false;
    path += strlen(APPS);
    len = strcspn(path, "/");
    if (path[len] != '/' || len > NODE_NAME_MAX)
        return false;
    snprintf(app, NODE_NAME_MAX + 1, "%.*s", (int)len, path);
    return name_valid(app);
}

/* Fills @folders, unless it is NULL, and returns their number. */
static size_t list_folders(struct build *build, struct desired_folder *folders)
{
    char app[NODE_NAME_MAX + 1], last[NODE_NAME_MAX + 1] = "";
    size_t count = 0;

    for (size_t i = 0; i < build->source_count; i++) {
        const char *path = build->sources[i]->path;
        const char *source = sources_is_marker(path) ? strstr(path, "//") + 2 : NULL;

        if (!desired_app_of_path(path, app) || (source == NULL && strcmp(app, last) == 0))
            continue;
        memcpy(last, app, sizeof last);
        if (folders != NULL)
            folders[count].app = build_text(build, build->arena, "%s", app);
        if (folders != NULL && source != NULL)
            folders[count].source =
                build_text(build, build->arena, "%.*s", (int)strlen(source) - 1, source);
        count++;
    }
    return count;
}

void folders_finish(struct build *build)
{
    struct desired_folder *folders =
        arena_array(build->arena, list_folders(build, NULL) + 1, sizeof *folders);

    if (folders == NULL) {
        report_no_memory(&build->report);
        return;
    }
    build->desired->folder_count = list_folders(build, folders);
    build->desired->folders = folders;
}
