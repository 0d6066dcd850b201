/* Finds a workload that is ready, but answers most of its real requests with an error. */
#ifndef COVEY_DOOR_PLAN_FAILING_H
#define COVEY_DOOR_PLAN_FAILING_H

#include "agent/door/plan/stats.h"

#define DOOR_FAILING_READINGS 6 /* in so many readings with requests in a row, most have failed */
#define DOOR_FAILING_IDLE 12    /* so many readings without a request end that */

/* Continues the counts of @before in @stats, the next reading. Writes a message about the first
 * workload of @desired whose requests fail to @what, or "". */
void door_failing_update(const struct door_stats *before, struct door_stats *stats,
                         const struct desired *desired, char what[VALUE_REASON_MAX]);

#endif
