/* One number for all that visibly keeps work from succeeding on the members: used disk space,
 * failing disks, a missing network, and absent members.
 *
 * Whatever waits after a failure is tried again at once when this level is below that at the start
 * of its last attempt. So nothing needs to know why it has failed. And an attempt that fills a disk
 * and then cleans up cannot trigger itself, because each early retry needs a still lower level. */
#ifndef COVEY_CORE_FLOCK_OBSTACLES_H
#define COVEY_CORE_FLOCK_OBSTACLES_H

#include "agent/core/flock/flock.h"

unsigned obstacles_measure(const struct flock *flock);

#endif
