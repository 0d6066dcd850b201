/* Scenarios for instances that stay with their data. cluster_data.c checks every start. */
#include "tests/sim/scenario.h"

#define POLL_MS 100
#define START_MS 480000 /* a workload may have reached its start limit */
#define QUIET_MS 60000  /* longer than the hold-down and the time that a node gets to settle */
#define PUSHES_MAX 100
#define NO_COPIES "{suspend: true}" /* with a current copy, a drain would move the folder */

static const char *const kept[] = {"db.0", "db.1", "notes.0"};

/* Returns the one node on which @instance soon runs, or -1. */
static int expect_running(struct cluster *c, const char *instance, const char *when)
{
    int64_t end = cluster_now(c) + START_MS;

    while (cluster_run(c, POLL_MS) && cluster_runs_on(c, instance) < 0)
        if (cluster_now(c) > end)
            cluster_break(c, "%s, %s does not run on one node", when, instance);
    return cluster_runs_on(c, instance);
}

static void expect_on(struct cluster *c, const char *instance, int node, const char *when)
{
    if (cluster_run(c, QUIET_MS) && cluster_runs_on(c, instance) != node)
        cluster_break(c, "%s, %s runs on pi%d and not on pi%d", when, instance,
                      cluster_runs_on(c, instance) + 1, node + 1);
}

/* ---- at random ---- */

static struct cluster_spec draw_spec(struct cluster *c, unsigned revision)
{
    struct rng *rng = cluster_rng(c);
    struct cluster_spec spec = spec_default(c);

    spec.ledger = false;
    spec.data = (struct cluster_data){.revision = revision / 2,
                                      .replicas = (unsigned)rng_range(rng, 1, 2),
                                      .keep = true,
                                      .by_default = true,
                                      .zone = (unsigned)rng_below(rng, 3),
                                      .hand_over = rng_below(rng, 3) == 0};
    spec.data.singleton = spec.data.replicas == 1 && !spec.data.hand_over && rng_below(rng, 2) == 0;
    /* A rollback of the commit that said keep, and a new name, once there is data. */
    if (cluster_content(c, "db.0") != 0 && cluster_content(c, "db.1") != 0) {
        spec.data.keep = rng_below(rng, 3) > 0;
        spec.data.renamed = spec.data.keep && rng_below(rng, 4) == 0;
        spec.data.by_default = spec.data.keep || cluster_content(c, "notes.0") == 0;
    }
    return spec;
}

static void play_data_fault(struct cluster *c, unsigned *revision)
{
    struct rng *rng = cluster_rng(c);
    size_t node = rng_index(rng, cluster_count(c));
    struct cluster_spec spec;

    switch (rng_below(rng, 12)) {
    case 0:
        cluster_damage_card(c, node, (enum cluster_damage)rng_below(rng, CLUSTER_DAMAGES));
        break;
    case 1:
        if (rng_below(rng, 3) == 0)
            cluster_delete_folder(c, node, rng_below(rng, 2) == 0);
        break;
    case 2:
    case 3:
        cluster_move_data(c, node);
        faults_interrupt_data(c);
        break;
    case 4:
    case 5:
        cluster_drain(c, node, rng_below(rng, 2) == 0);
        break;
    case 6:
    case 7:
        cluster_heal(c);
        break;
    default:
        spec = draw_spec(c, ++*revision);
        if (*revision < PUSHES_MAX)
            cluster_push(c, node, &spec);
        break;
    }
}

/* Ends the faults, restores what was lost, and expects that all runs and nothing is written. */
static void recover(struct cluster *c, unsigned revision)
{
    struct cluster_spec spec = spec_default(c);
    uint64_t writes;

    faults_end(c);
    spec.data = (struct cluster_data){revision, .replicas = 2, .keep = true, .by_default = true};
    cluster_push(c, 0, &spec);
    cluster_run(c, QUIET_MS);
    cluster_restore_data(c);
    for (size_t i = 0; i < sizeof kept / sizeof kept[0]; i++)
        expect_running(c, kept[i], "after all faults");
    cluster_run(c, QUIET_MS);
    writes = cluster_claim_writes(c);
    if (cluster_run(c, QUIET_MS) && cluster_claim_writes(c) != writes)
        cluster_break(c, "claims are written although nothing changes");
    if (cluster_broken(c)[0] == '\0' && cluster_claim_records(c) > 1)
        cluster_break(c, "%zu records of claims, and one would do", cluster_claim_records(c));
}

void play_data(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    unsigned revision = 1;

    for (int round = 0; round < 2; round++) {
        int64_t end = cluster_now(c) + (int64_t)(run->hours * HOUR_MS) / 2;

        while (cluster_now(c) < end && cluster_broken(c)[0] == '\0') {
            play_data_fault(c, &revision);
            faults_play(c, 1, FAULT_ALL & ~FAULT_PUSHES);
        }
        recover(c, revision += 2);
    }
}

/* ---- one rule after the other ---- */

/* The workload has left a folder on a second node when it gets its setting. */
static int play_adoption(struct cluster *c, struct cluster_spec *spec)
{
    int first, second;
    uint64_t starts;

    cluster_push(c, 0, spec);
    first = expect_running(c, "db.0", "without a setting");
    if (first < 0 || !cluster_run(c, QUIET_MS))
        return -1;
    cluster_drain(c, (size_t)first, true);
    cluster_run(c, QUIET_MS);
    second = expect_running(c, "db.0", "after a drain");
    if (second == first)
        cluster_break(c, "a workload without a setting stays on a drained node");
    starts = cluster_starts(c);
    spec->data.keep = true;
    cluster_push(c, rng_index(cluster_rng(c), cluster_count(c)), spec);
    expect_on(c, "db.0", second, "after it got data: keep");
    if (cluster_starts(c) != starts)
        cluster_break(c, "adding data: keep has restarted a workload");
    cluster_drain(c, (size_t)first, false);
    expect_on(c, "db.0", second, "after the other folder's node is back");
    return second;
}

/* The operator restores the data elsewhere, and then the old card returns. */
static void play_returning_card(struct cluster *c, int holder)
{
    faults_end(c);
    cluster_run(c, QUIET_MS);
    cluster_power_cut(c, (size_t)holder, CLUSTER_NEVER);
    while (cluster_run(c, QUIET_MS) && cluster_runs_on(c, "db.0") < 0 &&
           cluster_now(c) < 2 * HOUR_MS)
        cluster_restore_data(c); /* on a random node, if that one runs */
    expect_running(c, "db.0", "while the old card is away");
    cluster_start(c, (size_t)holder);
    expect_on(c, "db.0", expect_running(c, "db.0", "after a restore"), "with the old card back");
}

void play_data_rules(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct cluster_spec spec = {.replicas = 0, .hold_down_s = 5};
    uint64_t content;
    int holder;

    spec.data = (struct cluster_data){
        .replicas = 1, .singleton = rng_below(cluster_rng(c), 2) == 0, .backup = NO_COPIES};
    cluster_run(c, QUIET_MS);
    holder = play_adoption(c, &spec);
    if (holder < 0 || cluster_broken(c)[0] != '\0')
        return;
    cluster_power_cut(c, (size_t)holder, 1000);
    expect_on(c, "db.0", holder, "after a reboot");
    content = cluster_content(c, "db.0");
    cluster_drain(c, (size_t)holder, true);
    spec.data.keep = false;
    cluster_push(c, 0, &spec);
    expect_on(c, "db.0", holder, "after a drain and a rollback");
    if (cluster_content(c, "db.0") != content)
        cluster_break(c, "a drain has restarted a kept instance");
    cluster_power_cut(c, (size_t)holder, CLUSTER_NEVER);
    expect_on(c, "db.0", -1, "without its node");
    spec.data = (struct cluster_data){.replicas = 2, .keep = true, .backup = NO_COPIES};
    cluster_push(c, holder == 0, &spec);
    expect_on(c, "db.1", -1, "while a member may have a folder of it");
    faults_end(c);
    expect_on(c, "db.0", holder, "after its node is back");
    expect_running(c, "db.1", "with all members back");
    for (size_t i = 0; i < cluster_count(c); i++)
        cluster_power_cut(c, i, (int)i == holder ? 1000 : CLUSTER_NEVER);
    expect_on(c, "db.0", -1, "after its node has booted alone");
    cluster_start(c, holder == 0);
    expect_on(c, "db.0", holder, "with a majority of the nodes");
    play_returning_card(c, holder);
}

/* ---- new workloads while a node that has just returned is settling ---- */

void play_data_return(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct rng *rng = cluster_rng(c);
    struct cluster_spec spec = {.replicas = 0, .hold_down_s = 5};
    size_t node = rng_index(rng, cluster_count(c));
    uint64_t starts;

    cluster_push(c, 0, &spec);
    cluster_run(c, QUIET_MS);
    cluster_power_cut(c, node, CLUSTER_NEVER);
    cluster_run(c, QUIET_MS);
    cluster_start(c, node);
    cluster_run(c, (int64_t)rng_range(rng, 10000, 25000));
    starts = cluster_starts(c);
    spec.data = (struct cluster_data){.replicas = 2, .by_default = true};
    cluster_push(c, rng_index(rng, cluster_count(c)), &spec);
    if (cluster_run(c, QUIET_MS) && cluster_starts(c) - starts != sizeof kept / sizeof kept[0])
        cluster_break(c, "three new replicas were started %u times",
                      (unsigned)(cluster_starts(c) - starts));
    for (size_t i = 0; i < sizeof kept / sizeof kept[0]; i++)
        expect_running(c, kept[i], "after a node's return");
}

/* ---- a program that has saved nothing yet ---- */

enum unsaved_event {
    UNSAVED_UPDATE,
    UNSAVED_DRAIN,
    UNSAVED_MOVE,
    UNSAVED_RENAME,
    UNSAVED_SWITCH_OFF,
    UNSAVED_POWER_CUT,
    UNSAVED_EVENTS
};

static void play_unsaved_event(struct cluster *c, struct cluster_spec *spec, size_t holder)
{
    struct rng *rng = cluster_rng(c);
    struct cluster_data before = spec->data;

    switch ((enum unsaved_event)rng_below(rng, UNSAVED_EVENTS)) {
    case UNSAVED_UPDATE:
        spec->data.revision++;
        break;
    case UNSAVED_DRAIN:
        cluster_drain(c, holder, true);
        return;
    case UNSAVED_MOVE:
        spec->data.zone = holder % 2 == 0 ? 2 : 1;
        break;
    case UNSAVED_RENAME:
        spec->data.renamed = true;
        break;
    case UNSAVED_SWITCH_OFF:
        spec->data.replicas = 0;
        cluster_push(c, 0, spec);
        cluster_run(c, QUIET_MS);
        spec->data = before;
        spec->data.zone = holder % 2 == 0 ? 2 : 1;
        break;
    default:
        if (!spec->data.singleton) /* its lease would end before it is known to be off */
            cluster_power_cut(c, holder, CLUSTER_NEVER);
        return;
    }
    cluster_push(c, rng_index(rng, cluster_count(c)), spec);
}

/* It runs on with what it has saved, or anywhere if it has saved nothing. A renamed one waits for
 * the operator instead. */
void play_data_unsaved(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct rng *rng = cluster_rng(c);
    struct cluster_spec spec = {.hold_down_s = 5, .health_s = 90, .order = "StartFirst"};
    int holder;

    spec.data = (struct cluster_data){.replicas = 1,
                                      .by_default = true,
                                      .saves = true,
                                      .singleton = rng_below(rng, 4) == 0,
                                      .backup = NO_COPIES};
    spec.canary = rng_below(rng, 3) == 0;
    cluster_run(c, QUIET_MS);
    cluster_push(c, 0, &spec);
    cluster_run(c, QUIET_MS);
    holder = expect_running(c, "db.0", "at first");
    if (holder < 0)
        return;
    play_unsaved_event(c, &spec, (size_t)holder);
    if (cluster_run(c, 2 * QUIET_MS) && cluster_outcome(c) == CLUSTER_GIVEN_UP)
        cluster_break(c, "a good commit was rolled back");
    if (cluster_content(c, "db.0") == 0)
        expect_running(c, spec.data.renamed ? "renamed.0" : "db.0", "with nothing saved");
    else if (spec.data.renamed)
        expect_on(c, "renamed.0", -1, "after it has saved under its old name");
    else
        expect_on(c, "db.0", holder, "after it has saved");
}

/* A node that still hears the router starts a second process, and either one may save first. */
void play_data_router(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct rng *rng = cluster_rng(c);
    struct cluster_spec spec = spec_default(c);
    unsigned hear_router = (unsigned)rng_below(rng, 4);
    int holder;

    spec.hold_down_s = 0;
    spec.data = (struct cluster_data){
        .replicas = 1, .by_default = true, .saves = true, .backup = NO_COPIES};
    cluster_run(c, QUIET_MS);
    cluster_push(c, 0, &spec);
    cluster_run(c, QUIET_MS);
    holder = expect_running(c, "db.0", "at first");
    if (holder < 0)
        return;
    cluster_partition(c, 1, hear_router);
    cluster_run(c, rng_range(rng, 1000, QUIET_MS));
    if (rng_below(rng, 3) == 0)
        cluster_drain(c, (size_t)holder, true);
    cluster_heal(c);
    cluster_run(c, QUIET_MS);
    if (cluster_content(c, "db.0") == 0) /* it was not stopped, or has ignored the signal */
        expect_running(c, "db.0", "with nothing saved");
    else
        expect_on(c, "db.0", holder, "after the router's restart");
    if (hear_router == 0 && cluster_count_folders(c, "db.0") > 1)
        cluster_break(c, "a second process was started while the network was down");
}
