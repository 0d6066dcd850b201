/* Everything in one cluster: virtual IPs, a singleton, a pair, kept folders, backups, dumps, moves,
 * restores, builds, good and bad pushes, drains, a join, new cards, and all faults. Every model
 * checks its own invariant meanwhile. After each round the cluster must recover by itself. The
 * owner only does what Covey never does unasked: revert a commit, delete a folder that is not in
 * use, and restore the data of a lost card. */
#include "tests/sim/scenario.h"

#define HEALTH_S 30
#define POLL_MS 2000
#define RECOVER_MS                                                                                 \
    900000 /* a start limit, or the wait after a failed backup with stop, is shorter */
#define STEADY_MS 5000

struct everything {
    struct cluster *cluster;
    struct cluster_spec good; /* the last working version */
    unsigned revision;
    size_t members;
};

static void push_good(struct everything *e, size_t node)
{
    unsigned *revisions[] = {&e->good.revision, &e->good.data.revision, &e->good.shop_revision,
                             &e->good.sources};

    *revisions[rng_index(cluster_rng(e->cluster), 4)] = ++e->revision;
    cluster_push(e->cluster, node, &e->good);
}

static void push_bad(struct everything *e, size_t node)
{
    struct cluster_spec spec = e->good;
    uint64_t fault = rng_below(cluster_rng(e->cluster), 3);

    spec.revision = ++e->revision;
    spec.fails = fault == 0;
    spec.crash_ms = fault == 1 ? 20 : 0;
    spec.bad_sources = fault == 2;
    cluster_push(e->cluster, node, &spec);
}

static void join(struct everything *e)
{
    struct cluster *c = e->cluster;

    if (e->members == cluster_count(c) || !cluster_running(c, 0))
        return;
    if (rng_below(cluster_rng(c), 3) == 0) /* pi2 reaches only the router */
        cluster_partition(c, 2, 3);
    cluster_admit(c, e->members++);
}

static void act(struct everything *e)
{
    struct cluster *c = e->cluster;
    struct rng *rng = cluster_rng(c);
    size_t node = rng_index(rng, e->members);

    switch (rng_below(rng, 10)) {
    case 0:
    case 1:
        push_good(e, node);
        break;
    case 2:
        push_bad(e, node);
        break;
    case 3:
    case 4:
        cluster_move_data(c, node);
        faults_interrupt_data(c);
        break;
    case 5:
        cluster_undo_data(c, node);
        faults_interrupt_data(c);
        break;
    case 6:
        cluster_back_up(c);
        break;
    case 7:
        cluster_shop_switch(c, node);
        break;
    case 8:
        cluster_drain(c, node, true);
        break;
    default:
        join(e);
        break;
    }
}

/* The first member that does not say "All good"; their number if all do. */
static size_t find_complaint(const struct everything *e)
{
    size_t node = 0;

    while (node < e->members && cluster_says_all_good(e->cluster, node))
        node++;
    return node;
}

/* A rollback is reported until the next push, so the owner reverts a bad commit. */
static bool recover(struct everything *e)
{
    struct cluster *c = e->cluster;
    int64_t end = cluster_now(c) + RECOVER_MS;
    int64_t since = cluster_now(c);
    uint64_t commits = cluster_shop_commits(c);

    faults_end(c);
    while (cluster_run(c, POLL_MS) && cluster_now(c) - since < STEADY_MS) {
        size_t node = find_complaint(e);
        char headline[CLUSTER_TEXT_MAX];

        if (node == e->members && cluster_shop_commits(c) > commits && cluster_data_at_rest(c))
            continue;
        since = cluster_now(c);
        cluster_remove_old_folders(c);
        if (cluster_common_commit(c) >= 0 && cluster_has_failed(c))
            cluster_push(c, 0, &e->good);
        if (cluster_now(c) < end)
            continue;
        cluster_headline(c, node % e->members, headline, sizeof headline);
        cluster_break(c, "no recovery; pi%zu says: %s", node % e->members + 1, headline);
    }
    return cluster_broken(c)[0] == '\0';
}

/* The owner gives a Pi a new card, and restores what it had. */
static void replace_card(struct everything *e)
{
    struct cluster *c = e->cluster;
    size_t node = rng_index(cluster_rng(c), e->members);

    pair_replace_card(c, node,
                      rng_below(cluster_rng(c), 2) == 0 ? CLUSTER_REPLACED : CLUSTER_RESTORED);
    cluster_restore_data(c);
}

/* The first push may come just after a Pi's return. No fault excuses a second folder yet. */
static void begin(struct everything *e)
{
    struct cluster *c = e->cluster;
    struct rng *rng = cluster_rng(c);

    cluster_run(c, 3000);
    cluster_admit(c, 1);
    cluster_run(c, 3000);
    if (rng_below(rng, 4) == 0) {
        size_t node = rng_index(rng, e->members);

        cluster_push(c, 0, &(struct cluster_spec){.hold_down_s = 5});
        cluster_run(c, 3000);
        cluster_power_cut(c, node, CLUSTER_NEVER);
        cluster_run(c, 10000);
        cluster_start(c, node);
        cluster_run(c, 5000);
    }
    cluster_push(c, 0, &e->good);
    for (int i = 0; i < RECOVER_MS / POLL_MS && cluster_count_folders(c, "notes.0") == 0; i++)
        cluster_run(c, POLL_MS);
    if (cluster_run(c, STEADY_MS) && cluster_count_folders(c, "notes.0") != 1)
        cluster_break(c, "a new workload has %u folders", cluster_count_folders(c, "notes.0"));
}

/* Few backups stop their workload, because those wait ten minutes after a failure. */
static const char *draw_backup(struct rng *rng)
{
    if (rng_below(rng, 16) == 0)
        return "{schedule: '" CLUSTER_EACH_MINUTE "', stop: true}";
    return rng_below(rng, 2) == 0 ? "{schedule: '" CLUSTER_EACH_MINUTE "'}"
                                  : "{schedule: '@daily'}";
}

void play_everything(struct scenario_run *run)
{
    static const char *const orders[] = {"StopFirst", "StartFirst"};
    struct cluster *c = run->cluster;
    struct rng *rng = cluster_rng(c);
    struct everything e = {.cluster = c, .good = spec_default(c), .revision = 1, .members = 2};
    int64_t end = cluster_now(c) + (int64_t)(run->hours * HOUR_MS);

    e.good.health_s = HEALTH_S;
    e.good.order = orders[rng_below(rng, 2)];
    e.good.strict_vip = true;
    e.good.shop = CLUSTER_SHOP_PAIR;
    e.good.data = (struct cluster_data){.replicas = 2, .keep = true, .by_default = true};
    e.good.data.backup = draw_backup(rng);
    e.good.dumps = true;
    e.good.sources = 1;
    cluster_watch_headlines(c);
    begin(&e);
    /* A slow start may use up all the time. */
    for (int round = 0; recover(&e) && (round == 0 || cluster_now(c) < end); round++) {
        if (rng_below(rng, 6) == 0) {
            replace_card(&e);
            continue;
        }
        for (int64_t steps = rng_range(rng, 2, 8); steps > 0; steps--) {
            act(&e);
            faults_play(c, 1, (FAULT_ALL & ~FAULT_PUSHES) | FAULT_NO_POWER_SAVE);
        }
    }
    if (cluster_stats(c)->solo_overlaps > 0) /* G6 of docs/design/leases.md holds here */
        cluster_break(c, "two nodes have answered for one address, each with a solo lease");
}
