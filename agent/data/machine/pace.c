#include "agent/data/machine/pace.h"

#include "proto/base/backoff.h"

#define BEHIND_MS 25000 /* a round and the wait for it; of the 30 s that are the aim */
#define SCAN_SHARE 10   /* looks take at most this part of the time */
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
        int64_t rest_ms = BEHIND_MS - mono_diff(now, began);

        *pace = (struct pace){
            .next_at = mono_add(began, rest_ms < PACE_ROUND_MS ? rest_ms : PACE_ROUND_MS)};
        return;
    }
    pace->failures++;
    pace->overflows += end == ROUND_OVERFLOWED;
    if (end == ROUND_OVERFLOWED && pace_is_overflowing(pace))
        retry_ms = PACE_OVERFLOW_RETRY_MS;
    pace->next_at = mono_add(now, retry_ms);
}

int64_t pace_scan_interval(int64_t scan_ms, int64_t previous_ms)
{
    int64_t usual_ms = scan_ms < previous_ms ? scan_ms : previous_ms;
    int64_t ms = (usual_ms * SCAN_SHARE / PACE_SCAN_MS + 1) * PACE_SCAN_MS;

    return ms < SCAN_MAX_MS ? ms : SCAN_MAX_MS;
}
