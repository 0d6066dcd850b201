#include "agent/supervisor/overlay/os_overlay.h"

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/supervisor/overlay/os_locks.h"
#include "agent/supervisor/overlay/os_mount.h"
#include "agent/supervisor/overlay/os_reconcile.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_data_root.h"

/* Repeats @attempt, each time with the turn, while it returns ERR_BUSY. The turn stays. */
static int try_in_turns(int locks, int (*attempt)(void *, struct err *), void *context,
                        struct err *err)
{
    for (;;) {
        int rc = os_locks_await_turn(locks, err);

        if (rc == ERR_NONE)
            rc = attempt(context, err);
        if (rc != ERR_BUSY)
            return rc;
        os_locks_end_turn(locks);
        (void)poll(NULL, 0, LOCKS_POLL_MS);
    }
}

/* ---- for a program ---- */

struct start {
    struct reconciliation job;
    int locks;
    struct overlay_access *access;
    mono_t began;
    pid_t stopped; /* the shim of the job that was last asked to stop */
};

static bool has_data(int home, size_t index)
{
    int layer = os_layer_open(home, overlay_layer_name(index));
    bool found;

    if (layer < 0)
        return errno != ENOENT;
    found = os_layer_has_data(layer);
    close(layer);
    return found;
}

static enum overlay_use find_use(const struct start *start, size_t index)
{
    enum overlay_use use = OVERLAY_OTHER_WITH_DATA;
    bool is_job;
    int layer;

    if (!os_locks_is_held(start->locks, index))
        return OVERLAY_FREE;
    if (os_locks_find_offer(start->locks, index, &is_job) == 0)
        return OVERLAY_CLOSING;
    layer = os_layer_open(start->job.home, overlay_layer_name(index));
    if (layer < 0)
        return use;
    if (os_reconcile_is_done(&start->job, layer))
        use = OVERLAY_SAME;
    else if (!os_layer_has_data(layer))
        use = OVERLAY_OTHER;
    close(layer);
    return use;
}

/* The app is down while it waits, so a job of another version does not get long. */
static int await_other_version(struct start *start, struct err *err)
{
    bool is_job;
    pid_t shim = os_locks_find_offer(start->locks, start->access->layer, &is_job);

    if (shim == 0 || mono_diff(os_clock_now(), start->began) < OVERLAY_PATIENCE_MS)
        return ERR_BUSY;
    if (!is_job || start->job.spec->is_job)
        return err_set(err, ERR_CONFLICT,
                       "another version is using the data beside its code; updates need "
                       "updateStrategy.order: Recreate");
    if (shim != start->stopped)
        (void)kill(shim, SIGTERM);
    start->stopped = shim;
    return ERR_BUSY;
}

/* The patterns can change without a new build, while a job keeps the overlay mounted. */
static int join_overlay(const struct start *start, struct err *err)
{
    struct overlay_access *access = start->access;
    int layer = os_layer_open(start->job.home, overlay_layer_name(access->layer));
    int rc;

    if (layer >= 0 && os_layer_write(layer, LAYER_CACHES, start->job.spec->caches))
        rc = os_locks_open_offered(start->locks, access->layer, "ns/mnt", &access->mounts, err);
    else
        rc = err_errno(err, ERR_IO, errno, "record its caches");
    if (layer >= 0)
        close(layer);
    return rc;
}

static int mount_overlay(const struct start *start, bool is_alone, struct err *err)
{
    struct overlay_access *access = start->access;
    int rc = is_alone ? os_reconcile_all(&start->job, err)
                      : os_reconcile_layer(&start->job, access->layer, err);

    if (rc == ERR_NONE)
        rc = os_mount_overlay(start->job.spec, access->layer, err);
    if (rc != ERR_NONE)
        return rc;
    access->mounts = open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC);
    return access->mounts >= 0 ? ERR_NONE : err_errno(err, ERR_IO, errno, "open its namespace");
}

static int attempt_start(void *context, struct err *err)
{
    struct start *start = context;
    const enum overlay_use uses[OVERLAY_LAYERS] = {find_use(start, 0), find_use(start, 1)};

    switch (overlay_choose_step(uses, &start->access->layer)) {
    case OVERLAY_BLOCKED:
        return await_other_version(start, err);
    case OVERLAY_JOIN:
        return join_overlay(start, err);
    case OVERLAY_MOUNT_ALONE:
        return mount_overlay(start, true, err);
    case OVERLAY_MOUNT_BESIDE:
        return mount_overlay(start, false, err);
    case OVERLAY_WAIT:
        break;
    }
    return ERR_BUSY;
}

int os_overlay_acquire(const struct overlay_spec *spec, int locks, struct overlay_access *access,
                       struct err *err)
{
    struct start start = {.locks = locks, .access = access, .began = os_clock_now()};
    int home = os_layer_open_place(spec);
    int rc;

    *access = (struct overlay_access){.mounts = -1};
    if (home < 0)
        return err_errno(err, ERR_IO, errno, "open its data folder");
    start.job = (struct reconciliation){spec, home, &access->conflicts};
    rc = locks >= 0 ? try_in_turns(locks, attempt_start, &start, err)
                    : err_set(err, ERR_DENIED, "the disk is read-only");
    if (rc == ERR_NONE)
        rc = os_locks_hold(locks, access->layer, err);
    if (rc == ERR_DENIED && (overlay_is_of_image(spec) || has_data(home, 0) || has_data(home, 1))) {
        err->code = ERR_IO;
        rc = err_wrap(err, "%s needs %s on this node",
                      overlay_is_of_image(spec) ? "an image" : "the data beside its code",
                      locks >= 0 ? "Linux 5.19 and ext4" : "a working SD card");
    }
    close(home);
    return rc;
}

/* ---- for a backup ---- */

struct viewing {
    const char *folder;  /* as this process reaches it */
    char home[PATH_MAX]; /* as its workload does; without links, which would lead out of another
                            process' root */
    char place[PATH_MAX];
    size_t layer;
    int locks;
    int top; /* the overlay or the layer */
};

static int attempt_view(void *context, struct err *err)
{
    struct viewing *v = context;
    bool is_mounted = os_locks_is_held(v->locks, v->layer);
    char path[PATH_MAX];
    int home = -1, place;
    int rc = os_path_format(path, err, "root%s", v->home);

    if (rc == ERR_NONE && is_mounted)
        rc = os_locks_open_offered(v->locks, v->layer, path, &home, err);
    else if (rc == ERR_NONE)
        home = open(v->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (rc != ERR_NONE)
        return rc;
    place = os_layer_open_parent(home, v->place, false);
    /* If the last program has left just now, this finds the main layer in place of the overlay. */
    v->top = os_layer_open(place, is_mounted ? OVERLAY_MAIN : overlay_layer_name(v->layer));
    if (v->top < 0)
        rc = err_errno(err, ERR_IO, errno, "open the files beside its code");
    if (place >= 0)
        close(place);
    if (home >= 0)
        close(home);
    if (rc == ERR_NONE && is_mounted && os_locks_find_offer(v->locks, v->layer, &(bool){0}) == 0) {
        close(v->top);
        return ERR_BUSY;
    }
    return rc;
}

int os_overlay_open_view(const char *folder, const char *whole_path, struct overlay_view *view,
                         struct err *err)
{
    struct viewing v = {.folder = folder, .locks = -1, .top = -1};
    char home[PATH_MAX];
    const char *path = overlay_split_path(whole_path, &v.layer);
    int rc;

    assert(path != NULL);
    snprintf(v.place, sizeof v.place, "%.*s", (int)overlay_measure_place(whole_path), whole_path);
    rc = os_data_find_home(folder, home, err);
    if (rc == ERR_NONE)
        rc = os_locks_open(home, v.place, &v.locks, err);
    *view = (struct overlay_view){.dir = -1, .locks = v.locks};
    /* A folder on a disk has no mount point before its first start, and no overlay either. */
    if (rc == ERR_NONE && realpath(home, v.home) == NULL && errno != ENOENT)
        rc = err_errno(err, ERR_IO, errno, "open %s", home);
    if (rc == ERR_NONE)
        rc = try_in_turns(v.locks, attempt_view, &v, err);
    if (rc != ERR_NONE)
        return rc;
    rc = os_locks_hold(v.locks, v.layer, err);
    os_locks_end_turn(v.locks);
    view->dir = os_layer_open_parent(v.top, path, false);
    if (rc == ERR_NONE && view->dir < 0)
        rc = err_errno(err, errno == ENOENT ? ERR_NOTFOUND : ERR_IO, errno, "open %.100s", path);
    close(v.top);
    return rc;
}

void os_overlay_close_view(const struct overlay_view *view)
{
    if (view->dir >= 0)
        close(view->dir);
    if (view->locks >= 0)
        close(view->locks);
}
