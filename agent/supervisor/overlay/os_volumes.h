/* The volumes of an image are directories of its layer. Each is filled from the image once. From
 * then on it shows only its own files, and is the same under every later image. */
#ifndef COVEY_OVERLAY_OS_VOLUMES_H
#define COVEY_OVERLAY_OS_VOLUMES_H

#include "agent/supervisor/overlay/spec.h"
#include "agent/sys/os_folder.h"

/* Fills each volume of @spec that was not filled before, and makes one that the image lacks. The
 * overlay must be mounted, and no program may use it yet. Blocks.
 * Errors: ERR_IO, ERR_NOSPACE, ERR_LIMIT. */
int os_volumes_fill(const struct overlay_spec *spec, struct err *err);

bool os_volumes_is_filled(const struct tree_entry *entry); /* of a layer */

/* Binds each filled volume of the open @layer over its place in the open @overlay, because some
 * programs refuse to keep their data on an overlay. All users of the data folder share this mount
 * namespace, so their file locks still meet. Errors: ERR_IO. */
int os_volumes_bind(const struct overlay_spec *spec, int overlay, int layer, struct err *err);

/* For an @entry of a layer that is not mounted: if it is a filled volume, makes it hide the image's
 * files, and returns WALK_SKIP. Errors: ERR_IO, ERR_NOSPACE. */
int os_volumes_detach(const struct tree_entry *entry, struct err *err);

#endif
