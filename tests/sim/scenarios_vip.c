/* What a client sees of an address when things fail. */
#include "tests/sim/scenario.h"

#include "proto/wire/msg.h"

#define LOOK_MS 5
#define MISLED_MAX_MS 1000
#define STALL_EXTRA_MS 400  /* that an outage may last longer than the stall that causes it */
#define STALL_LOSSY_MS 1400 /* more on a link that needs longer leases */
#define SERVED_MS 20000     /* longer than any failover */
#define DAY_H 24.0

static void sample(struct scenario_run *run, enum measure measure, int64_t value)
{
    struct samples *s = &run->samples[measure];

    if (s->count < SAMPLES_MAX)
        s->values[s->count++] = value;
}

/* Runs for @ms; returns how long of it the client had no answer. */
static int64_t unserved(struct cluster *c, int64_t ms)
{
    int64_t end = cluster_now(c) + ms;
    int64_t out = 0;

    while (cluster_now(c) < end && cluster_run(c, LOOK_MS))
        out += cluster_served(c, 0) ? 0 : LOOK_MS;
    return out;
}

/* Waits until the client has an answer. False: the cluster is broken. */
static bool expect_served(struct cluster *c, const char *when)
{
    int64_t end = cluster_now(c) + SERVED_MS;

    while (!cluster_served(c, 0) && cluster_run(c, LOOK_MS))
        if (cluster_now(c) > end)
            cluster_break(c, "the client has no answer %s", when);
    return cluster_broken(c)[0] == '\0';
}

static bool begin(struct cluster *c)
{
    struct cluster_spec spec = spec_default(c);

    spec.ledger = false;
    cluster_run(c, rng_range(cluster_rng(c), 500, 8000));
    cluster_push(c, 0, &spec);
    return cluster_settle(c, 240000) && cluster_run(c, rng_range(cluster_rng(c), 40000, 60000));
}

/* Nobody hears anybody: the access point is off. */
static void cut_all(struct cluster *c, bool cut)
{
    for (size_t a = 0; a <= cluster_count(c); a++)
        for (size_t b = 0; b <= cluster_count(c); b++)
            cluster_cut(c, a, b, cut);
}

static void dies(struct scenario_run *run, size_t owner)
{
    struct cluster *c = run->cluster;

    switch (rng_below(cluster_rng(c), 5)) {
    case 0:
        cluster_kill(c, owner, rng_range(cluster_rng(c), 80, 250));
        sample(run, MEASURE_OUT_RESTART, unserved(c, 8000));
        break;
    case 1:
        cluster_kill(c, owner, CLUSTER_NEVER);
        sample(run, MEASURE_OUT_KILL, unserved(c, 15000));
        break;
    case 2:
        cluster_power_cut(c, owner, CLUSTER_NEVER);
        sample(run, MEASURE_OUT_POWER, unserved(c, 15000));
        break;
    case 3:
        cluster_partition(c, (uint64_t)1 << owner, 1);
        sample(run, MEASURE_OUT_CUT, unserved(c, 15000));
        break;
    default:
        cluster_stop(c, owner, 60000);
        sample(run, MEASURE_OUT_STOP, unserved(c, 62000));
        break;
    }
}

static void is_cut_off(struct scenario_run *run, size_t owner)
{
    struct cluster *c = run->cluster;

    switch (rng_below(cluster_rng(c), 3)) {
    case 0:
        cluster_drain(c, owner, true);
        sample(run, MEASURE_OUT_DRAIN, unserved(c, 5000));
        break;
    case 1: /* a partition that leaves both with the client; then it heals */
        cluster_partition(c, (uint64_t)1 << owner, 3);
        cluster_run(c, 20000);
        cluster_heal(c);
        sample(run, MEASURE_OUT_HEAL, unserved(c, 10000));
        break;
    default:
        cut_all(c, true);
        cluster_run(c, 60000);
        cut_all(c, false);
        sample(run, MEASURE_OUT_RETURN, unserved(c, 20000));
        break;
    }
}

void play_outage(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    int owner;

    if (!begin(c))
        return;
    owner = cluster_vip_owner(c, 0);
    if (owner < 0 || !cluster_served(c, 0)) {
        cluster_break(c, "the client has no answer before anything went wrong");
        return;
    }
    if (rng_below(cluster_rng(c), 2) == 0)
        dies(run, (size_t)owner);
    else
        is_cut_off(run, (size_t)owner);
    if (!cluster_served(c, 0))
        cluster_break(c, "the client has no answer in the end");
}

/* With the radio's power save on: its delays, as measured, from long before. */
void play_power_save(struct scenario_run *run)
{
    struct cluster *c = run->cluster;

    if (!begin(c))
        return;
    simnet_set_delay(cluster_net(c), SIMNET_POWERSAVE);
    cluster_run(c, 300000);
    if (!expect_served(c, "with power save"))
        return;
    cluster_power_cut(c, (size_t)cluster_vip_owner(c, 0), CLUSTER_NEVER);
    sample(run, MEASURE_OUT_POWER, unserved(c, 20000));
    expect_served(c, "after the power cut");
}

struct watch {
    int owner;
    unsigned moves;
    int64_t misled, misled_max; /* milliseconds in a row */
};

static void watch(struct cluster *c, struct watch *w, int64_t ms)
{
    int64_t end = cluster_now(c) + ms;

    while (cluster_now(c) < end && cluster_run(c, 20)) {
        int owner = cluster_vip_owner(c, 0);
        w->moves += owner >= 0 && w->owner >= 0 && owner != w->owner;
        w->owner = owner >= 0 ? owner : w->owner;
        w->misled = cluster_misled(c, 0) ? w->misled + 20 : 0;
        w->misled_max = w->misled > w->misled_max ? w->misled : w->misled_max;
    }
}

/* A day on a link that loses what --loss says: needless moves, and a client on the wrong host. */
void play_loss(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct watch w = {.owner = -1};
    unsigned allowed = cluster_loss(c) > 0.25 ? 1 : 0;

    if (!begin(c))
        return;
    watch(c, &w, (int64_t)(run->hours * 3600000));
    sample(run, MEASURE_MOVES, w.moves);
    sample(run, MEASURE_MISLED, w.misled_max);
    if (w.moves > allowed * (run->hours / DAY_H > 1 ? run->hours / DAY_H : 1))
        cluster_break(c, "the address moved %u times in %g hours", w.moves, run->hours);
    if (w.misled_max > MISLED_MAX_MS)
        cluster_break(c, "the client believed the wrong host for %lld ms", (long long)w.misled_max);
    expect_served(c, "in the end");
}

/* Nothing gets through for one second of each minute. Only the second gap lengthens the lease, so
 * the first two may each move the address, which then returns to its preferred node. */
void play_gaps(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct watch w = {.owner = -1};
    unsigned early = 0;

    if (!begin(c))
        return;
    for (int minute = 0; minute < 60; minute++) {
        cut_all(c, true);
        watch(c, &w, 1000);
        cut_all(c, false);
        watch(c, &w, 59000);
        early = minute == 1 ? w.moves : early;
    }
    sample(run, MEASURE_MOVES, w.moves);
    if (w.moves > 4 || w.moves > early)
        cluster_break(c, "the address moved %u times, %u of them after the first two minutes",
                      w.moves, w.moves - early);
    expect_served(c, "after the gaps");
}

/* The access point isolates its clients: each node reaches the gateway, and not the other. The
 * holder stays alive, or it dies meanwhile, or its agent stops for a while. */
void play_isolated(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    size_t owner;
    int64_t out;
    bool lives = false;

    if (!begin(c))
        return;
    owner = (size_t)cluster_vip_owner(c, 0);
    cluster_partition(c, (uint64_t)1 << owner, 3);
    cluster_run(c, rng_range(cluster_rng(c), 0, 1000));
    switch (rng_below(cluster_rng(c), 4)) {
    case 0:
        cluster_power_cut(c, owner, CLUSTER_NEVER);
        break;
    case 1:
        cluster_kill(c, owner, rng_range(cluster_rng(c), 80, 9000));
        break;
    case 2:
        cluster_stop(c, owner, rng_range(cluster_rng(c), 100, 9000));
        break;
    default:
        lives = true;
        break;
    }
    cluster_run(c, 3 * 60000); /* a challenge that failed is tried again after a minute */
    if (!cluster_served(c, 0))
        cluster_break(c, "the client has no answer after three minutes");
    if (cluster_stats(c)->solo_overlaps > 0)
        cluster_break(c, "both held the address while they were isolated");
    cluster_heal(c);
    cluster_start(c, owner);
    out = unserved(c, 10000);
    if (lives)
        sample(run, MEASURE_OUT_HEAL, out);
    cluster_settle(c, 120000);
}

/* The second Pi of two is cut off from the first, but not from the gateway, and a third one joins.
 */
void play_join_cut(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct rng *rng = cluster_rng(c);

    cluster_run(c, 8000);
    cluster_admit(c, 1);
    if (!begin(c))
        return;
    cluster_drain(c, 0, true); /* so that the second Pi holds the address */
    cluster_run(c, 5000);
    cluster_drain(c, 0, false);
    cluster_run(c, 1000);
    cluster_partition(c, 2, 3);
    cluster_run(c, rng_range(rng, 0, rng_below(rng, 2) == 0 ? 1000 : 15000));
    cluster_admit(c, 2);
    cluster_run(c, rng_range(rng, 1000, 20000));
    if (rng_below(rng, 2) == 0) /* the joint stage must survive this */
        cluster_power_cut(c, 2 * (size_t)rng_below(rng, 2), rng_range(rng, 100, 5000));
    cluster_run(c, 60000);
    if (cluster_stats(c)->solo_overlaps > 0)
        cluster_break(c, "two Pis held the address while the set grew");
    if (rng_below(rng, 2) == 0) {
        cluster_power_cut(c, 1, CLUSTER_NEVER);
        cluster_run(c, 5 * 60000);
        if (cluster_vip_owner(c, 0) < 0)
            cluster_break(c, "the other two do not take the address of the dead Pi");
        cluster_start(c, 1);
    }
    cluster_heal(c);
    cluster_settle(c, 120000);
}

/* One Pi of two is dead. The other's agent stalls, and later the dead one comes back. */
void play_last(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    size_t dead = (size_t)rng_below(cluster_rng(c), 2);
    int64_t stall = rng_range(cluster_rng(c), 50, rng_below(cluster_rng(c), 2) == 0 ? 500 : 4000);
    int64_t out;

    if (!begin(c))
        return;
    cluster_power_cut(c, dead, CLUSTER_NEVER);
    cluster_run(c, rng_range(cluster_rng(c), 20000, 30000));
    cluster_stop(c, 1 - dead, stall);
    out = unserved(c, 15000);
    sample(run, MEASURE_OUT_STOP, out);
    if (out > stall + STALL_EXTRA_MS + (cluster_loss(c) > 0 ? STALL_LOSSY_MS : 0))
        cluster_break(c, "a stall of %lld ms cost %lld ms", (long long)stall, (long long)out);
    cluster_start(c, dead);
    out = unserved(c, 15000);
    if (out > 0)
        cluster_break(c, "the return of the other Pi cost %lld ms", (long long)out);
}

/* Nodes that neither hold nor vote send nothing for leases, and still take over what no voter
 * may hold. The first five nodes are the voters. */
void play_standby(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    int owner;

    if (!begin(c))
        return;
    for (size_t i = 0; i < MSG_VOTERS_MAX; i++)
        cluster_drain(c, i, true);
    cluster_run(c, 120000);
    owner = cluster_vip_owner(c, 0);
    if (owner < MSG_VOTERS_MAX) {
        cluster_break(c, "no node took the address from the drained voters");
        return;
    }
    for (size_t i = MSG_VOTERS_MAX; i < cluster_count(c); i++) {
        uint64_t before = cluster_lease_frames(c, i);
        cluster_run(c, 10000);
        if ((int)i != owner && cluster_lease_frames(c, i) != before)
            cluster_break(c, "pi%zu neither holds nor votes, and sends lease messages", i + 1);
    }
    /* Rebalancing has given it to the preferred node, and does so again. */
    cluster_drain(c, (size_t)owner, true);
    cluster_run(c, 10000);
    cluster_drain(c, (size_t)owner, false);
    cluster_run(c, 80000);
    if (cluster_vip_owner(c, 0) != owner) {
        cluster_break(c, "a holder that is no voter did not hand the address back");
        return;
    }
    cluster_power_cut(c, (size_t)owner, CLUSTER_NEVER);
    sample(run, MEASURE_OUT_POWER, unserved(c, 10000));
    if (!cluster_served(c, 0))
        cluster_break(c, "no node took the address from the dead holder");
}
