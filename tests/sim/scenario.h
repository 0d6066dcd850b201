/* What covey-sim can play. Each scenario is a function that drives a cluster and breaks it where
 * something does not hold. */
#ifndef COVEY_TESTS_SCENARIO_H
#define COVEY_TESTS_SCENARIO_H

#include "tests/sim/cluster.h"

enum measure {
    MEASURE_APPLIED,     /* ms from a push to its commit applied on every node */
    MEASURE_VIP_POWER,   /* ms from the owner's power cut to the address answering elsewhere */
    MEASURE_VIP_AGENT,   /* ms from kill -9 of its agent, likewise */
    MEASURE_READY,       /* ms from a power cut to all replicas ready elsewhere */
    MEASURE_GOSSIP_BARE, /* bytes per second and node that has nothing to do */
    MEASURE_LEASE_BARE,
    MEASURE_GOSSIP,      /* likewise with an address that is held, lease messages not counted */
    MEASURE_LEASE,       /* lease messages alone, likewise */
    MEASURE_LEASE_MANY,  /* likewise, with 21 addresses */
    MEASURE_OUT_RESTART, /* ms without an answer for a client, by what happens to the holder */
    MEASURE_OUT_KILL,
    MEASURE_OUT_POWER,
    MEASURE_OUT_CUT,
    MEASURE_OUT_STOP,
    MEASURE_OUT_DRAIN,
    MEASURE_OUT_HEAL,   /* after a partition has healed */
    MEASURE_OUT_RETURN, /* after the access point is back */
    MEASURE_MOVES,      /* of an address that should stay */
    MEASURE_MISLED,     /* ms in a row for which a client believed the wrong host */
    MEASURE_JOIN,       /* KiB that all nodes send while they join, without leases */
    MEASURE_PUSH,   /* likewise for a push that changes no document, beyond the traffic at rest */
    MEASURE_UPDATE, /* likewise for a new version of a workload with a replica on each node */
    MEASURE_UPDATE_TIME,
    MEASURE_SINGLETON_MOVE, /* ms from a power cut to the singleton's start on the other node */
    MEASURE_REPLICA_MOVE,   /* likewise for an only replica */
    MEASURES
};

extern const char *const measure_names[MEASURES];

#define SAMPLES_MAX 8192

struct samples {
    int64_t values[SAMPLES_MAX];
    size_t count;
};

struct scenario_run {
    struct cluster *cluster;
    double hours;            /* of faults */
    struct samples *samples; /* MEASURES of them */
};

struct scenario {
    const char *name;
    const char *help;
    size_t nodes;
    double hours;
    bool strangers;
    void (*play)(struct scenario_run *run);
};

extern const struct scenario scenarios[];
extern const size_t scenario_count;

#define HOUR_MS 3600000

/* From nothing to everything ready; false: the cluster is broken. */
bool scenario_begin(struct cluster *c);

void scenario_sample(struct scenario_run *run, enum measure measure, int64_t value);

/* scenarios_growth.c */
void play_growth(struct scenario_run *run);

/* scenarios_restore.c */
void play_restore(struct scenario_run *run);

/* scenarios_rollout.c */
void play_rollout(struct scenario_run *run);
void play_canary(struct scenario_run *run);
void play_reloads(struct scenario_run *run);

/* scenarios_pushes.c */
void play_mixed_pushes(struct scenario_run *run);
void play_built_pushes(struct scenario_run *run);

/* scenarios.c */
void play_chaos(struct scenario_run *run);
void play_services(struct scenario_run *run);
void play_failover(struct scenario_run *run);
void play_idle(struct scenario_run *run);
void play_restart_storm(struct scenario_run *run);
void play_updates(struct scenario_run *run);
void play_cron(struct scenario_run *run);
void play_drain(struct scenario_run *run);
void play_join(struct scenario_run *run);
void play_thief(struct scenario_run *run);
void play_divergence(struct scenario_run *run);

/* scenarios_merges.c */
void play_merges(struct scenario_run *scenario);

/* scenarios_apps.c */
void play_apps(struct scenario_run *scenario);

/* scenarios_revisions.c */
void play_links(struct scenario_run *scenario);
void play_revisions(struct scenario_run *scenario);

/* scenarios_revision_rules.c */
void play_revision_rules(struct scenario_run *run);

/* scenarios_applier.c */
void play_applier(struct scenario_run *run);

/* scenarios_data.c */
void play_data(struct scenario_run *run);
void play_data_rules(struct scenario_run *run);
void play_data_return(struct scenario_run *run);
void play_data_router(struct scenario_run *run);
void play_data_unsaved(struct scenario_run *run);

/* scenarios_current.c */
void play_current_rules(struct scenario_run *run);
void play_current_faults(struct scenario_run *run);
void play_failover_rules(struct scenario_run *run);
void play_failover_faults(struct scenario_run *run);

/* scenarios_pauses.c */
void play_pauses(struct scenario_run *run);

/* scenarios_pair.c */
size_t expect_state(struct cluster *c, enum pair_state state, const char *when);
void expect_commits(struct cluster *c, int64_t within_ms, const char *when);
void play_pair_faults(struct scenario_run *run);
void play_pair_rules(struct scenario_run *run);
void play_pair_promise(struct scenario_run *run);
void play_pair_address(struct scenario_run *run);
void pair_replace_card(struct cluster *c, size_t node, enum cluster_damage damage);

/* scenarios_disk.c */
void play_disk_rules(struct scenario_run *run);
void play_disk_faults(struct scenario_run *run);

/* scenarios_everything.c */
void play_everything(struct scenario_run *run);

/* scenarios_failover.c */
void play_hold_down(struct scenario_run *run);
void play_hold_down_lossy(struct scenario_run *run);
void play_hold_down_data(struct scenario_run *run);
void play_takeover(struct scenario_run *run);
void play_hold_down_faults(struct scenario_run *run);
void play_singleton_rules(struct scenario_run *run);
void play_singleton_restarts(struct scenario_run *run);
void play_singleton_faults(struct scenario_run *run);

/* scenarios_house.c */
void play_house(struct scenario_run *run);
void play_new_address(struct scenario_run *run);
void play_swapped_addresses(struct scenario_run *run);
void play_two_pools(struct scenario_run *run);

/* scenarios_stale.c */
void play_unheard(struct scenario_run *run);
void play_paused_move(struct scenario_run *run);

/* scenarios_vip.c */
void play_outage(struct scenario_run *run);
void play_power_save(struct scenario_run *run);
void play_loss(struct scenario_run *run);
void play_gaps(struct scenario_run *run);
void play_isolated(struct scenario_run *run);
void play_join_cut(struct scenario_run *run);
void play_last(struct scenario_run *run);
void play_standby(struct scenario_run *run);

/* faults.c: what happens to a flock at random. */
struct cluster_spec spec_default(const struct cluster *c);
struct cluster_spec spec_random(struct cluster *c, unsigned revision);
void faults_play(struct cluster *c, int64_t ms, unsigned kinds);
/* Waits briefly for a move or a restore to stop its instance, and then may cause one fault. */
void faults_interrupt_data(struct cluster *c);
void faults_end(struct cluster *c); /* everything runs, and nothing goes wrong from here on */

#define FAULT_NETWORK 1u
#define FAULT_AGENTS 2u
#define FAULT_POWER 4u
#define FAULT_PAUSES 8u
#define FAULT_PROCESSES 16u
#define FAULT_PUSHES 32u
#define FAULT_MACHINES 64u /* addresses, full disks, drains */
#define FAULT_ALL 127u
#define FAULT_NO_POWER_SAVE 128u /* frames are never later than the gateway's register allows */

#endif
