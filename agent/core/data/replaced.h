/* Whether an instance may have been started on another node, by a restore or a failover, while this
 * node was off. This node's folder would then be outdated, and what the instance wrote into it
 * would lose against the newer claim. Rule 14 of docs/design/data.md decides that, for every kept
 * folder and for the copies of a pair. */
#ifndef COVEY_CORE_DATA_REPLACED_H
#define COVEY_CORE_DATA_REPLACED_H

#include "agent/core/data/data.h"

/* Lets everything go on that waits for an absent node. */
#define REPLACED_COMMAND "agentctl restore --all --accept-loss"

/* Whether nothing may start on this node's folder of @instance for that reason. */
bool replaced_doubts_folder(const struct data *data, const char *instance);

/* The same for the folder that @claim keeps on this node. False for any other claim, and NULL. */
bool replaced_is_possible(const struct data *data, const struct data_claim *claim);

/* Whether a workload other than @workload waits on this node for that reason. */
bool replaced_stops_other(const struct data *data, const char *workload);

/* Call it when this node makes the first claim of @instance, or finds a process of it. */
void replaced_note_use(struct data *data, const char *instance);

/* Call it when a failover or the owner has chosen this node's folder of @instance. */
void replaced_note_choice(struct data *data, const char *instance);

/* Call it with each renewal of the lease under which @instance runs, or is about to. */
void replaced_note_lease(struct data *data, const char *instance, bool is_running, mono_t until);

/* Notes what the other nodes confirm, and stores or removes the marks of sole folders. */
void replaced_update(struct data *data);

#endif
