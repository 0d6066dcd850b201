/* Links that pause every half hour, under a pair, a virtual IP and a singleton. */
#include "tests/sim/scenario.h"

#define POLL_MS 100
#define QUIET_MS 60000
#define PERIOD_MS (HOUR_MS / 2)
#define FORGOTTEN_MS (5 * HOUR_MS / 2)
#define WITHIN_LEASE_MS 3500 /* the longest lease outlasts such a pause */
#define RESUME_MS 3000       /* from the end of a pause to the next commit */
#define CALM_FAILOVER_MS 3500
#define SLOW_FAILOVER_MS 16500
#define SINGLETON "ledger.0"

enum paused_link { LINK_OF_ONE, LINK_OF_PRIMARY, LINK_OF_EITHER, LINK_OF_ALL, LINK_CHOICES };

struct pattern {
    enum paused_link link;
    int64_t length_ms;
    bool loses_frames;
    size_t first_primary;
};

/* Returns whether the first virtual IP has stayed with @owner throughout. */
static bool watch_vip(struct cluster *c, int owner, int64_t ms)
{
    bool stays = true;

    for (; ms > 0 && cluster_run(c, ms < POLL_MS ? ms : POLL_MS); ms -= POLL_MS)
        stays = stays && cluster_vip_owner(c, 0) == owner;
    return stays;
}

static void pause_link(struct cluster *c, size_t node, int64_t ms, bool loses_frames)
{
    for (size_t other = 0; other <= cluster_count(c); other++) {
        cluster_cut(c, node, other, true);
        cluster_cut(c, other, node, true);
    }
    if (!loses_frames)
        simnet_hold(cluster_net(c), node, ms);
}

static void play_pause(struct cluster *c, const struct pattern *pattern, bool is_first)
{
    size_t primary = expect_state(c, PAIR_PAIRED, "before a pause");
    uint32_t term = cluster_shop_copy(c, primary).term;
    uint64_t singleton = cluster_process_serial(c, SINGLETON);
    int64_t ms = pattern->length_ms * rng_range(cluster_rng(c), 90, 100) / 100;
    size_t node = pattern->link == LINK_OF_ONE ? pattern->first_primary : primary;
    bool vip_stays;

    if (pattern->link == LINK_OF_EITHER)
        node = rng_index(cluster_rng(c), cluster_count(c));
    for (size_t i = 0; i < cluster_count(c); i++)
        if (i == node || pattern->link == LINK_OF_ALL)
            pause_link(c, i, ms, pattern->loses_frames);
    vip_stays = watch_vip(c, cluster_vip_owner(c, 0), ms);
    cluster_heal(c);
    expect_commits(c, RESUME_MS, "after a pause");
    if (!cluster_run(c, QUIET_MS) || is_first)
        return;
    if (cluster_shop_copy(c, primary).term != term)
        cluster_break(c, "a repeated pause of %d ms causes a failover", (int)ms);
    if ((ms <= WITHIN_LEASE_MS || pattern->link == LINK_OF_ONE) && !vip_stays)
        cluster_break(c, "a repeated pause of %d ms costs the virtual IP", (int)ms);
    if (ms <= WITHIN_LEASE_MS &&
        (singleton == 0 || cluster_process_serial(c, SINGLETON) != singleton))
        cluster_break(c, "a repeated pause of %d ms stops the singleton", (int)ms);
}

static void expect_failover(struct cluster *c, int64_t within_ms, const char *when)
{
    size_t primary = expect_state(c, PAIR_PAIRED, when);

    cluster_power_cut(c, primary, CLUSTER_NEVER);
    expect_commits(c, within_ms, when);
    cluster_start(c, primary);
    cluster_run(c, QUIET_MS);
}

void play_pauses(struct scenario_run *run)
{
    static const int64_t lengths_ms[] = {800, 1500, 2500, 3000, 3500, 5000, 8000, 14000};
    struct cluster *c = run->cluster;
    struct rng *rng = cluster_rng(c);
    struct pattern pattern;

    pattern.link = (enum paused_link)rng_below(rng, LINK_CHOICES);
    pattern.length_ms = lengths_ms[rng_index(rng, sizeof lengths_ms / sizeof lengths_ms[0])];
    pattern.loses_frames = rng_below(rng, 2) == 0;
    cluster_push(c, 0, &(struct cluster_spec){.shop = CLUSTER_SHOP_PAIR, .ledger = true});
    cluster_run(c, QUIET_MS);
    expect_failover(c, CALM_FAILOVER_MS, "on a calm link");
    expect_failover(c, CALM_FAILOVER_MS, "after a power cut, which is no pause");
    pattern.first_primary = expect_state(c, PAIR_PAIRED, "at first");
    play_pause(c, &pattern, true);
    for (int left = (int)(run->hours * 2); left > 0 && cluster_run(c, PERIOD_MS); left--)
        play_pause(c, &pattern, false);
    if (rng_below(rng, 4) != 0)
        expect_failover(c, SLOW_FAILOVER_MS, "on a link that pauses");
    else if (cluster_run(c, FORGOTTEN_MS))
        expect_failover(c, CALM_FAILOVER_MS, "on a link that is calm again");
}
