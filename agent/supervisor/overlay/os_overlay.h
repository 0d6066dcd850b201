/* The one overlay that the processes and the backups of a data folder share. */
#ifndef COVEY_OVERLAY_OS_OVERLAY_H
#define COVEY_OVERLAY_OS_OVERLAY_H

#include "agent/supervisor/overlay/spec.h"
#include "proto/base/err.h"

#define OVERLAY_PATIENCE_MS 10000 /* a start waits so long for another version to end by itself */

struct overlay_access {
    int mounts; /* the mount namespace that has the overlay */
    size_t layer;
    struct overlay_conflicts conflicts; /* also after an error */
};

/* Finds or mounts the overlay of @spec. It may block for long and change the caller's mount
 * namespace, so a child process calls it. After success, @locks (os_locks.h) holds the layer and
 * has the turn. Errors: ERR_DENIED (this node cannot mount it, and the program has no data in it),
 * ERR_CONFLICT (another version uses the data), ERR_IO, ERR_NOSPACE, ERR_NOMEM, ERR_LIMIT.
 * @locks is -1 on a read-only disk, where it cannot be mounted. */
int os_overlay_acquire(const struct overlay_spec *spec, int locks, struct overlay_access *access,
                       struct err *err);

/* A directory in which file locks meet those of the program. */
struct overlay_view {
    int dir;
    int locks;
};

/* Opens the directory that holds @whole_path, which is in a layer of the data @folder: through
 * the overlay if that is mounted, and otherwise directly. No new overlay is mounted until the view
 * is closed, which it must be after an error too. Blocks. Errors: ERR_NOTFOUND, ERR_LIMIT, and
 * those of os_locks_open. */
int os_overlay_open_view(const char *folder, const char *whole_path, struct overlay_view *view,
                         struct err *err);
void os_overlay_close_view(const struct overlay_view *view);

#endif
