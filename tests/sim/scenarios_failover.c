/* One Pi of two is off, late or rebooting: what becomes of singletons and of replicas. That no two
 * processes of a singleton run at once is checked at every start (cluster_machine.c). */
#include <string.h>

#include "tests/sim/scenario.h"

#define SETTLE_MS 480000
#define LOOK_MS 20
#define TESTED_MS 15000 /* the gateway's test is over, and every node may vote */
#define GOAL_MS 3000    /* from a power cut to the start of a process elsewhere */
#define LEDGER "ledger.0"

static bool begin(struct cluster *c, const struct cluster_spec *spec)
{
    cluster_run(c, 8000);
    cluster_push(c, 0, spec);
    return cluster_settle(c, SETTLE_MS) &&
           cluster_run(c, TESTED_MS + rng_range(cluster_rng(c), 0, 2000));
}

/* Returns how long it takes until @instance runs on one node, which is not @node. */
static int64_t await_move(struct cluster *c, const char *instance, size_t node, int64_t limit_ms)
{
    int64_t began = cluster_now(c);

    while (cluster_runs_on(c, instance) < 0 || cluster_runs_on(c, instance) == (int)node) {
        if (cluster_now(c) - began > limit_ms)
            cluster_break(c, "%s has not moved after %lld ms", instance, (long long)limit_ms);
        if (!cluster_run(c, LOOK_MS))
            break;
    }
    return cluster_now(c) - began;
}

static void expect_no_start(struct cluster *c, int64_t ms, const char *when)
{
    uint64_t starts = cluster_starts(c);

    if (cluster_run(c, ms) && cluster_starts(c) != starts)
        cluster_break(c, "a process was started %s", when);
}

static void expect_headline(struct cluster *c, size_t node, const char *start, const char *part)
{
    char headline[CLUSTER_TEXT_MAX];

    cluster_headline(c, node, headline, sizeof headline);
    if (strncmp(headline, start, strlen(start)) != 0 || strstr(headline, part) == NULL)
        cluster_break(c, "pi%zu says: %s", node + 1, headline);
}

/* ---- singletons ---- */

/* The other Pi loses power, and the singleton must stop and say why. */
static void expect_wait(struct cluster *c, const char *advice)
{
    size_t other = 1 - (size_t)cluster_runs_on(c, LEDGER);

    cluster_power_cut(c, other, CLUSTER_NEVER);
    if (cluster_run(c, 20000) && cluster_runs_on(c, LEDGER) >= 0)
        cluster_break(c, "the singleton runs without a tie-breaker");
    expect_headline(c, 1 - other, other == 0 ? "pi1 is not responding" : "pi2 is not responding",
                    advice);
    cluster_start(c, other);
    cluster_settle(c, SETTLE_MS);
}

static bool lose_either_node(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    size_t home = (size_t)cluster_runs_on(c, LEDGER);

    cluster_power_cut(c, 1 - home, CLUSTER_NEVER);
    expect_no_start(c, 30000, "when the other Pi lost power");
    cluster_start(c, 1 - home);
    expect_no_start(c, 60000, "when the other Pi returned");
    if (cluster_runs_on(c, LEDGER) != (int)home)
        cluster_break(c, "the singleton has not stayed on its Pi");
    cluster_power_cut(c, home, CLUSTER_NEVER);
    scenario_sample(run, MEASURE_SINGLETON_MOVE, await_move(c, LEDGER, home, GOAL_MS));
    cluster_power_cut(c, 1 - home, 1000); /* it boots alone */
    await_move(c, LEDGER, home, 30000);
    cluster_start(c, home);
    expect_no_start(c, 60000, "when its former Pi returned");
    return cluster_broken(c)[0] == '\0';
}

void play_singleton_rules(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct cluster_spec spec = {.revision = 1, .ledger = true, .hold_down_s = 5};

    if (!begin(c, &spec))
        return;
    expect_wait(c, "singletonFailover");
    spec.singleton_failover = true;
    if (!begin(c, &spec) || !lose_either_node(run))
        return;
    cluster_partition(c, 1, 3);
    expect_no_start(c, 60000, "while both Pis reach only the gateway");
    cluster_heal(c);
    cluster_fail_gateway_test(c);
    if (!cluster_run(c, HOUR_MS + 60000))
        return;
    expect_headline(c, 0, "Running", "ledger stops if a Pi fails");
    expect_wait(c, "cannot act as tie-breaker");
}

/* Commits switch the setting and change the pool's other addresses, on either side of a cut. */
void play_singleton_faults(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct rng *rng = cluster_rng(c);
    struct cluster_spec spec = {.revision = 1, .ledger = true, .singleton_failover = true};

    if (!begin(c, &spec))
        return;
    for (int64_t end = cluster_now(c) + (int64_t)(run->hours * HOUR_MS); cluster_now(c) < end;) {
        faults_play(c, 30000, (FAULT_ALL & ~FAULT_PUSHES) | FAULT_NO_POWER_SAVE);
        if (cluster_broken(c)[0] != '\0')
            return;
        spec.singleton_failover = rng_below(rng, 5) > 0;
        spec.strict_vip = rng_below(rng, 2) == 0;
        spec.vips = (unsigned)rng_below(rng, 4);
        cluster_push(c, rng_index(rng, cluster_count(c)), &spec);
        if (rng_below(rng, 2) == 0)
            cluster_partition(c, 1, 3);
    }
    faults_end(c);
    cluster_settle(c, SETTLE_MS);
}
