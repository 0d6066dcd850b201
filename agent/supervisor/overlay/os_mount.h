/* Mounting the overlay of a build and a layer. */
#ifndef COVEY_OVERLAY_OS_MOUNT_H
#define COVEY_OVERLAY_OS_MOUNT_H

#include "agent/supervisor/overlay/spec.h"
#include "proto/base/err.h"

/* Moves this process into a new mount namespace, which has the overlay at $HOME/app and at the
 * build's path. All its files belong to the owner of the data folder. Errors: ERR_DENIED (the
 * kernel or the file system cannot do it), ERR_IO, ERR_NOSPACE, ERR_NOMEM, ERR_LIMIT. */
int os_mount_overlay(const struct overlay_spec *spec, size_t layer, struct err *err);

#endif
