/* Scenarios for a workload with spec.pair. cluster_pair.c checks every acknowledged commit. */
#include <string.h>

#include "tests/sim/scenario.h"

#define POLL_MS 100
#define PAIR_MS 400000 /* longer than a few back-offs and fresh copies */
#define QUIET_MS 45000
#define VOTERS_MS 20000
#define TOLD_MS 5000 /* the records of a push have arrived */
#define SHOP "shop.0"

static int find_copy(const struct cluster *c, enum pair_state state)
{
    for (size_t i = 0; i < cluster_count(c); i++) {
        struct value_pair copy = cluster_shop_copy(c, i);

        if (copy.role != PAIR_ROLE_NONE && copy.state == state)
            return (int)i;
    }
    return -1;
}

/* Waits until a copy is in @state, and returns its node; 0 if the cluster is broken. */
size_t expect_state(struct cluster *c, enum pair_state state, const char *when)
{
    int64_t end = cluster_now(c) + PAIR_MS;

    while (cluster_run(c, POLL_MS) && find_copy(c, state) < 0)
        if (cluster_now(c) > end)
            cluster_break(c, "%s, no copy gets into state %d", when, (int)state);
    return cluster_broken(c)[0] == '\0' ? (size_t)find_copy(c, state) : 0;
}

void expect_commits(struct cluster *c, int64_t within_ms, const char *when)
{
    uint64_t before = cluster_shop_commits(c);
    int64_t end = cluster_now(c) + within_ms;

    while (cluster_run(c, POLL_MS) && cluster_shop_commits(c) == before)
        if (cluster_now(c) > end)
            cluster_break(c, "%s, no commit is acknowledged", when);
}

/* While nothing has failed, no node may suggest a command that loses data. */
static void expect_calm_start(struct cluster *c, const char *when)
{
    int64_t end = cluster_now(c) + PAIR_MS;
    char headline[CLUSTER_TEXT_MAX];

    while (find_copy(c, PAIR_PAIRED) < 0 && cluster_run(c, POLL_MS)) {
        for (size_t i = 0; i < cluster_count(c); i++) {
            cluster_headline(c, i, headline, sizeof headline);
            if (strstr(headline, "--accept-loss") != NULL && strstr(headline, "for good") == NULL)
                cluster_break(c, "%s, pi%zu says: %s", when, i + 1, headline);
        }
        if (cluster_now(c) > end)
            cluster_break(c, "%s, the copies do not become a pair", when);
    }
}

static void expect_applied(struct cluster *c)
{
    int64_t end = cluster_now(c) + PAIR_MS;

    while (!cluster_applied(c) && cluster_run(c, POLL_MS))
        if (cluster_now(c) > end)
            cluster_break(c, "the last push is not applied on every node");
}

/* The other copy of the paired primary @node. */
static size_t find_standby(const struct cluster *c, size_t node)
{
    for (size_t i = 0; i < cluster_count(c); i++)
        if (i != node && cluster_shop_has_all(c, i))
            return i;
    return 0;
}

static struct cluster_spec make_spec(enum cluster_shop shop, unsigned revision)
{
    return (struct cluster_spec){.hold_down_s = 5, .shop = shop, .shop_revision = revision};
}

/* ---- at random ---- */

/* Replaces a card of a whole pair. If the other copy cannot know that it is current, the owner
 * promotes it, and loses nothing by that. */
void pair_replace_card(struct cluster *c, size_t node, enum cluster_damage damage)
{
    int primary = find_copy(c, PAIR_PAIRED);
    size_t other;

    if (primary < 0 || !cluster_applied(c) || cluster_shop_copy(c, node).role == PAIR_ROLE_NONE)
        return;
    other = node == (size_t)primary ? find_standby(c, node) : (size_t)primary;
    faults_end(c);
    cluster_power_cut(c, node, CLUSTER_NEVER);
    if (!cluster_run(c, rng_range(cluster_rng(c), 0, 10000)) || !cluster_shop_has_all(c, other))
        return;
    cluster_damage_card(c, node, damage);
    if (cluster_run(c, QUIET_MS) && cluster_shop_copy(c, other).state == PAIR_WAITING)
        cluster_shop_promote(c, other);
    cluster_run(c, 1000);
}

static void play_fault(struct cluster *c, unsigned *revision)
{
    struct rng *rng = cluster_rng(c);
    size_t node = rng_index(rng, cluster_count(c));
    struct cluster_spec spec;

    switch (rng_below(rng, 12)) {
    case 0:
        spec = make_spec(rng_below(rng, 3) == 0 ? CLUSTER_SHOP_SINGLE : CLUSTER_SHOP_PAIR,
                         ++*revision);
        spec.subnet = (unsigned)rng_below(rng, 2);
        cluster_push(c, node, &spec);
        break;
    case 1:
        cluster_shop_switch(c, node);
        break;
    case 2:
        if (rng_below(rng, 2) == 0)
            pair_replace_card(c, node, CLUSTER_RESTORED);
        break;
    case 3:
    case 4:
    case 5: /* most faults matter only to a pair that is whole */
        faults_end(c);
        for (int i = 0; i < 200 && find_copy(c, PAIR_PAIRED) < 0; i++)
            cluster_run(c, POLL_MS);
        break;
    default:
        break;
    }
    faults_play(c, 1, (FAULT_ALL & ~FAULT_PUSHES) | FAULT_NO_POWER_SAVE);
}

void play_pair_faults(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct cluster_spec spec = make_spec(CLUSTER_SHOP_PAIR, 0);
    unsigned revision = 0;
    int64_t end;

    if (rng_below(cluster_rng(c), 5) == 0)
        cluster_fail_gateway_test(c);
    cluster_push(c, 0, &spec);
    expect_calm_start(c, "at first");
    if (cluster_count(c) > 2) /* leases are not exclusive while the voters grow from two to three */
        cluster_run(c, VOTERS_MS);
    end = cluster_now(c) + (int64_t)(run->hours * HOUR_MS);
    while (cluster_now(c) < end && cluster_broken(c)[0] == '\0')
        play_fault(c, &revision);
    faults_end(c);
    spec.shop_revision = ++revision;
    cluster_push(c, 0, &spec);
    expect_applied(c);
    expect_state(c, PAIR_PAIRED, "after all faults");
    expect_commits(c, PAIR_MS, "after all faults");
}

/* ---- one rule after the other ---- */

static size_t expect_primary(struct cluster *c, size_t node, const char *when)
{
    size_t found = cluster_run(c, QUIET_MS) ? expect_state(c, PAIR_PAIRED, when) : node;

    if (found != node)
        cluster_break(c, "%s, the primary is on pi%zu and not on pi%zu", when, found + 1, node + 1);
    return find_standby(c, node);
}

/* The Pi that boots first waits for the other, and both wait for the router. */
static void play_blackout(struct cluster *c, size_t primary, size_t first, bool late_router)
{
    uint64_t commits;

    for (size_t i = 0; i < cluster_count(c); i++)
        cluster_power_cut(c, i, CLUSTER_NEVER);
    commits = cluster_shop_commits(c);
    cluster_start(c, first);
    cluster_run(c, QUIET_MS);
    for (size_t a = 0; late_router && a <= cluster_count(c); a++)
        for (size_t b = 0; b <= cluster_count(c); b++)
            cluster_cut(c, a, b, true);
    for (size_t i = 0; late_router && i < cluster_count(c); i++)
        cluster_start(c, i);
    if (cluster_run(c, QUIET_MS) &&
        (cluster_shop_commits(c) != commits || cluster_shop_copy(c, first).state != PAIR_WAITING))
        cluster_break(c, "pi%zu has booted alone and does not wait", first + 1);
    faults_end(c);
    expect_calm_start(c, "after a power cut");
    expect_commits(c, QUIET_MS, "after a power cut");
    expect_primary(c, primary, "after a power cut");
}

/* Both copies are sole. Begins and ends with only @chosen on. */
static void play_lone_boots(struct cluster *c, size_t replaced, size_t chosen)
{
    cluster_run(c, QUIET_MS);
    cluster_power_cut(c, chosen, CLUSTER_NEVER);
    cluster_start(c, replaced);
    if (cluster_run(c, QUIET_MS) && cluster_shop_copy(c, replaced).state != PAIR_WAITING)
        cluster_break(c, "the sole copy that was replaced has booted alone and does not wait");
    cluster_power_cut(c, replaced, CLUSTER_NEVER);
    cluster_start(c, chosen);
    expect_commits(c, QUIET_MS, "after a forced promotion and another boot");
}

/* Returns the primary. */
static size_t play_deaths(struct cluster *c, size_t primary)
{
    size_t standby = find_standby(c, primary);

    cluster_power_cut(c, primary, CLUSTER_NEVER);
    expect_commits(c, 5000, "after the primary's death");
    if (cluster_count(c) > 2)
        expect_primary(c, standby, "with a third node as the standby");
    cluster_start(c, primary);
    primary = standby;
    standby = expect_primary(c, primary, "after the old primary is back");
    cluster_power_cut(c, standby, CLUSTER_NEVER);
    expect_commits(c, 6800, "after the standby's death");
    cluster_power_cut(c, primary, CLUSTER_NEVER);
    cluster_start(c, standby);
    cluster_run(c, QUIET_MS);
    cluster_shop_promote(c, standby);
    expect_commits(c, QUIET_MS, "after a forced promotion");
    if (cluster_count(c) == 2)
        play_lone_boots(c, primary, standby);
    cluster_start(c, primary);
    expect_primary(c, standby, "after the other sole copy is back");
    return standby;
}

/* A document that fails is tried on the standby alone. Returns the primary. */
static size_t play_pushes(struct cluster *c, size_t primary)
{
    struct cluster_spec spec = make_spec(CLUSTER_SHOP_PAIR, 1);
    size_t standby = find_standby(c, primary);

    spec.health_s = 30;
    spec.canary = rng_below(cluster_rng(c), 2) == 0;
    cluster_push(c, primary, &spec);
    expect_primary(c, standby, "after a changed document");
    spec.fails = true;
    spec.canary = false;
    cluster_push(c, standby, &spec);
    for (int i = 0; i < 10; i++) {
        cluster_run(c, 4000);
        expect_commits(c, 2000, "while a bad document is tried");
    }
    if (cluster_run(c, QUIET_MS) && cluster_outcome(c) != CLUSTER_GIVEN_UP)
        cluster_break(c, "a document with which no standby starts is not rolled back");
    expect_primary(c, standby, "after the rollback");
    return standby;
}

void play_pair_rules(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct cluster_spec spec = make_spec(CLUSTER_SHOP_SINGLE, 0);
    size_t primary, standby;

    cluster_push(c, 0, &spec);
    if (!cluster_run(c, QUIET_MS) || cluster_runs_on(c, SHOP) < 0) {
        cluster_break(c, "the single workload does not run");
        return;
    }
    primary = (size_t)cluster_runs_on(c, SHOP);
    spec.shop = CLUSTER_SHOP_PAIR;
    cluster_push(c, 0, &spec);
    standby = expect_primary(c, primary, "after it became a pair");
    cluster_drain(c, primary, true);
    cluster_run(c, QUIET_MS);
    cluster_drain(c, primary, false);
    primary = standby;
    standby = expect_primary(c, primary, "after a drain");
    cluster_kill(c, primary, 200);
    expect_primary(c, primary, "after its agent was restarted");
    play_blackout(c, primary, primary, false);
    play_blackout(c, primary, standby, true);
    primary = play_deaths(c, primary);
    standby = find_standby(c, primary);
    cluster_damage_card(c, standby, CLUSTER_REPLACED);
    expect_primary(c, primary, "after the standby got a new card");
    primary = play_pushes(c, primary);
    spec.shop = CLUSTER_SHOP_SINGLE;
    cluster_push(c, primary, &spec);
    if (cluster_run(c, QUIET_MS) && cluster_runs_on(c, SHOP) != (int)primary)
        cluster_break(c, "the single workload does not run on the last primary's folder");
    expect_commits(c, 1000, "as a single workload again");
}

/* The primary dies as soon as the state is "paired". The standby has just booted, and may be so
 * busy that its agent stalls every second. */
void play_pair_promise(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct cluster_spec spec = make_spec(CLUSTER_SHOP_PAIR, 0);
    bool is_busy = rng_below(cluster_rng(c), 2) == 0;

    cluster_push(c, 0, &spec);
    cluster_run(c, QUIET_MS);
    for (int round = 0; round < 4; round++) {
        size_t primary = expect_state(c, PAIR_PAIRED, "after a boot");

        cluster_power_cut(c, primary, CLUSTER_NEVER);
        for (int second = 0; is_busy && second < 6 && cluster_run(c, 1000); second++)
            cluster_stop(c, 1 - primary, 450);
        expect_commits(c, 8000, "after the death of a paired primary");
        cluster_run(c, QUIET_MS);
        cluster_start(c, primary);
    }
}

/* The two addresses have a lease each, so each copy can hold one. */
void play_pair_address(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct cluster_spec spec = make_spec(CLUSTER_SHOP_PAIR, 0);
    char headline[CLUSTER_TEXT_MAX];
    int64_t wait_ms;
    size_t primary;

    cluster_push(c, 0, &spec);
    primary = expect_state(c, PAIR_PAIRED, "at first");
    expect_primary(c, primary, "at first");
    cluster_set_chances(c, &(struct cluster_chances){.fetch_fails = 1});
    spec.subnet = 1;
    cluster_push(c, rng_index(cluster_rng(c), 2), &spec);
    wait_ms = rng_range(cluster_rng(c), 0, 20000);
    cluster_run(c, wait_ms);
    for (size_t i = 0; i < 2 && wait_ms > TOLD_MS; i++) {
        cluster_headline(c, i, headline, sizeof headline);
        if (strstr(headline, "does not fail over") == NULL)
            cluster_break(c, "with two addresses, pi%zu says: %s", i + 1, headline);
    }
    cluster_partition(c, 1, 3);
    if (cluster_run(c, QUIET_MS) && cluster_shop_copy(c, 0).role == PAIR_ROLE_SOLE &&
        cluster_shop_copy(c, 1).role == PAIR_ROLE_SOLE)
        cluster_break(c, "both copies run alone");
    faults_end(c);
    expect_applied(c);
    primary = expect_state(c, PAIR_PAIRED, "with the new address on both");
    cluster_run(c, QUIET_MS);
    cluster_power_cut(c, primary, CLUSTER_NEVER);
    expect_commits(c, 5000, "after the primary's death");

    cluster_start(c, primary);
    expect_state(c, PAIR_PAIRED, "after its return");
    spec.subnet = 0;
    spec.health_s = 30;
    spec.first = 1U << rng_index(cluster_rng(c), 2);
    cluster_push(c, 0, &spec);
    if (cluster_run(c, 2 * QUIET_MS) && cluster_outcome(c) != CLUSTER_GOOD)
        cluster_break(c, "a new address does not pass its canary");
    expect_state(c, PAIR_PAIRED, "after the canary");
}
