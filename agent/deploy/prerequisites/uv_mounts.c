#include "agent/deploy/prerequisites/uv_mounts.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <uv.h>

#include "agent/desired/yaml/values.h"
#include "agent/sys/os_mounts.h"

_Static_assert(DESIRED_PATH_MAX <= MOUNT_PATH_MAX, "a required mount fits");

struct mount {
    uint64_t key;
    struct needed_mount needed;
    enum prerequisite_state posted;
};

struct uv_mounts {
    struct post post;
    FILE *table;
    uv_poll_t poll;
    size_t count;
    struct mount items[];
};

static void post_changes(struct uv_mounts *mounts)
{
    for (size_t i = 0; i < mounts->count && !uv_is_closing((uv_handle_t *)&mounts->poll); i++) {
        struct mount *mount = &mounts->items[i];
        struct node_event event = {.type = NODE_PREREQUISITE, .prerequisite.key = mount->key};
        bool is_mounted = os_mounts_have(mounts->table, &mount->needed);

        event.prerequisite.state = is_mounted ? PREREQUISITE_MET : PREREQUISITE_FAILED;
        if (event.prerequisite.state == mount->posted)
            continue;
        mount->posted = event.prerequisite.state;
        snprintf(event.prerequisite.reason, sizeof event.prerequisite.reason,
                 mount->needed.takes_parent
                     ? "nothing is mounted for %.80s: mount its disk or share"
                     : "%.80s is not mounted: plug the disk in and mount it there",
                 mount->needed.path);
        mounts->post.event(mounts->post.context, &event);
    }
}

static void on_changed(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    post_changes(poll->data);
}

int uv_mounts_create(uv_loop_t *loop, const struct effect_prerequisites *needed, struct post post,
                     struct uv_mounts **out, struct err *err)
{
    struct uv_mounts *mounts;
    size_t count = 0;
    int rc;

    *out = NULL;
    for (size_t i = 0; i < needed->count; i++)
        count += needed->items[i].mount != NULL;
    if (count == 0)
        return ERR_NONE;
    mounts = calloc(1, sizeof *mounts + count * sizeof *mounts->items);
    if (mounts == NULL)
        return err_errno(err, ERR_NOMEM, ENOMEM, "watch " MOUNT_TABLE);
    mounts->post = post;
    for (size_t i = 0; i < needed->count; i++) {
        const struct effect_prerequisite *item = &needed->items[i];
        struct mount *mount = &mounts->items[mounts->count];

        if (item->mount == NULL)
            continue;
        mounts->count++;
        mount->key = item->key;
        if (item->is_folder)
            mount->needed = os_mounts_find_needed(item->mount);
        else
            snprintf(mount->needed.path, sizeof mount->needed.path, "%s", item->mount);
    }
    mounts->table = fopen(MOUNT_TABLE, "re");
    if (mounts->table == NULL) {
        rc = err_errno(err, ERR_IO, errno, "open " MOUNT_TABLE);
        goto err_after_calloc;
    }
    rc = uv_poll_init(loop, &mounts->poll, fileno(mounts->table));
    if (rc != 0) {
        rc = err_set(err, ERR_IO, "watch " MOUNT_TABLE ": %s", uv_strerror(rc));
        goto err_after_open;
    }
    mounts->poll.data = mounts;
    uv_poll_start(&mounts->poll, UV_PRIORITIZED, on_changed); /* as proc_pid_mounts(5) says */
    *out = mounts;
    post_changes(mounts);
    return ERR_NONE;

err_after_open:
    (void)fclose(mounts->table);
err_after_calloc:
    free(mounts);
    return rc;
}

static void on_closed(uv_handle_t *handle)
{
    struct uv_mounts *mounts = handle->data;

    (void)fclose(mounts->table);
    free(mounts);
}

void uv_mounts_close(struct uv_mounts *mounts)
{
    if (mounts != NULL)
        uv_close((uv_handle_t *)&mounts->poll, on_closed);
}
