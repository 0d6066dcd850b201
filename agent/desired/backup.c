#include "agent/desired/backup.h"

#include <stdio.h>

#include "agent/desired/desired.h"

#include <assert.h>

#include "proto/base/backoff.h"

#define PAUSE_MS 500 /* after a backup, so that the others get their turn */
#define RETRY_FIRST_MS 5000
#define RETRY_MAX_MS 3600000
#define STOP_RETRY_FIRST_MS 600000
#define STOP_RETRY_MAX_MS 21600000

/* A holder's report may lag behind a copy, or have no room for it. */
static int64_t find_newest(const struct backup *backup, const struct backup_holder *holder)
{
    bool is_unreported = backup->copied != 0 && node_id_equal(holder->id, backup->target) &&
                         (!backup->is_published || (holder->partial && holder->newest == 0));

    return is_unreported ? backup->copied : holder->newest;
}

static bool is_preferred(const struct backup *backup, const struct backup_plan *plan,
                         const struct backup_holder *a, const struct backup_holder *b)
{
    if (find_newest(backup, a) != find_newest(backup, b))
        return find_newest(backup, a) > find_newest(backup, b);
    return hash64_mix(plan->folder, a->id.v) > hash64_mix(plan->folder, b->id.v);
}

int backup_choose(const struct backup *backup, const struct backup_plan *plan,
                  const struct backup_holder *holders, size_t count)
{
    size_t present = 0;

    for (size_t i = 0; i < count; i++)
        present += holders[i].present;
    for (size_t i = 0; present > 0 && i < count; i++) {
        size_t rank = 0;
        for (size_t k = 0; k < count; k++)
            rank += holders[k].present && is_preferred(backup, plan, &holders[k], &holders[i]);
        if (holders[i].present && rank == backup->failures / 2 % present)
            return (int)i;
    }
    return -1;
}

static bool is_lost(const struct backup_holder *holder)
{
    return !holder->present && holder->away_s >= BACKUP_LOST_S;
}

bool backup_has_copy(const struct backup_holder *holders, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if ((holders[i].newest != 0 || holders[i].partial) && !is_lost(&holders[i]))
            return true;
    return false;
}

/* Takes note of the holders' reports. Returns the time of the newest copy that counts, or 0. */
static int64_t read_holders(struct backup *backup, const struct backup_holder *holders,
                            size_t count, int64_t wall)
{
    bool has_target = false;
    int64_t last = 0;

    for (const struct backup_holder *holder = holders; holder < holders + count; holder++) {
        bool is_target = node_id_equal(holder->id, backup->target);
        int64_t newest;

        has_target = has_target || is_target;
        if (is_target && holder->newest >= backup->copied && holder->newest <= wall)
            backup->is_published = true;
        newest = find_newest(backup, holder);
        backup->had_copy = backup->had_copy || newest != 0;
        if (newest > last && newest <= wall + BACKUP_SKEW_S && !is_lost(holder))
            last = newest;
    }
    if (!has_target) /* the holder that failed has been replaced */
        backup->retry_at = MONO_ZERO;
    return last;
}

bool backup_may_begin(struct backup *backup, unsigned obstacles, mono_t now)
{
    if (backup->failures > 0 && obstacles < backup->obstacles)
        backup->retry_at = mono_min(backup->retry_at, now);
    if (!mono_reached(now, backup->retry_at))
        return false;
    backup->obstacles = obstacles;
    return true;
}

int backup_step(struct backup *backup, const struct backup_plan *plan,
                const struct backup_holder *holders, size_t count, mono_t now, int64_t wall)
{
    int64_t last;
    bool is_due;

    if (backup->running)
        return -1;
    last = read_holders(backup, holders, count, wall);
    if (last == 0 && plan->waits && !backup->had_copy && plan->since <= wall + BACKUP_SKEW_S)
        last = plan->since;
    is_due = last == 0 || cron_next(&plan->schedule, &plan->zone, last) <= wall;
    /* A failure is reported until an attempt succeeds, so one between two ticks is repeated too. */
    if (!backup_may_begin(backup, plan->obstacles, now) || (!is_due && backup->failures == 0))
        return -1;
    return backup_choose(backup, plan, holders, count);
}

void backup_begin(struct backup *backup, node_id target, int64_t wall)
{
    assert(!backup->running);
    *backup = (struct backup){.running = true,
                              .target = target,
                              .began = wall,
                              .had_copy = backup->had_copy,
                              .failures = backup->failures,
                              .delays = backup->delays,
                              .obstacles = backup->obstacles};
}

static int64_t find_retry_ms(unsigned delays, bool stops)
{
    int64_t max = stops ? STOP_RETRY_MAX_MS : RETRY_MAX_MS;
    int64_t ms = stops ? STOP_RETRY_FIRST_MS : RETRY_FIRST_MS;

    return backoff_after(ms, delays > 0 ? delays - 1 : 0, max);
}

void backup_end(struct backup *backup, const struct backup_plan *plan, bool succeeded, mono_t now)
{
    assert(backup->running);
    backup->running = false;
    backup->had_copy = backup->had_copy || succeeded;
    backup->copied = succeeded ? backup->began : 0;
    backup->failures = succeeded ? 0 : backup->failures + 1;
    backup->delays = succeeded ? 0 : backup->delays + 1;
    backup->retry_at =
        mono_add(now, succeeded ? PAUSE_MS : find_retry_ms(backup->delays, plan->stops));
}

void backup_note_request(struct backup *backup)
{
    backup->delays = 0;
}

int64_t backup_overdue_at(const struct backup_plan *plan, int64_t newest)
{
    /* A holder whose clock is behind stamps the copy of a tick with a time before that tick. */
    int64_t last = newest != 0 ? newest + BACKUP_SKEW_S : plan->since;
    int64_t tick = last != 0 ? cron_next(&plan->schedule, &plan->zone, last) : CRON_NEVER;
    int64_t grace;

    if (tick == CRON_NEVER)
        return CRON_NEVER;
    grace = cron_next(&plan->schedule, &plan->zone, tick) - tick;
    if (grace < BACKUP_GRACE_MIN_S)
        grace = BACKUP_GRACE_MIN_S;
    return tick + (grace < BACKUP_GRACE_MAX_S ? grace : BACKUP_GRACE_MAX_S);
}

void backup_describe_checks(const struct desired_backup *settings, bool is_dump,
                            char text[BACKUP_CHECKS_TEXT])
{
    bool is_loaded = is_dump && settings != NULL && settings->verify_restores;
    bool has_hook = settings != NULL && settings->verify.command != NULL;

    snprintf(text, BACKUP_CHECKS_TEXT, "its checksums%s, the integrity of any SQLite file%s",
             is_loaded ? ", that backup.restore loads it" : "",
             has_hook    ? ", and backup.verify"
             : is_loaded ? ""
                         : ", but not that the program can use it");
}
