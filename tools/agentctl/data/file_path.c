#include "tools/agentctl/data/file_path.h"

#include <string.h>

#include "agent/desired/image/container.h"
#include "agent/desired/kinds.h"
#include "agent/supervisor/overlay/spec.h"
#include "agent/sys/os_file.h"
#include "proto/base/text.h"

/* Sets @full to the place in the data folder of what a service of a Compose file calls /@path. Its
 * mounts come outermost first. */
static int locate_in_container(const struct kind_container *container, const char *path,
                               char full[PATH_MAX], struct err *err)
{
    const struct kind_mount *mounts = container->mounts.items;
    int rc = os_path_format(full, err, OVERLAY_CONTAINERS "/%s/" OVERLAY_MAIN "/%s",
                            container->name, path);

    for (size_t i = 0; i < container->mounts.count && rc == ERR_NONE; i++) {
        const struct kind_mount *mount = &mounts[i];
        const char *inside = mount->path + 1;
        size_t length = strlen(inside);
        bool has_path = text_starts_with(path, inside) && strcspn(path + length, "/") == 0;
        const char *folder = container_mount_folder(mount->type);
        bool is_whole_folder = text_equals(mount->source, ".");

        if (has_path && folder != NULL)
            rc = os_path_format(full, err, "%s%s%s%s%s%s", folder, is_whole_folder ? "" : "/",
                                is_whole_folder ? "" : mount->source,
                                mount->subpath != NULL ? "/" : "",
                                mount->subpath != NULL ? mount->subpath : "", path + length);
    }
    return rc;
}

int file_path_locate(const struct desired_workload *workload, const char *path, char full[PATH_MAX],
                     struct err *err)
{
    if (workload != NULL && workload->spec->container != NULL)
        return locate_in_container(workload->spec->container, path, full, err);
    return os_path_format(full, err, OVERLAY_MAIN "/%s", path);
}
