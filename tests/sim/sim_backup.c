/* The backup scheduler and the retention of copies, over up to two years of virtual time.
 *
 * One node has a folder, and one to three others store its copies. Transfers take time and may
 * fail, reports arrive late, nodes lose power, cards are replaced, clocks differ, and a user asks
 * for backups. Some disks are too small for the history. Periods with such faults alternate with
 * calm ones, in which the backups must catch up. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/data/copy/retention.h"
#include "agent/desired/backup.h"
#include "proto/base/rng.h"

#define STEP_S 30
#define HOUR_S INT64_C(3600)
#define DAY_S (24 * HOUR_S)
#define START_S (20000 * DAY_S)
#define DAYS 90
#define LONG_DAYS 730           /* of every twelfth seed */
#define PERIOD_S (3 * DAY_S)    /* the first day of each has faults */
#define CATCH_UP_S (8 * HOUR_S) /* the longest wait after failures, and a transfer */
#define TRANSFER_MAX_S 300
#define HOLDERS_MAX 3
#define COPIES_MAX 64

struct holder {
    node_id id;
    int64_t off_since, off_until;
    int64_t skew_s;
    struct retained copies[COPIES_MAX]; /* newest first */
    size_t count;
    bool shows_short;            /* the status says that its history is short */
    int64_t reported, report_at; /* what the source knows, and when it learns the truth */
};

struct world {
    uint64_t seed;
    struct rng rng;
    int64_t now;
    uint64_t next_id;
    struct holder holders[HOLDERS_MAX];
    size_t count;
    struct retention retention;
    struct backup_plan plan;
    struct backup backup;
    struct holder *target;
    int64_t ends_at;
    int64_t failed_at;  /* the last attempt, if it failed and nothing was replaced since; or 0 */
    int64_t calm_began; /* when the last attempt began, if it has succeeded in calm; or 0 */
    bool shows_failure; /* the status does, from a failed attempt until a successful one */
    unsigned backups;
};

static void require(const struct world *w, bool holds, const char *rule)
{
    if (holds)
        return;
    fprintf(stderr, "seed %" PRIu64 ", hour %" PRId64 ": violated: %s\n", w->seed,
            (w->now - START_S) / HOUR_S, rule);
    exit(1);
}

static bool happens_every(struct world *w, int64_t seconds)
{
    return rng_range(&w->rng, 1, seconds / STEP_S) == 1;
}

static int64_t calm_for(const struct world *w)
{
    return (w->now - START_S) % PERIOD_S - DAY_S;
}

static bool is_on(const struct world *w, const struct holder *holder)
{
    return w->now >= holder->off_until;
}

static mono_t read_mono(const struct world *w)
{
    return (mono_t){(w->now - START_S) * 1000};
}

/* ---- transfers ---- */

static void store_copy(struct world *w, struct holder *holder)
{
    int64_t oldest = holder->count > 0 ? holder->copies[holder->count - 1].time : 0;
    int64_t time = w->now + holder->skew_s;
    size_t at;

    require(w, holder->count < COPIES_MAX, "the number of copies is bounded");
    memmove(&holder->copies[1], holder->copies, holder->count++ * sizeof *holder->copies);
    holder->copies[0] = (struct retained){.time = time, .bytes = 100, .added = 1};
    do {
        holder->shows_short =
            retention_is_short(&w->retention, holder->copies, holder->count, holder->shows_short);
        at = retention_choose(&w->retention, holder->copies, holder->count);
        if (at != 0)
            memmove(&holder->copies[at], &holder->copies[at + 1],
                    (--holder->count - at) * sizeof *holder->copies);
    } while (at != 0);
    require(w, !holder->shows_short || w->retention.max_bytes != UINT64_MAX,
            "only the size shortens a history");
    require(w,
            holder->shows_short || oldest == 0 ||
                holder->copies[holder->count - 1].time == oldest ||
                time - holder->copies[holder->count - 1].time >= 42 * DAY_S,
            "a mistake of six weeks ago can be undone, or the status says that it cannot");
    holder->report_at = w->now + rng_range(&w->rng, 0, 120);
    w->backups++;
}

static void end_transfer(struct world *w, bool succeeded)
{
    if (succeeded)
        store_copy(w, w->target);
    w->failed_at = succeeded ? 0 : w->now;
    w->shows_failure = !succeeded;
    w->calm_began = succeeded && calm_for(w) > CATCH_UP_S ? w->backup.began : 0;
    w->target = NULL;
    backup_end(&w->backup, &w->plan, succeeded, read_mono(w));
}

static void begin_transfer(struct world *w, struct holder *target)
{
    w->target = target;
    w->ends_at = w->now + rng_range(&w->rng, 1, TRANSFER_MAX_S);
    backup_begin(&w->backup, target->id, w->now);
}

static void read_reports(struct world *w, struct backup_holder seen[HOLDERS_MAX])
{
    for (size_t i = 0; i < w->count; i++) {
        struct holder *holder = &w->holders[i];

        if (is_on(w, holder) && w->now >= holder->report_at)
            holder->reported = holder->count > 0 ? holder->copies[0].time : 0;
        seen[i] = (struct backup_holder){.id = holder->id,
                                         .present = is_on(w, holder),
                                         .away_s = w->now - holder->off_since,
                                         .newest = holder->reported};
    }
}

/* agentctl data backup */
static void request_backup(struct world *w)
{
    struct backup_holder seen[HOLDERS_MAX];
    int chosen;

    read_reports(w, seen);
    chosen = backup_choose(&w->backup, &w->plan, seen, w->count);
    if (chosen >= 0)
        begin_transfer(w, &w->holders[chosen]);
}

static void run_scheduler(struct world *w)
{
    struct backup_holder seen[HOLDERS_MAX];
    int chosen;

    read_reports(w, seen);
    chosen = backup_step(&w->backup, &w->plan, seen, w->count, read_mono(w), w->now);
    if (chosen < 0)
        return;
    require(w, w->target == NULL, "one backup runs at a time");
    require(w, seen[chosen].present, "no workload is stopped for a node that is off");
    require(w, !w->plan.stops || w->failed_at == 0 || w->now - w->failed_at >= 600,
            "failures stop a workload at most every ten minutes");
    require(w,
            w->calm_began == 0 || calm_for(w) < 0 ||
                cron_next(&w->plan.schedule, &w->plan.zone, w->calm_began - 60) <= w->now,
            "a tick causes one backup");
    begin_transfer(w, &w->holders[chosen]);
}

/* ---- faults ---- */

static void replace_card(struct world *w, struct holder *holder)
{
    if (w->target == holder)
        end_transfer(w, false);
    *holder = (struct holder){.id = {++w->next_id}, .skew_s = rng_range(&w->rng, -60, 60)};
    w->failed_at = 0;
}

static void inject_faults(struct world *w)
{
    struct holder *holder = &w->holders[rng_index(&w->rng, w->count)];

    w->calm_began = 0;
    if (is_on(w, holder) && happens_every(w, 4 * HOUR_S)) {
        holder->off_since = w->now;
        holder->off_until = w->now + rng_range(&w->rng, 1, -calm_for(w));
    }
    if (happens_every(w, 20 * DAY_S))
        replace_card(w, holder);
    if (happens_every(w, 12 * HOUR_S)) { /* the source restarts */
        w->backup = (struct backup){0};
        w->target = NULL;
        w->failed_at = 0;
        w->shows_failure = false;
    }
    if (w->target == NULL && happens_every(w, 6 * HOUR_S))
        request_backup(w);
    if (w->target != NULL && (!is_on(w, w->target) || happens_every(w, 300)))
        end_transfer(w, false);
}

/* In calm, the only copies are removed now and then. They must not wait for the next tick. */
static void lose_all_copies(struct world *w)
{
    int64_t deadline = w->now + 2 * STEP_S;

    for (size_t i = 0; i < w->count; i++)
        if (rng_below(&w->rng, 2) == 0 || !w->backup.is_published)
            replace_card(w, &w->holders[i]);
        else
            w->holders[i].count = 0;
    w->calm_began = 0;
    w->plan.since = w->now; /* as after a move, when a first backup would wait for its tick */
    for (; w->target == NULL; w->now += STEP_S) {
        require(w, w->now <= deadline, "lost copies are made again at once");
        run_scheduler(w);
    }
}

/* ---- a run ---- */

static void check_overdue(const struct world *w)
{
    int64_t newest = 0;

    for (size_t i = 0; i < w->count; i++)
        if (w->holders[i].count > 0 && w->holders[i].copies[0].time > newest)
            newest = w->holders[i].copies[0].time;
    require(w, w->target != NULL || backup_overdue_at(&w->plan, newest) > w->now,
            "no backup is overdue in calm");
}

static void run_seed(uint64_t seed)
{
    static const char *const schedules[] = {"@hourly", "0 */4 * * *", "30 2 * * *", "0 9 * * 1-5"};
    static struct world w;

    w = (struct world){.seed = seed,
                       .now = START_S,
                       .plan = {.folder = seed, .since = START_S},
                       .retention = {24, RETENTION_DAILY, RETENTION_WEEKLY, UINT64_MAX, {0}}};
    rng_seed(&w.rng, seed);
    require(&w, cron_parse(schedules[seed % 4], &w.plan.schedule, NULL) == ERR_NONE, "a schedule");
    if (seed % 5 == 2)
        w.retention.max_bytes = (uint64_t)rng_range(&w.rng, 100, 140);
    w.plan.stops = w.plan.waits = rng_below(&w.rng, 2) == 0;
    w.count = 1 + rng_index(&w.rng, HOLDERS_MAX);
    for (size_t i = 0; i < w.count; i++)
        replace_card(&w, &w.holders[i]);
    for (; w.now < START_S + (seed % 12 == 0 ? LONG_DAYS : DAYS) * DAY_S; w.now += STEP_S) {
        if (calm_for(&w) < 0)
            inject_faults(&w);
        if (w.target != NULL && w.now >= w.ends_at)
            end_transfer(&w, true);
        run_scheduler(&w);
        if (calm_for(&w) <= CATCH_UP_S || w.now % 600 != 0)
            continue;
        check_overdue(&w);
        require(&w, !w.shows_failure,
                "a failed backup is repeated, also one that a user asked for");
        if (w.target == NULL && w.backup.had_copy && w.now > w.ends_at + 300 &&
            rng_below(&w.rng, 10000) == 0)
            lose_all_copies(&w);
    }
    require(&w, w.backups >= DAYS / 3, "backups are made");
}

int main(int argc, char **argv)
{
    char *end = NULL;
    uint64_t first = argc == 3 && strcmp(argv[1], "--seeds") == 0 ? strtoull(argv[2], &end, 10) : 0;
    uint64_t last = end != NULL && *end == '-' ? strtoull(end + 1, NULL, 10) : 0;

    if (last == 0 || last < first) {
        fputs("usage: sim_backup --seeds FIRST-LAST\n", stderr);
        return 2;
    }
    for (uint64_t seed = first; seed <= last; seed++)
        run_seed(seed);
    return 0;
}
