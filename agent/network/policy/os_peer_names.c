#include "agent/network/policy/os_peer_names.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "agent/network/policy/peers.h"
#include "agent/sys/os_file.h"

static int update_file(const char *path, const struct text *hosts, struct err *err)
{
    struct text old;
    bool is_same = false;

    if (hosts->failed)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (hosts->size == 0)
        return unlink(path) == 0 || errno == ENOENT
                   ? ERR_NONE
                   : err_errno(err, ERR_IO, errno, "remove %s", path);
    if (os_file_read(AT_FDCWD, path, 0, hosts->size, &old, NULL) == ERR_NONE) {
        is_same = text_equals(old.data, hosts->data);
        text_free(&old);
    }
    return is_same
               ? ERR_NONE
               : os_file_replace(AT_FDCWD, path, hosts->data, hosts->size, 0644, OS_VOLATILE, err);
}

int os_peer_names_write(const char *run_dir, const struct policy_view *view, struct err *err)
{
    int rc = ERR_NONE;

    for (size_t i = 0; rc == ERR_NONE && i < view->container_count; i++) {
        char path[PATH_MAX], address[ADDR_TEXT];
        struct text hosts = {0};

        policy_list_peers(view, &view->containers[i], NULL, &hosts);
        rc = os_path_format(path, err, "%s/" CONTAINER_NETWORKS "/%s" CONTAINER_PEER_NAMES, run_dir,
                            container_format_address(view->containers[i].address, address));
        if (rc == ERR_NONE)
            rc = update_file(path, &hosts, err);
        text_free(&hosts);
    }
    return rc;
}
