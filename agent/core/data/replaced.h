/* Whether another node may have started an instance from its current copy, while this node was off
 * or cut off. This node's folder would then be outdated, and what the instance wrote into it would
 * lose against the newer claim. docs/design/current-copies.md has the rules. */
#ifndef COVEY_CORE_DATA_REPLACED_H
#define COVEY_CORE_DATA_REPLACED_H

#include "agent/core/data/data.h"

/* Whether the instance of @claim must not start on this node's folder for that reason. */
bool replaced_is_possible(const struct data *data, const struct data_claim *claim);

/* Call it with each renewal of the lease under which @instance runs, or is about to. */
void replaced_note_lease(struct data *data, const char *instance, bool is_running, mono_t until);

/* Notes what the other nodes confirm, and stores or removes the marks of sole folders. */
void replaced_update(struct data *data);

#endif
