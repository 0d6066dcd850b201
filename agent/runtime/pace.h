/* Keeps a job that follows a stream of changes, and whose cost grows with the apps, to a share of
 * the loop's time. The first change after a pause is not delayed. */
#ifndef COVEY_RUNTIME_PACE_H
#define COVEY_RUNTIME_PACE_H

#include "proto/base/mono.h"

#define PACE_REST_FACTOR 9   /* a job rests so many times as long as it has run */
#define PACE_REST_MAX_MS 500 /* less than the notice that a replica gives before its removal */

struct pace { /* it starts as {0} */
    mono_t rests_until;
};

static inline void pace_note_run(struct pace *pace, mono_t began, mono_t ended)
{
    pace->rests_until = mono_min(mono_add(ended, PACE_REST_FACTOR * mono_diff(ended, began)),
                                 mono_add(ended, PACE_REST_MAX_MS));
}

/* The milliseconds until the next run, and at least @least_ms. */
static inline uint64_t pace_find_delay(const struct pace *pace, mono_t now, int64_t least_ms)
{
    return (uint64_t)mono_diff(mono_max(pace->rests_until, mono_add(now, least_ms)), now);
}

#endif
