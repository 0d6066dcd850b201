#include "agent/supervisor/image/os_layers.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/supervisor/image/os_unpack.h"
#include "agent/supervisor/overlay/os_stack.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/id.h"

#define LOCKS ".locks"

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
    char archive[PATH_MAX], part[sizeof ".layer-" + STACK_NAME_MAX];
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

int layers_fetch_missing(const struct layers_source *source, struct err *err)
{
    uint64_t written = 0;
    int rc = ERR_NONE;

    for (size_t i = 0; rc == ERR_NONE && i < json_array_size(source->names); i++) {
        const char *name = json_string_value(json_array_get(source->names, i));
        int lock;

        if (!os_stack_is_name(name))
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
