#include "agent/deploy/builds/helper/os_image_layers.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/overlay/os_layer.h"
#include "agent/supervisor/overlay/os_stack.h"
#include "agent/sys/namespaces/os_root.h"

#define LAYER_BYTES "trusted.covey.bytes" /* of a finished layer: its size on the card */
#define NUMBER_TEXT sizeof "18446744073709551615"

/* Sets @attribute of the folder @path in @top, if the folder @entry is opaque. */
static bool copy_opaque_mark(const struct tree_entry *entry, int top, const char *path,
                             const char *attribute)
{
    int from = os_layer_open(entry->dir, entry->name), to;
    bool is_opaque, is_copied;

    if (from < 0)
        return false;
    is_opaque = fgetxattr(from, STACK_OPAQUE, NULL, 0) >= 0;
    close(from);
    if (!is_opaque)
        return true;
    to = os_layer_open(top, path);
    if (to < 0)
        return false;
    is_copied = os_layer_write(to, attribute, "y");
    close(to);
    return is_copied;
}

/* ---- built layers ---- */

/* A walk visits a folder before its contents, so no path here leads through a symbolic link. */
static int link_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    const struct stat *info = &entry->stat;
    int top = *(const int *)context;
    bool is_added;

    if (S_ISDIR(info->st_mode))
        is_added = mkdirat(top, entry->path, 0700) == 0 &&
                   fchownat(top, entry->path, info->st_uid, info->st_gid, 0) == 0 &&
                   fchmodat(top, entry->path, info->st_mode & ALLPERMS, 0) == 0 &&
                   copy_opaque_mark(entry, top, entry->path, STACK_OPAQUE);
    else
        is_added = linkat(entry->dir, entry->name, top, entry->path, 0) == 0;
    return is_added ? ERR_NONE : err_errno(err, ERR_IO, errno, "create /%.200s", entry->path);
}

/* A RUN can change the store, so no link in it is followed. */
static int link_layer(const struct job *job, const char *id, const char *folder, struct err *err)
{
    int cache = os_layer_open(AT_FDCWD, job->cache), top = os_layer_open(AT_FDCWD, folder);
    char path[sizeof IMAGE_BUILT_BEFORE IMAGE_BUILT_AFTER + STACK_NAME_MAX];
    int from, rc;

    snprintf(path, sizeof path, IMAGE_BUILT_BEFORE "%s" IMAGE_BUILT_AFTER, id);
    from = os_root_open_without_links(cache, path, O_RDONLY | O_DIRECTORY);
    rc = from >= 0 ? os_folder_walk(from, 0, link_entry, &top, err)
                   : err_errno(err, ERR_IO, errno, "open the layer %.12s", id);
    if (from >= 0)
        close(from);
    if (top >= 0)
        close(top);
    if (cache >= 0)
        close(cache);
    return rc;
}

/* A layer gets its name only when it is on the card, so a power cut leaves no half of one. */
static int take_layer(const struct job *job, const char *shared, const char *name, struct err *err)
{
    char part[PATH_MAX], path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/%s", shared, name);

    if (!os_stack_is_name(name))
        return err_set(err, ERR_IO, "a layer of the image has no valid name");
    if (rc != ERR_NONE || access(path, F_OK) == 0)
        return rc;
    rc = os_path_format(part, err, "%s/layer-XXXXXX", job->work);
    if (rc != ERR_NONE)
        return rc;
    if (mkdtemp(part) == NULL || chown(part, job->uid, job->uid) != 0 || chmod(part, 0755) != 0)
        return err_errno(err, ERR_IO, errno, "create a folder for a layer");
    rc = link_layer(job, name + strlen(job->order->cache) + strlen("."), part, err);
    if (rc == ERR_NONE)
        rc = os_folder_sync(part, err);
    if (rc == ERR_NONE && rename(part, path) != 0)
        rc = err_errno(err, ERR_IO, errno, "store a layer");
    return rc;
}

int image_layers_take_built(const struct job *job, const char *shared, struct err *err)
{
    char name[STACK_NAME_MAX + 1];
    struct text names;
    int rc = os_stack_read_names(job->result, &names, err);
    const char *rest = names.size > 0 ? names.data : "";

    while (rc == ERR_NONE && text_next_line(&rest, name, sizeof name))
        rc = take_layer(job, shared, name, err);
    text_free(&names);
    return rc;
}

/* ---- all layers ---- */

static int finish_entry(void *bytes, const struct tree_entry *entry, struct err *err)
{
    *(uint64_t *)bytes += (uint64_t)entry->stat.st_blocks * 512;
    if (S_ISDIR(entry->stat.st_mode) &&
        !copy_opaque_mark(entry, entry->dir, entry->name, LAYER_OPAQUE))
        return err_errno(err, ERR_IO, errno, "mark /%.200s", entry->path);
    return ERR_NONE;
}

/* The size comes last, so the next job completes what a power cut has interrupted. */
static int finish_layer(int layer, uint64_t *bytes, struct err *err)
{
    char number[NUMBER_TEXT];
    int rc;

    os_layer_read(layer, LAYER_BYTES, number, sizeof number);
    *bytes = strtoull(number, NULL, 10);
    if (number[0] != '\0')
        return ERR_NONE;
    rc = os_folder_walk(layer, 0, finish_entry, bytes, err);
    snprintf(number, sizeof number, "%" PRIu64, *bytes);
    if (rc == ERR_NONE && !os_layer_write(layer, LAYER_BYTES, number))
        rc = err_errno(err, ERR_IO, errno, "record the size of a layer");
    return rc;
}

int image_layers_finish(const struct job *job, uint64_t *bytes, struct err *err)
{
    struct stack stack;
    int rc = os_stack_open(job->result, &stack, err);

    *bytes = 0;
    for (size_t i = 0; rc == ERR_NONE && i < stack.count; i++) {
        uint64_t of_layer;

        rc = finish_layer(stack.folders[i], &of_layer, err);
        *bytes += of_layer;
    }
    os_stack_close(&stack);
    return rc;
}
