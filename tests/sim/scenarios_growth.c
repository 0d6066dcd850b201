/* What a cluster sends as it grows: for joins, at rest, for a push and for a rolling update. */
#include "tests/sim/scenario.h"

#define JOIN_MS 300    /* between two joins, as a script does them */
#define QUIET_MS 15000 /* until the traffic of a change has ended */
#define LOOK_MS 250
#define REST_MS 60000
#define LIMIT_MS 3600000
#define ADDRESSES 4

/* The most that each step may send, in bytes for each ordered pair of nodes, from the size on at
 * which pushes are paced. They are a little above what the scenario prints. */
#define PACED_NODES 17
#define JOIN_BUDGET 6000
#define PUSH_BUDGET 1050
#define UPDATE_BUDGET 3900

struct step {
    struct scenario_run *run;
    struct cluster_stats before;
    int64_t began;
};

static struct step begin_step(struct scenario_run *run)
{
    return (struct step){run, *cluster_stats(run->cluster), cluster_now(run->cluster)};
}

static void wait_for(struct cluster *c, bool (*condition)(struct cluster *c), const char *what)
{
    int64_t began = cluster_now(c);

    while (cluster_run(c, LOOK_MS) && !condition(c))
        if (cluster_now(c) - began > LIMIT_MS)
            cluster_break(c, "waited in vain until %s", what);
}

static bool is_converged(struct cluster *c)
{
    char why[CLUSTER_TEXT_MAX];

    return cluster_applied(c) && cluster_converged(c, why, sizeof why);
}

static bool is_good(struct cluster *c)
{
    return cluster_applied(c) && cluster_all_good(c);
}

/* Samples what the step has sent beyond @rest bytes a second. @budget 0: there is none. */
static void end_step(const struct step *step, enum measure measure, int64_t rest, int64_t budget)
{
    struct cluster *c = step->run->cluster;
    int64_t nodes = (int64_t)cluster_count(c);
    int64_t bytes;

    cluster_run(c, QUIET_MS);
    bytes = (int64_t)(cluster_stats(c)->gossip_bytes - step->before.gossip_bytes) -
            rest * (cluster_now(c) - step->began) / 1000;
    scenario_sample(step->run, measure, bytes / 1024);
    if (budget > 0 && nodes >= PACED_NODES && cluster_loss(c) == 0 &&
        bytes > budget * nodes * (nodes - 1))
        cluster_break(c, "%s is %lld, more than %lld", measure_names[measure],
                      (long long)(bytes / 1024), (long long)(budget * nodes * (nodes - 1) / 1024));
}

static void push(struct cluster *c, const struct cluster_spec *spec)
{
    cluster_push(c, 0, spec);
    wait_for(c, is_good, "the commit is good");
    wait_for(c, is_converged, "the cluster has converged");
}

static void measure_joins(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct step step = begin_step(run);

    for (size_t i = 1; i < cluster_count(c) && cluster_run(c, JOIN_MS); i++)
        cluster_admit(c, i);
    wait_for(c, is_converged, "all nodes have joined");
    end_step(&step, MEASURE_JOIN, 0, JOIN_BUDGET);
}

/* Returns the bytes a second of all nodes together, without those for leases. */
static int64_t measure_rest(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct step step;
    int64_t gossip, leases;

    cluster_run(c, REST_MS);
    step = begin_step(run);
    cluster_run(c, REST_MS);
    gossip = (int64_t)(cluster_stats(c)->gossip_bytes - step.before.gossip_bytes) * 1000 / REST_MS;
    leases = (int64_t)(cluster_stats(c)->lease_bytes - step.before.lease_bytes) * 1000 / REST_MS;
    scenario_sample(run, MEASURE_GOSSIP, gossip / (int64_t)cluster_count(c));
    scenario_sample(run, MEASURE_LEASE, leases / (int64_t)cluster_count(c));
    return gossip;
}

void play_growth(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct cluster_spec spec = {.revision = 1, .probed = true, .hold_down_s = 5, .health_s = 120};
    struct step step;
    int64_t rest;

    cluster_run(c, 3000);
    push(c, &spec);
    measure_joins(run);
    spec.replicas = (unsigned)cluster_count(c);
    spec.vips = ADDRESSES - 1;
    push(c, &spec);
    rest = measure_rest(run);

    step = begin_step(run);
    push(c, &spec); /* another commit with the same documents */
    end_step(&step, MEASURE_PUSH, rest, PUSH_BUDGET);

    step = begin_step(run);
    spec.revision++;
    push(c, &spec);
    scenario_sample(run, MEASURE_UPDATE_TIME, cluster_now(c) - step.began);
    end_step(&step, MEASURE_UPDATE, rest, UPDATE_BUDGET);
}
