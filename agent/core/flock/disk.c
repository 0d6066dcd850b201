#include "agent/core/flock/disk.h"

#include "proto/base/backoff.h"

static void note_failure(struct disk_health *disk, mono_t now, enum problem_code failure)
{
    if (!problem_is_disk_failure(disk->problem))
        disk->failures = mono_diff(now, disk->trusted_at) < DISK_FORGET_MS ? disk->failures + 1 : 1;
    disk->problem = (uint8_t)failure;
}

static int64_t find_unsteady_ms(const struct disk_health *disk)
{
    if (disk->failures < 2)
        return DISK_TRUST_MS;
    return backoff_after(DISK_RELAPSE_MS, disk->failures - 2, DISK_RELAPSE_MAX_MS);
}

/* A disk that still reads may hang for writes. A write that looks for this is one of a later hour,
 * so suspicion costs no flash. */
static bool is_write_due(const struct disk_health *disk, mono_t now)
{
    bool is_suspect = disk->suspect_looks == DISK_SUSPECT_LOOKS;
    int64_t early_ms = is_suspect ? (int64_t)DISK_EARLY_WRITES * DISK_WRITE_MS : 0;

    return mono_reached(mono_add(now, early_ms), disk->write_at);
}

static enum disk_test choose_test(struct disk_health *disk, mono_t now)
{
    bool reaches_device = ++disk->looks % DISK_READ_LOOKS == 0;

    if (problem_is_disk_failure(disk->problem)) /* only a write ends a failure */
        return reaches_device ? DISK_TEST_WRITE : DISK_TEST_NONE;
    if (!is_write_due(disk, now))
        return reaches_device ? DISK_TEST_READ : DISK_TEST_OPEN;
    disk->write_at = mono_add(mono_max(disk->write_at, now), DISK_WRITE_MS);
    return DISK_TEST_WRITE;
}

enum disk_test disk_look(struct disk_health *disk, mono_t now, const struct disk_activity *activity)
{
    bool has_written = activity->writes != disk->activity.writes;
    bool has_progress = has_written || activity->reads != disk->activity.reads;
    bool may_block_writes = activity->is_known && activity->has_waiters && !has_written;

    disk->activity = *activity;
    disk->suspect_looks = may_block_writes ? disk->suspect_looks + 1 : 0;
    if (mono_is_zero(disk->write_at))
        disk->write_at = mono_add(now, DISK_WRITE_MS);
    if (disk->running == DISK_TEST_NONE) {
        disk->stalled_looks = 0;
        disk->running = choose_test(disk, now);
        return disk->running;
    }
    if (!has_progress)
        disk->stalled_looks++;
    if (disk->stalled_looks >= (activity->is_known ? DISK_HANG_LOOKS : DISK_BLIND_HANG_LOOKS))
        note_failure(disk, now, PROBLEM_DISK_HANGS);
    return DISK_TEST_NONE;
}

void disk_take_result(struct disk_health *disk, mono_t now, enum problem_code failure)
{
    if (failure != PROBLEM_GENERAL) {
        note_failure(disk, now, failure);
    } else if (problem_is_disk_failure(disk->problem) && disk->running == DISK_TEST_WRITE) {
        disk->problem = PROBLEM_DISK_UNSTEADY;
        disk->trusted_at = mono_add(now, find_unsteady_ms(disk));
    } else if (disk->problem == PROBLEM_DISK_UNSTEADY && mono_reached(now, disk->trusted_at)) {
        disk->problem = PROBLEM_GENERAL;
    }
    disk->running = DISK_TEST_NONE;
}

void disk_describe(const struct disk_health *disk, const char *dir, struct problem *out)
{
    static const char *const symptoms[] = {
        [PROBLEM_DISK_READ_ONLY] = "has gone read-only",
        [PROBLEM_DISK_ERRORS] = "gives I/O errors or damaged data",
        [PROBLEM_DISK_HANGS] = "does not finish a write or a read"};
    int seconds = (int)(find_unsteady_ms(disk) / 1000);

    *out = (struct problem){0};
    if (problem_is_disk_failure(disk->problem))
        problem_describe(out, "the disk of %.40s %s: its SD card may be failing", dir,
                         symptoms[disk->problem]);
    else if (disk->problem == PROBLEM_DISK_UNSTEADY)
        problem_describe(out,
                         "the disk of %.40s works again, but its SD card gets work back only after "
                         "%d %s without a failure",
                         dir, seconds < 60 ? seconds : seconds / 60, seconds < 60 ? "s" : "min");
    out->code = disk->problem;
}
