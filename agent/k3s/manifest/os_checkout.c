#include "agent/k3s/manifest/os_checkout.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/desired/parse/sources.h"
#include "agent/desired/roots.h"
#include "agent/k3s/manifest/document.h"
#include "agent/k3s/manifest/ignore.h"
#include "agent/sys/os_file.h"

#define IGNORE_FILE ".sourceignore"
#define LINK_PREFIX ".covey-outside-"

static bool is_within(const char *path, const char *folder)
{
    return path_is_within((struct path_part){path, strlen(path)},
                          (struct path_part){folder, strlen(folder)});
}

bool checkout_resolve(const struct render *render, const char *path, char real[PATH_MAX])
{
    char given[PATH_MAX], top[PATH_MAX];

    return os_path_format(given, NULL, "%s/" RENDER_TREE, render->folder) == ERR_NONE &&
           realpath(given, top) != NULL &&
           os_path_format(given, NULL, "%s/%s", top, path) == ERR_NONE &&
           realpath(given, real) != NULL && is_within(real, top);
}

/* ---- .sourceignore ---- */

struct level { /* a folder on the way from the checkout's root to a file */
    const struct level *parent;
    const char *patterns; /* its .sourceignore, or NULL */
    size_t path_length;   /* of its path, with the final "/" */
    int depth;
};

static bool is_ignored(const struct level *level, const char *path)
{
    bool ignored = level->parent != NULL && is_ignored(level->parent, path);

    return level->patterns != NULL
               ? ignore_matches(level->patterns, path + level->path_length, ignored)
               : ignored;
}

/* Cleans the folder @name in @parent_fd, whose path is @path ("" or ending in "/"). Also deletes
 * the links that an earlier commit needed. */
static int remove_ignored(int parent_fd, const char *name, const char *path,
                          const struct level *parent, struct err *err)
{
    int fd = openat(parent_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
    struct level level = {parent, NULL, strlen(path), parent != NULL ? parent->depth + 1 : 0};
    struct text patterns = {0};
    const struct dirent *entry;
    int rc;

    if (dir == NULL) {
        rc = err_errno(err, ERR_IO, errno, "open the folder %s of the commit", path);
        if (fd >= 0)
            close(fd);
        return rc;
    }
    rc = os_file_read(fd, IGNORE_FILE, O_NOFOLLOW, RENDER_FILE_MAX, &patterns, err);
    level.patterns = rc == ERR_NONE ? patterns.data : NULL;
    rc = rc == ERR_NONE || rc == ERR_NOTFOUND ? ERR_NONE : err_wrap(err, "%s" IGNORE_FILE, path);
    while (rc == ERR_NONE && (entry = readdir(dir)) != NULL) {
        const char *child = entry->d_name;
        char inner[RENDER_PATH_MAX];
        struct stat of;
        if (strcmp(child, ".") == 0 || strcmp(child, "..") == 0 ||
            os_fstatat(fd, child, &of, AT_SYMLINK_NOFOLLOW) != 0 ||
            snprintf(inner, sizeof inner, "%s%s%s", path, child, S_ISDIR(of.st_mode) ? "/" : "") >=
                (int)sizeof inner)
            continue;
        if (!S_ISDIR(of.st_mode)) {
            if ((strncmp(child, LINK_PREFIX, strlen(LINK_PREFIX)) == 0 ||
                 is_ignored(&level, inner)) &&
                unlinkat(fd, child, 0) != 0)
                rc = err_errno(err, ERR_IO, errno, "leave out %s", inner);
        } else if (level.depth < CHECKOUT_DEPTH_MAX) {
            rc = remove_ignored(fd, child, inner, &level, err);
            (void)unlinkat(fd, child, AT_REMOVEDIR); /* succeeds only if it is empty */
        }
    }
    text_free(&patterns);
    closedir(dir);
    return rc;
}

/* ---- files of other folders ----
 * Flux lets a kustomization.yaml name any file of the repository. kustomize allows either the files
 * of its own folder or all files of the machine, so the others are linked into that folder. */

struct links {
    const struct render *render;
    char folder[RENDER_PATH_MAX]; /* "" or ending in "/" */
    char real[PATH_MAX];
    unsigned count;
};

/* Rewrites @value if it names a file in another folder. In the "files" of a generator (@keyed) it
 * is "KEY=PATH", or a path whose last component is the key. */
static void link_file(struct links *links, json_t *value, bool keyed)
{
    const char *text = json_string_value(value), *equals = keyed ? strchr(text, '=') : NULL;
    const char *slash = strrchr(text, '/'), *base = slash != NULL ? slash + 1 : text;
    char path[PATH_MAX], source[PATH_MAX], name[NAME_MAX + 1];
    struct stat of;

    if (os_path_format(path, NULL, "%s%s", links->folder, equals != NULL ? equals + 1 : text) !=
            ERR_NONE ||
        !checkout_resolve(links->render, path, source) || is_within(source, links->real) ||
        os_stat(source, &of) != 0 || !S_ISREG(of.st_mode))
        return;
    if (snprintf(name, sizeof name, LINK_PREFIX "%u-%s", links->count, base) >= (int)sizeof name ||
        os_path_format(path, NULL, "%s/%s", links->real, name) != ERR_NONE ||
        link(source, path) != 0)
        return; /* kustomize then reports the file */
    links->count++;
    if (equals != NULL)
        snprintf(path, sizeof path, "%.*s=%s", (int)(equals - text), text, name);
    else
        snprintf(path, sizeof path, "%s%s%s", keyed ? base : "", keyed ? "=" : "", name);
    json_string_set(value, path);
}

/* Visits the fields of a kustomization that hold paths. @field is the name of @value. */
static void link_files(struct links *links, const char *field, json_t *value)
{
    static const char fields[] =
        " resources bases crds configurations generators transformers validators openapi patches"
        " patchesStrategicMerge patchesJson6902 replacements path configMapGenerator"
        " secretGenerator files envs env ";
    char word[32];
    const char *key;
    json_t *item;
    size_t at;

    if (json_is_string(value))
        link_file(links, value, strcmp(field, "files") == 0);
    json_array_foreach(value, at, item)
    {
        link_files(links, field, item);
    }
    json_object_foreach(value, key, item)
    {
        snprintf(word, sizeof word, " %s ", key);
        if (strstr(fields, word) != NULL)
            link_files(links, key, item);
    }
}

/* Does nothing unless the file @path is a kustomization. */
static int prepare_kustomization(const struct render *render, const char *path, struct err *err)
{
    static const char *const names[] = {"kustomization.yaml", "kustomization.yml", "Kustomization",
                                        NULL};
    const char *slash = strrchr(path, '/'), *name = slash != NULL ? slash + 1 : path;
    struct links links = {.render = render};
    json_t *documents = NULL;
    struct err ignored; /* kustomize reports it */
    size_t size;
    char *text = text_list_has(names, name) ? render_text(render, path, &size) : NULL;
    int rc = ERR_NONE;

    snprintf(links.folder, sizeof links.folder, "%.*s", (int)(name - path), path);
    if (text != NULL && checkout_resolve(render, links.folder, links.real) &&
        document_read(text, size, &documents, &ignored) == ERR_NONE)
        link_files(&links, "", json_array_get(documents, 0));
    if (links.count > 0 && !render_put(render, path, json_array_get(documents, 0)))
        rc = err_errno(err, ERR_IO, errno, "prepare %s", path);
    json_decref(documents);
    free(text);
    return rc;
}

int checkout_prepare(const struct render *render, struct err *err)
{
    char top[PATH_MAX];
    json_t *files;
    int rc = os_path_format(top, err, "%s/" RENDER_TREE, render->folder);

    if (rc == ERR_NONE)
        rc = remove_ignored(AT_FDCWD, top, "", NULL, err);
    files = render_find(render, "", CHECKOUT_DEPTH_MAX, render_list);
    for (size_t i = 0; rc == ERR_NONE && i < json_array_size(files); i++)
        rc = prepare_kustomization(render, json_string_value(json_array_get(files, i)), err);
    json_decref(files);
    return rc;
}

/* ---- the source folders of builds ---- */

static_assert(RENDER_SOURCES_MAX == SOURCES_MAX, "every source folder needs an entry");

/* Scans the files of @folder, and appends its subfolders to @queue. */
static int scan_folder(const struct render *render, const char *folder, struct sources *sources,
                       json_t *queue, struct err *err)
{
    json_t *names = render_list(render, folder);
    char path[RENDER_PATH_MAX];
    int rc = ERR_NONE;

    for (size_t i = 0; rc == ERR_NONE && i < json_array_size(names); i++) {
        const json_t *name = json_array_get(names, i);
        struct desired_file file = {.path = path};
        char *text = NULL;

        if (!render_join(folder, name, path))
            continue;
        if (text_ends_with(json_string_value(name), "/"))
            json_array_append_new(queue, json_string(path));
        else if (sources_may_name(sources, path))
            file.data = text = render_text(render, path, &file.size);
        if (text != NULL)
            rc = sources_scan(sources, &file, err);
        free(text);
    }
    json_decref(names);
    return rc;
}

int checkout_find_sources(struct render *render, struct err *err)
{
    json_t *queue = json_pack("[s]", "apps"); /* level by level, as sources_scan needs it */
    struct sources sources = {0};
    int rc = ERR_NONE;

    for (size_t i = 0; rc == ERR_NONE && i < json_array_size(queue); i++) {
        const char *folder = json_string_value(json_array_get(queue, i));
        bool was_pushed = false;

        if (sources_is_unclaimed(&sources, folder))
            rc = render_was_pushed(render, folder, &was_pushed, err);
        if (was_pushed)
            rc = sources_add_pushed(&sources, folder, err);
        if (rc == ERR_NONE && !sources_contain(&sources, folder))
            rc = scan_folder(render, folder, &sources, queue, err);
    }
    render->source_count = sources.count;
    for (size_t i = 0; i < sources.count; i++)
        render->sources[i] = hash64_string(sources.items[i].folder);
    sources_free(&sources);
    json_decref(queue);
    return rc;
}

static bool is_source(const struct render *render, const char *path)
{
    uint64_t hash = hash64_string(path);

    for (size_t i = 0; i < render->source_count; i++)
        if (render->sources[i] == hash)
            return true;
    return false;
}

json_t *checkout_list(const struct render *render, const char *path)
{
    json_t *names = render_list(render, path);
    char inner[RENDER_PATH_MAX];

    for (size_t i = json_array_size(names); i-- > 0;)
        if (render_join(path, json_array_get(names, i), inner) && is_source(render, inner))
            json_array_remove(names, i);
    return names;
}
