/* A first start that still computes gets more time than the health timeout, and so does whatever
 * waits for it. The record "starting-slowly" names such workloads to the other nodes. */
#ifndef COVEY_CORE_WORK_SLOW_START_H
#define COVEY_CORE_WORK_SLOW_START_H

#include "agent/core/work/work.h"

/* The clock stands still for at most so many timeouts after a start, because a program may also
 * compute in an endless loop. */
#define SLOW_START_TIMEOUTS 4

void slow_start_take_probe(const struct work *work, struct process *process,
                           const struct node_event_probe *event);
void slow_start_publish(struct work *work); /* before the groups are judged */

/* Whether the health timeout stands still for the unready @instance, which is on trial. */
bool slow_start_delays(const struct work *work, const struct instance *instance);
bool slow_start_has_delayed(const struct work *work, const struct instance *instance);

#endif
