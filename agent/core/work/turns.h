/* What the rollout slots ("turns") mean for the health timeout of a commit. */
#ifndef COVEY_CORE_WORK_TURNS_H
#define COVEY_CORE_WORK_TURNS_H

#include "agent/core/work/work.h"

/* Whether the timeout starts again: a turn has just come, or this node only waits for turns. A node
 * that has a turn does not count as waiting, or a replica that fails in it would never time out. */
bool turns_restart_timeout(const struct work *work, const struct group *group);
/* Whether a workload of @group waits on @peer, for its turn or for an installation. */
bool turns_peer_waits(const struct work *work, const struct peer *peer, const struct group *group);

#endif
