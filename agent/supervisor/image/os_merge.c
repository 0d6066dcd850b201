#include "agent/supervisor/image/os_merge.h"

#include <errno.h>
#include <limits.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/supervisor/overlay/os_layer.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

struct merge {
    const char *folder;
    int top; /* that folder */
};

static bool is_marked(const struct tree_entry *entry, const char *attribute)
{
    int directory = os_layer_open(entry->dir, entry->name);
    bool has_mark = directory >= 0 && fgetxattr(directory, attribute, NULL, 0) >= 0;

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

static bool link_file(int top, const struct tree_entry *entry)
{
    return linkat(entry->dir, entry->name, top, entry->path, 0) == 0;
}

static int merge_with_lower(const struct merge *merge, const struct tree_entry *entry,
                            struct err *err)
{
    bool is_directory = S_ISDIR(entry->stat.st_mode), is_added;
    struct stat lower;
    bool has_lower = os_fstatat(merge->top, entry->path, &lower, AT_SYMLINK_NOFOLLOW) == 0;
    bool joins_lower =
        has_lower && is_directory && S_ISDIR(lower.st_mode) && !is_marked(entry, MERGE_OPAQUE);

    if (joins_lower && is_marked(entry, MERGE_IMPLIED))
        return ERR_NONE;
    if (has_lower && !joins_lower && remove_lower(merge, entry, &lower, err) != ERR_NONE)
        return err->code;
    if (is_directory)
        is_added = add_directory(merge->top, entry);
    else
        is_added = os_layer_is_whiteout(&entry->stat) || link_file(merge->top, entry);
    return is_added ? ERR_NONE : err_errno(err, ERR_IO, errno, "create /%.200s", entry->path);
}

/* A walk visits a directory before its contents, and has made it a real one by then. So no path
 * here leads through a symbolic link. Most files replace nothing, and need only one call. */
static int merge_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    const struct merge *merge = context;
    bool is_file = !S_ISDIR(entry->stat.st_mode) && !os_layer_is_whiteout(&entry->stat);

    return is_file && link_file(merge->top, entry) ? ERR_NONE : merge_with_lower(merge, entry, err);
}

int merge_layer(const char *layer, const char *folder, struct err *err)
{
    struct merge merge = {folder, os_layer_open(AT_FDCWD, folder)};
    int from = os_layer_open(AT_FDCWD, layer);
    int rc = from >= 0 && merge.top >= 0
                 ? os_folder_walk(from, 0, merge_entry, &merge, err)
                 : err_errno(err, ERR_IO, errno, "open the layer %s", layer);

    if (from >= 0)
        close(from);
    if (merge.top >= 0)
        close(merge.top);
    return rc;
}
