/* How often a current copy is renewed. Each round uses up a part of a daily budget, and the next
 * one waits when that is spent. What a folder has grown by is not counted, because it has to be
 * copied once in any case. Pure. */
#ifndef COVEY_DATA_MACHINE_PACE_H
#define COVEY_DATA_MACHINE_PACE_H

#include "proto/base/mono.h"

#define PACE_ROUND_MS 40000 /* at least, between the beginnings of two rounds */
#define PACE_DAY_MS INT64_C(86400000)
#define PACE_WRITTEN_A_DAY UINT64_C(400000000) /* bytes, on either card */
#define PACE_SENT_A_DAY UINT64_C(2000000000)
#define PACE_TIME_SHARE 10     /* rounds take at most this part of a day */
#define PACE_ROUND_BYTES 49152 /* what the file system's journal writes for a round */
#define PACE_SCAN_MS 10000     /* at least, between two looks at a folder */
#define PACE_SCAN_SHARE 100    /* which take at most this part of the time */
#define PACE_RETRY_MS 5000     /* after a failure; it doubles with each further one */
#define PACE_RETRY_MAX_MS 600000

struct pace {          /* starts as {0} */
    mono_t next_at;    /* the earliest beginning of the next round */
    int64_t spent_ms;  /* the budget that is used up, as the time in which it returns */
    mono_t counted_at; /* of .spent_ms */
    unsigned failures; /* in a row */
};

struct round_cost {
    mono_t began;
    uint64_t written, sent; /* bytes */
    bool has_failed;
};

void pace_end_round(struct pace *pace, mono_t now, const struct round_cost *cost);

/* Lets the next round begin as soon as the budget allows, also after a failure. */
void pace_hurry(struct pace *pace);

/* The time until the next look at a folder that took @scan_ms; a multiple of PACE_SCAN_MS. */
int64_t pace_scan_interval(int64_t scan_ms);

#endif
