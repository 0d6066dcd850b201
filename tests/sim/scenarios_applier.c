/* Who applies to k3s. That never two do is checked whenever one is told to (cluster_applier.c). */
#include "tests/sim/scenario.h"

#define LOOK_MS 20
#define CHANGE_MS 60000 /* a verdict on the dead, a boot, a lease */
#define STAYS_MS 15000  /* longer than agents wait before they tell people */
#define HEALTH_S 30
#define NOBODY (-1)

/* Soon @node applies, and goes on with it. */
static bool expect(struct cluster *c, int node, const char *when)
{
    int64_t began = cluster_now(c), since = began;

    while (cluster_run(c, LOOK_MS) && cluster_now(c) - since < STAYS_MS) {
        if (cluster_applier(c) != node)
            since = cluster_now(c);
        if (since - began > CHANGE_MS)
            cluster_break(c, "%s, pi%d applies and not pi%d", when, cluster_applier(c) + 1,
                          node + 1);
    }
    return cluster_broken(c)[0] == '\0';
}

static void expect_words(struct cluster *c, size_t node, const char *words, bool said)
{
    if (cluster_broken(c)[0] == '\0' && cluster_says(c, node, words) != said)
        cluster_break(c, "the status of pi%zu has %s trouble \"%s\"", node + 1, said ? "no" : "a",
                      words);
}

static void push_servers(struct cluster *c, unsigned servers)
{
    struct cluster_spec spec = spec_default(c);

    spec.servers = servers;
    spec.health_s = servers == 2 ? HEALTH_S : 0;
    cluster_push(c, 0, &spec);
}

static void only_server(struct cluster *c)
{
    push_servers(c, 1);
    expect(c, 0, "with one server");
    cluster_power_cut(c, 1, CLUSTER_NEVER);
    cluster_power_cut(c, 2, CLUSTER_NEVER);
    cluster_kill(c, 0, 500);
    cluster_drain(c, 0, true);
    expect(c, 0, "with all others dead");
    expect_words(c, 0, "", false);
    faults_end(c);
}

static void several_servers(struct cluster *c)
{
    push_servers(c, 2);
    expect(c, 0, "with two servers");
    if (cluster_run(c, CHANGE_MS) && cluster_outcome(c) != CLUSTER_UNDECIDED)
        cluster_break(c, "a commit is judged of which agent-kube has said nothing");
    cluster_partition(c, 1, 3);
    expect(c, 1, "with the first server cut off");
    expect_words(c, 0, "no majority", true);
    expect_words(c, 1, "", false);
    cluster_heal(c);
    expect(c, 0, "after the partition");
    expect_words(c, 1, "", false);
    cluster_stop(c, 0, 2 * CHANGE_MS);
    expect(c, 1, "with the first server's agent stopped");
    cluster_kill(c, 0, 500);
    expect(c, 0, "with that agent started anew");
    cluster_drain(c, 0, true);
    expect(c, 1, "with the first server drained");
    cluster_drain(c, 1, true);
    expect(c, NOBODY, "with all servers drained");
    expect_words(c, 2, "drained", true);
    faults_end(c);
}

void play_applier(struct scenario_run *run)
{
    struct cluster *c = run->cluster;

    if (!scenario_begin(c))
        return;
    only_server(c);
    if (!cluster_settle(c, 2 * CHANGE_MS))
        return;
    several_servers(c);
    push_servers(c, 3);
    if (!expect(c, 0, "with three servers"))
        return;
    faults_play(c, (int64_t)(run->hours * HOUR_MS), FAULT_ALL & ~FAULT_PUSHES);
    faults_end(c);
    if (expect(c, 0, "after all faults"))
        expect_words(c, 0, "", false);
}
