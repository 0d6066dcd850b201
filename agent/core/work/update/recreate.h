/* The update order Recreate: two versions never use one data folder at the same time. The folder's
 * owner has the order, and it also covers the Workloads that share the folder by dataFrom.
 *
 * 1. Those that share the folder stop first, so the owner serves on while a slow worker ends.
 * 2. The owner stops. The reverse proxies keep its clients waiting. Containers on which the owner
 *    depends stop only now (stop_order.h). If one of them gets another image, the owner stops
 *    although it has not changed.
 * 3. With backup.beforeUpdate the closed folder is copied, with all that was saved at the exit.
 * 4. The release step runs, and then the new processes start.
 *
 * A release step stops nothing if the folder has no files: such an app has its data elsewhere. */
#ifndef COVEY_CORE_WORK_UPDATE_RECREATE_H
#define COVEY_CORE_WORK_UPDATE_RECREATE_H

#include "agent/core/work/work.h"

#define RECREATE_APPLY_MS 10000 /* after a step, the old version waits so long for its commit */

/* An instance that runs an outdated version on the folder of @owner, which comes last; or NULL. */
const struct instance *recreate_find_old(const struct work *work, const struct instance *owner);

/* Whether @instance must not start a process now; @reason then says why. */
bool recreate_blocks_start(struct work *work, struct instance *instance, char *reason, size_t size);

/* Whether the outdated process of @instance must serve on, by rule 1. */
bool recreate_delays_stop(struct work *work, struct instance *instance);

/* Whether the process of @instance must stop although its next version cannot start yet. */
bool recreate_needs_stop(struct work *work, struct instance *instance);

/* Call when the release step of @w, of @desired, could start for @first. True: it must wait until
 * the folder is closed and copied, which this call brings about. */
bool recreate_delays_step(struct work *work, const struct desired *desired,
                          const struct desired_workload *w, const struct instance *first);

#endif
