#include "tools/agentctl/apps/one_off/os_view.h"

#include <errno.h>
#include <mntent.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_file.h"

#define LINKS_MAX 40 /* in one path, as in Linux */

const char *view_find_rest(const char *path, const char *folder)
{
    const char *rest = text_starts_with(path, folder) ? path + strlen(folder) : NULL;

    return rest != NULL && (*rest == '\0' || *rest == '/') ? rest : NULL;
}

/* A later mount covers the earlier ones. */
const struct view_mount *view_find_mount(const struct view *view, const char *inside)
{
    for (size_t i = view->count; i-- > 0;)
        if (view_find_rest(inside, view->mounts[i].inside) != NULL)
            return &view->mounts[i];
    return NULL;
}

const struct view_mount *view_find_mount_point(const struct view *view, const char *inside)
{
    const struct view_mount *mount = view_find_mount(view, inside);

    return mount != NULL && strcmp(mount->inside, inside) == 0 ? mount : NULL;
}

int view_locate(const struct view *view, const char *inside, char real[PATH_MAX], struct err *err)
{
    const struct view_mount *mount = view_find_mount(view, inside);

    if (mount == NULL)
        return os_path_format(real, err, "%s%s", view->root, inside[0] != '\0' ? inside : "/.");
    if (mount->source[0] != '\0')
        return os_path_format(real, err, "%s%s", mount->source, inside + strlen(mount->inside));
    if (mount->type == CONTAINER_MOUNT_TMPFS)
        return err_set(err, ERR_INVALID,
                       "%.200s exists only in the memory of the running container, where the "
                       "command run reaches it",
                       mount->inside);
    return err_set(err, ERR_INVALID, "%.200s belongs to the Pi, and not to the app", mount->inside);
}

static bool read_link(const struct view *view, const char *inside, char target[PATH_MAX])
{
    char real[PATH_MAX];
    ssize_t length = view_locate(view, inside, real, NULL) == ERR_NONE
                         ? readlink(real, target, PATH_MAX - 1)
                         : -1;

    if (length > 0)
        target[length] = '\0';
    return length > 0;
}

static void cut_last_name(char *inside)
{
    char *slash = strrchr(inside, '/');

    if (slash != NULL)
        *slash = '\0';
}

int view_resolve(const struct view *view, const char *path, char inside[PATH_MAX], struct err *err)
{
    char unread[PATH_MAX], next[PATH_MAX], target[PATH_MAX], *rest = unread;
    int links = 0, rc = os_path_format(unread, err, "%s", path);

    inside[0] = '\0';
    while (rc == ERR_NONE && rest != NULL) {
        const char *name = strsep(&rest, "/");

        if (strcmp(name, "..") == 0)
            cut_last_name(inside);
        if (name[0] == '\0' || strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
            continue;
        rc = os_path_format(next, err, "%s/%s", inside, name);
        if (rc != ERR_NONE || !read_link(view, next, target)) {
            memcpy(inside, next, sizeof next);
            continue;
        }
        if (++links > LINKS_MAX)
            return err_set(err, ERR_INVALID, "the symbolic links of %.200s form a loop", path);
        if (target[0] == '/')
            inside[0] = '\0';
        rc = os_path_format(next, err, "%s/%s", target, rest != NULL ? rest : "");
        rest = memcpy(unread, next, sizeof next);
    }
    return rc;
}

/* As at a start, no symbolic link leads out of the folder @name of @parent, or of @parent if
 * @name is "". */
static int find_below(const char *parent, const char *name, const char *path, char real[PATH_MAX],
                      struct err *err)
{
    static struct view folder; /* too large for the stack */
    char inside[PATH_MAX];
    int rc = os_path_format(folder.root, err, "%s%s%s", parent, name[0] != '\0' ? "/" : "", name);

    if (rc == ERR_NONE)
        rc = view_resolve(&folder, path, inside, err);
    return rc == ERR_NONE ? os_path_format(real, err, "%s%s", folder.root, inside) : rc;
}

static int find_source(const struct view *view, const struct view_sources *sources,
                       const struct kind_mount *mount, char source[PATH_MAX], struct err *err)
{
    source[0] = '\0';
    switch ((enum container_mount_type)mount->type) {
    case CONTAINER_MOUNT_VOLUME:
    case CONTAINER_MOUNT_PROJECT:
    case CONTAINER_MOUNT_LAYER:
        return find_below(sources->home, container_mount_folder(mount->type), mount->source, source,
                          err);
    case CONTAINER_MOUNT_IMAGE:
        return find_below(view->root, "", mount->path, source, err);
    case CONTAINER_MOUNT_FILE:
        return sources->files != NULL ? find_below(sources->files, "", mount->source, source, err)
                                      : ERR_NONE;
    case CONTAINER_MOUNT_FOLDER: /* the sandbox has it at the same path as the Pi */
        return os_path_format(source, err, "/%s", mount->source);
    case CONTAINER_MOUNT_TMPFS:
    case CONTAINER_MOUNT_HOST:
        break;
    }
    return ERR_NONE;
}

int view_add_volumes(struct view *view, struct err *err)
{
    FILE *table = setmntent("/proc/self/mounts", "re");
    const struct mntent *entry;
    int rc = table != NULL ? ERR_NONE : err_errno(err, ERR_IO, errno, "list its mounts");

    while (rc == ERR_NONE && (entry = getmntent(table)) != NULL) {
        const char *inside = view_find_rest(entry->mnt_dir, view->root);
        struct view_mount *added = &view->mounts[view->count];

        if (inside == NULL || inside[0] == '\0' || view_find_mount_point(view, inside) != NULL)
            continue;
        if (view->count == (size_t)VIEW_MOUNTS_MAX) {
            rc = err_set(err, ERR_LIMIT, "it has more than %d mounts", VIEW_MOUNTS_MAX);
            break;
        }
        added->type = CONTAINER_MOUNT_IMAGE;
        snprintf(added->inside, sizeof added->inside, "%s", inside);
        snprintf(added->source, sizeof added->source, "%s", entry->mnt_dir);
        view->count++;
    }
    if (table != NULL)
        endmntent(table);
    return rc;
}

int view_add_mounts(struct view *view, const struct view_sources *sources, struct err *err)
{
    char line[CONTAINER_MOUNT_LINE_MAX];
    const char *rest = sources->mounts;
    struct kind_mount mount;
    int rc = ERR_NONE;

    while (rc == ERR_NONE && container_mount_next(&rest, line, &mount)) {
        struct view_mount *added = &view->mounts[view->count];
        bool is_missing;

        if (view->count == (size_t)VIEW_MOUNTS_MAX)
            return err_set(err, ERR_LIMIT, "it has more than %d mounts", VIEW_MOUNTS_MAX);
        added->type = (enum container_mount_type)mount.type;
        rc = view_resolve(view, mount.path, added->inside, err);
        if (rc == ERR_NONE)
            rc = find_source(view, sources, &mount, added->source, err);
        is_missing = added->source[0] != '\0' && access(added->source, F_OK) != 0;
        if (rc == ERR_NONE && (sources->includes_missing || !is_missing))
            view->count++;
    }
    return rc;
}
