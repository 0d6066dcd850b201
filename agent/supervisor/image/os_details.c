#include "agent/supervisor/image/os_details.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "agent/supervisor/image/distribution.h"
#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/image/os_accounts.h"
#include "agent/supervisor/overlay/os_layer.h"
#include "agent/supervisor/overlay/os_stack.h"
#include "agent/sys/namespaces/os_root.h"

/* The overlay that adds the mount points needs these folders. */
#define SCRATCH "overlay"
#define SCRATCH_WORK SCRATCH "/work"
#define SCRATCH_MERGED SCRATCH "/merged"

/* ---- the top folder ---- */

/* crun would make what is missing in the app's layer, where a file counts as its data. */
static int make_mount_points(int root, struct err *err)
{
    static const char *const folders[] = {"etc", "dev", "proc", "sys", "run", "tmp"};
    static const char *const files[] = {"hosts", "hostname", "resolv.conf"};
    int etc, rc = ERR_NONE;

    for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++) {
        mode_t mode = strcmp(folders[i], "tmp") == 0 ? 01777 : 0755;

        if (mkdirat(root, folders[i], mode) == 0 && fchmodat(root, folders[i], mode, 0) != 0)
            return err_errno(err, ERR_IO, errno, "create its folder /%s", folders[i]);
    }
    etc = os_root_open(root, "etc", O_RDONLY | O_DIRECTORY);
    if (etc < 0)
        return err_errno(err, ERR_INVALID, errno, "open its folder /etc");
    for (size_t i = 0; rc == ERR_NONE && i < sizeof files / sizeof files[0]; i++)
        rc = os_file_replace(etc, files[i], "", 0, 0644, OS_VOLATILE, err);
    close(etc);
    return rc;
}

static int open_layers(const json_t *layers, const char *before, const char *after,
                       struct stack *stack, struct err *err)
{
    int rc = ERR_NONE;

    for (size_t i = 0; rc == ERR_NONE && i < json_array_size(layers); i++) {
        char path[PATH_MAX];

        rc = os_path_format(path, err, "%s%s%s", before,
                            json_string_value(json_array_get(layers, i)), after);
        if (rc == ERR_NONE)
            rc = os_stack_push(stack, AT_FDCWD, path, err);
    }
    return rc;
}

/* Mounts @stack at SCRATCH_MERGED, so that changes go to IMAGE_ROOTFS. The job syncs them later. */
static int mount_layers(struct stack *stack, struct err *err)
{
    const char *const folders[] = {IMAGE_ROOTFS, SCRATCH_WORK, SCRATCH_MERGED};
    int upper, work, rc = os_folder_remove(SCRATCH, err);

    for (size_t i = 0; rc == ERR_NONE && i < sizeof folders / sizeof folders[0]; i++)
        rc = os_folder_make(folders[i], 0755, 0755, err);
    if (rc == ERR_NONE)
        rc = os_stack_push(stack, AT_FDCWD, SCRATCH_MERGED, err);
    if (rc != ERR_NONE)
        return rc;
    upper = os_layer_open(AT_FDCWD, IMAGE_ROOTFS);
    work = os_layer_open(AT_FDCWD, SCRATCH_WORK);
    if (upper < 0 || !os_stack_mount(stack, upper, work, "userxattr,volatile"))
        rc = err_errno(err, ERR_IO, errno, "mount its layers");
    if (work >= 0)
        close(work);
    if (upper >= 0)
        close(upper);
    return rc;
}

static int complete_root(const json_t *config, struct err *err)
{
    int root = os_layer_open(AT_FDCWD, SCRATCH_MERGED), rc;

    if (root < 0)
        return err_errno(err, ERR_IO, errno, "open its root");
    rc = make_mount_points(root, err);
    if (rc == ERR_NONE)
        rc = accounts_write_users(
            root, distribution_text(json_object_get(config, "config"), "User"), err);
    close(root);
    return rc;
}

/* ---- the other files ---- */

static int write_config(json_t *config, struct err *err)
{
    json_t *declared = json_object_get(json_object_get(config, "config"), "Volumes"), *unused;
    struct text volumes = {0};
    const char *path;
    int rc;

    text_put(&volumes, "%s", "");
    json_object_foreach(declared, path, unused)
    {
        if (strchr(path, '\n') == NULL)
            text_put(&volumes, "%s\n", path);
    }
    if (volumes.failed || json_dump_file(config, IMAGE_CONFIG, JSON_COMPACT) != 0)
        rc = err_errno(err, ERR_IO, errno, "write its configuration");
    else if (volumes.size > IMAGE_VOLUMES_TEXT_MAX)
        rc = err_set(err, ERR_INVALID, "the paths of its volumes have more than %d bytes",
                     IMAGE_VOLUMES_TEXT_MAX);
    else
        rc = os_file_replace(AT_FDCWD, IMAGE_VOLUMES, volumes.data, volumes.size, 0644, OS_VOLATILE,
                             err);
    text_free(&volumes);
    return rc;
}

static int write_layers(const json_t *layers, struct err *err)
{
    struct text names = {0};
    int rc;

    text_put(&names, "%s", "");
    for (size_t i = 0; i < json_array_size(layers); i++)
        text_put(&names, "%s\n", json_string_value(json_array_get(layers, i)));
    rc = names.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                      : os_file_replace(AT_FDCWD, STACK_LIST, names.data, names.size, 0644,
                                        OS_VOLATILE, err);
    text_free(&names);
    return rc;
}

/* An overlay refuses a folder twice, and the upper one of two equal layers hides all of the lower.
 * NULL: memory has run out. */
static json_t *list_distinct(const json_t *layers)
{
    json_t *distinct = json_array();

    for (size_t i = 0; i < json_array_size(layers); i++) {
        bool is_repeated = false;

        for (size_t later = i + 1; later < json_array_size(layers); later++)
            is_repeated |= json_equal(json_array_get(layers, i), json_array_get(layers, later));
        if (!is_repeated && json_array_append(distinct, json_array_get(layers, i)) != 0) {
            json_decref(distinct);
            return NULL;
        }
    }
    return distinct;
}

int details_write(json_t *config, const json_t *layers, const char *before, const char *after,
                  struct err *err)
{
    json_t *distinct = list_distinct(layers);
    struct stack stack = {0};
    int rc = distinct != NULL ? ERR_NONE : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));

    if (rc == ERR_NONE && !os_stack_unshare())
        rc = err_errno(err, ERR_IO, errno, "create a mount namespace");
    if (rc == ERR_NONE)
        rc = open_layers(distinct, before, after, &stack, err);
    if (rc == ERR_NONE)
        rc = mount_layers(&stack, err);
    if (rc == ERR_NONE)
        rc = complete_root(config, err);
    if (rc == ERR_NONE)
        rc = write_layers(distinct, err);
    os_stack_close(&stack);
    json_decref(distinct);
    return rc == ERR_NONE ? write_config(config, err) : rc;
}

int details_write_received(json_t *config, const json_t *layers, const char *users, struct err *err)
{
    int rc = os_file_replace(AT_FDCWD, IMAGE_USERS, users, strlen(users), 0644, OS_VOLATILE, err);

    if (rc == ERR_NONE)
        rc = write_layers(layers, err);
    return rc == ERR_NONE ? write_config(config, err) : rc;
}
