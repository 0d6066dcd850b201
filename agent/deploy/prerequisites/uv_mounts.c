#include "agent/deploy/prerequisites/uv_mounts.h"

#include <errno.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "agent/desired/yaml/values.h"

#define MOUNT_TABLE "/proc/self/mounts"
#define MOUNT_LINE_MAX 4096 /* only the options of a longer line are lost */

struct mount {
    uint64_t key;
    char path[DESIRED_PATH_MAX];
    /* The path is a host folder, for which any mount above it will do, but that of the root. */
    bool takes_parent;
    bool mounted;
    enum prerequisite_state posted;
};

struct uv_mounts {
    struct post post;
    FILE *table;
    uv_poll_t poll;
    size_t count;
    struct mount items[];
};

static bool is_on_mount(const char *folder, const char *mount_point)
{
    size_t length = strlen(mount_point);

    return length > 1 && strncmp(folder, mount_point, length) == 0 &&
           (folder[length] == '/' || folder[length] == '\0');
}

/* An empty mount point must not pass for the folder. /etc/fstab says which mount a folder needs.
 * Below /mnt and /media, which are only for mounts, it needs one in any case. */
static void find_needed_mount(const char *folder, struct mount *mount)
{
    FILE *fstab = setmntent("/etc/fstab", "re");
    char line[MOUNT_LINE_MAX];
    struct mntent entry;

    while (fstab != NULL && getmntent_r(fstab, &entry, line, sizeof line) != NULL)
        if (is_on_mount(folder, entry.mnt_dir) && strlen(entry.mnt_dir) > strlen(mount->path))
            snprintf(mount->path, sizeof mount->path, "%s", entry.mnt_dir);
    if (fstab != NULL)
        (void)endmntent(fstab);
    if (mount->path[0] != '\0')
        return;
    mount->takes_parent = is_on_mount(folder, "/mnt") || is_on_mount(folder, "/media");
    snprintf(mount->path, sizeof mount->path, "%s", mount->takes_parent ? folder : "/");
}

/* Some systems keep their mount points on a tmpfs, which is no share. */
static bool holds_only_mount_points(const struct mntent *entry)
{
    bool is_top = strcmp(entry->mnt_dir, "/mnt") == 0 || strcmp(entry->mnt_dir, "/media") == 0;

    return is_top && strcmp(entry->mnt_type, "tmpfs") == 0;
}

static bool provides(const struct mntent *entry, const struct mount *mount)
{
    if (mount->takes_parent)
        return is_on_mount(mount->path, entry->mnt_dir) && !holds_only_mount_points(entry);
    return strcmp(entry->mnt_dir, mount->path) == 0;
}

static void read_table(struct uv_mounts *mounts)
{
    char line[MOUNT_LINE_MAX];
    struct mntent entry;

    for (size_t i = 0; i < mounts->count; i++)
        mounts->items[i].mounted = false;
    if (fseek(mounts->table, 0, SEEK_SET) != 0)
        return;
    while (getmntent_r(mounts->table, &entry, line, sizeof line) != NULL)
        for (size_t i = 0; i < mounts->count; i++)
            if (provides(&entry, &mounts->items[i]))
                mounts->items[i].mounted = true;
}

static void post_changes(struct uv_mounts *mounts)
{
    read_table(mounts);
    for (size_t i = 0; i < mounts->count && !uv_is_closing((uv_handle_t *)&mounts->poll); i++) {
        struct mount *mount = &mounts->items[i];
        struct node_event event = {.type = NODE_PREREQUISITE, .prerequisite.key = mount->key};

        event.prerequisite.state = mount->mounted ? PREREQUISITE_MET : PREREQUISITE_FAILED;
        if (event.prerequisite.state == mount->posted)
            continue;
        mount->posted = event.prerequisite.state;
        snprintf(event.prerequisite.reason, sizeof event.prerequisite.reason,
                 mount->takes_parent ? "nothing is mounted for %.80s: mount its disk or share"
                                     : "%.80s is not mounted: plug the disk in and mount it there",
                 mount->path);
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
            find_needed_mount(item->mount, mount);
        else
            snprintf(mount->path, sizeof mount->path, "%s", item->mount);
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
