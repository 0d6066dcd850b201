#include "agent/supervisor/overlay/os_mount.h"

#include <errno.h>
#include <stdio.h>
#include <sys/mount.h>
#include <unistd.h>

#include "agent/supervisor/overlay/os_layer.h"
#include "agent/supervisor/overlay/os_locks.h"
#include "agent/supervisor/overlay/os_stack.h"
#include "agent/supervisor/overlay/os_volumes.h"
#include "agent/sys/namespaces/id_block.h"
#include "agent/sys/namespaces/os_user_namespace.h"
#include "agent/sys/os_data_root.h"

/* Each of these features would tie the layer to one build, or store less than whole files. */
#define PLAIN_FILES "index=off,metacopy=off,redirect_dir=off,xino=off"
#define BY_FD "/proc/self/fd/%d"
#define PROC_PATH_MAX 48

static int explain(const char *step, struct err *err)
{
    bool is_unsupported = errno == EINVAL || errno == ENODEV || errno == ENOSYS || errno == EPERM;

    return err_errno(err, is_unsupported ? ERR_DENIED : ERR_IO, errno, "%s", step);
}

/* A build belongs to root, and a layer to the id block that has unpacked or built it. */
static struct id_mapping choose_mapping(int folder, const struct stat *owner)
{
    struct id_mapping ids = {.uid = owner->st_uid, .gid = owner->st_gid, .count = 1};
    struct stat top;

    if (os_fstat(folder, &top) == 0 && id_block_has(top.st_uid)) {
        ids.inside = id_block_root(top.st_uid);
        ids.count = ID_BLOCK_SIZE;
    }
    return ids;
}

/* Replaces *@folder by a mount of it with the ids of the user namespace @mapping. */
static int map_folder(int *folder, int mapping, struct err *err)
{
    struct mount_attr attributes = {.attr_set = MOUNT_ATTR_IDMAP | MOUNT_ATTR_RDONLY,
                                    .userns_fd = (unsigned)mapping};
    int tree = open_tree(*folder, "", AT_EMPTY_PATH | OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
    int rc = ERR_NONE;

    if (tree < 0 || mount_setattr(tree, "", AT_EMPTY_PATH, &attributes, sizeof attributes) != 0 ||
        move_mount(tree, "", *folder, "", MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH) != 0)
        rc = explain("create an idmapped mount", err);
    if (tree >= 0) {
        close(*folder);
        *folder = tree;
    }
    return rc;
}

/* Shows all folders as @owner's, without a write to the card. A namespace takes a process to make,
 * so folders of one owner share it. */
static int map_stack(struct stack *stack, const struct stat *owner, struct err *err)
{
    struct id_mapping mapped = {0};
    int mapping = -1, rc = ERR_NONE;

    for (size_t i = 0; rc == ERR_NONE && i < stack->count; i++) {
        struct id_mapping ids = choose_mapping(stack->folders[i], owner);

        if (mapping < 0 || ids.inside != mapped.inside) {
            if (mapping >= 0)
                close(mapping);
            mapping = os_user_namespace_open(ids);
            mapped = ids;
        }
        rc = mapping >= 0 ? map_folder(&stack->folders[i], mapping, err)
                          : explain("create a user namespace", err);
    }
    if (mapping >= 0)
        close(mapping);
    return rc;
}

/* The kernel gets descriptors, because the program could replace a directory by a link. */
static int mount_layers(const char *build, const struct stack *stack, int home, int upper,
                        const char *work, struct err *err)
{
    int scratch = os_layer_open(AT_FDCWD, work), place = os_layer_open(home, OVERLAY_MAIN);
    char target[PROC_PATH_MAX];
    int rc = ERR_NONE;

    snprintf(target, sizeof target, BY_FD, place);
    if (upper < 0 || !os_stack_mount(stack, upper, scratch, PLAIN_FILES) ||
        mount(build, target, NULL, MS_BIND, NULL) != 0)
        rc = explain("mount an overlay", err);
    /* Without a work directory the kernel mounts it read-only, and it would stay so. */
    if (rc == ERR_NONE && access(build, W_OK) != 0 && errno == EROFS)
        rc = err_set(err, ERR_NOSPACE, "its folder cannot be made writable; is the disk full?");
    if (place >= 0)
        close(place);
    if (scratch >= 0)
        close(scratch);
    return rc;
}

static int prepare_volumes(const struct overlay_spec *spec, int home, int upper, struct err *err)
{
    int overlay = os_layer_open(home, OVERLAY_MAIN);
    int rc = os_volumes_fill(spec, err);

    if (rc == ERR_NONE)
        rc = os_volumes_bind(spec, overlay, upper, err);
    if (overlay >= 0)
        close(overlay);
    return rc;
}

/* A layer and its work directory must be on one mount. So both are opened through the data root,
 * and not at the home, where a folder on a disk is a mount of its own. */
int os_mount_overlay(const struct overlay_spec *spec, size_t layer, struct err *err)
{
    char folder[PATH_MAX], work[PATH_MAX];
    struct overlay_spec in_root = *spec;
    struct stack stack = {0};
    struct stat owner;
    int home, stored, upper;
    int rc = os_data_find_folder(spec->home, folder, err);

    in_root.home = folder;
    if (rc == ERR_NONE)
        rc =
            os_locks_format_path(folder, overlay_place(spec), overlay_layer_name(layer), work, err);
    if (rc == ERR_NONE)
        rc = os_folder_make(work, 0700, 0700, err);
    if (rc != ERR_NONE)
        return rc;
    if (!os_stack_unshare())
        return explain("create a mount namespace", err);
    home = os_layer_open_place(spec);
    stored = os_layer_open_place(&in_root);
    upper = os_layer_open(stored, overlay_layer_name(layer)); /* before the overlay covers it */
    if (home < 0 || stored < 0 || os_fstat(home, &owner) != 0)
        rc = err_errno(err, ERR_IO, errno, "open its data folder");
    else if ((rc = os_stack_open(spec->build, &stack, err)) == ERR_NONE && owner.st_uid != 0)
        rc = map_stack(&stack, &owner, err);
    if (rc == ERR_NONE)
        rc = mount_layers(spec->build, &stack, home, upper, work, err);
    os_stack_close(&stack);
    if (rc == ERR_NONE && overlay_is_of_image(spec))
        rc = prepare_volumes(spec, home, upper, err);
    if (upper >= 0)
        close(upper);
    if (home >= 0)
        close(home);
    if (stored >= 0)
        close(stored);
    return rc;
}
