#include "agent/data/disks/watch.h"

#include <assert.h>

static enum watch_action begin_helper(struct disk_watcher *watcher, enum watch_action action)
{
    if (watcher->helper != WATCH_NOTHING)
        return WATCH_NOTHING;
    if (watcher->retry_looks > 0) {
        watcher->retry_looks--;
        return WATCH_NOTHING;
    }
    return watcher->helper = action;
}

/* A disk that came back under another device name still has its old mount, which must go first. */
static enum watch_action look_without_mount(struct disk_watcher *watcher,
                                            const struct watch_view *view)
{
    bool is_wanted = view->is_declared && view->device != 0;

    watcher->is_probe_outdated = watcher->is_probing;
    watcher->stalled_looks = 0;
    if (!is_wanted)
        watcher->state = VALUE_DISK_MISSING;
    else if (watcher->state != VALUE_DISK_UNMOUNTABLE)
        watcher->state = VALUE_DISK_MOUNTING;
    if (view->is_mounted)
        return begin_helper(watcher, WATCH_UNMOUNT);
    return is_wanted ? begin_helper(watcher, WATCH_MOUNT) : WATCH_NOTHING;
}

enum watch_action watch_look(struct disk_watcher *watcher, const struct watch_view *view)
{
    bool has_own_mount = view->is_mounted && view->device != 0 && view->mounted == view->device;
    bool has_progress = view->finished != watcher->finished;
    /* If the probe waits while the device is idle, the file system hangs. It may still read. */
    bool is_stalled = view->has_requests ? !has_progress : watcher->is_probing;

    if (view->device != watcher->device) {
        watcher->retry_looks = 0;
        if (watcher->state == VALUE_DISK_UNMOUNTABLE)
            watcher->state = VALUE_DISK_MISSING;
    }
    watcher->device = view->device;
    watcher->finished = view->finished;
    if (!view->is_declared || !has_own_mount || watcher->helper == WATCH_UNMOUNT)
        return look_without_mount(watcher, view);
    watcher->stalled_looks = is_stalled ? watcher->stalled_looks + 1 : 0;
    if (watcher->stalled_looks >= WATCH_HANG_LOOKS)
        watcher->state = VALUE_DISK_HANGS;
    else if (watcher->state == VALUE_DISK_MISSING)
        watcher->state = VALUE_DISK_MOUNTING;
    /* A probe reads only the kernel's cache, so it passes while the device hangs. */
    if (watcher->is_probing || watcher->helper != WATCH_NOTHING ||
        watcher->stalled_looks >= WATCH_HANG_LOOKS)
        return WATCH_NOTHING;
    watcher->is_probing = true;
    return WATCH_PROBE;
}

void watch_end_helper(struct disk_watcher *watcher, bool has_succeeded)
{
    assert(watcher->helper != WATCH_NOTHING);
    if (watcher->helper == WATCH_MOUNT && watcher->device != 0)
        watcher->state = has_succeeded ? VALUE_DISK_MOUNTING : VALUE_DISK_UNMOUNTABLE;
    watcher->retry_looks = has_succeeded || watcher->device == 0 ? 0 : WATCH_RETRY_LOOKS;
    watcher->helper = WATCH_NOTHING;
}

bool watch_end_probe(struct disk_watcher *watcher, bool is_writable)
{
    bool counts = !watcher->is_probe_outdated && watcher->stalled_looks < WATCH_HANG_LOOKS;

    assert(watcher->is_probing);
    watcher->is_probing = watcher->is_probe_outdated = false;
    if (counts)
        watcher->state = is_writable ? VALUE_DISK_SOUND : VALUE_DISK_READ_ONLY;
    return counts;
}
