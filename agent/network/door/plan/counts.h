/* Turns two readings of HAProxy's statistics into the answers that each workload gave between
 * them. */
#ifndef COVEY_DOOR_PLAN_COUNTS_H
#define COVEY_DOOR_PLAN_COUNTS_H

#include "agent/core/event.h"
#include "agent/network/door/plan/stats.h"

/* Fills the list of @counts. A first reading counts nothing, because its period is unknown.
 * Counters of @now that have shrunk are corrected. */
void door_counts_between(const struct door_stats *before, struct door_stats *now,
                         struct node_event_requests *counts);

#endif
