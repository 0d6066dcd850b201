#include "agent/supervisor/shim/host_folders.h"

#include <errno.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

#include "agent/sys/namespaces/id_block.h"
#include "agent/sys/namespaces/os_root.h"
#include "agent/sys/namespaces/os_user_namespace.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/disk_paths.h"

#define INERT (MS_NOSUID | MS_NODEV | MS_NOEXEC)

static const char *find_path(const char *entry)
{
    return entry + 1;
}

/* Another app may write in a folder above, and could lead the path anywhere with a link. */
static int open_folder(const char *path)
{
    return os_root_open_without_links(AT_FDCWD, path, O_PATH | O_DIRECTORY);
}

int host_folders_check(const struct shim_sandbox *sandbox, struct err *err)
{
    for (const char *const *entry = sandbox->folders; *entry != NULL; entry++) {
        const char *path = find_path(*entry);
        int fd = open_folder(path);

        if (fd >= 0)
            close(fd);
        else if (errno == ELOOP)
            return err_set(err, ERR_NOTFOUND,
                           "the path %s has a symbolic link: name the folder that it leads to",
                           path);
        else if (errno == ENOENT)
            return err_set(err, ERR_NOTFOUND,
                           "there is no folder %s: bring it back and restart the app, or correct "
                           "the setting folders",
                           path);
        else
            return err_errno(err, ERR_NOTFOUND, errno, "open the folder %s", path);
    }
    return ERR_NONE;
}

/* The root of an image may become any of its users, so it sees the owners as they are, as with
 * Docker. Any other workload takes the place of the folder's owner. */
static int open_mapping(const struct shim_sandbox *sandbox, const struct stat *folder)
{
    struct id_mapping ids = {.uid = sandbox->folder_uid, .gid = sandbox->folder_gid, .count = 1};
    bool is_image_root = id_block_has(ids.uid) && ids.uid == id_block_root(ids.uid);

    if (is_image_root && folder->st_uid < ID_BLOCK_SIZE && folder->st_gid < ID_BLOCK_SIZE) {
        ids.count = ID_BLOCK_SIZE;
    } else {
        ids.inside = folder->st_uid;
        ids.inside_gid = &folder->st_gid;
    }
    return os_user_namespace_open(ids);
}

/* NFS, SMB and FUSE cannot map owners. What their mounts allow every user is left then. */
static void map_owner(const struct shim_sandbox *sandbox, int tree)
{
    struct mount_attr attributes = {.attr_set = MOUNT_ATTR_IDMAP};
    struct stat folder;
    int mapping = os_fstat(tree, &folder) == 0 ? open_mapping(sandbox, &folder) : -1;

    if (mapping < 0)
        return;
    attributes.userns_fd = (unsigned)mapping;
    (void)mount_setattr(tree, "", AT_EMPTY_PATH, &attributes, sizeof attributes);
    close(mapping);
}

static int detach_folder(const struct shim_sandbox *sandbox, const char *entry)
{
    struct mount_attr attributes = {.attr_set = MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV};
    int folder = open_folder(find_path(entry)), tree;

    if (folder < 0)
        return -1;
    tree = open_tree(folder, "", AT_EMPTY_PATH | OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
    close(folder);
    if (tree < 0)
        return -1;
    map_owner(sandbox, tree);
    if (entry[0] != SHIM_FOLDER_WRITABLE)
        attributes.attr_set |= MOUNT_ATTR_RDONLY;
    return mount_setattr(tree, "", AT_EMPTY_PATH, &attributes, sizeof attributes) == 0 ? tree : -1;
}

int host_folders_detach(const struct shim_sandbox *sandbox, struct host_folders *folders)
{
    *folders = (struct host_folders){.entries = sandbox->folders};
    for (; folders->entries[folders->count] != NULL; folders->count++) {
        folders->trees[folders->count] = detach_folder(sandbox, folders->entries[folders->count]);
        if (folders->trees[folders->count] < 0)
            return -1;
    }
    return 0;
}

/* The first folder above @path that others may not enter is covered with an empty one. */
static int open_way(const char *path)
{
    char above[PATH_MAX];
    struct stat info;

    for (const char *at = strchr(path + 1, '/'); at != NULL; at = strchr(at + 1, '/')) {
        if (os_path_format(above, NULL, "%.*s", (int)(at - path), path) != ERR_NONE ||
            os_stat(above, &info) != 0)
            break;
        if ((info.st_mode & S_IXOTH) == 0 &&
            mount("tmpfs", above, "tmpfs", INERT, "mode=0755") != 0)
            return -1;
    }
    return os_folder_make(path, 0755, 0755, NULL) == ERR_NONE ? 0 : -1;
}

int host_folders_open_ways(const struct host_folders *folders)
{
    for (size_t i = 0; i < folders->count; i++)
        if (open_way(find_path(folders->entries[i])) != 0)
            return -1;
    return 0;
}

/* The top of a disk has the data of other apps. A mount point cannot be renamed or removed either.
 */
static int cover_data(const char *path)
{
    char data[PATH_MAX];
    struct stat info;

    if (os_path_format(data, NULL, "%s/" DISK_DATA_FOLDER, path) != ERR_NONE ||
        os_lstat(data, &info) != 0 || !S_ISDIR(info.st_mode))
        return 0;
    return mount("tmpfs", data, "tmpfs", INERT | MS_RDONLY, "mode=0555");
}

int host_folders_attach(const struct host_folders *folders)
{
    for (size_t i = 0; i < folders->count; i++) {
        const char *path = find_path(folders->entries[i]);

        if (move_mount(folders->trees[i], "", AT_FDCWD, path, MOVE_MOUNT_F_EMPTY_PATH) != 0 ||
            cover_data(path) != 0)
            return -1;
        close(folders->trees[i]);
    }
    return 0;
}
