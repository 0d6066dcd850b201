/* How well a workload runs. The page and the status of one app both ask here. Pure. */
#ifndef COVEY_WEB_WORKLOAD_STATE_H
#define COVEY_WEB_WORKLOAD_STATE_H

#include "agent/core/status.h"

/* An app has the first of these that one of its workloads has. */
enum workload_state { WORKLOAD_DOWN, WORKLOAD_DEGRADED, WORKLOAD_DEPLOYING, WORKLOAD_HEALTHY };

enum workload_state workload_state_find(const struct status *status, const struct status_app *a);
const char *workload_state_name(enum workload_state state); /* "down" */

/* NULL if @a serves its clients. Otherwise the words that follow the number of ready replicas. */
const char *workload_state_describe_outage(const struct status *status, const struct status_app *a);
/* The ready replicas, without one that still runs on a Pi from which it is moving away. */
unsigned workload_state_count_ready(const struct status_app *a);

#endif
