/* One Pi of two is off, late or rebooting: what becomes of singletons and of replicas. That no two
 * processes of a singleton run at once is checked at every start (cluster_machine.c). */
#include <string.h>

#include "tests/sim/scenario.h"

#define SETTLE_MS 480000
#define LOOK_MS 20
#define TESTED_MS 15000 /* the gateway's test is over, and every node may vote */
#define GOAL_MS 3000    /* from a power cut to the start of a process elsewhere */
#define HOLD_DOWN_MS (DESIRED_HOLD_DOWN_S * 1000)
/* cluster_runs_on tells only workloads with data apart, so these two run one at a time. */
#define LEDGER "ledger.0"
#define REPLICA "rest-api.0"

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

/* ---- replicas ---- */

/* The node runs again, and stays until it has its replica back and its failure is forgotten. */
static bool recover(struct cluster *c, size_t node)
{
    cluster_heal(c);
    cluster_start(c, node);
    return cluster_settle(c, SETTLE_MS) && cluster_run(c, HOUR_MS / 4);
}

static void cut_links(struct cluster *c, size_t node, bool cut)
{
    for (size_t i = 0; i <= cluster_count(c); i++) {
        cluster_cut(c, node, i, cut && i != node);
        cluster_cut(c, i, node, cut && i != node);
    }
}

static bool wait_in_doubt(struct cluster *c, size_t home)
{
    cluster_kill(c, home, CLUSTER_NEVER);
    expect_no_start(c, HOLD_DOWN_MS - 1000, "although only the agent was killed");
    cluster_start(c, home);
    expect_no_start(c, 60000, "after the agent's start");
    cluster_leave(c, home);
    expect_no_start(c, HOLD_DOWN_MS - 2000, "although only the agent has left");
    cluster_start(c, home);
    expect_no_start(c, 60000, "after the agent's restart");
    cluster_stop(c, home, HOLD_DOWN_MS - 1000);
    expect_no_start(c, 60000, "although the agent only stood still");
    cut_links(c, 1 - home, true);
    expect_no_start(c, HOLD_DOWN_MS - 1000, "on a node whose own link is down");
    cut_links(c, 1 - home, false);
    return cluster_settle(c, SETTLE_MS);
}

/* A Pi that keeps failing a minute after its boot causes no further outage. */
static bool fail_repeatedly(struct cluster *c, size_t home)
{
    for (int i = 0; i < 6; i++) {
        cluster_power_cut(c, home, CLUSTER_NEVER);
        if (i > 1 && cluster_runs_on(c, REPLICA) != (int)(1 - home))
            cluster_break(c, "the replica went back to a Pi that keeps failing");
        cluster_run(c, 20000);
        cluster_start(c, home);
        cluster_run(c, 60000);
    }
    return recover(c, home);
}

static bool reboot(struct cluster *c, size_t home)
{
    cluster_require(c, 1);
    cluster_shut_down(c, home);
    if (cluster_runs_on(c, REPLICA) != (int)(1 - home))
        cluster_break(c, "the replica was not handed over");
    cluster_run(c, 20000);
    cluster_start(c, home);
    if (cluster_run(c, 20000) && cluster_runs_on(c, REPLICA) == (int)home)
        cluster_break(c, "the replica went back to a Pi that has only just booted");
    cluster_settle(c, SETTLE_MS);
    cluster_require(c, 0);
    return cluster_broken(c)[0] == '\0';
}

void play_hold_down(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct cluster_spec spec = {.revision = 1, .replicas = 1, .probed = true};
    size_t home;

    if (!begin(c, &spec))
        return;
    home = (size_t)cluster_runs_on(c, REPLICA);
    cluster_power_cut(c, home, CLUSTER_NEVER);
    scenario_sample(run, MEASURE_REPLICA_MOVE, await_move(c, REPLICA, home, GOAL_MS));
    if (!recover(c, home) || !reboot(c, home) || !fail_repeatedly(c, home) ||
        !wait_in_doubt(c, home))
        return;
    spec.hold_down_s = DESIRED_HOLD_DOWN_S;
    if (!begin(c, &spec))
        return;
    cluster_power_cut(c, home, CLUSTER_NEVER);
    expect_no_start(c, HOLD_DOWN_MS, "before the holdDownSeconds of cluster.yaml");
    await_move(c, REPLICA, home, 10000);
}

/* The link turns bad at once, so nothing has adapted to it. A dropout hits one node or both. */
void play_hold_down_lossy(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct rng *rng = cluster_rng(c);
    bool ledger = rng_below(rng, 2) == 0;
    struct cluster_spec spec = {
        .revision = 1, .replicas = 2, .ledger = ledger, .singleton_failover = ledger};

    if (!begin(c, &spec))
        return;
    cluster_disturb(c);
    simnet_set_loss(cluster_net(c), 0.2);
    for (int64_t end = cluster_now(c) + 120000; cluster_now(c) < end && !cluster_broken(c)[0];) {
        size_t node = rng_index(rng, 3);

        for (size_t i = 0; i < 2; i++)
            if (node == i || node == 2)
                cut_links(c, i, true);
        expect_no_start(c, 1000, "during a dropout");
        cut_links(c, 0, false);
        cut_links(c, 1, false);
        expect_no_start(c, rng_range(rng, 4000, 15000), "on a lossy link");
    }
    cluster_heal(c);
    cluster_settle(c, SETTLE_MS);
}

/* Without a data setting, db moves after the hold-down and leaves its files. If kept, it waits. */
void play_hold_down_data(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct cluster_spec spec = {.data = {.revision = 1, .replicas = 1}};
    int64_t wait_ms;
    int home;

    spec.data.by_default = rng_below(cluster_rng(c), 2) == 0;
    spec.data.singleton = spec.singleton_failover =
        spec.data.by_default && rng_below(cluster_rng(c), 2) == 0;
    wait_ms = spec.data.by_default ? 120000 : HOLD_DOWN_MS;
    cluster_run(c, 8000);
    cluster_push(c, 0, &spec);
    if (!cluster_run(c, 90000))
        return;
    home = cluster_runs_on(c, "db.0");
    if (home < 0) {
        cluster_break(c, "db does not run");
        return;
    }
    cluster_power_cut(c, (size_t)home, CLUSTER_NEVER);
    if (cluster_run(c, wait_ms) && cluster_runs_on(c, "db.0") >= 0)
        cluster_break(c, "db has left its files");
    if (spec.data.by_default) {
        cluster_start(c, (size_t)home);
        await_move(c, "db.0", 1 - (size_t)home, SETTLE_MS);
    } else {
        await_move(c, "db.0", (size_t)home, HOLD_DOWN_MS);
    }
}

void play_hold_down_faults(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct cluster_spec spec = spec_default(c);

    spec.hold_down_s = 0;
    if (!begin(c, &spec))
        return;
    faults_play(c, (int64_t)(run->hours * HOUR_MS), FAULT_ALL & ~FAULT_PUSHES);
    faults_end(c);
    cluster_settle(c, SETTLE_MS);
}

/* ---- singletons ---- */

/* The other Pi loses power, and the singleton must stop and say why. Returns that Pi. */
static size_t expect_wait(struct cluster *c, const char *advice)
{
    size_t other = 1 - (size_t)cluster_runs_on(c, LEDGER);

    cluster_power_cut(c, other, CLUSTER_NEVER);
    if (cluster_run(c, 20000) && cluster_runs_on(c, LEDGER) >= 0)
        cluster_break(c, "the singleton runs without a tie-breaker");
    expect_headline(c, 1 - other, other == 0 ? "pi1 is not responding" : "pi2 is not responding",
                    advice);
    return other;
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
    cluster_shut_down(c, 1 - home);
    if (cluster_runs_on(c, LEDGER) != (int)home)
        cluster_break(c, "the singleton was not handed over");
    expect_no_start(c, 10000, "during the reboot");
    cluster_start(c, 1 - home);
    expect_no_start(c, 60000, "after the reboot");
    return cluster_broken(c)[0] == '\0';
}

void play_singleton_rules(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct cluster_spec spec = {.revision = 1, .ledger = true, .hold_down_s = 5};
    size_t off;

    if (!begin(c, &spec))
        return;
    off = expect_wait(c, "singletonFailover");
    spec.singleton_failover = true;
    cluster_push(c, 1 - off, &spec); /* the advice helps while that Pi is still off */
    await_move(c, LEDGER, off, 15000);
    cluster_start(c, off);
    if (!begin(c, &spec) || !lose_either_node(run))
        return;
    cluster_partition(c, 1, 3);
    expect_no_start(c, 60000, "while both Pis reach only the gateway");
    cluster_heal(c);
    cluster_fail_gateway_test(c);
    if (!cluster_run(c, HOUR_MS + 60000))
        return;
    expect_headline(c, 0, "Running", "ledger stops if a Pi fails");
    (void)expect_wait(c, "cannot act as tie-breaker");
}

/* The agent is restarted between the start of the singleton's shim and that of its program, and
 * its node is drained, so that the new agent gives the lease up. */
void play_singleton_restarts(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct cluster_spec spec = {.revision = 1, .ledger = true};

    if (!begin(c, &spec))
        return;
    for (int round = 0; round < 10; round++) {
        size_t home = (size_t)cluster_runs_on(c, LEDGER);
        uint64_t starts = cluster_starts(c);
        int64_t end = cluster_now(c) + GOAL_MS;

        cluster_set_chances(c, &(struct cluster_chances){.slow_start_ms = 100 * round});
        cluster_crash_process(c, home);
        while (cluster_starts(c) == starts && cluster_now(c) < end && cluster_run(c, 1))
            continue;
        cluster_set_chances(c, &(struct cluster_chances){0});
        cluster_kill(c, home, 0);
        cluster_run(c, 1);
        cluster_drain(c, home, true);
        await_move(c, LEDGER, home, 30000);
        cluster_drain(c, home, false);
        if (!cluster_run(c, 30000) || !cluster_settle(c, SETTLE_MS))
            return;
    }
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
