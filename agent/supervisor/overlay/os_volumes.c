#include "agent/supervisor/overlay/os_volumes.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/supervisor/overlay/os_entry.h"
#include "agent/supervisor/overlay/os_layer.h"
#include "agent/sys/namespaces/os_root.h"
#include "agent/sys/os_file.h"

static bool is_filled(int directory)
{
    return fgetxattr(directory, LAYER_VOLUME, NULL, 0) >= 0;
}

/* The overlay copies a file to the layer before any change of its status, even an empty one. */
static int copy_up(void *context, const struct tree_entry *entry, struct err *err)
{
    (void)context;
    if (fchownat(entry->dir, entry->name, (uid_t)-1, (gid_t)-1, AT_SYMLINK_NOFOLLOW) != 0)
        return err_errno(err, ERR_IO, errno, "copy %.100s", entry->path);
    return ERR_NONE;
}

/* The mark comes last, so the next start completes what a power cut has interrupted. */
static int fill_volume(int volume, struct err *err)
{
    int rc = os_folder_walk(volume, 0, copy_up, NULL, err);

    if (rc == ERR_NONE && (syncfs(volume) != 0 || !os_layer_write(volume, LAYER_VOLUME, "1")))
        rc = err_errno(err, ERR_IO, errno, "mark it");
    return rc;
}

static bool is_same_directory(int a, int b)
{
    struct stat first, second;

    return os_fstat(a, &first) == 0 && os_fstat(b, &second) == 0 && first.st_ino == second.st_ino;
}

/* agent-image gives it to the program's user, whom only it knows. */
static int make_volume(int root, const char *path, int *volume, struct err *err)
{
    mode_t mask = umask(022);
    struct stat top;

    if (os_fstat(root, &top) == 0)
        *volume = os_root_make_folder(root, path, top.st_uid, top.st_gid);
    umask(mask);
    if (*volume < 0 || !os_layer_write(*volume, LAYER_UNOWNED, "1"))
        return err_errno(err, ERR_IO, errno, "create the volume %.100s", path);
    return ERR_NONE;
}

int os_volumes_fill(const struct overlay_spec *spec, struct err *err)
{
    int root = os_layer_open(AT_FDCWD, spec->build), rc = ERR_NONE;
    const char *rest = spec->volumes;
    char path[PATH_MAX];

    if (root < 0)
        return err_errno(err, ERR_IO, errno, "open its image");
    while (rc == ERR_NONE && text_next_line(&rest, path, sizeof path)) {
        int volume = os_root_open(root, path, O_RDONLY | O_DIRECTORY);

        if (volume < 0 && errno == ENOENT)
            rc = make_volume(root, path, &volume, err);
        if (volume < 0)
            continue;
        if (rc == ERR_NONE && !is_filled(volume) && !is_same_directory(volume, root) &&
            fill_volume(volume, err) != ERR_NONE)
            rc = err_wrap(err, "fill the volume %.100s from its image", path);
        close(volume);
    }
    close(root);
    return rc;
}

bool os_volumes_is_filled(const struct tree_entry *entry)
{
    int volume = S_ISDIR(entry->stat.st_mode) ? os_layer_open(entry->dir, entry->name) : -1;
    bool has_mark = volume >= 0 && is_filled(volume);

    if (volume >= 0)
        close(volume);
    return has_mark;
}

static int remove_whiteout(void *context, const struct tree_entry *entry, struct err *err)
{
    (void)context;
    return os_layer_is_whiteout(&entry->stat) ? os_entry_remove(entry, err) : ERR_NONE;
}

static bool read_path(int fd, char path[PATH_MAX])
{
    char link[sizeof "/proc/self/fd/2147483647"];
    ssize_t length;

    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    length = readlink(link, path, PATH_MAX - 1);
    path[length > 0 ? length : 0] = '\0';
    return length > 0;
}

/* The image may reach @volume through symbolic links, which the layer lacks. */
static int open_in_layer(int overlay, int volume, int layer)
{
    char top[PATH_MAX], path[PATH_MAX];

    if (!read_path(overlay, top) || !read_path(volume, path) || !text_starts_with(path, top) ||
        path[strlen(top)] != '/')
        return -1;
    return os_root_open_without_links(layer, path + strlen(top) + 1, O_RDONLY | O_DIRECTORY);
}

/* A volume that was filled just now may have whiteouts, which would show as files. */
static int bind_volume(int stored, int volume, struct err *err)
{
    struct mount_attr attributes = {.attr_set = MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV};
    bool is_detached = fgetxattr(stored, LAYER_OPAQUE, NULL, 0) >= 0;
    int rc =
        is_detached ? ERR_NONE : os_folder_walk(stored, WALK_LENIENT, remove_whiteout, NULL, err);
    int tree;

    if (rc != ERR_NONE)
        return rc;
    tree = open_tree(stored, "", AT_EMPTY_PATH | OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
    if (tree < 0 || mount_setattr(tree, "", AT_EMPTY_PATH, &attributes, sizeof attributes) != 0 ||
        move_mount(tree, "", volume, "", MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH) != 0)
        rc = err_errno(err, ERR_IO, errno, "mount it");
    if (tree >= 0)
        close(tree);
    return rc;
}

int os_volumes_bind(const struct overlay_spec *spec, int overlay, int layer, struct err *err)
{
    const char *rest = spec->volumes;
    char path[PATH_MAX];
    int rc = ERR_NONE;

    while (rc == ERR_NONE && text_next_line(&rest, path, sizeof path)) {
        int volume = os_root_open(overlay, path, O_RDONLY | O_DIRECTORY);
        int stored = volume >= 0 ? open_in_layer(overlay, volume, layer) : -1;

        if (stored >= 0 && is_filled(stored) && bind_volume(stored, volume, err) != ERR_NONE)
            rc = err_wrap(err, "the volume %.100s", path);
        if (stored >= 0)
            close(stored);
        if (volume >= 0)
            close(volume);
    }
    return rc;
}

/* An opaque directory would list whiteouts as files. Copies have neither of them, which is why the
 * mark is an attribute of its own. */
int os_volumes_detach(const struct tree_entry *entry, struct err *err)
{
    int volume = S_ISDIR(entry->stat.st_mode) ? os_layer_open(entry->dir, entry->name) : -1;
    int rc = volume >= 0 && is_filled(volume) ? WALK_SKIP : ERR_NONE;

    if (rc == WALK_SKIP && !os_entry_is_opaque(entry)) {
        if (os_folder_walk(volume, WALK_LENIENT, remove_whiteout, NULL, err) != ERR_NONE)
            rc = err->code;
        else if (!os_layer_write(volume, LAYER_OPAQUE, "y"))
            rc = err_errno(err, ERR_IO, errno, "detach the volume %.100s", entry->path);
    }
    if (volume >= 0)
        close(volume);
    return rc;
}
