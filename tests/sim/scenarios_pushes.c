/* Good, crashing and hanging versions and reverts, amid power cuts, partitions and joins. All live
 * nodes end on one commit, which works, and they give the same cause for the last failure. */
#include "tests/sim/scenario.h"

#define HEALTH_S 20
#define AGREED_MS 300000 /* after the last fault */
#define STEADY_MS 5000   /* a peer's commit may still be on its way */
#define VERDICT_MS 9000  /* from the start of a version that exits at once to its rollback */
#define CALM_LOSS 0.01   /* up to which that time is checked */
#define ROUNDS_MAX 12    /* the simulator has room for their commits */

struct pushes {
    struct cluster *cluster;
    struct cluster_spec good; /* the last working version */
    unsigned revision;
    size_t members;
};

enum version { VERSION_GOOD, VERSION_REVERT, VERSION_EXITS, VERSION_HANGS, VERSION_CRASHES_LATER };

static bool is_broken(const struct cluster_spec *spec)
{
    return spec->fails || spec->crash_ms > 0 || spec->bad_sources || spec->bad_step;
}

static void push(struct pushes *p, size_t node, enum version version)
{
    struct cluster_spec spec = p->good;

    if (version != VERSION_REVERT)
        spec.revision = ++p->revision;
    if (version != VERSION_REVERT && spec.sources > 0 && rng_below(cluster_rng(p->cluster), 4) > 0)
        spec.sources = p->revision;
    if (version == VERSION_GOOD)
        p->good = spec;
    spec.fails = version == VERSION_HANGS;
    if (spec.fails && spec.sources > 0 && rng_below(cluster_rng(p->cluster), 2) == 0)
        spec.bad_sources = true;
    else if (spec.fails && spec.migrates && rng_below(cluster_rng(p->cluster), 2) == 0)
        spec.bad_step = true;
    if (version == VERSION_EXITS)
        spec.crash_ms = 20;
    if (version == VERSION_CRASHES_LATER && spec.order != NULL) { /* else it counts as good */
        spec.crash_ms = 3000;
        spec.probed = false;
    }
    cluster_push(p->cluster, node, &spec);
}

static void join(struct pushes *p)
{
    if (p->members < cluster_count(p->cluster) && cluster_running(p->cluster, 0))
        cluster_admit(p->cluster, p->members++);
}

static void split(struct cluster *c)
{
    cluster_disturb(c);
    cluster_partition(c, rng_next(cluster_rng(c)), 3);
}

static void act(struct pushes *p)
{
    struct cluster *c = p->cluster;
    struct rng *rng = cluster_rng(c);
    size_t node = rng_index(rng, p->members);
    uint64_t action = rng_below(rng, 10);

    if (action < 6 && cluster_running(c, node))
        push(p, node, (enum version)rng_below(rng, VERSION_CRASHES_LATER + 1));
    else if (action == 6 || action == 7)
        cluster_power_cut(c, node, rng_range(rng, 500, 40000));
    else if (action == 8)
        join(p);
    else if (rng_below(rng, 3) == 0)
        cluster_kill(c, node, rng_range(rng, 20, 5000));
    else
        split(c);
    cluster_run(c, rng_range(rng, 0, rng_below(rng, 2) == 0 ? 3000 : 30000));
}

/* Runs until all nodes stay on one commit, and returns it. -1: the cluster is broken. */
static int await_common_commit(struct cluster *c)
{
    int64_t end = cluster_now(c) + AGREED_MS;
    int64_t since = cluster_now(c);
    int commit = -1;

    while (commit < 0 || cluster_now(c) - since < STEADY_MS) {
        int common = cluster_common_commit(c);
        if (common != commit)
            since = cluster_now(c);
        commit = common;
        if (cluster_now(c) > end)
            cluster_break(c, "the live nodes do not end on one commit");
        if (!cluster_run(c, 500))
            return -1;
    }
    return commit;
}

/* Runs until all nodes have settled on a commit that works. False: the cluster is broken. */
static bool agree(struct pushes *p)
{
    struct cluster *c = p->cluster;
    int commit = await_common_commit(c);

    /* Without an updateOrder, a commit passes while its only node is down. The owner reverts it. */
    if (commit >= 0 && p->good.order == NULL && is_broken(cluster_commit_spec(c, commit))) {
        push(p, 0, VERSION_REVERT);
        commit = await_common_commit(c);
    }
    if (commit < 0)
        return false;
    if (is_broken(cluster_commit_spec(c, commit)))
        cluster_break(c, "the nodes end on commit %d, which does not work", commit);
    cluster_expect(c, commit);
    if (cluster_settle(c, 120000) && !cluster_same_cause(c))
        cluster_break(c, "the nodes give different causes for the last failure");
    return cluster_broken(c)[0] == '\0';
}

static unsigned count_broken_starts(const struct pushes *p)
{
    unsigned count = 0;

    for (size_t i = 0; i < p->members; i++)
        count += cluster_sick_starts(p->cluster, i);
    return count;
}

/* The time counts from the first start, because the old version may be slow to stop. */
static void check_early_verdict(struct pushes *p)
{
    struct cluster *c = p->cluster;
    int64_t end = cluster_now(c) + HEALTH_S * INT64_C(1000);
    unsigned before = count_broken_starts(p);

    push(p, rng_index(cluster_rng(c), p->members), VERSION_EXITS);
    while (count_broken_starts(p) == before && cluster_now(c) < end)
        if (!cluster_run(c, 100))
            return;
    if (cluster_run(c, VERDICT_MS) && cluster_outcome(c) != CLUSTER_GIVEN_UP)
        cluster_break(c, "a version that exits at once is not rolled back in %d ms", VERDICT_MS);
}

static void play(struct scenario_run *run, bool built)
{
    static const char *const orders[] = {NULL, "StopFirst", "StartFirst", "StartFirst"};
    struct cluster *c = run->cluster;
    struct rng *rng = cluster_rng(c);
    struct pushes p = {.cluster = c, .good = spec_default(c), .revision = 1, .members = 1};
    int64_t end = cluster_now(c) + (int64_t)(run->hours * HOUR_MS);

    p.good.health_s = HEALTH_S;
    p.good.replicas = (unsigned)rng_range(rng, 1, 2);
    p.good.order = orders[rng_below(rng, 4)];
    p.good.ledger = false;
    p.good.sources = built;
    p.good.migrates = built && rng_below(rng, 4) > 0;
    cluster_run(c, 3000);
    join(&p);
    cluster_push(c, 0, &p.good);
    for (int round = 0; agree(&p) && round < ROUNDS_MAX; round++) {
        if (round > 0 && cluster_now(c) >= end)
            break;
        if (p.good.order != NULL && p.good.sources == 0 && cluster_loss(c) <= CALM_LOSS &&
            rng_below(rng, 4) == 0)
            check_early_verdict(&p);
        for (int64_t actions = rng_range(rng, 2, 8); actions > 0; actions--)
            act(&p);
        faults_end(c);
    }
}

void play_mixed_pushes(struct scenario_run *run)
{
    play(run, false);
}

void play_built_pushes(struct scenario_run *run)
{
    play(run, true);
}
