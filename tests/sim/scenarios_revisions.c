/* Overlapping pushes of good and broken versions to three apps, while the network is cut, a Pi is
 * off, an agent restarts or an app is suspended. Besides those of cluster_revisions.c, the
 * invariants are:
 *
 * 1. A push never changes which revision of another app runs.
 * 2. In a calm cluster, a good push that needs no build serves soon, whatever the other apps do.
 * 3. In the end each app whose last push was good serves that push, and no app has gone back behind
 *    the revision that it had before.
 * 4. In the end all nodes, and all processes of an app, have one revision. The nodes have stored
 *    the same verdict and cause for each release.
 * 5. In a calm cluster, two apps of one commit pass or fail together. A fix brings both back.
 * 6. An app that is deployed later runs nowhere until the app that it needs has passed. It follows
 *    when that is repaired, and its own failure does not take the other back. */
#include "tests/sim/scenario.h"

#define HEALTH_S 8
#define LOOK_MS 500
#define STEADY_MS 2500
#define PROMPT_MS                                                                                  \
    10000 /* shorter than many builds, and than a trial that hangs plus a rollback                 \
           */
#define SETTLE_MS 400000
#define ROUNDS 2
#define A 0 /* each is the only workload of its app */
#define C 2

enum trouble { CALM, PARTITION, POWER_CUT, RESTART, SUSPENSION, OTHER_RELEASE, TROUBLES };

static const char *const names[CLUSTER_FOLDERS] = {"a", "b", "c"};

struct story {
    struct cluster *cluster;
    struct cluster_spec spec; /* as in Git */
    unsigned version;
    bool checks_order;
    int settled[CLUSTER_FOLDERS]; /* the revision at the end of the last round */
    bool is_pushed[CLUSTER_FOLDERS];
    int64_t due[CLUSTER_APPS]; /* when its version in Git must serve; 0: at no fixed time */
};

static size_t pick(struct story *s, size_t count)
{
    return rng_index(cluster_rng(s->cluster), count);
}

static size_t pick_running(struct story *s)
{
    size_t node = pick(s, cluster_count(s->cluster));

    while (!cluster_running(s->cluster, node))
        node = (node + 1) % cluster_count(s->cluster);
    return node;
}

static bool works(const struct story *s, size_t folder)
{
    for (size_t i = 0; i < CLUSTER_APPS; i++)
        if (cluster_folder_of(i) == folder && s->spec.apps[i].fault != APP_WORKS)
            return false;
    return true;
}

static bool serves_newest(const struct story *s, size_t app)
{
    return cluster_app_serves(s->cluster, app) == s->spec.apps[app].revision;
}

/* Invariant 6. */
static void check_order(const struct story *s)
{
    size_t first = s->spec.is_linked ? C : A, second = s->spec.is_linked ? A : C;

    for (size_t node = 0; s->checks_order && node < cluster_count(s->cluster); node++)
        if (cluster_app_runs_on(s->cluster, node, second) == s->spec.apps[second].revision &&
            !cluster_app_has_passed(s->cluster, first, s->spec.apps[first].revision))
            cluster_break(s->cluster, "%s runs before %s has passed", names[second], names[first]);
}

static bool run(struct story *s, int64_t ms)
{
    struct cluster *c = s->cluster;

    for (; ms > 0 && cluster_run(c, ms < LOOK_MS ? ms : LOOK_MS); ms -= LOOK_MS) {
        check_order(s);
        for (size_t i = 0; i < CLUSTER_FOLDERS; i++)
            if (!s->is_pushed[i] && cluster_common_revision(c, names[i]) != s->settled[i])
                cluster_break(c, "%s has another revision, though it got no push", names[i]);
        for (size_t i = 0; i < CLUSTER_APPS; i++) {
            if (s->due[i] != 0 && serves_newest(s, i))
                s->due[i] = 0;
            if (s->due[i] != 0 && cluster_now(c) > s->due[i])
                cluster_break(c, "a good push to workload %zu is delayed", i);
        }
    }
    return cluster_broken(c)[0] == '\0';
}

/* Invariant 4. */
static bool is_settled(const struct story *s)
{
    const struct cluster *c = s->cluster;

    if (!cluster_has_one_head(c) || cluster_common_commit(c) < 0 || !cluster_all_good(c))
        return false;
    if (!cluster_agrees_on_releases(s->cluster))
        return false;
    for (size_t i = 0; i < CLUSTER_APPS; i++) {
        int revision = cluster_common_revision(c, names[cluster_folder_of(i)]);

        if (revision < 0 ||
            cluster_app_serves(c, i) != cluster_commit_spec(c, revision)->apps[i].revision)
            return false;
    }
    return true;
}

static bool settle(struct story *s)
{
    struct cluster *c = s->cluster;
    int64_t end = cluster_now(c) + SETTLE_MS, since = cluster_now(c);

    while (cluster_now(c) - since < STEADY_MS && run(s, LOOK_MS)) {
        if (!is_settled(s))
            since = cluster_now(c);
        if (cluster_now(c) > end)
            cluster_break(c, "the nodes and processes do not settle on one revision of each app");
    }
    for (size_t i = 0; i < CLUSTER_FOLDERS && cluster_broken(c)[0] == '\0'; i++) {
        if (cluster_common_revision(c, names[i]) < s->settled[i])
            cluster_break(c, "%s has gone back behind the good commit %d", names[i], s->settled[i]);
        s->settled[i] = cluster_common_revision(c, names[i]);
        s->is_pushed[i] = false;
    }
    return cluster_broken(c)[0] == '\0';
}

static void check_good_pushes(struct story *s)
{
    for (size_t i = 0; i < CLUSTER_APPS; i++)
        if (works(s, cluster_folder_of(i)) && !serves_newest(s, i))
            cluster_break(s->cluster, "a good push to workload %zu does not serve", i);
}

static void change(struct story *s, size_t app, enum cluster_fault fault)
{
    s->version += 1 + (unsigned)pick(s, 2); /* so that any push may need a build */
    s->spec.apps[app] = (struct cluster_app){s->version, fault};
    s->is_pushed[cluster_folder_of(app)] = true;
    s->due[app] = 0;
}

static enum cluster_fault pick_fault(struct story *s)
{
    return pick(s, 2) == 0 ? APP_WORKS : (enum cluster_fault)pick(s, APP_FAULTS);
}

static void push_one(struct story *s, bool is_calm)
{
    size_t app = pick(s, CLUSTER_APPS);
    bool is_alone = (app == A || app == C) && !s->is_pushed[app];

    change(s, app, pick_fault(s));
    if (is_calm && is_alone && works(s, app) && !cluster_app_builds(&s->spec.apps[app]))
        s->due[app] = cluster_now(s->cluster) + PROMPT_MS;
    cluster_push(s->cluster, pick_running(s), &s->spec);
}

static void set_trouble(struct story *s, enum trouble trouble, size_t victim, bool on)
{
    struct cluster *c = s->cluster;
    size_t node = victim % cluster_count(c);

    if (trouble == PARTITION && on) {
        cluster_disturb(c);
        cluster_partition(c, UINT64_C(1) << node, 3);
    } else if (trouble == PARTITION) {
        cluster_heal(c);
    } else if (trouble == POWER_CUT && on) {
        cluster_power_cut(c, node, CLUSTER_NEVER);
    } else if (trouble == POWER_CUT) {
        cluster_start(c, node);
    } else if (trouble == RESTART && on) {
        cluster_kill(c, node, 20 + (int64_t)pick(s, 3000));
    } else if (trouble == OTHER_RELEASE && on) {
        cluster_set_release(c, node, pick(s, 3) == 0 ? RELEASE_PREVIOUS : RELEASE_THIS);
    } else if (trouble == SUSPENSION) {
        cluster_suspend(c, node, victim % CLUSTER_FOLDERS, on);
    }
}

static void push_overlapping(struct story *s)
{
    enum trouble trouble = (enum trouble)pick(s, TROUBLES);
    size_t pushes = 2 + pick(s, 4), troubled_from = pick(s, pushes);
    size_t victim = pick(s, CLUSTER_FOLDERS * cluster_count(s->cluster));

    for (size_t i = 0; i < pushes; i++) {
        if (i == troubled_from)
            set_trouble(s, trouble, victim, true);
        push_one(s, trouble == CALM);
        if (!run(s, (int64_t)pick(s, pick(s, 3) == 0 ? 20000 : 2000)))
            return;
    }
    set_trouble(s, trouble, victim, false);
    if (settle(s))
        check_good_pushes(s);
}

/* Invariant 5. */
static void push_together(struct story *s)
{
    change(s, A, APP_WORKS);
    change(s, C, (enum cluster_fault)(1 + pick(s, APP_FAULTS - 1)));
    cluster_push(s->cluster, pick_running(s), &s->spec);
    if (!settle(s))
        return;
    if (serves_newest(s, A))
        cluster_break(s->cluster, "a serves a commit in which c has failed");
    change(s, C, APP_WORKS);
    s->is_pushed[A] = true;
    cluster_push(s->cluster, pick_running(s), &s->spec);
    if (settle(s))
        check_good_pushes(s);
}

static void repair(struct story *s, size_t app)
{
    if (!settle(s) || works(s, app))
        return;
    change(s, app, APP_WORKS);
    s->is_pushed[A] = s->is_pushed[C] = true;
    cluster_push(s->cluster, pick_running(s), &s->spec);
}

/* Links a to c in one commit, or unlinks it. */
static void push_link(struct story *s, size_t first, size_t second)
{
    enum trouble trouble = (enum trouble)pick(s, SUSPENSION);
    size_t victim = pick(s, cluster_count(s->cluster));

    change(s, first, pick_fault(s));
    change(s, second, pick_fault(s));
    s->spec.is_linked = first == C;
    s->spec.later = names[second];
    s->checks_order = true;
    cluster_push(s->cluster, pick_running(s), &s->spec);
    s->spec.later = NULL;
    run(s, (int64_t)pick(s, 15000));
    set_trouble(s, trouble, victim, true);
    run(s, (int64_t)pick(s, 15000));
    set_trouble(s, trouble, victim, false);
    repair(s, first);
    if (settle(s) && !serves_newest(s, first))
        cluster_break(s->cluster, "%s does not serve, although it works", names[first]);
    repair(s, second);
    if (settle(s))
        check_good_pushes(s);
}

static struct story begin_story(struct cluster *c)
{
    static const char *const orders[] = {NULL, "StopFirst", "StartFirst"};
    struct story s = {.cluster = c,
                      .spec = {.hold_down_s = 3, .health_s = HEALTH_S, .no_vips = true},
                      .version = 2 * CLUSTER_APPS,
                      .is_pushed = {true, true, true}};

    s.spec.order = orders[pick(&s, 3)];
    for (unsigned i = 0; i < CLUSTER_APPS; i++)
        s.spec.apps[i].revision = 2 * i + 1;
    cluster_run(c, 3000);
    cluster_push(c, 0, &s.spec);
    settle(&s);
    cluster_check_good_revisions(c);
    return s;
}

void play_links(struct scenario_run *scenario)
{
    struct story s = begin_story(scenario->cluster);

    push_link(&s, C, A);
    if (cluster_broken(s.cluster)[0] == '\0')
        push_link(&s, A, C);
}

void play_revisions(struct scenario_run *scenario)
{
    struct cluster *c = scenario->cluster;
    struct story s = begin_story(c);

    for (int round = 0; round < ROUNDS && cluster_broken(c)[0] == '\0'; round++) {
        if (pick(&s, 8) == 0)
            push_together(&s);
        else
            push_overlapping(&s);
    }
}
