#include "agent/supervisor/image/os_store.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/supervisor/image/distribution.h"
#include "agent/supervisor/overlay/os_layer.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/encoding.h"

#define IMAGES "overlay-images/images.json"
#define LAYERS "overlay-layers/layers.json"
#define LAYERS_MAX 512
#define OPAQUE "user.overlay.opaque" /* its name in a user namespace */
#define SHORT_ID 11                  /* digits of an id that buildah prints */

static json_t *load(const char *store, const char *name)
{
    char path[PATH_MAX];

    return os_path_format(path, NULL, "%s/%s", store, name) == ERR_NONE
               ? json_load_file(path, 0, NULL)
               : NULL;
}

static const json_t *find_entry(const json_t *list, const char *id)
{
    const json_t *entry;
    size_t i;

    json_array_foreach(list, i, entry)
    {
        if (strcmp(distribution_text(entry, "id"), id) == 0)
            return entry;
    }
    return NULL;
}

/* ---- the files ---- */

struct merge {
    const char *folder;
    int top; /* that folder */
};

static bool is_opaque(const struct tree_entry *entry)
{
    int directory = os_layer_open(entry->dir, entry->name);
    bool has_mark = directory >= 0 && fgetxattr(directory, OPAQUE, NULL, 0) >= 0;

    if (directory >= 0)
        close(directory);
    return has_mark;
}

static int remove_lower(const struct merge *merge, const struct tree_entry *entry,
                        const struct stat *lower, struct err *err)
{
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/%s", merge->folder, entry->path);

    if (rc == ERR_NONE && S_ISDIR(lower->st_mode))
        return os_folder_remove(path, err);
    if (rc == ERR_NONE && unlink(path) != 0)
        rc = err_errno(err, ERR_IO, errno, "replace /%.200s", entry->path);
    return rc;
}

static bool add_directory(int top, const struct tree_entry *entry)
{
    return (mkdirat(top, entry->path, 0700) == 0 || errno == EEXIST) &&
           fchownat(top, entry->path, entry->stat.st_uid, entry->stat.st_gid, 0) == 0 &&
           fchmodat(top, entry->path, entry->stat.st_mode & ALLPERMS, 0) == 0;
}

/* A walk visits a directory before its contents, and has made it a real one by then. So no path
 * here leads through a symbolic link. */
static int merge_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    const struct merge *merge = context;
    bool is_directory = S_ISDIR(entry->stat.st_mode), is_added;
    struct stat lower;
    bool has_lower = os_fstatat(merge->top, entry->path, &lower, AT_SYMLINK_NOFOLLOW) == 0;
    bool joins_lower = has_lower && is_directory && S_ISDIR(lower.st_mode) && !is_opaque(entry);

    if (has_lower && !joins_lower && remove_lower(merge, entry, &lower, err) != ERR_NONE)
        return err->code;
    if (is_directory)
        is_added = add_directory(merge->top, entry);
    else
        is_added = os_layer_is_whiteout(&entry->stat) ||
                   linkat(entry->dir, entry->name, merge->top, entry->path, 0) == 0;
    return is_added ? ERR_NONE : err_errno(err, ERR_IO, errno, "create /%.200s", entry->path);
}

static int merge_layers(const char *store, const char *top_layer, struct merge *merge,
                        struct err *err)
{
    json_t *layers = load(store, LAYERS);
    const char *chain[LAYERS_MAX];
    size_t count = 0;
    int rc = ERR_NONE;

    for (const char *id = top_layer; id[0] != '\0' && rc == ERR_NONE;) {
        const json_t *layer = find_entry(layers, id);

        if (layer == NULL)
            rc = err_set(err, ERR_IO, "buildah's store lacks the layer %.12s", id);
        else if (count == LAYERS_MAX)
            rc = err_set(err, ERR_LIMIT, "the image has more than %d layers", LAYERS_MAX);
        else
            chain[count++] = id;
        id = distribution_text(layer, "parent");
    }
    while (rc == ERR_NONE && count > 0) {
        char path[PATH_MAX];

        rc = os_path_format(path, err, "%s/overlay/%s/diff", store, chain[--count]);
        if (rc == ERR_NONE && access(path, F_OK) != 0)
            rc = err_errno(err, ERR_IO, errno, "open %s", path);
        if (rc == ERR_NONE)
            rc = os_folder_walk_path(path, 0, merge_entry, merge, err);
    }
    json_decref(layers);
    return rc;
}

/* An image's id is the digest of its configuration, and that file is named after the digest. */
json_t *store_load_config(const char *store, const char *id)
{
    char digest[sizeof "sha256:" + STORE_ID_TEXT], encoded[BASE64_TEXT(sizeof digest)];
    char name[PATH_MAX];

    snprintf(digest, sizeof digest, "sha256:%s", id);
    (void)base64_encode(BASE64_STANDARD, digest, strlen(digest), encoded);
    snprintf(name, sizeof name, "overlay-images/%s/=%s", id, encoded);
    return load(store, name);
}

int store_export(const char *store, const char *id, const char *folder, json_t **config,
                 struct err *err)
{
    json_t *images = load(store, IMAGES);
    const json_t *image = find_entry(images, id);
    struct merge merge = {folder, .top = -1};
    int rc = os_folder_make(folder, 0755, 0755, err);

    *config = image != NULL ? store_load_config(store, id) : NULL;
    if (rc == ERR_NONE && *config == NULL)
        rc = err_set(err, ERR_IO, "buildah's store lacks the image %.12s", id);
    if (rc == ERR_NONE && (merge.top = os_layer_open(AT_FDCWD, folder)) < 0)
        rc = err_errno(err, ERR_IO, errno, "open %s", folder);
    if (rc == ERR_NONE)
        rc = merge_layers(store, distribution_text(image, "layer"), &merge, err);
    if (merge.top >= 0)
        close(merge.top);
    json_decref(images);
    return rc;
}

/* ---- earlier steps ---- */

json_t *store_list_unused(const char *store, const char *used)
{
    json_t *images = load(store, IMAGES), *unused = json_array();

    for (size_t i = json_array_size(images); i-- > 0;) {
        const json_t *image = json_array_get(images, i);
        char start[SHORT_ID + 1];

        snprintf(start, sizeof start, "%.*s", SHORT_ID, distribution_text(image, "id"));
        if (json_array_size(json_object_get(image, "names")) == 0 && strstr(used, start) == NULL)
            (void)json_array_append(unused, json_object_get(image, "id"));
    }
    json_decref(images);
    return unused;
}
