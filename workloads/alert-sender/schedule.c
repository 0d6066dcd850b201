#include "workloads/alert-sender/schedule.h"

#include "proto/base/backoff.h"

bool schedule_is_due(struct schedule *schedule, int64_t now, size_t changes)
{
    bool settled = changes == schedule->changes || schedule->polls >= SCHEDULE_GROUP_POLLS;

    schedule->changes = changes;
    schedule->polls = changes > 0 ? schedule->polls + 1 : 0;
    return changes > 0 && settled && now >= schedule->retry_at;
}

void schedule_delivered(struct schedule *schedule)
{
    *schedule = (struct schedule){0};
}

void schedule_failed(struct schedule *schedule, int64_t now, int64_t retry_after_s)
{
    schedule->backoff_s =
        backoff_next(schedule->backoff_s, SCHEDULE_BACKOFF_MIN_S, SCHEDULE_BACKOFF_MAX_S);
    if (retry_after_s > SCHEDULE_RETRY_AFTER_MAX_S)
        retry_after_s = SCHEDULE_RETRY_AFTER_MAX_S;
    schedule->retry_at =
        now + (retry_after_s > schedule->backoff_s ? retry_after_s : schedule->backoff_s);
}
