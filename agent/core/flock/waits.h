/* What the instances and the commits of a node wait for, in codes: the record "waits". A node on
 * which nothing waits publishes none. */
#ifndef COVEY_CORE_FLOCK_WAITS_H
#define COVEY_CORE_FLOCK_WAITS_H

#include "agent/core/flock/flock.h"
#include "proto/record/value_finding.h"

/* @name is an instance's or a commit. Those beyond VALUE_WAITS_MAX have only their sentence. */
void waits_set(struct flock *flock, const char *name, enum value_wait code);

/* With "", nothing waits for packages any longer. */
void waits_set_package_step(struct flock *flock, const char *step);

/* What @name waits for on @peer, and how far its packages are if it waits for those. */
enum value_wait waits_read(const struct flock *flock, const struct peer *peer, const char *name,
                           char step[VALUE_STEP_MAX]);

/* Whether that is VALUE_WAIT_PREPARED, which waits_read does not count as a wait. */
bool waits_is_prepared(const struct flock *flock, const struct peer *peer, const char *name);

#endif
