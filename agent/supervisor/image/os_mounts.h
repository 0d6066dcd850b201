/* The sources of a container's mounts. */
#ifndef COVEY_IMAGE_OS_MOUNTS_H
#define COVEY_IMAGE_OS_MOUNTS_H

#include "agent/supervisor/image/os_container.h"

/* Makes and fills the source of each of order->mounts, and binds it to its BUNDLE_MOUNT. crun would
 * follow a symbolic link out of the data folder, so it gets only those paths. @root is the open
 * overlay. Errors: ERR_IO, ERR_NOSPACE, ERR_LIMIT, ERR_NOMEM, ERR_NOTFOUND. */
int mounts_prepare(const struct container_order *order, int root, const struct bundle_user *user,
                   struct err *err);

#endif
