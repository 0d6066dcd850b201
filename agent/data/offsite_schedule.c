#include "agent/data/offsite_schedule.h"

bool offsite_schedule_step(struct offsite_schedule *schedule, mono_t now, int64_t wall)
{
    bool is_proven = schedule->proven == schedule->settings;
    const struct backup_holder repository = {.present = true,
                                             .newest = is_proven ? schedule->last : 0};

    if (!is_proven)
        schedule->backup.copied = 0;
    return backup_step(&schedule->backup, &schedule->plan, &repository, 1, now, wall) >= 0;
}
