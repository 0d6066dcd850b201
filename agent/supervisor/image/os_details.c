#include "agent/supervisor/image/os_details.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "agent/supervisor/image/distribution.h"
#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/image/os_accounts.h"
#include "agent/sys/namespaces/os_root.h"
#include "agent/sys/os_file.h"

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

    for (size_t i = 0; i < json_array_size(layers); i++)
        text_put(&names, "%s\n", json_string_value(json_array_get(layers, i)));
    rc = names.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                      : os_file_replace(AT_FDCWD, IMAGE_LAYERS, names.data, names.size, 0644,
                                        OS_VOLATILE, err);
    text_free(&names);
    return rc;
}

int details_write(json_t *config, const json_t *layers, struct err *err)
{
    int root = open(IMAGE_ROOTFS, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC), rc;

    if (root < 0)
        return err_errno(err, ERR_INVALID, errno, "open its root");
    rc = make_mount_points(root, err);
    if (rc == ERR_NONE)
        rc = accounts_write_users(
            root, distribution_text(json_object_get(config, "config"), "User"), err);
    close(root);
    if (rc == ERR_NONE)
        rc = write_layers(layers, err);
    return rc == ERR_NONE ? write_config(config, err) : rc;
}
