/* A node whose view of a peer is out of date, although the peer seems to be alive. */
#include <string.h>

#include "agent/core/flock/flock.h"
#include "tests/sim/scenario.h"

#define SETTLE_MS 120000
#define LOOK_MS 250

/* Without a singleton, whose absence would keep a node from saying "All good" anyway. */
static bool begin(struct cluster *c)
{
    const struct cluster_spec spec = {
        .revision = 1, .replicas = 1, .probed = true, .hold_down_s = 5, .order = "StartFirst"};

    cluster_run(c, 8000);
    cluster_push(c, 0, &spec);
    return cluster_settle(c, SETTLE_MS);
}

static bool says_unheard(const struct cluster *c, size_t node)
{
    char headline[CLUSTER_TEXT_MAX];

    cluster_headline(c, node, headline, sizeof headline);
    return strstr(headline, "does not hear") != NULL;
}

/* A node that is not heard says so. One that has only been away does not. */
void play_unheard(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    size_t mute = rng_index(cluster_rng(c), 2);

    if (!begin(c))
        return;
    cluster_kill(c, mute, rng_range(cluster_rng(c), 5000, 20000));
    for (int64_t end = cluster_now(c) + 40000; cluster_now(c) < end && cluster_run(c, LOOK_MS);)
        if (says_unheard(c, mute))
            cluster_break(c, "a node that has restarted says that it is not heard");
    if (!cluster_settle(c, SETTLE_MS))
        return;
    cluster_cut(c, mute, 1 - mute, true);
    cluster_run(c, CLUSTER_UNTRUE_MS);
    for (int64_t end = cluster_now(c) + 900000; cluster_now(c) < end && cluster_run(c, 1000);)
        if (cluster_says_all_good(c, mute))
            cluster_break(c, "a node that is not heard says \"All good\"");
    cluster_heal(c);
    if (cluster_settle(c, SETTLE_MS) && says_unheard(c, mute))
        cluster_break(c, "a node that is heard again says that it is not");
}

/* The only replica moves. While the agent that it leaves is paused, the replica gets ready on the
 * other node, which then loses power. The paused agent still receives the record that says ready.
 */
void play_paused_move(struct scenario_run *run)
{
    struct cluster *c = run->cluster;

    if (!begin(c))
        return;
    for (size_t home = 0; home < 2; home++) { /* the replica returns to one of the two */
        cluster_drain(c, home, true);
        if (!cluster_settle(c, SETTLE_MS))
            return;
        cluster_drain(c, home, false);
        cluster_run(c, LOOK_MS);
        cluster_stop(c, 1 - home, 30000);
        cluster_run(c, 8000);
        cluster_power_cut(c, home, CLUSTER_NEVER);
        for (int64_t end = cluster_now(c) + 60000; cluster_now(c) < end && cluster_run(c, LOOK_MS);)
            if (cluster_ready(c, "rest-api") == 0)
                cluster_break(c, "no rest-api is ready after the pause");
        cluster_start(c, home);
        cluster_run(c, FLOCK_SETTLED_MS);
        if (!cluster_settle(c, SETTLE_MS))
            return;
    }
}
