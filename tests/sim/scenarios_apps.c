/* Good and broken versions of four workloads in three apps, pushed while a Pi is off, an app is
 * suspended, or a Pi runs the previous release. A broken version stays in Git. The invariants:
 *
 * - A good commit has run every workload that it changed, or lists it as untried.
 * - Once all Pis are back, they end on one commit, every workload serves, and no good change has
 *   been undone. A commit that was given up is not applied again, unless it is good somewhere.
 * - A version that has failed in a calm cluster fails no later push to another app.
 * - A version that fits no node restarts nothing.
 * - A Pi that returns starts no older version than the one that its peer serves. */
#include "tests/sim/scenario.h"

#define HEALTH_S 8
#define LOOK_MS 500
#define STEADY_MS 4000
#define SETTLE_MS 400000
#define REVISION_MAX 100 /* the simulator has room for as many commits */

struct apps_run {
    struct cluster *cluster;
    struct cluster_spec spec; /* as in Git */
    unsigned revision;
    unsigned proven[CLUSTER_APPS]; /* the newest revision that has served in a settled cluster */
    bool known[CLUSTER_APPS];      /* its version in Git has failed a commit in a calm cluster */
};

static size_t pick(struct apps_run *r, size_t count)
{
    return rng_index(cluster_rng(r->cluster), count);
}

static size_t pick_running(struct apps_run *r)
{
    size_t node = pick(r, cluster_count(r->cluster));

    while (!cluster_running(r->cluster, node))
        node = (node + 1) % cluster_count(r->cluster);
    return node;
}

static void push(struct apps_run *r, size_t app, enum cluster_fault fault)
{
    r->spec.apps[app] = (struct cluster_app){++r->revision, fault};
    for (size_t i = 0; i < CLUSTER_APPS; i++) /* the whole app is tried again */
        r->known[i] = r->known[i] && i != app && (i % 2 == 0 || app % 2 == 0);
    cluster_push(r->cluster, pick_running(r), &r->spec);
}

static bool is_settled(const struct apps_run *r)
{
    for (size_t i = 0; i < CLUSTER_APPS; i++) {
        unsigned serving = cluster_app_serves(r->cluster, i);

        /* After a rollback, a process runs on until the earlier version is built again. */
        if (serving == 0 || serving > cluster_app_applied(r->cluster, i))
            return false;
    }
    return cluster_common_commit(r->cluster) >= 0;
}

static bool settle(struct apps_run *r)
{
    struct cluster *c = r->cluster;
    int64_t end = cluster_now(c) + SETTLE_MS, since = cluster_now(c);

    while (cluster_now(c) - since < STEADY_MS && cluster_run(r->cluster, LOOK_MS)) {
        if (!is_settled(r))
            since = cluster_now(c);
        if (cluster_now(c) > end)
            cluster_break(c, "the apps serve the revisions %u, %u, %u and %u, and commit %d runs",
                          cluster_app_serves(c, 0), cluster_app_serves(c, 1),
                          cluster_app_serves(c, 2), cluster_app_serves(c, 3),
                          cluster_common_commit(c));
    }
    for (size_t i = 0; i < CLUSTER_APPS && cluster_broken(c)[0] == '\0'; i++) {
        if (cluster_app_serves(c, i) < r->proven[i])
            cluster_break(c, "app %zu has gone back from the good revision %u to %u", i,
                          r->proven[i], cluster_app_serves(c, i));
        r->proven[i] = cluster_app_serves(c, i);
    }
    return cluster_broken(c)[0] == '\0';
}

static bool has_unknown_fault(const struct apps_run *r, size_t but)
{
    for (size_t i = 0; i < CLUSTER_APPS; i++)
        if (i != but && r->spec.apps[i].fault != APP_WORKS && !r->known[i])
            return true;
    return false;
}

static void push_calmly(struct apps_run *r)
{
    size_t app = pick(r, CLUSTER_APPS);
    enum cluster_fault fault =
        pick(r, 2) == 0 ? APP_WORKS : (enum cluster_fault)pick(r, APP_FAULTS);
    uint64_t starts = cluster_starts(r->cluster);
    bool is_alone;

    push(r, app, fault);
    is_alone = !has_unknown_fault(r, app);
    if (!settle(r) || !is_alone)
        return;
    r->known[app] = fault != APP_WORKS;
    if (fault == APP_WORKS && r->proven[app] != r->revision)
        cluster_break(r->cluster, "a good push to app %zu does not run", app);
    if (fault == APP_FITS_NOWHERE && cluster_starts(r->cluster) != starts)
        cluster_break(r->cluster, "a version of app %zu that fits nowhere causes a restart", app);
}

static void push_some(struct apps_run *r)
{
    for (size_t pushes = 1 + pick(r, 3); pushes > 0 && cluster_run(r->cluster, 1); pushes--) {
        push(r, pick(r, CLUSTER_APPS), (enum cluster_fault)pick(r, APP_FAULTS));
        cluster_run(r->cluster, (int64_t)pick(r, 20000));
    }
}

static void push_while_off(struct apps_run *r)
{
    struct cluster *c = r->cluster;
    size_t node = pick(r, cluster_count(c));

    cluster_power_cut(c, node, CLUSTER_NEVER);
    cluster_run(r->cluster, 8000);
    push_some(r);
    for (size_t i = 0; cluster_common_commit(c) >= 0 && cluster_all_good(c) && i < CLUSTER_APPS;
         i += 2) /* b and d are one app, which needs both Pis to be proven */
        if (cluster_app_serves(c, i) >
                r->proven[i] && /* just after a rollback, it is not applied */
            cluster_app_serves(c, i) <= cluster_app_applied(c, i))
            r->proven[i] = cluster_app_serves(c, i);
    cluster_start(c, node);
    for (int looks = 0; looks < 100 && cluster_run(c, 50); looks++)
        if (cluster_app_runs_on(c, node, 0) != 0 && cluster_app_runs_on(c, node, 0) < r->proven[0])
            cluster_break(c, "pi%zu returns with an outdated version of a", node + 1);
    settle(r);
}

static void push_while_suspended(struct apps_run *r)
{
    size_t app = pick(r, CLUSTER_APPS);

    cluster_suspend(r->cluster, pick_running(r), app, true);
    cluster_run(r->cluster, 3000);
    push_some(r);
    if (!settle(r))
        return;
    cluster_suspend(r->cluster, pick_running(r), app, false);
    settle(r);
}

void play_apps(struct scenario_run *scenario)
{
    static const char *const orders[] = {NULL, "StopFirst", "StartFirst"};
    struct cluster *c = scenario->cluster;
    struct apps_run r = {.cluster = c,
                         .spec = {.hold_down_s = 3, .health_s = HEALTH_S, .no_vips = true}};
    int64_t end = cluster_now(c) + (int64_t)(scenario->hours * HOUR_MS);

    r.spec.order = orders[pick(&r, 3)];
    for (size_t i = 0; i < CLUSTER_APPS; i++)
        r.spec.apps[i].revision = ++r.revision;
    if (pick(&r, 4) == 0)
        cluster_set_release(c, pick(&r, cluster_count(c)), RELEASE_PREVIOUS);
    cluster_run(c, 3000);
    cluster_push(c, 0, &r.spec);
    settle(&r);
    cluster_check_good_revisions(c);
    while (cluster_broken(c)[0] == '\0' && cluster_now(c) < end && r.revision < REVISION_MAX) {
        size_t action = pick(&r, 6);

        if (action == 0) {
            push_while_off(&r);
        } else if (action == 1) {
            push_while_suspended(&r);
        } else if (action == 2) {
            cluster_set_release(c, pick_running(&r), RELEASE_THIS); /* a restart, or an upgrade */
            settle(&r);
        } else {
            push_calmly(&r);
        }
    }
}
