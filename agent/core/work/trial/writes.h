/* Reports a server that is ready but takes no writes, as its writeProbe has found. A restart or a
 * failover would not empty a queue or close a client's connections, so nothing else follows. */
#ifndef COVEY_CORE_WORK_TRIAL_WRITES_H
#define COVEY_CORE_WORK_TRIAL_WRITES_H

#include "agent/core/work/work.h"

/* Call it after the health of @process has taken @event, a result of its write probe. */
void writes_take_probe(struct work *work, const struct process *process,
                       const struct node_event_probe *event);

/* Ends the reports about instances that take writes again, are not ready, or are gone. */
void writes_end_reports(struct work *work);

#endif
