/* The schedule, the routine and the retention of off-site backups, over two years of virtual time.
 *
 * The repository is a model. Each workload's data is one blob that changes now and then, and
 * snapshots share unchanged blobs. Pis are off for weeks, the disk fills up or is unplugged, bits
 * flip, the password changes, agentd restarts, and power cuts interrupt a backup at any step. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/data/offsite_schedule.h"
#include "proto/base/rfc3339.h"
#include "proto/base/rng.h"
#include "tools/agentctl/data/offsite/history.h"
#include "tools/agentctl/data/offsite/routine.h"

#define HOUR_S INT64_C(3600)
#define DAY_S (24 * HOUR_S)
#define START_S (20000 * DAY_S)
#define END_S (START_S + 730 * DAY_S)
#define PERIOD_S (60 * DAY_S) /* faults begin and end in the first FAULTS_S of each */
#define FAULTS_S (45 * DAY_S)
#define CATCH_UP_S (4 * DAY_S)
#define WORKLOADS 3 /* the first is on the Pi that runs restic */
#define PARTS 8
#define DISK 1000 /* blobs */
#define BLOBS_MAX 8192
#define SNAPSHOTS_MAX 20000
#define HOST "covey-sim"

struct blob {
    bool is_stored;
    bool is_damaged;
    unsigned unnoticed; /* weekly checks since the damage */
};

struct snapshot {
    int64_t time;
    size_t blobs[WORKLOADS]; /* 0: it lacks that workload */
    bool exists;
    bool is_given_up; /* the owner has deleted it */
};

struct world {
    uint64_t seed;
    struct rng rng;
    int64_t now;
    /* The Pis. */
    size_t present[WORKLOADS]; /* their blobs */
    int64_t off_until[WORKLOADS];
    int64_t video_until; /* a file that is larger than the disk */
    uint64_t sealed;     /* the password, which stands for all settings */
    int64_t seal_at;
    /* The repository. */
    struct blob blobs[BLOBS_MAX];
    struct snapshot snapshots[SNAPSHOTS_MAX]; /* all that were ever made, oldest first */
    size_t blob_count, count;
    size_t leftovers; /* of failed backups */
    uint64_t password;
    int64_t unplugged_until;
    /* The files in STATE/data/offsite. */
    int64_t last, checked;
    uint64_t proven;
    unsigned part;
    bool is_mending, is_lacking;
    /* agentd. */
    struct offsite_schedule schedule;
    bool shows_failure;
    int64_t tried_at;
};

static const char *const names[WORKLOADS] = {"near.0", "far.0", "other.0"};

static void require(const struct world *w, bool holds, const char *rule)
{
    if (holds)
        return;
    fprintf(stderr, "seed %" PRIu64 ", day %" PRId64 ": violated: %s\n", w->seed,
            (w->now - START_S) / DAY_S, rule);
    exit(1);
}

static bool happens_every(struct world *w, int64_t days)
{
    return rng_range(&w->rng, 1, days * 24) == 1;
}

static int64_t calm_for(const struct world *w)
{
    return (w->now - START_S) % PERIOD_S - FAULTS_S;
}

static bool is_complete(const struct world *w)
{
    return w->off_until[1] <= w->now && w->off_until[2] <= w->now;
}

/* ---- the repository ---- */

static bool lacks_files(const struct world *w, const struct snapshot *s)
{
    for (size_t k = 0; k < WORKLOADS; k++)
        if (s->exists && s->blobs[k] != 0 && !w->blobs[s->blobs[k]].is_stored)
            return true;
    return false;
}

static bool any_lacks_files(const struct world *w)
{
    for (size_t i = 0; i < w->count; i++)
        if (lacks_files(w, &w->snapshots[i]))
            return true;
    return false;
}

static int save(struct world *w)
{
    struct snapshot made = {.time = w->now, .exists = true};
    size_t used = w->leftovers + WORKLOADS;

    for (size_t i = 1; i <= w->blob_count; i++)
        used += w->blobs[i].is_stored;
    if (w->now < w->video_until || used > DISK) {
        w->leftovers = DISK;
        return ERR_NOSPACE;
    }
    for (size_t k = 0; k < WORKLOADS; k++) {
        made.blobs[k] = w->off_until[k] <= w->now ? w->present[k] : 0;
        w->blobs[made.blobs[k]].is_stored = made.blobs[k] != 0;
    }
    require(w, w->count < SNAPSHOTS_MAX, "the number of attempts is bounded");
    w->snapshots[w->count++] = made;
    w->last = is_complete(w) ? w->now : w->last;
    return ERR_NONE;
}

static int check_part(const struct world *w)
{
    for (size_t i = 1; i <= w->blob_count; i++)
        if (w->blobs[i].is_damaged && i % PARTS == w->part)
            return ERR_CORRUPT;
    return any_lacks_files(w) ? ERR_CORRUPT : ERR_NONE;
}

static void mend(struct world *w)
{
    for (struct blob *blob = w->blobs; blob <= w->blobs + w->blob_count; blob++) {
        w->is_mending = w->is_mending || blob->is_damaged;
        if (blob->is_damaged)
            *blob = (struct blob){0};
    }
}

static int assess(struct world *w)
{
    w->is_mending = false;
    w->is_lacking = any_lacks_files(w);
    return w->is_lacking ? ERR_CORRUPT : ERR_NONE;
}

static json_t *list_snapshots(const struct world *w)
{
    json_t *list = json_array();
    char time[RFC3339_TEXT];

    for (size_t i = w->count; i-- > 0;) {
        json_t *data = w->snapshots[i].exists ? json_array() : NULL;

        if (data == NULL)
            continue;
        for (size_t k = 0; k < WORKLOADS; k++)
            if (w->snapshots[i].blobs[k] != 0)
                json_array_append_new(data, json_string(names[k]));
        rfc3339_format(w->snapshots[i].time * RFC3339_SECOND, 6, time);
        json_array_append_new(list, json_pack("{s:o, s:s, s:s, s:o}", "id", json_sprintf("%zu", i),
                                              "time", time, "cluster", HOST, "data", data));
    }
    return list;
}

static void thin_out(struct world *w)
{
    static bool is_used[BLOBS_MAX];
    json_t *list = list_snapshots(w), *expired = history_list_expired(list, HOST, w->now), *id;
    size_t i;

    require(w, !any_lacks_files(w), "a snapshot that lacks files pushes out no other");
    json_array_foreach(expired, i, id) w->snapshots[strtoul(json_string_value(id), NULL, 10)]
        .exists = false;
    require(w, json_array_size(list) - json_array_size(expired) < 250, "old snapshots are removed");
    json_decref(expired);
    json_decref(list);
    memset(is_used, 0, sizeof is_used);
    for (i = 0; i < w->count; i++)
        for (size_t k = 0; w->snapshots[i].exists && k < WORKLOADS; k++)
            is_used[w->snapshots[i].blobs[k]] = true;
    for (i = 1; i <= w->blob_count; i++)
        if (!is_used[i])
            w->blobs[i] = (struct blob){0};
    w->leftovers = 0;
}

static void finish_week(struct world *w)
{
    w->checked = w->now;
    w->part = (w->part + 1) % PARTS;
    for (size_t i = 1; i <= w->blob_count; i++) {
        w->blobs[i].unnoticed += w->blobs[i].is_damaged;
        require(w, w->blobs[i].unnoticed < PARTS, "eight checks find any damage");
    }
}

static int perform(void *context, enum routine_step step, struct err *err)
{
    struct world *w = context;
    int rc = ERR_NONE;

    if (calm_for(w) < 0 && rng_below(&w->rng, 20) == 0)
        rc = ERR_IO; /* a power cut */
    else if (step == ROUTINE_SAVE || step == ROUTINE_SAVE_AGAIN)
        rc = save(w);
    else if (step == ROUTINE_CHECK)
        rc = check_part(w);
    else if (step == ROUTINE_ASSESS)
        rc = assess(w);
    else if (step == ROUTINE_MEND)
        mend(w);
    else if (step == ROUTINE_FINISH)
        finish_week(w);
    else
        thin_out(w);
    return err_set(err, rc, "step %d", (int)step);
}

/* ---- agentd ---- */

static void start_agent(struct world *w)
{
    w->schedule = (struct offsite_schedule){
        .settings = w->sealed, .proven = w->proven, .last = w->last, .plan.since = w->now};
    require(w, cron_parse("30 3 * * *", &w->schedule.plan.schedule, NULL) == ERR_NONE,
            "a schedule");
}

static void run_agent(struct world *w)
{
    const struct routine routine = {.is_weekly = w->now - w->checked >= 7 * DAY_S,
                                    .wants_repair = w->is_mending,
                                    .was_damaged = w->is_mending || w->is_lacking,
                                    .perform = perform,
                                    .context = w};
    const mono_t now = {(w->now - START_S) * 1000};
    struct err err;

    if (w->schedule.settings != w->sealed)
        start_agent(w);
    if (!offsite_schedule_step(&w->schedule, now, w->now))
        return;
    backup_begin(&w->schedule.backup, NODE_NONE, w->now);
    w->tried_at = w->now;
    w->shows_failure = w->sealed != w->password || w->now < w->unplugged_until ||
                       routine_run(&routine, &err) != ERR_NONE || !is_complete(w);
    w->schedule.proven = w->proven = w->shows_failure ? 0 : w->sealed;
    w->schedule.last = w->last;
    backup_end(&w->schedule.backup, &w->schedule.plan, !w->shows_failure, now);
}

/* ---- faults, and the owner ---- */

static int64_t choose_end(struct world *w)
{
    return w->now + rng_range(&w->rng, 1, -calm_for(w));
}

static void inject_faults(struct world *w)
{
    struct blob *blob = &w->blobs[1 + rng_index(&w->rng, w->blob_count)];

    if (happens_every(w, 60))
        w->off_until[1 + rng_index(&w->rng, WORKLOADS - 1)] = choose_end(w);
    if (happens_every(w, 200))
        w->video_until = choose_end(w);
    if (happens_every(w, 200))
        w->unplugged_until = choose_end(w);
    if (happens_every(w, 10))
        blob = rng_below(&w->rng, 2) == 0 ? &w->blobs[w->present[1]] : blob;
    else
        blob = NULL;
    if (blob != NULL && blob->is_stored)
        blob->is_damaged = true;
    if (happens_every(w, 200)) { /* restic key remove, or a wrong password in a push */
        *(rng_below(&w->rng, 2) == 0 ? &w->password : &w->sealed) = (uint64_t)w->now;
        w->seal_at = choose_end(w);
    }
    if (happens_every(w, 5)) {
        w->shows_failure = false;
        start_agent(w);
    }
}

/* The owner follows the status, but only in calm. */
static void act_as_owner(struct world *w)
{
    for (size_t k = 0; k < WORKLOADS; k++)
        if (w->present[k] == 0 ||
            (w->off_until[k] <= w->now && happens_every(w, 1 + 20 * (int64_t)k)))
            w->present[k] = ++w->blob_count;
    require(w, w->blob_count + WORKLOADS < BLOBS_MAX, "the model has room");
    if (w->now >= w->seal_at)
        w->sealed = w->password;
    if (!w->is_lacking || calm_for(w) < DAY_S)
        return;
    for (struct snapshot *s = w->snapshots; s < w->snapshots + w->count; s++) {
        s->is_given_up = s->is_given_up || lacks_files(w, s);
        s->exists = s->exists && !s->is_given_up;
    }
    (void)assess(w);
}

/* ---- the invariants ---- */

static int64_t find_period(int64_t time, size_t series)
{
    char text[RFC3339_TEXT];

    if (series < 2)
        return series == 0 ? time / DAY_S : (time - 4 * DAY_S) / (7 * DAY_S);
    rfc3339_format(time * RFC3339_SECOND, 0, text);
    return strtoll(text, NULL, 10) * 100 + strtoll(text + 5, NULL, 10);
}

/* The manual's promise, computed from all snapshots that were ever made. */
static void check_history(const struct world *w, size_t workload, size_t series, bool is_all_good)
{
    static const unsigned promised[] = {14, 8, 12};
    unsigned left = promised[series];
    int64_t period = -1;

    for (size_t i = w->count; i-- > 0 && left > 0;) {
        const struct snapshot *s = &w->snapshots[i];

        if (s->blobs[workload] == 0 || find_period(s->time, series) == period)
            continue;
        period = find_period(s->time, series);
        left--;
        require(w, s->exists || s->is_given_up, "no promised version of a workload is deleted");
        require(w, !is_all_good || !lacks_files(w, s), "the status says that a version is lost");
    }
}

static void check_promises(const struct world *w, uint64_t sealed_before)
{
    bool is_all_good = !w->shows_failure && !w->is_lacking &&
                       w->now <= backup_overdue_at(&w->schedule.plan, w->schedule.last);

    require(w, w->sealed == sealed_before || w->tried_at == w->now || w->sealed == w->proven,
            "new settings are tried at once");
    require(w, !is_all_good || w->now - w->last <= DAY_S + BACKUP_GRACE_MAX_S,
            "the status says that there is no recent backup");
    require(w, !is_all_good || w->proven == w->sealed, "a restart hides no failure");
    require(w, calm_for(w) < CATCH_UP_S || !w->shows_failure, "backups resume by themselves");
    require(w, calm_for(w) < CATCH_UP_S || w->now - w->last <= DAY_S + BACKUP_GRACE_MAX_S,
            "backups are made");
    for (size_t k = 0; w->now % DAY_S == 12 * HOUR_S && k < (size_t)WORKLOADS * 3; k++)
        check_history(w, k / 3, k % 3, is_all_good);
}

static void run_seed(uint64_t seed)
{
    static struct world w;

    memset(&w, 0, sizeof w);
    w.seed = seed;
    w.password = w.sealed = 1;
    rng_seed(&w.rng, seed);
    for (w.now = START_S; w.now < END_S; w.now += HOUR_S) {
        uint64_t sealed_before = w.sealed;

        act_as_owner(&w);
        if (calm_for(&w) < 0)
            inject_faults(&w);
        run_agent(&w);
        check_promises(&w, sealed_before);
    }
}

int main(int argc, char **argv)
{
    char *end = NULL;
    uint64_t seed = argc == 3 && strcmp(argv[1], "--seeds") == 0 ? strtoull(argv[2], &end, 10) : 1;
    uint64_t last = end != NULL && *end == '-' ? strtoull(end + 1, NULL, 10) : 0;

    if (last < seed) {
        fputs("usage: sim_offsite --seeds FIRST-LAST\n", stderr);
        return 2;
    }
    while (seed <= last)
        run_seed(seed++);
    return 0;
}
