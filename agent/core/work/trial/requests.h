/* What follows from the answers that the reverse proxies count.
 *
 * Each node reports a workload whose requests mostly fail at its own proxy. With
 * sync.compareRequests it also remembers the answers of the last good version, and during a trial
 * publishes them with the newer ones in its record "requests". A node that runs the new version
 * compares the sums of all these records (compare.h). */
#ifndef COVEY_CORE_WORK_REQUESTS_H
#define COVEY_CORE_WORK_REQUESTS_H

#include "agent/core/work/work.h"

#define REQUESTS_WARM_UP_MS 1000 /* answers count from this long after a replica became ready, */
#define REQUESTS_WATCH_MS 30000  /* for at most this long, */
#define REQUESTS_QUIET_MS 6000   /* or until none has come for this long */
#define REQUESTS_RECENT_MS 10000 /* a trial waits only for a workload that was used so recently */
#define REQUESTS_HURRY_MS 600000 /* the counts are read often for so long after a commit came */

#define REQUESTS_PERIOD_MS 4500 /* a period ends with the first reading after this time */
#define REQUESTS_BAD_PERIODS 6  /* a bad one counts 1 towards this, and a good one takes 2 away */
#define REQUESTS_IDLE_MS 60000  /* so long without an answer ends the report */

/* Whether a trial needs the counts of this node's proxy without delay. */
bool requests_are_urgent(const struct work *work);

/* Delays or fails @item, which is about the ready @instance. @disturbed: something that it may need
 * is not ready, so that its failures prove nothing. */
void requests_examine(const struct work *work, struct instance *instance, bool disturbed,
                      struct evidence *item);

#endif
