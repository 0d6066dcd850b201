/* Scenarios for failing disks (docs/design/cards.md). cluster_pair.c checks every commit. */
#include <string.h>

#include "tests/sim/scenario.h"

#define STALL_MS 10000
#define HUNG_MS 30000    /* within which another node has the work of a hung disk */
#define REFUSED_MS 10000 /* the same for a disk that refuses writes */
#define QUIET_MS 45000

static void require(struct cluster *c, bool holds, const char *otherwise)
{
    if (!holds)
        cluster_break(c, "%s", otherwise);
}

/* Ends all faults. A new agent knows of no earlier failure. Returns the primary. */
static size_t repair(struct cluster *c)
{
    for (size_t i = 0; i < cluster_count(c); i++) {
        if (cluster_yields(c, i))
            cluster_kill(c, i, CLUSTER_NEVER);
        cluster_set_disk(c, i, CLUSTER_DISK_SOUND);
    }
    faults_end(c);
    cluster_run(c, QUIET_MS);
    return expect_state(c, PAIR_PAIRED, "with sound disks");
}

static size_t begin(struct cluster *c)
{
    struct cluster_spec spec = spec_default(c);

    spec.web = 0;
    spec.shop = CLUSTER_SHOP_PAIR;
    cluster_watch_disks(c);
    cluster_push(c, 0, &spec);
    return repair(c);
}

static void fail_for(struct cluster *c, size_t node, enum cluster_disk state, int64_t ms)
{
    cluster_set_disk(c, node, state);
    cluster_run(c, ms);
    cluster_set_disk(c, node, CLUSTER_DISK_SOUND);
}

static void play_harmless(struct cluster *c)
{
    uint64_t starts = cluster_starts(c);

    for (size_t i = 0; i < 10; i++) {
        fail_for(c, i % 2, CLUSTER_DISK_HUNG, STALL_MS);
        cluster_run(c, rng_range(cluster_rng(c), 1000, 3000));
    }
    fail_for(c, 0, CLUSTER_DISK_BUSY, QUIET_MS);
    require(c, cluster_starts(c) == starts, "a stall or a busy disk has moved work");
}

static void expect_work_on(struct cluster *c, size_t node)
{
    require(c, cluster_vip_owner(c, 0) == (int)node, "the virtual IP is not where it belongs");
    require(c, cluster_works_on(c, "rest-api.0", node) && cluster_works_on(c, "rest-api.1", node),
            "a replica is not where it belongs");
}

static void play_failure(struct cluster *c, size_t node, enum cluster_disk state)
{
    uint64_t bound = cluster_process_serial(c, "metrics-app.0"); /* only pi1 may run it */
    char headline[CLUSTER_TEXT_MAX];

    cluster_set_disk(c, node, state);
    cluster_run(c, (state == CLUSTER_DISK_HUNG ? HUNG_MS : REFUSED_MS) - 500);
    expect_commits(c, 500, "beside a failed disk");
    expect_work_on(c, 1 - node);
    cluster_run(c, QUIET_MS);
    require(c, cluster_works_on(c, "ledger.0", 1 - node), "the singleton has not moved");
    require(c, cluster_process_serial(c, "metrics-app.0") == bound,
            "a workload was stopped that no other node can run");
    cluster_kill(c, node, CLUSTER_NEVER);
    cluster_run(c, REFUSED_MS);
    cluster_headline(c, 1 - node, headline, sizeof headline);
    require(c, strstr(headline, "SD card") != NULL, "the status does not name the card");
}

/* The standby gets the lease, and cannot store its promotion. */
static void play_pause(struct cluster *c, size_t primary, enum cluster_disk state)
{
    cluster_set_disk(c, 1 - primary, state);
    cluster_stop(c, primary, 5000);
    expect_commits(c, HUNG_MS, "after a pause beside a standby with a failed disk");
}

/* The same, but its mark may be on the disk. Only the owner can end that doubt. */
static void play_doubtful_mark(struct cluster *c, size_t primary)
{
    cluster_set_disk_at_mark(c, 1 - primary, CLUSTER_DISK_HUNG);
    cluster_stop(c, primary, 5000);
    cluster_run(c, QUIET_MS);
    require(c, cluster_shop_copy(c, primary).role == PAIR_ROLE_PRIMARY,
            "the primary runs alone, although its standby may be promoted");
    cluster_power_cut(c, 1 - primary, CLUSTER_NEVER);
}

static void play_last_node(struct cluster *c)
{
    cluster_set_disk(c, 0, CLUSTER_DISK_READ_ONLY);
    cluster_run(c, QUIET_MS);
    cluster_set_disk(c, 1, CLUSTER_DISK_READ_ONLY);
    cluster_run(c, QUIET_MS);
    require(c, !cluster_yields(c, 0) && !cluster_yields(c, 1), "a node yields to a failed disk");
    cluster_set_disk(c, 1, CLUSTER_DISK_SOUND);
    cluster_run(c, QUIET_MS);
    expect_work_on(c, 1);
    cluster_power_cut(c, 1, CLUSTER_NEVER);
    cluster_run(c, QUIET_MS);
    expect_work_on(c, 0);
}

/* Work returns after the first failure, and not between the later ones. */
static void play_relapses(struct cluster *c, size_t node)
{
    for (int i = 0; i < 4; i++) {
        fail_for(c, node, i % 2 == 0 ? CLUSTER_DISK_HUNG : CLUSTER_DISK_ERRORS, HUNG_MS);
        cluster_run(c, rng_range(cluster_rng(c), 60000, 180000));
        require(c, cluster_yields(c, node) == (i > 0), "work flaps, or does not return");
        expect_commits(c, 1000, "beside a disk that fails now and then");
    }
}

void play_disk_rules(struct scenario_run *run)
{
    struct cluster *c = run->cluster;

    begin(c);
    play_harmless(c);
    for (enum cluster_disk state = CLUSTER_DISK_HUNG; state <= CLUSTER_DISK_READ_ONLY; state++) {
        play_failure(c, repair(c), state);
        play_failure(c, 1 - repair(c), state);
        play_pause(c, repair(c), state);
    }
    play_doubtful_mark(c, repair(c));
    repair(c);
    play_last_node(c);
    cluster_kill(c, 0, CLUSTER_NEVER);
    play_relapses(c, repair(c));
}

void play_disk_faults(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct rng *rng = cluster_rng(c);
    int64_t end;

    begin(c);
    end = cluster_now(c) + (int64_t)(run->hours * HOUR_MS);
    while (cluster_now(c) < end && cluster_broken(c)[0] == '\0') {
        for (int64_t faults = rng_range(rng, 1, 3); faults > 0; faults--) {
            size_t node = rng_index(rng, cluster_count(c));
            enum cluster_disk state = (enum cluster_disk)rng_below(rng, CLUSTER_DISK_STATES);

            if (rng_below(rng, 3) == 0)
                cluster_set_disk_at_mark(c, node, state);
            else
                cluster_set_disk(c, node, state);
            faults_play(c, rng_range(rng, 1, HUNG_MS),
                        (FAULT_ALL & ~FAULT_PUSHES) | FAULT_NO_POWER_SAVE);
        }
        for (size_t i = 0; i < cluster_count(c); i++)
            cluster_kill(c, i, CLUSTER_NEVER);
        repair(c);
    }
    expect_commits(c, QUIET_MS, "after all faults");
}
