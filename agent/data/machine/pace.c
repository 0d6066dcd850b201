#include "agent/data/machine/pace.h"

#include "proto/base/backoff.h"

#define SCAN_MAX_MS 3600000
#define DAYS_MAX 30 /* that one round can cost */

static int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* The time in which a budget of @per_day returns @bytes. */
static int64_t convert(uint64_t bytes, uint64_t per_day)
{
    if (bytes > DAYS_MAX * per_day)
        return DAYS_MAX * PACE_DAY_MS;
    return (int64_t)(bytes * (uint64_t)PACE_DAY_MS / per_day);
}

void pace_end_round(struct pace *pace, mono_t now, const struct round_cost *cost)
{
    int64_t cost_ms = mono_diff(now, cost->began) * PACE_TIME_SHARE;
    mono_t rested_at;

    if (!cost->has_failed) {
        cost_ms = larger(cost_ms, convert(cost->written + PACE_ROUND_BYTES, PACE_WRITTEN_A_DAY));
        cost_ms = larger(cost_ms, convert(cost->sent, PACE_SENT_A_DAY));
    }
    pace->spent_ms = larger(pace->spent_ms - mono_diff(now, pace->counted_at), 0) + cost_ms;
    pace->counted_at = now;
    rested_at = cost->has_failed
                    ? mono_add(now, backoff_after(PACE_RETRY_MS, pace->failures, PACE_RETRY_MAX_MS))
                    : mono_add(cost->began, PACE_ROUND_MS);
    pace->failures = cost->has_failed ? pace->failures + 1 : 0;
    pace->next_at = mono_max(rested_at, mono_add(now, larger(pace->spent_ms - PACE_DAY_MS, 0)));
}

void pace_hurry(struct pace *pace)
{
    pace->next_at = mono_add(pace->counted_at, larger(pace->spent_ms - PACE_DAY_MS, 0));
}

int64_t pace_scan_interval(int64_t scan_ms)
{
    int64_t ms = (scan_ms * PACE_SCAN_SHARE / PACE_SCAN_MS + 1) * PACE_SCAN_MS;

    return ms < SCAN_MAX_MS ? ms : SCAN_MAX_MS;
}
