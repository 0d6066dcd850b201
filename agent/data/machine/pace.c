#include "agent/data/machine/pace.h"

#include "proto/base/backoff.h"

#define SCAN_IN_TIME_MS 30000 /* which leaves half a minute for the round */
#define SCAN_MAX_MS 3600000
#define FAILURES_TOLERATED 2
#define OVERFLOWS_TOLERATED 1

bool pace_is_overflowing(const struct pace *pace)
{
    return pace->overflows > OVERFLOWS_TOLERATED;
}

bool pace_is_failing(const struct pace *pace)
{
    return pace->failures > FAILURES_TOLERATED || pace_is_overflowing(pace);
}

void pace_end_round(struct pace *pace, mono_t now, mono_t began, enum round_end end)
{
    int64_t retry_ms = backoff_after(PACE_RETRY_MS, pace->failures, PACE_RETRY_MAX_MS);

    if (end == ROUND_COPIED) {
        *pace = (struct pace){.next_at = mono_add(began, PACE_ROUND_MS)};
        return;
    }
    pace->failures++;
    pace->overflows += end == ROUND_OVERFLOWED;
    if (end == ROUND_OVERFLOWED && pace_is_overflowing(pace))
        retry_ms = PACE_OVERFLOW_RETRY_MS;
    pace->next_at = mono_add(now, retry_ms);
}

static int64_t round_up(int64_t ms)
{
    return (ms / PACE_SCAN_MS + 1) * PACE_SCAN_MS;
}

int64_t pace_scan_interval(int64_t scan_ms)
{
    int64_t thrifty_ms = round_up(scan_ms * 100), shortest_ms = round_up(scan_ms * 10);
    int64_t ms = thrifty_ms < SCAN_IN_TIME_MS ? thrifty_ms : SCAN_IN_TIME_MS;

    if (ms < shortest_ms)
        ms = shortest_ms;
    return ms < SCAN_MAX_MS ? ms : SCAN_MAX_MS;
}
