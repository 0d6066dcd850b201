/* Turns two readings of HAProxy's statistics into the answers that each workload gave between
 * them. */
#ifndef COVEY_PROXY_PLAN_COUNTS_H
#define COVEY_PROXY_PLAN_COUNTS_H

#include "agent/core/event.h"
#include "agent/network/proxy/plan/stats.h"

/* Fills the list of @counts. A first reading counts nothing, because its period is unknown.
 * Counters of @now that have shrunk are corrected. */
void proxy_counts_between(const struct proxy_stats *before, struct proxy_stats *now,
                          struct node_event_requests *counts);

#endif
