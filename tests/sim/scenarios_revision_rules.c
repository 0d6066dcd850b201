/* The rules for the verdicts of apps, one after the other. Each step waits for the state that it is
 * about, so every seed checks every rule. scenarios_revisions.c mixes the same events at random. */
#include "tests/sim/scenario.h"

#define HEALTH_S 8
#define LOOK_MS 100
#define VERDICT_MS 40000           /* enough for a boot, a trial that times out, and a rollback */
#define BUILD_MS (10 * VERDICT_MS) /* longer than all steps that run beside the build */
#define NEWS_MS 10000              /* every node knows of a push, a suspension or a power cut */
#define VERSION_WITH_BUILD 4       /* the others are odd: see cluster_app_builds */

enum { PI1, PI2 };
enum { A, B, C }; /* workloads of three apps; only pi2 can run B, and only pi1 C */

struct script {
    struct cluster *cluster;
    struct cluster_spec spec; /* as in Git */
    unsigned versions;
    unsigned working[CLUSTER_APPS]; /* the last pushed version that works */
};

static void change(struct script *s, size_t app, enum cluster_fault fault)
{
    s->spec.apps[app] = (struct cluster_app){2 * s->versions++ + 1, fault};
    if (fault == APP_WORKS)
        s->working[app] = s->spec.apps[app].revision;
}

static void push(struct script *s, size_t app, enum cluster_fault fault)
{
    change(s, app, fault);
    cluster_push(s->cluster, PI1, &s->spec);
}

/* Waits until @node starts a version that hangs. */
static void expect_broken_start(struct script *s, size_t node)
{
    struct cluster *c = s->cluster;
    unsigned before = cluster_sick_starts(c, node);
    int64_t end = cluster_now(c) + VERDICT_MS;

    while (cluster_run(c, LOOK_MS) && cluster_sick_starts(c, node) == before)
        if (cluster_now(c) > end)
            cluster_break(c, "pi%zu does not try the broken version", node + 1);
}

/* Waits until the last working version of @app serves, and all running nodes call it good. */
static void expect_working(struct script *s, size_t app, const char *when)
{
    struct cluster *c = s->cluster;
    unsigned version = s->working[app];
    int64_t end = cluster_now(c) + VERDICT_MS;

    while (cluster_run(c, LOOK_MS)) {
        if (cluster_app_serves(c, app) == version && cluster_app_is_good(c, app, version))
            return;
        if (cluster_now(c) > end)
            cluster_break(c, "%s, version %u does not serve as the good one", when, version);
    }
}

static void begin(struct script *s, const char *order)
{
    s->spec.order = order;
    for (size_t app = 0; app < CLUSTER_APPS; app++)
        change(s, app, APP_WORKS);
    cluster_push(s->cluster, PI1, &s->spec);
    for (size_t app = 0; app < CLUSTER_APPS; app++)
        expect_working(s, app, "after a push to all apps");
}

static void push_beside_failure(struct script *s)
{
    push(s, C, APP_HANGS);
    expect_broken_start(s, PI1);
    push(s, A, APP_WORKS);
    expect_working(s, A, "beside another app's failing trial");
    expect_working(s, C, "after a failed trial");
    push(s, A, APP_WORKS);
    expect_working(s, A, "beside another app that has failed");
}

static void push_while_suspended(struct script *s)
{
    struct cluster *c = s->cluster;

    cluster_suspend(c, PI1, C, true);
    cluster_run(c, NEWS_MS);
    push(s, C, APP_HANGS);
    cluster_run(c, NEWS_MS);
    cluster_suspend(c, PI1, C, false);
    expect_broken_start(s, PI1);
    expect_working(s, C, "after a broken version was resumed");
}

/* With an updateOrder the verdict waits for pi2. Without one the commit passes, but B stays
 * untried. Either way B goes back once pi2 has tried it. */
static void push_for_absent_node(struct script *s)
{
    struct cluster *c = s->cluster;
    bool must_wait = s->spec.order != NULL;

    cluster_power_cut(c, PI2, CLUSTER_NEVER);
    cluster_run(c, NEWS_MS);
    push(s, B, APP_HANGS);
    cluster_run(c, VERDICT_MS);
    if (cluster_outcome(c) != (must_wait ? CLUSTER_UNDECIDED : CLUSTER_GOOD))
        cluster_break(c, "a commit that no node has tried %s",
                      must_wait ? "has a verdict" : "does not pass without an updateOrder");
    push(s, A, APP_WORKS);
    expect_working(s, A, "beside an untried app");
    cluster_start(c, PI2);
    expect_broken_start(s, PI2);
    expect_working(s, B, "after an untried version has failed");
}

/* The last push replaces the version that is being built. */
static void push_beside_build(struct script *s)
{
    struct cluster *c = s->cluster;

    cluster_set_chances(c, &(struct cluster_chances){.build_ms = BUILD_MS});
    push(s, C, APP_HANGS);
    expect_broken_start(s, PI1);
    s->spec.apps[A].revision = VERSION_WITH_BUILD;
    cluster_push(c, PI1, &s->spec);
    expect_working(s, C, "after a trial has failed during the next push's build");
    push(s, C, APP_WORKS);
    expect_working(s, C, "during another app's build");
    expect_working(s, A, "during the build of its next version");
    push(s, A, APP_WORKS);
    expect_working(s, A, "after a push has replaced a build");
}

void play_revision_rules(struct scenario_run *run)
{
    static const char *const orders[] = {"StopFirst", NULL};
    struct cluster *c = run->cluster;
    struct script s = {.cluster = c,
                       .spec = {.hold_down_s = 3, .health_s = HEALTH_S, .no_vips = true}};

    cluster_run(c, NEWS_MS);
    cluster_check_good_revisions(c);
    for (size_t i = 0; i < sizeof orders / sizeof orders[0]; i++) {
        begin(&s, orders[i]);
        push_beside_failure(&s);
        push_while_suspended(&s);
        push_beside_build(&s);
        push_for_absent_node(&s);
    }
}
