/* Apps are pushed to any Pi, on top of what that Pi has, during partitions, suspensions and power
 * cuts. The invariants, once the faults have ended:
 *
 * - All Pis end on one commit without a person, and none ever reports a diverged history.
 * - Each pushed version serves, or a later push has replaced it, or it is reported as set aside.
 * - No app has a version that nobody pushed, or that a push has replaced.
 * - The next push of an app, to any Pi, serves and ends its conflict. */
#include "tests/sim/scenario.h"

#define LOOK_MS 500
#define SETTLE_MS 400000
#define STEPS 10
#define STEP_MS 3000

struct merges_run {
    struct cluster *cluster;
    unsigned revision;
    bool was_suspended[CLUSTER_FOLDERS];
};

static size_t pick(struct merges_run *r, size_t count)
{
    return rng_index(cluster_rng(r->cluster), count);
}

static bool run(struct cluster *c, int64_t ms)
{
    for (size_t i = 0; i < cluster_count(c); i++)
        if (cluster_diverged(c, i))
            cluster_break(c, "pi%zu asks a person to merge pushes of apps", i + 1);
    return cluster_run(c, ms);
}

static void push(struct merges_run *r, size_t node, size_t app)
{
    struct cluster_spec spec = *cluster_head_spec(r->cluster, node);

    r->revision += pick(r, 8) == 0 ? 1 : 4; /* a multiple of 4 has a build, which takes long */
    spec.apps[app].revision = r->revision;
    cluster_push_own(r->cluster, node, &spec);
}

static bool is_settled(const struct cluster *c)
{
    if (!cluster_has_one_head(c) || cluster_common_commit(c) < 0)
        return false;
    for (size_t i = 0; i < CLUSTER_APPS; i++)
        if (cluster_app_serves(c, i) != cluster_head_spec(c, 0)->apps[i].revision)
            return false;
    return true;
}

static bool settle(struct cluster *c)
{
    int64_t end = cluster_now(c) + SETTLE_MS;

    while (run(c, LOOK_MS) && !is_settled(c))
        if (cluster_now(c) > end)
            cluster_break(c, "%s",
                          cluster_has_one_head(c) ? "the merged versions do not serve"
                                                  : "the Pis stay on different heads");
    return cluster_broken(c)[0] == '\0';
}

static void take_step(struct merges_run *r)
{
    struct cluster *c = r->cluster;
    size_t node = pick(r, cluster_count(c)), folder = pick(r, CLUSTER_FOLDERS);
    size_t action = pick(r, 12);

    if (!cluster_running(c, node)) {
        cluster_start(c, node);
    } else if (action == 0) {
        cluster_heal(c);
    } else if (action == 1) {
        cluster_partition(c, UINT64_C(1) << node, (unsigned)pick(r, 4));
    } else if (action == 2) {
        cluster_power_cut(c, node, CLUSTER_NEVER);
    } else if (action == 3) {
        cluster_suspend(c, node, folder, true);
        r->was_suspended[folder] = true;
    } else {
        push(r, node, pick(r, CLUSTER_APPS));
    }
}

static void end_faults(struct merges_run *r)
{
    struct cluster *c = r->cluster;

    cluster_heal(c);
    for (size_t node = 0; node < cluster_count(c); node++)
        cluster_start(c, node);
    run(c, STEP_MS);
    /* Not every node has heard of each suspension yet. */
    for (size_t folder = 0; folder < CLUSTER_FOLDERS; folder++)
        for (size_t node = 0; r->was_suspended[folder] && node < cluster_count(c); node++)
            cluster_suspend(c, node, folder, false);
}

void play_merges(struct scenario_run *scenario)
{
    struct cluster *c = scenario->cluster;
    struct cluster_spec spec = {
        .hold_down_s = 3,
        .health_s = 120,
        .no_vips = true,
        .order = "StartFirst",
        .apps = {{.revision = 1}, {.revision = 2}, {.revision = 3}, {.revision = 5}}};
    struct merges_run r = {.cluster = c, .revision = 6};
    unsigned conflicts[CLUSTER_FOLDERS];

    cluster_run(c, STEP_MS);
    cluster_push(c, 0, &spec);
    if (!settle(c))
        return;
    if (pick(&r, 3) != 0)
        cluster_partition(c, UINT64_C(1) << pick(&r, cluster_count(c)), 3);
    for (int step = 0; step < STEPS && run(c, pick(&r, 2) == 0 ? 1 : (int64_t)pick(&r, STEP_MS));
         step++)
        take_step(&r);
    end_faults(&r);
    if (!settle(c))
        return;
    for (size_t folder = 0; folder < CLUSTER_FOLDERS; folder++)
        conflicts[folder] = cluster_check_merged(c, folder);
    for (size_t folder = 0; folder < CLUSTER_FOLDERS; folder++)
        if (conflicts[folder] > 0)
            push(&r, pick(&r, cluster_count(c)), folder);
    if (!settle(c))
        return;
    for (size_t folder = 0; folder < CLUSTER_FOLDERS; folder++)
        if (cluster_check_merged(c, folder) > 0)
            cluster_break(c, "the next push of app %zu has not ended its conflict", folder);
}
