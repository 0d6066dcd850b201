/* Exponential backoff. All delays of one call have the same unit, and none is negative. */
#ifndef COVEY_BASE_BACKOFF_H
#define COVEY_BASE_BACKOFF_H

#include <stdint.h>

/* @first, doubled so many times, but at most @max. */
static inline int64_t backoff_after(int64_t first, unsigned doublings, int64_t max)
{
    if (first == 0)
        return 0;
    return doublings < 63 && first <= max >> doublings ? first << doublings : max;
}

/* Twice the @last delay, but at least @first and at most @max. A @last of 0 starts again. */
static inline int64_t backoff_next(int64_t last, int64_t first, int64_t max)
{
    int64_t next = backoff_after(last, 1, max);

    return next > first ? next : backoff_after(first, 0, max);
}

#endif
