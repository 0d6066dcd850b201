/* Decides which node merges histories that have diverged. Pure. */
#ifndef COVEY_CORE_COMMIT_MERGER_H
#define COVEY_CORE_COMMIT_MERGER_H

#include "agent/core/effect.h"

struct commits;

#define MERGER_PATIENCE_MS 4000

/* If every node merged at once, each could go on merging the others' merges. So the present node
 * with the lowest id does it. It may be of an older release, or may not know of this node's head,
 * so any other node merges once its @retry_ms for the commit has grown to MERGER_PATIENCE_MS.
 * Sets .merge of @load, and lists in .failed the apps' newest revisions that have failed on any
 * node, as far as they fit. */
void merger_plan(const struct commits *commits, int64_t retry_ms, struct effect_load *load);

#endif
