/* A Pi comes back without its builds, and perhaps cannot fetch the commit for a while. That no
 * process is stopped for it meanwhile is checked at every stop (builds_check_move). */
#include "tests/sim/scenario.h"

#define QUIET_MS 60000
#define BUILD_MS 150000 /* longer than any wait for a move */
#define SETTLE_MS 3600000

static void expect_running(struct cluster *c, const char *when)
{
    if (cluster_ready(c, "db") == 0 || cluster_ready(c, "rest-api") == 0)
        cluster_break(c, "a workload does not run %s", when);
}

void play_takeover(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct rng *rng = cluster_rng(c);
    struct cluster_spec spec = {.revision = 1, .replicas = 2, .sources = 1, .probed = true};
    struct cluster_chances slow = {.build_ms = BUILD_MS, .fetch_fails = (double)rng_below(rng, 2)};
    size_t node = rng_index(rng, cluster_count(c));

    spec.data = (struct cluster_data){.by_default = true, .saves = true, .is_built = true};
    spec.data.singleton = rng_below(rng, 3) == 0;
    spec.data.replicas = 1;
    cluster_run(c, QUIET_MS);
    cluster_push(c, 0, &spec);
    if (!cluster_settle(c, SETTLE_MS))
        return;
    cluster_power_cut(c, node, CLUSTER_NEVER);
    cluster_run(c, QUIET_MS);
    cluster_remove_builds(c, node);
    cluster_set_chances(c, &slow);
    if (node > 0 && rng_below(rng, 2) == 0)
        cluster_damage_card(c, node, CLUSTER_REPLACED);
    else
        cluster_start(c, node);
    cluster_run(c, QUIET_MS);
    if (rng_below(rng, 3) == 0)
        cluster_kill(c, 1 - node, 1000);
    cluster_run(c, QUIET_MS);
    expect_running(c, "while the other node builds");
    cluster_heal(c);
    for (int64_t end = cluster_now(c) + SETTLE_MS; cluster_run(c, QUIET_MS);) {
        bool has_one =
            cluster_works_on(c, "rest-api.0", node) || cluster_works_on(c, "rest-api.1", node);

        if (has_one && cluster_ready(c, "rest-api") == spec.replicas)
            break;
        if (cluster_now(c) > end)
            cluster_break(c, "no replica has moved to the node that can run it now");
    }
}
