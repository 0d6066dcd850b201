#include "agent/supervisor/image/os_layers.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/image/os_details.h"
#include "agent/supervisor/image/os_merge.h"
#include "agent/supervisor/image/os_unpack.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/id.h"

#define LOCKS ".locks"

bool layers_is_name(const char *name)
{
    size_t length = name != NULL ? strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789._-") : 0;

    return length > 0 && length < IMAGE_LAYER_NAME_MAX && name[length] == '\0' && name[0] != '.';
}

bool layers_has(const char *name)
{
    return access(name, F_OK) == 0;
}

/* Two images that arrive together fetch their common base once. Closing the result unlocks it. */
static int lock_layer(const char *name)
{
    struct flock range = {
        .l_type = F_WRLCK, .l_start = (off_t)(hash64_string(name) % INT32_MAX), .l_len = 1};
    int locks = open(LOCKS, O_RDWR | O_CREAT | O_CLOEXEC, 0600);

    if (locks >= 0 && fcntl(locks, F_SETLKW, &range) != 0) {
        close(locks);
        return -1;
    }
    return locks;
}

/* A layer gets its name only when it is on the card, so a power cut leaves no half of one. */
static int add_layer(const struct layers_source *source, size_t index, const char *name,
                     uint64_t *written, struct err *err)
{
    const char *temporary = getenv("TMPDIR");
    char archive[PATH_MAX], part[sizeof ".layer-" + IMAGE_LAYER_NAME_MAX];
    int rc = os_path_format(archive, err, "%s/layer", temporary != NULL ? temporary : "/tmp");

    if (rc != ERR_NONE)
        return rc;
    snprintf(part, sizeof part, ".layer-%s", name);
    rc = os_folder_remove(part, err);
    if (rc == ERR_NONE)
        rc = source->fetch(source->context, index, archive, err);
    if (rc == ERR_NONE)
        rc = unpack_layer(archive, part, written, err);
    (void)unlink(archive);
    if (rc == ERR_NONE)
        rc = os_folder_sync(part, err);
    if (rc == ERR_NONE && rename(part, name) != 0)
        rc = err_errno(err, ERR_IO, errno, "store a layer");
    if (rc != ERR_NONE)
        (void)os_folder_remove(part, NULL);
    return rc;
}

static int fetch_missing(const struct layers_source *source, struct err *err)
{
    uint64_t written = 0;
    int rc = ERR_NONE;

    for (size_t i = 0; rc == ERR_NONE && i < json_array_size(source->names); i++) {
        const char *name = json_string_value(json_array_get(source->names, i));
        int lock;

        if (!layers_is_name(name))
            return err_set(err, ERR_INVALID, "its layer %zu has no valid name", i + 1);
        lock = lock_layer(name);
        if (lock < 0)
            return err_errno(err, ERR_IO, errno, "lock its layer %zu", i + 1);
        if (!layers_has(name))
            rc = add_layer(source, i, name, &written, err);
        (void)utimensat(AT_FDCWD, name, NULL, 0); /* pruning spares what was needed lately */
        close(lock);
    }
    return rc;
}

int layers_make_image(const struct layers_source *source, json_t *config, const char *folder,
                      struct err *err)
{
    char root[PATH_MAX];
    int rc = fetch_missing(source, err);

    if (rc == ERR_NONE)
        rc = os_path_format(root, err, "%s/" IMAGE_ROOTFS, folder);
    if (rc == ERR_NONE)
        rc = os_folder_make(root, 0755, 0755, err);
    for (size_t i = 0; rc == ERR_NONE && i < json_array_size(source->names); i++)
        rc = merge_layer(json_string_value(json_array_get(source->names, i)), root, err);
    if (rc == ERR_NONE && chdir(folder) != 0)
        rc = err_errno(err, ERR_IO, errno, "open its folder");
    return rc == ERR_NONE ? details_write(config, source->names, err) : rc;
}
