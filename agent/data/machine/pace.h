/* When the next round of a current copy may begin. What a round has cost delays no other one,
 * because a round writes only what the app has changed. Pure. */
#ifndef COVEY_DATA_MACHINE_PACE_H
#define COVEY_DATA_MACHINE_PACE_H

#include "proto/base/mono.h"

#define PACE_ROUND_MS 20000 /* between the beginnings of two rounds; less after a long one */
#define PACE_SCAN_MS 10000  /* between two looks at a folder */
#define PACE_CHANGE_MS 1000 /* instead, once the kernel has reported a change */
#define PACE_RETRY_MS 5000  /* after a failure; it doubles with each further one */
#define PACE_RETRY_MAX_MS 600000
#define PACE_OVERFLOW_RETRY_MS 86400000 /* while the rounds overflow */

enum round_end {
    ROUND_COPIED,
    ROUND_FAILED,
    ROUND_OVERFLOWED, /* it seemed to fit, and has filled the other disk all the same */
};

struct pace {           /* starts as {0} */
    mono_t next_at;     /* the earliest beginning of the next round */
    unsigned failures;  /* in a row */
    unsigned overflows; /* among those */
};

void pace_end_round(struct pace *pace, mono_t now, mono_t began, enum round_end end);

/* Whether a further round would only fill the other disk again. One overflow does not show that,
 * because another program may have taken the room. */
bool pace_is_overflowing(const struct pace *pace);

bool pace_is_failing(const struct pace *pace); /* so often that the status must name the cause */

/* The time until the next look at a folder, after one of @scan_ms; a multiple of PACE_SCAN_MS. It
 * is longer only for a large folder that cannot be watched, where each look is a scan. */
int64_t pace_scan_interval(int64_t scan_ms, int64_t previous_ms);

#endif
