/* The inside of the cluster: cluster.c (events, network, lives), cluster_agent.c (the agent's loop
 * and its effects), cluster_fence.c (addresses), cluster_machine.c (processes), cluster_git.c
 * (repositories, and what commits say), cluster_check.c (what must hold when faults are over). */
#ifndef COVEY_TESTS_CLUSTER_INTERNAL_H
#define COVEY_TESTS_CLUSTER_INTERNAL_H

#include "agent/core/flock/disk.h"
#include "agent/core/node.h"
#include "agent/core/node_parts.h"
#include "agent/data/machine/machine.h"
#include "agent/deploy/builds/plan.h"
#include "proto/wire/codec.h"
#include "tests/sim/cluster.h"

#define PROCESSES_MAX 64
#define COMMITS_MAX 128
#define POOL_SIZE 21
#define VIPS_MAX (2 * POOL_SIZE) /* in two subnets */
#define ROUTERS_MAX 8
#define SYNC_WAITING_MAX 32 /* as in agent/deploy/git/uv_sync.h */
#define CRONS_MAX 4
#define SIM_KEPT 3     /* instances whose data is followed */
#define SIM_EXPORTED 2 /* the one of them that has spec.dataFormat */
#define SIM_FOLDERS 5  /* those, and the first two under another name */
#define SHOP_INSTANCE "shop.0"
#define STARTED_MAX 4096
#define FOREVER INT64_MAX
#define CLUSTER_ARP_BYTES 42

enum packet_kind {
    PACKET_MESSAGE,
    PACKET_GATEWAY,
    PACKET_WRITE,
    PACKET_READ,
    PACKET_ASK_HOST,
    PACKET_HOST
};

struct packet {
    uint64_t life;
    int64_t sent;
    uint8_t kind; /* enum packet_kind */
    uint8_t body[CODEC_BODY_MAX];
};

enum process_state { PROCESS_NONE, PROCESS_STARTING, PROCESS_RUNNING, PROCESS_ENDED };

/* One workload under its shim: nothing that happens to the agent changes it. */
#define PROCESS_SICK "sick-" /* REVISION of a process that never gets ready begins with it */

struct program {
    enum process_state state; /* ENDED: the agent has not taken note of it yet */
    char name[INSTANCE_MAX];
    uint64_t serial; /* of this run */
    uint64_t generation;
    int32_t pid;
    mono_t started_at; /* by the machine's clock */
    bool singleton, cron;
    enum health_verdict verdict; /* as the agent has kept it */
    bool orphan; /* was starting when the agent that asked for it ended */
    bool stop_wanted;
    bool stopping;
    bool sick;          /* until the faults end */
    int64_t sick_at;    /* true time */
    bool fails;         /* as its commit wants it */
    unsigned crash_ms;  /* likewise: it exits so long after its start; 0: it does not */
    bool was_ready;     /* its agent has seen it so */
    bool stands_in;     /* it was started while the node with the first process was out of reach */
    bool saves;         /* it writes its folder only when it is stopped */
    bool starts_first;  /* its document lets it serve until its successor is ready */
    int64_t deadline;   /* of a singleton's shim, by the machine's clock */
    int64_t healthy_at; /* true time from which its probes succeed */
    struct value_port ports[VALUE_PORTS_MAX];
    uint8_t port_count;
    uint16_t probe_port;
    struct addr host; /* at which it listens; family 0: it has no port */
    unsigned revision;
    char endpoint[64]; /* what it was told about rest-api */
    bool is_step;      /* it is a release step, which ends by itself */
    char result[RESULT_ID_MAX]; /* of its build; "": it has none */
    struct endpoints endpoints;
    struct supervise_exit exit;
    struct {
        bool is_standby, is_clean; /* as it was started */
        bool follows;
        struct addr primary;
        size_t source;
        uint64_t name, waits_for; /* copy ids; 0: it waits for nobody */
    } shop;
};

struct fence {             /* in the kernel */
    int64_t open_until;    /* true time; <= now: closed */
    int64_t granted_until; /* true time: end of the latest lease that was no solo lease */
    bool solo;
    bool claimed; /* the solo lease behind it followed a silence of P */
};

#define TREE_FILES_MAX (4 + 2 * CLUSTER_APPS)

struct sim_tree { /* the files of a commit */
    struct desired_file files[TREE_FILES_MAX];
    size_t count;
    char sources[COMMIT_TEXT]; /* the texts of the other files follow the struct */
};

struct commit {
    struct sim_tree *tree;            /* malloc; NULL until git_tree */
    bool has_passed[CLUSTER_FOLDERS]; /* on some node, perhaps as untried */
    bool is_good[CLUSTER_FOLDERS];    /* as a revision, on any node */
    char canary[DESIRED_CANARY_MAX]; /* its trailer; "" for none */
    char id[COMMIT_TEXT];
    int parents[2]; /* -1: none */
    int set_aside[CLUSTER_FOLDERS]; /* by a merge: a version of each app; 0: none */
    struct cluster_spec spec;
};

/* cluster_merge.c: fills in @merge, but for its id. False: a person must merge. */
bool merge_plan(const struct cluster *c, int ours, int theirs, struct commit *merge);

enum sync_phase { SYNC_BRANCH, SYNC_CHECK, SYNC_ASK, SYNC_LOAD, SYNC_MIX, SYNC_STORE };

/* As agent/deploy/git/uv_sync.c does it. */
struct sync {
    bool busy;
    bool branch_waits;
    int since;             /* the head that the node knows; -1: none */
    struct recipe *recipe; /* to be mixed; malloc */
    enum sync_phase phase;
    int commit;
    int applied, loaded_head, to_store; /* -1: none */
    struct effect_load load, waiting[SYNC_WAITING_MAX];
    size_t waiting_count;
};

struct posted { /* an event of the agent's own, waiting for its turn */
    struct posted *next;
    struct node_event event;
    char name[INSTANCE_MAX];
};

struct sim_folder {
    uint64_t id;
    uint64_t content; /* changes with each write; 0: it has no files */
    bool exists, was_used, is_sole;
};

struct sim_backup { /* the newest copy of an instance's folder on one card */
    uint64_t folder, content;
    int64_t time; /* Unix seconds; 0: there is none */
    bool is_own;  /* its node has sent it to itself */
};

struct sim_current { /* the current copy of an instance's folder on one card */
    struct value_current copy;
    uint64_t content;
    uint64_t serial; /* of its transfer's reading; the lock keeps transfers in this order */
    int64_t read_at; /* true time */
};

struct sim_data { /* what agent/data/uv_data_runner.c has */
    struct data_machine machine;
    struct job_queue queue; /* of its backups; no build waits for one, or the reverse */
    struct data_call *calls;
    struct copy_job *transfers;
    uint64_t staged[SIM_FOLDERS]; /* the content */
    uint64_t exported;            /* likewise; only SIM_EXPORTED has that hook */
    int64_t tick_at, check_at;    /* true time */
    bool is_running;              /* the agent cannot be paused in the midst of that */
};

struct shop_copy {
    uint64_t id;      /* of the folder; 0: there is none */
    uint64_t history; /* a forced promotion begins a new one */
    uint64_t commits; /* it has the first so many of that history */
    bool has_tail;    /* and one that was never acknowledged */
    bool is_sole;     /* the folder's mark, not the pair's */
    struct pair_mark mark;
};

struct card { /* what agent/data/folders stores */
    struct sim_folder folders[SIM_FOLDERS];
    struct sim_backup backups[SIM_FOLDERS + 1]; /* the last is a dump of the shop */
    struct sim_current currents[SIM_FOLDERS];
    int64_t ran_at[SIM_FOLDERS]; /* true time: a process was last seen on that folder */
    struct shop_copy shop;
    struct text claims, unwritten;
    uint64_t digest; /* of .claims */
    bool synced;
};

struct sim_builds {
    char results[COMMITS_MAX][RESULT_ID_MAX]; /* on the card */
    size_t result_count;
    struct job_queue queue; /* of the agent, like the plan */
    struct plan plan;
    char node[NODE_NAME_MAX + 1];
    int64_t job_ends[JOB_SLOTS];     /* true time */
    struct node_release release;     /* of rest-api, in the store */
    uint64_t succeeded[COMMITS_MAX]; /* versions whose step has ended well here; never forgotten */
    size_t succeeded_count;
};

struct sim_disk {
    enum cluster_disk state, state_at_mark;
    struct disk_activity activity;
    uint64_t life; /* of the agent that has the rest */
    struct disk_health health;
    struct problem reported;
    unsigned needless_looks; /* in a row, in which it drained itself beside no working node */
};

struct machine {
    struct cluster *cluster;
    size_t index;
    node_id id;
    unsigned moves;
    int64_t moved_at;     /* true time; 0: never */
    size_t uplink;        /* its router */
    int64_t broadcast_at; /* true time */
    int64_t born; /* true time of BOOTTIME 0 */

    /* The store. */
    struct card card;
    struct sim_disk disk;
    struct sim_builds builds;
    unsigned cards; /* replaced so far; each raised .id by one */
    bool member;
    uint32_t boot;
    struct voters_state voters;
    bool register_kept;
    uint8_t router[VALUE_MAC];
    bool *known; /* by index: admitted */
    struct value_head *heads;
    bool repo[COMMITS_MAX];
    struct rollout_marks marks;
    struct revisions revisions;
    struct release_log app_releases;
    bool has_failed[COMMITS_MAX][CLUSTER_FOLDERS];
    struct suspension suspended[CLUSTER_APPS];
    size_t suspended_count;
    struct node_cron crons[CRONS_MAX];
    size_t cron_count;
    struct pool pool;
    int64_t applied_at[COMMITS_MAX]; /* true time, of each commit's latest application; 0: never */
    bool given_up[COMMITS_MAX];
    bool tried[COMMITS_MAX], shown[COMMITS_MAX], good[COMMITS_MAX]; /* its own record said so */
    int runs; /* the commit of its record, of this life; -1: none yet */
    uint8_t health;
    unsigned sick_starts;
    int head;

    /* tmpfs. */
    bool saved_valid;
    bool agent_ran;
    bool persist_fails;
    struct node_saved saved;
    struct services services;

    /* Kernel and shims. */
    bool powered;
    int64_t off_at; /* true time when it lost power */
    struct fence fences[VIPS_MAX];
    struct program processes[PROCESSES_MAX];
    int64_t applies_until; /* true time at which its agent-kube ends */

    /* The agent. */
    struct node *node; /* NULL: it does not run */
    uint64_t life;     /* counted up at each start and end */
    struct node_out out;
    size_t next;      /* effect to be carried out */
    bool busy;        /* effects are left */
    bool working;     /* inside agent_work */
    int64_t turn_end; /* when the node settles, in the world's time; 0: it need not */
    bool persist_due; /* not written yet, or it failed */
    size_t pause_at;  /* effect before which it stops; SIZE_MAX: none */
    int64_t pause_ms;
    bool clock_read; /* of the fence that is being opened */
    int64_t clock;
    int64_t paused_until;
    bool solo[VIPS_MAX]; /* of the latest open that the node asked for */
    bool was_solo[VIPS_MAX]; /* at some time in this holding */
    uint64_t lease_frames;   /* sent */
    bool claimed[VIPS_MAX];
    struct posted *first, *last;
    struct addr *addrs; /* where each node was last heard */
    int64_t *heard;     /* true time */
    uint64_t heard_life[CLUSTER_NODES_MAX]; /* the newest run of each agent that it has heard */
    struct sync sync;
    struct sim_data data;
    bool drained;
    int64_t undrained_at;      /* true time when its agent could learn that; 0: never */
    int64_t truthful_at;       /* true time when its first line was last seen not to be untrue */
    uint64_t checked_verdicts; /* identifies what verdicts_check has seen last */
    char shop_hook;            /* the first letter of the running hook; 0: none */
    int64_t shop_hook_ends;
    bool k3s_reported;              /* by this agent */
    int64_t timer_ms, timer_second; /* when timer steps were counted last, and how many */
    unsigned timers_now, timers_second;
};

enum task_kind {
    TASK_START,    /* the agent */
    TASK_END,      /* the agent, after its good-bye */
    TASK_RESUME,   /* the agent, after SIGCONT */
    TASK_FORK,     /* process */
    TASK_EXIT,     /* process: exit */
    TASK_DEADLINE, /* process */
    TASK_PROBE,    /* event.probe */
    TASK_SYNC,
    TASK_BUILDS,
    TASK_PEER,     /* a peer is in the store */
    TASK_CRON,     /* claims and promises are in the store */
    TASK_VOTERS,   /* a voter set is in the store */
    TASK_CARD,     /* claims or an identity are on the card, or a folder is scanned */
    TASK_DATA,     /* something may be due for the data machine */
    TASK_SHOP,     /* peer: which step; see cluster_pair.c */
    TASK_SERVICES, /* agent-kube tells of all Services */
    TASK_ANNOUNCE, /* serial: the address; one try */
    TASK_DISK,     /* the agent looks at its disk */
    TASK_HEADLINE, /* the first lines of all nodes are checked */
};

struct task {
    enum task_kind kind;
    size_t node;
    uint64_t life;   /* of the agent that it is for; 0: the machine's own */
    uint64_t serial; /* of the process */
    struct supervise_exit exit;
    struct node_event event;
    char name[INSTANCE_MAX];
    size_t peer;
    struct value_head head;
    bool revoked;
    bool writes; /* a TASK_SHOP that needs the disk */
    bool fails;
    struct voters_state voters;
    struct effect_cron cron;
    struct effect_folder folder;
    struct effect_pair_mark mark;
    size_t next_free;
};

struct router {
    uint8_t subnet;         /* the third byte of its addresses: 0 or 1 */
    bool forgets;           /* it fails its test, and answers every read to who asks */
    size_t cache[VIPS_MAX]; /* whom its ARP cache names, plus one; 0: nobody */
};

struct cluster {
    enum cluster_thief thief;
    struct cluster_options options;
    struct simnet *net;
    struct rng *rng;
    struct machine *machines;
    bool *cuts; /* as simnet's, which does not tell */
    struct commit commits[COMMITS_MAX];
    bool checks_good;
    bool has_worked[COMMITS_MAX]; /* by the revision of an app */
    int commit_count;
    int tip;                 /* the newest commit of the line that everybody follows */
    int former;              /* the tip before the latest push */
    struct desired *desired; /* of the tip */
    int newest;              /* the newest commit, though it may be given up */
    struct cluster_chances chances;
    bool disturbed; /* something is wrong with the network */
    struct task *tasks;
    size_t task_room, task_free;
    uint64_t serials;
    uint64_t starts, jobs;
    uint64_t contents[SIM_KEPT]; /* of each instance's own folder; 0: it has none yet */
    uint64_t restored[SIM_KEPT]; /* the content that the operator wants instead; or 0 */
    bool is_idle;                /* programs write only as they start */
    bool blocks_rounds;          /* no current copy gets through */
    uint64_t claim_writes;
    struct {
        uint64_t history, commits; /* what was acknowledged */
    } shop;
    bool gateway_forgets; /* it fails its test */
    struct started { /* runs of crons */
        uint64_t generation;
        size_t node;
        uint64_t life;
        bool well; /* it has ended so */
    } started[STARTED_MAX];
    size_t started_count;
    unsigned least_ready; /* cluster_require */
    struct cluster_stats stats;
    struct {
        bool there;
        size_t server;
        unsigned count;
    } k3s;            /* cluster_services */
    bool is_swapped;  /* the first two machines have each other's addresses */
    bool has_routers; /* cluster_use_routers; otherwise all use the first */
    struct router routers[ROUTERS_MAX];
    size_t newest_router;
    int client_at[VIPS_MAX];     /* whom the client believes to have the address; -1: nobody */
    struct addr given[VIPS_MAX]; /* to pooled-NN, when the flock was at rest; family 0: never */
    char broken[CLUSTER_TEXT_MAX];
};

/* cluster.c */
void world_trace(const struct cluster *c, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
int64_t world_now(const struct cluster *c);
mono_t world_local(const struct machine *m);
int64_t world_wall(const struct cluster *c);
bool world_chance(struct cluster *c, double probability);
int64_t world_range(struct cluster *c, int64_t low, int64_t high);
/* The caller fills what belongs to @kind. Valid until the next call. */
struct task *world_task(struct machine *m, enum task_kind kind, int64_t delay_ms, uint64_t life);
size_t world_index(const struct cluster *c, node_id id);
void world_report_address(struct machine *m); /* after it has changed */
struct addr world_addr(const struct machine *m);
bool world_linked(const struct cluster *c, size_t a, size_t b); /* both ways */
void *world_must(void *p);

/* cluster_agent.c */
void agent_begin(struct machine *m);
void agent_end(struct machine *m);
void agent_post(struct machine *m, const struct node_event *event);
void agent_work(struct machine *m); /* effects that are left, then what was posted */
void agent_wake(struct machine *m);
void agent_receive(struct machine *m, size_t from, const void *data, size_t len);

/* cluster_store.c */
void store_voters(struct machine *m, const struct voters_state *voters);
void store_cron(struct machine *m, const struct effect_cron *cron);
void store_peer(struct machine *m, const struct effect_peer *peer);
void store_task(struct machine *m, struct task *task);

/* cluster_disk.c */
bool disk_stores(const struct machine *m);
/* Lets @task meet the disk, which may make it fail. True: it hangs, and comes again later. */
bool disk_delays(struct machine *m, struct task *task);
void disk_task(struct machine *m);

/* cluster_data.c */
void card_load(const struct machine *m, struct node_config *config, struct claims *claims);
void card_scan(struct machine *m); /* what a starting agent finds */
void card_effect(struct machine *m, const struct effect *effect);
void card_task(struct machine *m, struct task *task);
bool card_allow_start(struct machine *m, const struct effect_start *start);
void card_free(struct machine *m);
const char *card_instance(size_t i); /* the name of folder @i */
bool card_is_open_elsewhere(const struct machine *m, const char *process);
void card_save(struct machine *m, const struct program *p); /* as it exits on request */
size_t card_find(const char *process); /* SIM_FOLDERS: it has no folder in this model */
void card_scan_folder(struct machine *m, size_t i);
bool card_is_open(const struct machine *m, size_t i); /* a process runs on that folder */
uint64_t card_read(struct machine *m, size_t i);      /* its content; that process then writes */
/* Whether every card has the claim that the instance is kept on this folder. */
bool card_is_known_everywhere(const struct machine *m, size_t i);

/* cluster_data_io.c */
void data_begin(struct machine *m);
void data_end(struct machine *m);
void data_task(struct machine *m);
int64_t data_plan(struct machine *m, int64_t delay_ms); /* a TASK_DATA; returns its true time */
bool data_is_idle(const struct machine *m);             /* the agent runs and waits for events */
/* A request of agentctl, which is taken over. False: it was refused. */
bool data_request(struct machine *m, json_t *request);

/* Calls @done after the folder of @instance has become @folder; "" changes none. */
int data_change_folder(struct machine *m, const char *instance, struct sim_folder folder,
                       data_done *done, void *context, struct err *err);

/* cluster_current.c: the functions of struct data_io, and the end of a transfer */
int currents_use(void *io, const char *instance, const struct value_current *copy, data_done *done,
                 void *context, struct err *err);
int currents_keep(void *io, const char *instance, const struct value_current *copy, data_done *done,
                  void *context, struct err *err);
int currents_drop(void *io, const char *instance, const struct value_current *copy,
                  enum data_fate fate, data_done *done, void *context, struct err *err);
int currents_store(struct machine *m, const struct copy_request *request,
                   const struct sim_current *read, struct err *err);
void currents_publish(struct machine *m, size_t i);

/* cluster_copies.c */
int copies_start(void *io, node_id from, node_id to, const struct copy_request *request,
                 const struct copy_watcher *watcher, struct copy_job **out, struct err *err);
void copies_cancel(struct copy_job *job);
void copies_advance(struct machine *m);
void copies_note_start(struct machine *m); /* as copier_note_start */
void copies_publish(struct machine *m);
void copies_discard(struct machine *m, size_t i); /* the backup that it has handed over */
void copies_free(struct machine *m);

/* cluster_operator.c. The running node with the newest copy of the folder of @claim, or NULL. */
struct machine *operator_find_copy(const struct cluster *c, const struct data_claim *claim);

/* cluster_pair.c */
bool shop_is_named(const char *instance);
void shop_scan(struct machine *m);                               /* what a starting agent finds */
void shop_write(struct machine *m, const struct effect *effect); /* a mark or a folder's id */
void shop_run_hook(struct machine *m, const struct effect_hook *effect);
/* Returns how long the hook "follow" takes. */
int64_t shop_prepare(struct machine *m, struct program *p, const struct effect_start *start);
bool shop_begin(struct machine *m, struct program *p); /* false: "follow" has failed */
void shop_task(struct machine *m, const struct task *task);

/* cluster_fence.c */
void machine_open_fence(struct machine *m, const struct effect_fence *fence);
void machine_shut_fence(struct machine *m, const struct effect_fence *fence);
bool machine_fence_open(const struct machine *m, size_t vip);
size_t machine_vip(const struct addr *address); /* its index */

/* cluster_machine.c */
struct program *machine_process(struct machine *m, const char *name);
void machine_start(struct machine *m, const struct effect_start *start);
void machine_files(struct machine *m, const struct effect_files *effect);
void machine_port(struct machine *m, const struct effect_port *effect);
bool machine_port_taken(const struct machine *m, uint16_t port);
void machine_stop(struct machine *m, const struct effect_stop *stop);
void machine_extend(struct machine *m, const struct effect_stop *extend);
void machine_probe(struct machine *m, const struct effect_probe *probe);
void machine_end_process(struct machine *m, struct program *p, struct supervise_exit exit);
void machine_scan(struct machine *m); /* what a starting agent finds */
void machine_task(struct machine *m, struct task *task);
bool process_healthy(const struct machine *m, const struct program *p);

/* cluster_client.c */
void client_create(struct cluster *c);
void client_announce(struct machine *m, size_t vip);
void client_task(struct machine *m, size_t vip);
bool client_hears(struct cluster *c, size_t from, const void *data, size_t len);
void gateway_access(struct machine *m, const struct effect *effect);
void host_ask(struct machine *m, const struct addr *address);                 /* EFFECT_ASK_HOST */
bool host_hears(struct machine *m, size_t from, const struct packet *packet); /* false: no ARP */
void gateway_hears(struct cluster *c, size_t from, const void *data, size_t len);
void gateway_replied(struct machine *m, const struct packet *packet);

/* cluster_house.c */
struct addr house_address(const struct machine *m);
size_t house_find_machine(const struct cluster *c, const struct addr *address);
void house_report(struct machine *m);                /* NODE_OWN */
bool house_broadcasts(struct machine *m, size_t to); /* whether a message gets there all the same */
bool house_reaches(const struct machine *m, const struct program *p); /* at the address of @m */

/* cluster_git.c */
void git_branch(struct machine *m);
void git_take_effect(struct machine *m, const struct effect *effect); /* about loads or revisions */
void git_discard(const struct node_event *event);                     /* frees what it owns */
void git_marked(struct machine *m);
void git_task(struct machine *m);
int git_find(const struct cluster *c, const char *id);            /* -1: none */
bool git_descends(const struct cluster *c, int commit, int from); /* or is the same */
struct desired *git_desired(struct cluster *c, int commit);
const struct sim_tree *git_tree(struct cluster *c, int commit); /* empty for -1 */

/* cluster_apps.c */
size_t apps_write(const struct cluster_spec *spec, char *text, struct desired_file *files);
void apps_note_working(struct cluster *c);
void apps_store_suspensions(struct machine *m, const struct suspensions *all);

/* cluster_revisions.c */
uint32_t revisions_place(const struct cluster *c, int commit);
struct changes *revisions_list_changes(struct cluster *c, int since, const struct desired *head);
struct desired *revisions_mix(struct cluster *c, const struct recipe *recipe); /* NULL: invalid */
void revisions_store_release(struct machine *m, const struct value_app_release *value);
void revisions_store(struct machine *m, const struct revisions *all);
#define APP_DOCUMENT_MAX 512

/* cluster_builds.c */
void builds_set(struct machine *m, const struct effect_builds *needed);
void builds_start(struct machine *m, struct program *p, const struct effect_start *start);
void builds_note_exit(struct machine *m, const struct program *p);
/* A node that may keep a process does not stop it for one that lacks the commit or the build. */
void builds_check_move(struct machine *m, const struct program *stopped);
void builds_task(struct machine *m);

/* cluster_services.c */
void services_begin(struct machine *m); /* its agent has started */
void services_task(struct machine *m);

/* cluster_applier.c */
void applier_set_deadline(struct machine *m, mono_t until); /* EFFECT_APPLIER */

/* cluster_canary.c */
void canary_name(const struct cluster *c, struct commit *commit); /* writes its trailer */
void canary_look(struct machine *m);                              /* after each step */

void headline_task(struct cluster *c);  /* cluster_headline.c */
void verdicts_check(struct machine *m); /* cluster_verdicts.c; after the effects of a step */

/* cluster_thief.c */
void thief_crypto(struct machine *m, struct node_crypto *crypto);
/* Changes what the thief is about to send; @bytes: room for a record's value. */
void thief_forge(struct machine *m, struct msg *msg, uint8_t *bytes, size_t room);

/* ---- cluster_turn.c ---- */
void turn_check_step(struct machine *m, const struct node_event *event);
bool turn_is_over(struct machine *m); /* and the node has to settle */
/* Calls node_settle, and checks that the marks have left nothing out. */
int turn_settle(struct machine *m);

#endif
