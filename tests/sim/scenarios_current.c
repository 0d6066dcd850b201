/* Scenarios for a workload with a current copy. cluster_data.c checks every start, and
 * cluster_current.c every failover. */
#include "tests/sim/scenario.h"

#define POLL_MS 100
#define QUIET_MS 60000
#define START_MS 480000 /* a workload may have reached its start limit */
#define BEHIND_MAX_S 60
#define STALL_MS 40000 /* longer than DATA_HOLD_MS */
#define STALL_STEP_MS 2
#define DELAY_MS 30000
#define FAILOVER "{failoverAfterSeconds: 30}"

static bool is_sound(const struct cluster *c)
{
    return cluster_broken(c)[0] == '\0';
}

/* Returns the node on which db.0 runs within @ms, or -1. */
static int await_running(struct cluster *c, int64_t ms, const char *when)
{
    int64_t end = cluster_now(c) + ms;

    while (cluster_run(c, POLL_MS) && cluster_runs_on(c, "db.0") < 0)
        if (cluster_now(c) > end)
            cluster_break(c, "%s, db.0 does not run", when);
    return cluster_runs_on(c, "db.0");
}

static void expect_on(struct cluster *c, int node, int64_t after_ms, const char *when)
{
    if (cluster_run(c, after_ms) && cluster_runs_on(c, "db.0") != node)
        cluster_break(c, "%s, db.0 runs on pi%d and not on pi%d", when,
                      cluster_runs_on(c, "db.0") + 1, node + 1);
}

static void expect_folders(struct cluster *c, unsigned count, const char *when)
{
    if (cluster_run(c, QUIET_MS) && cluster_count_folders(c, "db.0") != count)
        cluster_break(c, "%s, db.0 has %u folders and not %u", when,
                      cluster_count_folders(c, "db.0"), count);
}

/* Returns the node of db.0 once it has its copy, or -1. @backup may be NULL. */
static int begin(struct cluster *c, const char *backup)
{
    struct cluster_spec spec = spec_default(c);

    spec.ledger = false;
    spec.hold_down_s = 0;
    spec.singleton_failover = true;
    spec.data = (struct cluster_data){.replicas = 1, .keep = true, .backup = backup};
    cluster_run(c, QUIET_MS);
    cluster_push(c, 0, &spec);
    cluster_watch_headlines(c);
    if (cluster_run(c, 2 * QUIET_MS) && cluster_current_holder(c) < 0)
        cluster_break(c, "db.0 has no current copy");
    return is_sound(c) ? await_running(c, START_MS, "at first") : -1;
}

/* ---- one rule after the other ---- */

static void play_rounds(struct cluster *c, int owner)
{
    const struct cluster_stats *stats = cluster_stats(c);
    uint64_t rounds, backups;

    for (int s = 0; s < 200 && cluster_run(c, 1000); s++) {
        int64_t behind_s = cluster_behind_s(c, (size_t)owner);

        if (behind_s <= 0 || behind_s > BEHIND_MAX_S)
            cluster_break(c, "the copy of a busy folder is %lld s behind", (long long)behind_s);
    }
    cluster_set_idle(c, true);
    cluster_run(c, HOUR_MS + QUIET_MS);
    rounds = stats->rounds;
    backups = stats->backups;
    if (cluster_run(c, 2 * (int64_t)HOUR_MS) &&
        (stats->rounds != rounds || stats->backups != backups))
        cluster_break(c, "an idle folder was copied");
    if (is_sound(c) && (!cluster_is_copied(c) || cluster_behind_s(c, (size_t)owner) != 0 ||
                        !cluster_says_all_good(c, (size_t)owner)))
        cluster_break(c, "the copies of an idle folder do not count as up to date");
    cluster_set_idle(c, false);
    if (cluster_run(c, HOUR_MS) && stats->backups == backups)
        cluster_break(c, "a folder that changes again gets no backup");
}

static void play_alone(struct cluster *c, size_t owner)
{
    size_t other = 1 - owner;
    int64_t first, second;

    cluster_power_cut(c, other, CLUSTER_NEVER);
    cluster_run(c, QUIET_MS);
    first = cluster_backup_time(c, owner);
    cluster_run(c, HOUR_MS);
    cluster_set_idle(c, true);
    cluster_run(c, HOUR_MS + QUIET_MS);
    second = cluster_backup_time(c, owner);
    if (is_sound(c) && (first == 0 || second <= first))
        cluster_break(c, "a node that is alone makes no backup at once, or none on schedule");
    cluster_start(c, other);
    if (cluster_run(c, QUIET_MS) &&
        (cluster_backup_time(c, other) != second || cluster_backup_time(c, owner) != 0))
        cluster_break(c, "the backup of a node that was alone is not handed over");
    cluster_set_idle(c, false);
}

/* Each of them ends with db.0 on @owner again. */
static void play_moves(struct cluster *c, int owner)
{
    int other = 1 - owner;

    cluster_shut_down(c, (size_t)owner);
    expect_on(c, other, QUIET_MS, "after a shutdown");
    cluster_start(c, (size_t)owner);
    expect_folders(c, 1, "after a shutdown");
    cluster_drain(c, (size_t)other, true);
    expect_on(c, owner, QUIET_MS, "after a drain");
    cluster_drain(c, (size_t)other, false);

    cluster_block_rounds(c, true);
    cluster_drain(c, (size_t)owner, true);
    expect_on(c, owner, QUIET_MS, "after a move that cannot finish");
    cluster_drain(c, (size_t)owner, false);
    cluster_block_rounds(c, false);
    cluster_run(c, 10 * QUIET_MS);

    cluster_watch_disks(c);
    cluster_set_disk(c, (size_t)owner, CLUSTER_DISK_READ_ONLY);
    expect_on(c, other, 20000, "with a read-only card");
    cluster_set_disk(c, (size_t)owner, CLUSTER_DISK_SOUND);
    cluster_power_cut(c, (size_t)owner, 1000);
    expect_folders(c, 1, "after the read-only card has recovered");
    cluster_drain(c, (size_t)other, true);
    expect_on(c, owner, QUIET_MS, "after the second drain");
    cluster_drain(c, (size_t)other, false);
}

/* The agent that receives the last round stalls, so that the stop of db.0 expires meanwhile. */
static void play_stalled_move(struct cluster *c, int owner)
{
    size_t other = (size_t)(1 - owner);
    int64_t end = cluster_now(c) + QUIET_MS;

    cluster_drain(c, (size_t)owner, true);
    while (cluster_run(c, 1) && !cluster_receives_last_round(c, other))
        if (cluster_now(c) > end)
            cluster_break(c, "a drain begins no last round");
    cluster_stop(c, other, STALL_MS);
    cluster_drain(c, (size_t)owner, false);
    expect_on(c, owner, STALL_MS, "while its move stalls");
    cluster_run(c, 10 * QUIET_MS);
}

/* The receiver stalls at each moment between the stop of db.0 and the last round. At one of them
 * it has yet to read that db.0 has stopped, which is no longer true when it wakes. */
static void play_stalls_before_last_round(struct cluster *c, int owner)
{
    size_t other = (size_t)(1 - owner);
    bool has_begun = false;

    for (int64_t delay_ms = 0; !has_begun && is_sound(c); delay_ms += STALL_STEP_MS) {
        int64_t end = cluster_now(c) + QUIET_MS;

        cluster_drain(c, (size_t)owner, true);
        while (cluster_run(c, 1) && cluster_runs_on(c, "db.0") == owner)
            if (cluster_now(c) > end)
                cluster_break(c, "a drain does not stop db.0");
        for (end = cluster_now(c) + delay_ms; !has_begun && cluster_now(c) < end && is_sound(c);)
            has_begun = cluster_run(c, 1) && cluster_receives_last_round(c, other);
        cluster_stop(c, other, STALL_MS);
        cluster_drain(c, (size_t)owner, false);
        expect_on(c, owner, STALL_MS, "while its move stalls");
        cluster_run(c, 2 * QUIET_MS);
    }
}

/* The other node has restored db.0, and @old is off. Ends with only the other node on. */
static void play_boots_after_restore(struct cluster *c, size_t old)
{
    size_t heir = 1 - old;
    int64_t backed_up = cluster_backup_time(c, old);

    cluster_run(c, QUIET_MS);
    cluster_power_cut(c, heir, CLUSTER_NEVER);
    cluster_start(c, old);
    expect_on(c, -1, 5 * QUIET_MS, "while only the replaced node is on");
    cluster_kill(c, old, 1000);
    expect_on(c, -1, QUIET_MS, "after the agent of the replaced node has restarted");
    if (is_sound(c) && cluster_backup_time(c, old) != backed_up)
        cluster_break(c, "the replaced node has made a backup of its old folder");
    cluster_power_cut(c, old, CLUSTER_NEVER);
    cluster_start(c, heir);
    expect_on(c, (int)heir, QUIET_MS, "while only the node that has restored it is on");
}

/* Begins and ends with db.0 on @node, and both nodes on. */
static void play_blackouts(struct cluster *c, size_t node)
{
    size_t other = 1 - node;

    cluster_partition(c, 1, 0);
    expect_on(c, (int)node, QUIET_MS, "while the router restarts");
    cluster_kill(c, node, 1000);
    expect_on(c, (int)node, QUIET_MS, "after its agent has restarted without the router");
    cluster_heal(c);
    cluster_run(c, QUIET_MS);

    cluster_power_cut(c, other, 2 * QUIET_MS);
    cluster_power_cut(c, node, 1000);
    expect_on(c, -1, QUIET_MS, "before the second node has booted");
    expect_on(c, (int)node, 2 * QUIET_MS, "after both nodes have booted");

    cluster_power_cut(c, other, CLUSTER_NEVER);
    expect_on(c, (int)node, 5 * QUIET_MS, "without the other node");
    cluster_power_cut(c, node, 1000);
    expect_on(c, -1, QUIET_MS, "after a boot without the other node");
    if (is_sound(c))
        cluster_promote_folder(c, node);
    expect_on(c, (int)node, 10000, "after --accept-loss");
    cluster_power_cut(c, node, 1000);
    expect_on(c, (int)node, QUIET_MS, "after --accept-loss and another boot");
    cluster_start(c, other);
    cluster_run(c, 10 * QUIET_MS);
}

void play_current_rules(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    int owner = begin(c, NULL);
    bool is_idle = rng_below(cluster_rng(c), 2) == 0;
    int64_t silent_s = 7 * QUIET_MS / 1000, behind_s;

    if (owner < 0)
        return;
    play_rounds(c, owner);
    play_alone(c, (size_t)owner);
    play_moves(c, owner);
    play_stalled_move(c, owner);
    play_stalls_before_last_round(c, owner);
    play_blackouts(c, (size_t)owner);
    cluster_set_idle(c, is_idle);
    cluster_run(c, 2 * QUIET_MS);
    cluster_stop(c, (size_t)owner, 3 * QUIET_MS); /* db.0 runs on without its agent */
    cluster_run(c, 2 * QUIET_MS);
    cluster_power_cut(c, (size_t)owner, CLUSTER_NEVER);
    expect_on(c, -1, 5 * QUIET_MS, "by default, without its node");
    if (!is_sound(c))
        return;
    behind_s = cluster_behind_s(c, (size_t)(1 - owner));
    if (behind_s < silent_s || behind_s > silent_s + BEHIND_MAX_S)
        cluster_break(c, "the stated loss is %lld s after a silence of %lld s", (long long)behind_s,
                      (long long)silent_s);
    cluster_restore_current(c, (size_t)(1 - owner));
    expect_on(c, 1 - owner, 10000, "after a restore");
    play_boots_after_restore(c, (size_t)owner);
    cluster_start(c, (size_t)owner);
    expect_folders(c, is_idle ? 1 : 2, "after the first node's return");
}

static void expect_no_failover(struct cluster *c, int owner, const char *when)
{
    cluster_heal(c);
    expect_on(c, owner, 2 * QUIET_MS, when);
    if (is_sound(c) && cluster_stats(c)->failovers > 0)
        cluster_break(c, "%s, there was a failover", when);
}

/* Begins and ends with db.0 on @node, and both nodes on. */
static void play_lone_boots(struct cluster *c, size_t node)
{
    size_t other = 1 - node;

    cluster_run(c, 2 * QUIET_MS);
    cluster_power_cut(c, node, CLUSTER_NEVER);
    expect_on(c, (int)other, 2 * DELAY_MS, "after a power cut");
    cluster_power_cut(c, other, CLUSTER_NEVER);
    cluster_start(c, node);
    expect_on(c, -1, 5 * QUIET_MS, "while only the replaced node is on");
    cluster_power_cut(c, node, CLUSTER_NEVER);
    cluster_start(c, other);
    expect_on(c, (int)other, QUIET_MS, "while only the node that took over is on");
    cluster_start(c, node);
    cluster_run(c, 3 * QUIET_MS);

    cluster_power_cut(c, node, CLUSTER_NEVER);
    cluster_power_cut(c, other, 1000);
    expect_on(c, -1, 3 * QUIET_MS, "after both have lost power, and one has returned");
    if (is_sound(c))
        cluster_promote_folder(c, other);
    expect_on(c, (int)other, 10000, "after --accept-loss");
    cluster_start(c, node);
    cluster_run(c, 3 * QUIET_MS);
    cluster_drain(c, other, true);
    expect_on(c, (int)node, QUIET_MS, "after a drain");
    cluster_drain(c, other, false);
}

/* The router reaches first one node, and then only the other. Begins and ends with db.0 on @node.
 */
static void play_swapped_isolation(struct cluster *c, size_t node)
{
    size_t other = 1 - node;

    cluster_run(c, 2 * QUIET_MS);
    cluster_partition(c, UINT64_C(1) << node, 1);
    expect_on(c, (int)other, 2 * QUIET_MS, "while its node is cut off");
    cluster_partition(c, UINT64_C(1) << node, 2);
    expect_on(c, -1, QUIET_MS, "while only the replaced node reaches the router");
    cluster_heal(c);
    expect_on(c, (int)other, 3 * QUIET_MS, "after both nodes were cut off");
    cluster_drain(c, other, true);
    expect_on(c, (int)node, QUIET_MS, "after a drain");
    cluster_drain(c, other, false);
}

void play_failover_rules(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct rng *rng = cluster_rng(c);
    int owner = begin(c, FAILOVER);
    size_t node = (size_t)owner;

    if (owner < 0)
        return;
    cluster_partition(c, 1, 0);
    expect_on(c, -1, rng_range(rng, 10000, 3 * QUIET_MS), "while the router restarts");
    expect_no_failover(c, owner, "after the router's restart");

    cluster_partition(c, 1, 3);
    expect_on(c, owner, 3 * QUIET_MS, "while the nodes reach only the router");
    cluster_power_cut(c, node, 3 * QUIET_MS);
    expect_on(c, -1, 2 * QUIET_MS, "after it has run unheard for minutes");
    expect_no_failover(c, owner, "after it has run unheard");

    cluster_power_cut(c, node, DELAY_MS / 2);
    expect_no_failover(c, owner, "after a short power cut");

    cluster_block_rounds(c, true);
    cluster_run(c, 2 * QUIET_MS);
    cluster_power_cut(c, node, 2 * QUIET_MS);
    cluster_run(c, 2 * QUIET_MS);
    cluster_block_rounds(c, false);
    expect_no_failover(c, owner, "with an old copy");

    play_lone_boots(c, node);
    play_swapped_isolation(c, node);
    cluster_run(c, 2 * QUIET_MS);
    cluster_power_cut(c, 1 - node, 2 * QUIET_MS);
    expect_on(c, owner, QUIET_MS, "without the other node");
    cluster_set_idle(c, rng_below(rng, 2) == 0);
    cluster_run(c, 10 * QUIET_MS);
    cluster_power_cut(c, node, CLUSTER_NEVER);
    expect_on(c, -1, DELAY_MS, "before the delay is over");
    expect_on(c, 1 - owner, DELAY_MS, "after the delay");
    cluster_start(c, node);
    expect_on(c, 1 - owner, QUIET_MS, "after the first node's return");
    cluster_shut_down(c, 1 - node);
    expect_on(c, owner, QUIET_MS, "after a shutdown");
}

/* ---- at random ---- */

static void play_owner(struct cluster *c)
{
    struct rng *rng = cluster_rng(c);
    size_t node = rng_index(rng, cluster_count(c));

    switch (rng_below(rng, 8)) {
    case 0:
        cluster_move_data(c, node);
        faults_interrupt_data(c);
        break;
    case 1:
        cluster_drain(c, node, true);
        faults_interrupt_data(c);
        cluster_run(c, rng_range(rng, 1, 20000));
        cluster_drain(c, node, false);
        break;
    case 2:
        if (cluster_running(c, node))
            cluster_shut_down(c, node);
        cluster_start(c, node);
        break;
    case 3: /* the router restarts, or lets each node through to itself alone */
        cluster_partition(c, UINT64_C(1) << node, (unsigned)rng_below(rng, 4));
        cluster_run(c, rng_range(rng, 1000, 2 * QUIET_MS));
        break;
    case 4:
        cluster_power_cut(c, node, rng_range(rng, 1000, 2 * QUIET_MS));
        cluster_run(c, QUIET_MS);
        break;
    default: /* so that the copy is current for the next fault */
        faults_end(c);
        cluster_run(c, QUIET_MS);
        break;
    }
}

static void play_faults(struct scenario_run *run, const char *backup)
{
    struct cluster *c = run->cluster;
    int64_t end;

    if (begin(c, backup) < 0)
        return;
    for (end = cluster_now(c) + (int64_t)(run->hours * HOUR_MS);
         cluster_now(c) < end && is_sound(c);) {
        play_owner(c);
        faults_play(c, 1, (FAULT_ALL & ~FAULT_PUSHES) | FAULT_NO_POWER_SAVE);
    }
    faults_end(c);
    await_running(c, START_MS, "after all faults");
    cluster_set_idle(c, true);
    if (cluster_run(c, 15 * QUIET_MS) && !cluster_is_copied(c))
        cluster_break(c, "after all faults, db.0 has no current copy");
}

void play_current_faults(struct scenario_run *run)
{
    play_faults(run, NULL);
}

void play_failover_faults(struct scenario_run *run)
{
    play_faults(run, FAILOVER);
}
