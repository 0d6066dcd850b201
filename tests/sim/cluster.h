/* Whole nodes on a virtual clock: the very machine that agentd runs (agent/core/node.h), an
 * executor that carries out its effects on models (network, kernel, shims, Git, store, gateway),
 * and the invariants. One seed is one run.
 *
 * A machine is what survives its agent: fences that the kernel ends by itself, workloads under
 * their shims, what was written to tmpfs and to the store, the Git repository. An agent may be
 * killed, stopped between a decision and its effect, and started again; a machine may lose power.
 */
#ifndef COVEY_TESTS_CLUSTER_H
#define COVEY_TESTS_CLUSTER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/desired/desired.h"
#include "proto/base/rng.h"
#include "proto/record/value_pair.h"
#include "tests/lib/simnet.h"

#define CLUSTER_NODES_MAX 250
#define CLUSTER_NEVER INT64_MAX
#define CLUSTER_TEXT_MAX 320
#define CLUSTER_EACH_MINUTE "* * * * *"

struct cluster_options {
    size_t nodes;
    uint64_t seed;
    double loss;    /* of every datagram, also when nothing else is wrong */
    bool strangers; /* only node 0 is admitted at first; cluster_admit takes in the others */
    bool trace;
};

/* What may go wrong by chance, besides the network. */
struct cluster_chances {
    double pause;       /* of a step: the agent stops before one of its effects, up to 9 s */
    double start_fails; /* of a start of a workload */
    double job_fails;   /* of a cron job's run */
    double fetch_fails; /* of a transfer of commits */
    double store_fails; /* of a write of a voter set */
    int build_ms;       /* how long a build takes; 0: a random time */
    int slow_start_ms;  /* how much longer a shim takes to start its program */
};

/* The workloads that write files: db, and notes, which has no data setting. */
struct cluster_data {
    unsigned revision;
    unsigned replicas; /* of db; 0: neither workload exists */
    bool keep;         /* db says data: keep */
    bool by_default;   /* cluster.yaml has the default */
    bool renamed;      /* db has the name "renamed" */
    bool singleton, hand_over;
    bool is_built;      /* db, from the sources of rest-api */
    bool saves;         /* db has its data in memory, and writes it only when it is stopped */
    const char *backup; /* spec.backup of db; NULL: none */
    unsigned zone;      /* of db's nodeSelector: 1 is a, 2 is b; 0: it has none */
};

enum cluster_shop { CLUSTER_NO_SHOP, CLUSTER_SHOP_SINGLE, CLUSTER_SHOP_PAIR };

#define CLUSTER_APPS 4    /* "a" runs anywhere, "b" on pi2, "c" on pi1, and "d" on pi1 in b's app */
#define CLUSTER_FOLDERS 3 /* of those apps */

enum cluster_fault {
    APP_WORKS,
    APP_EXITS,
    APP_HANGS,
    APP_BREAKS_BUILD,
    APP_FITS_NOWHERE,
    APP_FAULTS
};

struct cluster_app {
    unsigned revision; /* no two versions of any apps share one; 0: the app does not exist */
    enum cluster_fault fault;
};

/* What a commit says; the rest is the same in all of them. */
struct cluster_spec {
    unsigned revision;   /* part of rest-api's environment: a new one replaces its processes */
    unsigned replicas;   /* of rest-api */
    bool hand_over;      /* of rest-api */
    unsigned away;       /* its maxUnavailable; 0: the default */
    unsigned web;        /* replicas of web, which refers to rest-api */
    bool web_depends;    /* and waits for it */
    bool metrics;        /* there is a workload without probes, on nodes of zone a */
    bool probed;         /* rest-api has probes */
    bool ledger;         /* there is a singleton */
    bool singleton_failover; /* it may rely on the gateway: use FAULT_NO_POWER_SAVE */
    bool strict_vip;     /* there is a second address, of mode strict */
    bool no_vips;        /* there is no address at all, and so no lease to renew */
    unsigned vips;       /* and so many more, of mode solo, out of the pool */
    const char *cron;    /* schedule of a job; NULL: none */
    const char *overlap; /* its concurrencyPolicy */
    unsigned subnet;     /* the pool is in 10.77.SUBNET.0/24: 0 or 1 */
    unsigned hold_down_s; /* 0: cluster.yaml sets none */
    unsigned health_s; /* what a commit changes must be ready in this time; 0: nobody waits */
    unsigned servers;  /* of k3s: so many of the first nodes; 0: there is no K3s document */
    bool fails;        /* rest-api of this commit never gets ready */
    unsigned crash_ms; /* rest-api of this commit exits so long after each start; 0: it does not */
    const char *order; /* the cluster's default updateOrder; NULL: none */
    bool migrates;     /* rest-api has a release step */
    bool bad_step;     /* which fails */
    unsigned sources;  /* revision of the sources that rest-api is built from; 0: it has no build */
    bool bad_sources;  /* they do not compile */
    unsigned conf;     /* revision of a file that rest-api reloads on a signal; 0: it has none */
    bool bad_conf;     /* rest-api exits when it reads that file */
    bool canary;       /* cluster.yaml says that the first node applies it first */
    uint64_t first;    /* nodes, by bits, of which the commit itself says so; 0: of none */
    struct cluster_data data;
    enum cluster_shop shop; /* a replicated database; .fails applies to it too */
    unsigned shop_revision;
    bool dumps; /* of the shop */
    struct cluster_app apps[CLUSTER_APPS];
    bool is_linked;    /* the app a refers to a port that c has only then */
    const char *later; /* the app that the commit deploys later; NULL: none */
};

struct cluster;

struct cluster *cluster_create(const struct cluster_options *options);
void cluster_destroy(struct cluster *c);

/* Runs for @ms of virtual time. False when an invariant is broken (cluster_broken says which). */
bool cluster_run(struct cluster *c, int64_t ms);
const char *cluster_broken(const struct cluster *c); /* "" for nothing */
void cluster_break(struct cluster *c, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
int64_t cluster_now(const struct cluster *c); /* milliseconds since the beginning */
struct rng *cluster_rng(struct cluster *c);
size_t cluster_count(const struct cluster *c);

/* The network. The gateway is node cluster_count(). */
struct simnet *cluster_net(struct cluster *c);
void cluster_disturb(struct cluster *c); /* something is wrong with it, until cluster_heal */
void cluster_cut(struct cluster *c, size_t from, size_t to, bool cut);
/* Nodes on different sides (bits of @sides) do not hear each other; a side hears the gateway if its
 * bit of @gateway (1: side 0, 2: side 1) is set. */
void cluster_partition(struct cluster *c, uint64_t sides, unsigned gateway);
void cluster_heal(struct cluster *c); /* nothing is wrong with network, disks and processes */
void cluster_set_chances(struct cluster *c, const struct cluster_chances *chances);

/* Agents and machines; CLUSTER_NEVER: until cluster_start. */
void cluster_kill(struct cluster *c, size_t node, int64_t restart_ms);
void cluster_power_cut(struct cluster *c, size_t node, int64_t off_ms);
void cluster_start(struct cluster *c, size_t node);            /* now, if no agent runs */
void cluster_stop(struct cluster *c, size_t node, int64_t ms); /* SIGSTOP, then SIGCONT */
void cluster_move(struct cluster *c, size_t node);             /* it gets another address */
void cluster_persist_fails(struct cluster *c, size_t node, bool fails);
bool cluster_running(const struct cluster *c, size_t node);

/* What people do. */
void cluster_admit(struct cluster *c, size_t node); /* join by a token of node 0 */
void cluster_drain(struct cluster *c, size_t node, bool on);
void cluster_shut_down(struct cluster *c, size_t node); /* until it is off; lets time pass */
void cluster_leave(struct cluster *c, size_t node); /* good-bye; the agent ends 500 ms later */
void cluster_push(struct cluster *c, size_t node, const struct cluster_spec *spec);
/* As cluster_push, but on top of what that node has alone: histories may diverge. */
void cluster_push_own(struct cluster *c, size_t node, const struct cluster_spec *spec);
/* The newest commit will be given up: what was wanted before it is what shall run. */
void cluster_expect_back(struct cluster *c);
/* The commit that all running nodes run, with none on probation; -1: there is no such commit. */
int cluster_common_commit(const struct cluster *c);
const struct cluster_spec *cluster_commit_spec(const struct cluster *c, int commit);
void cluster_expect(struct cluster *c, int commit); /* it is what shall run */
bool cluster_same_cause(const struct cluster *c);   /* all running nodes know the same failure */
bool cluster_all_good(const struct cluster *c); /* every running node calls its commit good */
/* What has become of the newest commit: every running node calls it good, or has given it up. */
enum cluster_outcome { CLUSTER_UNDECIDED, CLUSTER_GOOD, CLUSTER_GIVEN_UP };
enum cluster_outcome cluster_outcome(const struct cluster *c);
bool cluster_has_failed(const struct cluster *c); /* any node has given the newest commit up */
unsigned cluster_tried(const struct cluster *c); /* nodes that have ever run the newest commit */
unsigned cluster_sick_starts(const struct cluster *c, size_t node); /* of a commit that fails */
/* Breaks the cluster where a node runs a commit that fails beyond its time. */
void cluster_check_rollout(struct cluster *c, bool calm);
void cluster_push_merge(struct cluster *c, size_t node, const struct cluster_spec *spec);

/* cluster_merge.c */
const struct cluster_spec *cluster_head_spec(const struct cluster *c, size_t node);
bool cluster_has_one_head(const struct cluster *c);
/* With one head: breaks the cluster if merges have lost, revived or invented a version of the app
 * in @folder. Returns how many of its versions are set aside. */
unsigned cluster_check_merged(struct cluster *c, size_t folder);

/* cluster_house.c, for up to 8 nodes. All begin behind router 0, in subnet 0. */
void cluster_use_routers(struct cluster *c); /* before the first cluster_run */
size_t cluster_add_router(struct cluster *c, unsigned subnet,
                          bool forgets);        /* returns the newest */
void cluster_swap_addresses(struct cluster *c); /* of the first two nodes */
unsigned cluster_subnet(const struct cluster *c, size_t router);
/* @keeps_address: if the subnet is the same. */
void cluster_connect(struct cluster *c, size_t node, size_t router, bool keeps_address);
uint64_t cluster_process_serial(struct cluster *c, const char *instance); /* 0: it does not run */
/* Whether a process of @workload listens on a former address of @node, and is not being stopped. */
bool cluster_has_stranded_process(const struct cluster *c, size_t node, const char *workload);

/* cluster_apps.c */
void cluster_suspend(struct cluster *c, size_t node, size_t app, bool on);
/* The revision of @app if exactly one process of it runs, and that works; else 0. */
unsigned cluster_app_serves(const struct cluster *c, size_t app);
unsigned cluster_app_applied(const struct cluster *c, size_t app); /* the lowest of any node */
unsigned cluster_app_runs_on(const struct cluster *cluster, size_t node, size_t app); /* revision */
unsigned cluster_app_stays_on(const struct cluster *c, size_t node, size_t app); /* not stopping */
/* Whether @revision is the last good one of @app for every running agent. */
bool cluster_app_is_good(const struct cluster *c, size_t app, unsigned revision);
enum cluster_release { RELEASE_THIS, RELEASE_PREVIOUS = '6' };
/* Restarts the agent of @node with the version of @release. */
void cluster_set_release(struct cluster *cluster, size_t node, enum cluster_release release);
bool cluster_app_has_passed(const struct cluster *c, size_t app, unsigned revision); /* anywhere */
size_t cluster_folder_of(size_t app);
bool cluster_app_builds(const struct cluster_app *app);

/* cluster_revisions.c */
/* The commit of the app @name that all running agents have chosen; -1: they differ. */
int cluster_common_revision(const struct cluster *c, const char *name);
bool cluster_runs_as_expected(const struct cluster *c, size_t node); /* by cluster_expect */
/* From now on, a revision that has never worked must not be called good. */
void cluster_check_good_revisions(struct cluster *c);
/* Whether the nodes have the same verdict and cause for each release that they all know. */
bool cluster_agrees_on_releases(struct cluster *c);

/* Workloads. */
void cluster_remove_builds(struct cluster *c, size_t node); /* of a node that is off */
void cluster_crash_process(struct cluster *c, size_t node); /* a random one ends */
void cluster_sicken_process(struct cluster *c, size_t node);
uint64_t cluster_starts(const struct cluster *c); /* processes started so far, cron jobs not */
uint64_t cluster_jobs(const struct cluster *c);   /* cron jobs that ended well */

/* cluster_services.c. @node is the server of k3s, which has so many Services with addresses of
 * their own: "web/any", with a pod on each node, and "web/near" of policy local, with one on the
 * last. */
void cluster_services(struct cluster *c, size_t node, unsigned count);
bool cluster_knows_services(const struct cluster *c); /* every agent that runs knows all of them */
/* A reverse proxy leads to the pod of web/any on @node. */
bool cluster_leads_to(const struct cluster *c, size_t node);

/* cluster_applier.c. Whose agent-kube lives; -1: nobody's. Two at a time break the cluster. */
int cluster_applier(const struct cluster *c);
/* Whether the status of @node has a k3s-applier problem that contains @text. */
bool cluster_reports_problem(const struct cluster *c, size_t node, const char *text);

/* cluster_data.c. The calls that damage a card let time pass. */
enum cluster_damage {
    CLUSTER_REPLACED,    /* a new card with a new identity; the first node's is restored instead */
    CLUSTER_RESTORED,    /* a new card with the old identity, from a backup */
    CLUSTER_CLAIMS_LOST, /* only the file of the claims */
    CLUSTER_DAMAGES
};
void cluster_damage_card(struct cluster *c, size_t node, enum cluster_damage damage);
/* A new card from a backup, which has no voter set. It starts with cluster_start. */
void cluster_restore_backup(struct cluster *c, size_t node);
unsigned cluster_voters(const struct cluster *c, size_t node); /* current cards in its voter set */
/* Whether the status of @node says that nobody holds the first address, and contains @text. */
bool cluster_explains_vip(const struct cluster *c, size_t node, const char *text);
void cluster_delete_folder(struct cluster *c, size_t node, bool only_files); /* a random one */
/* What @instance has in its own folder: another number after each start; 0: it is not kept yet. */
uint64_t cluster_content(const struct cluster *c, const char *instance);
unsigned cluster_count_folders(const struct cluster *c, const char *instance); /* with files */
int cluster_runs_on(struct cluster *c, const char *instance); /* -1: on no node, or on several */
uint64_t cluster_claim_writes(const struct cluster *c);       /* to all cards */
size_t cluster_claim_records(const struct cluster *c);        /* that the first node holds */

/* cluster_current.c, for db.0. */
void cluster_set_idle(struct cluster *c, bool is_idle); /* its program writes only as it starts */
void cluster_block_rounds(struct cluster *c, bool on);
bool cluster_receives_last_round(const struct cluster *c, size_t node); /* of a move, just now */
int cluster_current_holder(const struct cluster *c); /* with a copy of any age; -1: no card */
bool cluster_is_copied(const struct cluster *c);     /* a current copy has its last write */
void cluster_restore_current(struct cluster *c, size_t node); /* agentctl restore */
void cluster_promote_folder(struct cluster *c, size_t node);  /* restore --accept-loss */
/* How far the status of @node says that its copy is behind; -1: it names none. */
int64_t cluster_backup_time(const struct cluster *c, size_t node); /* of db.0; 0: it has none */
int64_t cluster_behind_s(const struct cluster *c, size_t node);

/* cluster_operator.c: the commands of agentctl data. The first three pick a random instance and
 * only begin the operation, which then meets whatever faults follow. */
void cluster_move_data(struct cluster *c, size_t node);
void cluster_undo_data(struct cluster *c, size_t node); /* restores a copy over a folder in use */
void cluster_back_up(struct cluster *c);
void cluster_restore_data(struct cluster *c);       /* of every instance that waits */
void cluster_remove_old_folders(struct cluster *c); /* that operations have left behind */
bool cluster_holds_data(const struct cluster *c);   /* an operation keeps an instance stopped */
/* No operation or hold is left, and each folder with a backup has a copy on another card. */
bool cluster_data_at_rest(struct cluster *c);

/* cluster_disk.c. A fault lasts until the next call, also across a power cut. */
enum cluster_disk {
    CLUSTER_DISK_SOUND,
    CLUSTER_DISK_BUSY, /* a probe waits behind other requests, which finish */
    CLUSTER_DISK_HUNG,
    CLUSTER_DISK_READ_ONLY,
    CLUSTER_DISK_ERRORS,
    CLUSTER_DISK_STATES
};
void cluster_watch_disks(struct cluster *c); /* from now on, agents probe their disks */
void cluster_set_disk(struct cluster *c, size_t node, enum cluster_disk state);
/* The disk gets into @state between its next test for a pair's mark and the writing of that. */
void cluster_set_disk_at_mark(struct cluster *c, size_t node, enum cluster_disk state);
bool cluster_works_on(struct cluster *c, const char *instance, size_t node);
bool cluster_yields(const struct cluster *c, size_t node); /* it drains itself */

/* cluster_pair.c: the workload "shop". */
uint64_t cluster_shop_commits(const struct cluster *c); /* that were acknowledged */
struct value_pair cluster_shop_copy(const struct cluster *c, size_t node); /* as its agent says */
bool cluster_shop_has_all(const struct cluster *c, size_t node);
void cluster_shop_switch(struct cluster *c, size_t node);
void cluster_shop_promote(struct cluster *c, size_t node); /* and accepts what that loses */
void cluster_fail_gateway_test(struct cluster *c);         /* from now on */

/* cluster_check.c. What the world looks like, by its kernels and processes. */
int cluster_vip_owner(const struct cluster *c, size_t vip); /* -1 nobody; address pool first + n */
/* Whether the node's agent runs and tells of every process of @workload there that it is ready;
 * true where there is none. */
bool cluster_vouches(const struct cluster *c, size_t node, const char *workload);
unsigned cluster_ready(const struct cluster *c, const char *workload); /* ready processes */
/* No agent ends a process of rest-api that is well while fewer than @least others are; 0: it may.
 */
void cluster_require(struct cluster *c, unsigned least);
bool cluster_applied(const struct cluster *c); /* the newest commit, by every running node */
bool cluster_diverged(const struct cluster *c, size_t node); /* shown by that node's own record */
/* Everything is as the newest commit wants it, and all running nodes agree on it. Else @why. */
bool cluster_converged(struct cluster *c, char *why, size_t size);
/* Runs until cluster_converged has held for 3 s; breaks the cluster if that takes over @limit_ms.
 */
bool cluster_settle(struct cluster *c, int64_t limit_ms);

/* cluster_headline.c. From now on, no node may say "All good" for so long while it is untrue. */
#define CLUSTER_UNTRUE_MS 15000
void cluster_watch_headlines(struct cluster *c);
void cluster_headline(const struct cluster *c, size_t node, char *text, size_t size);
bool cluster_says_all_good(const struct cluster *c, size_t node);

/* cluster_thief.c. From now on the last node forges what it sends in the others' names; and says
 * untrue things of them in its own, too, to which it is entitled. */
enum cluster_thief { CLUSTER_HONEST, CLUSTER_FORGES, CLUSTER_FORGES_AND_LIES };
void cluster_forge(struct cluster *c, enum cluster_thief thief);
/* Breaks the cluster where one of the others believes what was forged. */
void cluster_check_forged(struct cluster *c);

/* cluster_client.c. A client that believes announcements: it gets answers; it believes another than
 * the holder, though it could reach the holder. */
bool cluster_served(const struct cluster *c, size_t vip);
bool cluster_misled(const struct cluster *c, size_t vip);
uint64_t cluster_lease_frames(const struct cluster *c, size_t node); /* that it has sent */
double cluster_loss(const struct cluster *c); /* of every datagram, as created */

struct cluster_stats {
    uint64_t steps;
    uint64_t gossip_bytes; /* of all nodes, IPv4, UDP and envelope included */
    uint64_t lease_bytes;
    uint64_t solo_overlaps; /* of those that docs/design/leases.md allows */
    uint64_t late_writes;   /* of a fence, undone by the second look at the clock */
    uint64_t agent_starts;
    uint64_t pool_writes;
    uint64_t backups, installs; /* copies stored; folders put in place by a move or a restore */
    uint64_t rounds, failovers; /* of current copies */
    uint64_t events[3]; /* by severity */
};
const struct cluster_stats *cluster_stats(const struct cluster *c);

#endif
