/* The first node, which holds the cluster key, is restored from a backup at any moment of a change
 * of the voters. */
#include "tests/sim/scenario.h"

#define ROUNDS 4
#define CHANGE_MS 12000  /* a replaced voter's place is taken in about this time */
#define QUIET_MS 40000   /* until every card has the claims, and an absent node counts as dead */
#define SETTLE_MS 240000 /* a generous limit for any recovery */
#define LOOK_MS 500
#define VOTERS_MAX 3 /* with up to four nodes */

static bool is_recovered(const struct cluster *c)
{
    size_t count = cluster_count(c);

    for (size_t i = 0; i < count; i++)
        if (cluster_voters(c, i) < (count < VOTERS_MAX ? count : VOTERS_MAX))
            return false;
    return cluster_vip_owner(c, 0) >= 0;
}

static bool expect_recovery(struct cluster *c)
{
    int64_t end = cluster_now(c) + SETTLE_MS;

    while (cluster_run(c, LOOK_MS) && !is_recovered(c))
        if (cluster_now(c) > end)
            cluster_break(c, "after a restore, pi1 has %u voters and the address has %s holder",
                          cluster_voters(c, 0), cluster_vip_owner(c, 0) >= 0 ? "a" : "no");
    return cluster_settle(c, SETTLE_MS);
}

/* The restored node cannot know what the others hold. It says for whom it waits. */
static void play_alone(struct cluster *c)
{
    for (size_t i = 1; i < cluster_count(c); i++)
        cluster_power_cut(c, i, CLUSTER_NEVER);
    cluster_restore_backup(c, 0);
    cluster_start(c, 0);
    if (cluster_run(c, QUIET_MS) &&
        (cluster_vip_owner(c, 0) >= 0 || !cluster_explains_vip(c, 0, "agentctl node revoke pi")))
        cluster_break(c, "the restored node does not say that it waits for another member");
    for (size_t i = 1; i < cluster_count(c); i++)
        cluster_start(c, i);
}

/* The last node cannot replace the voters without the cluster key. It names the command. */
static void play_without_majority(struct cluster *c)
{
    size_t last = cluster_count(c) - 1;

    for (size_t i = 0; i < last; i++)
        cluster_power_cut(c, i, CLUSTER_NEVER);
    if (cluster_run(c, QUIET_MS) && !cluster_explains_vip(c, last, "agentctl node replace"))
        cluster_break(c, "the last node does not say why nobody holds the address");
    cluster_restore_backup(c, 0);
    for (size_t i = 0; i < last; i++)
        cluster_start(c, i);
}

void play_restore(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct rng *rng = cluster_rng(c);

    if (!scenario_begin(c))
        return;
    for (int round = 0; round < ROUNDS && cluster_run(c, QUIET_MS); round++) {
        cluster_damage_card(c, 1 + rng_index(rng, cluster_count(c) - 1), CLUSTER_REPLACED);
        cluster_run(c, rng_range(rng, 0, CHANGE_MS));
        cluster_restore_backup(c, 0);
        cluster_run(c, rng_range(rng, 0, CHANGE_MS));
        cluster_start(c, 0);
        if (!expect_recovery(c))
            return;
    }
    play_alone(c);
    if (expect_recovery(c) && cluster_count(c) > 2) {
        play_without_majority(c);
        (void)expect_recovery(c);
    }
}
