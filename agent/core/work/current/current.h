/* Where an instance with a current copy goes: moves.c chooses the node for its copy and for a
 * drain, and failover.c starts it from that copy when its own node is off. The data machine carries
 * both out. docs/design/current-copies.md has the rules. */
#ifndef COVEY_CORE_WORK_CURRENT_CURRENT_H
#define COVEY_CORE_WORK_CURRENT_CURRENT_H

#include "agent/core/data/current.h"
#include "agent/core/work/work.h"

/* ---- moves.c ---- */

/* The workload of @claim, if that folder is to have a current copy; else NULL. */
const struct desired_workload *current_workload(const struct work *work,
                                                const struct data_claim *claim);
/* The node that is to get the next changes of this node's folder of @claim; NULL: none does now. */
const struct peer *current_choose_holder(const struct work *work, const struct data_claim *claim);
/* Whether @copy, the result of current_find, may lack older writes than the manual promises,
 * although the folder's node is present, and a node for the copy is too or has only shut down. */
bool current_is_late(const struct work *work, const struct data_claim *claim,
                     const struct current_copy *copy);
/* The node to which the folder of @claim is to move, because its own node drains; or NULL. */
const struct peer *current_find_heir(const struct work *work, const struct data_claim *claim);
/* Whether that move is still to come or under way. */
bool current_is_moving(const struct work *work, const struct data_claim *claim);
void current_update_moves(struct work *work);

/* ---- failover.c ---- */

void failover_update(struct work *work); /* asks for the leases of silent nodes' workloads */
/* Whether this node is to start the instance of @claim from its copy now. */
bool failover_is_due(const struct work *work, const struct data_claim *claim);

#endif
