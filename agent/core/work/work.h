/* The workloads on this node: their instances, the placement of replicas, the environment of their
 * processes, and how they are replaced. */
#ifndef COVEY_CORE_WORK_WORK_H
#define COVEY_CORE_WORK_WORK_H

#include "agent/core/address/addresses.h"
#include "agent/core/commit/commits.h"
#include "agent/core/data/data.h"
#include "agent/core/flock/flock.h"
#include "agent/core/machine/health.h"
#include "agent/core/machine/place.h"
#include "agent/core/machine/placement_state.h"
#include "agent/core/machine/replica.h"
#include "agent/core/machine/supervise.h"
#include "agent/core/status.h"
#include "agent/core/work/shutdown.h"
#include "agent/core/work/singletons.h"
#include "agent/core/work/update/concern.h"
#include "agent/core/work/update/file_rollback.h"
#include "agent/core/work/update/update_copy.h"
#include "agent/desired/cron.h"

#define WORK_HANDOVER_MS 60000      /* longest time that a replica runs on after it was moved */
#define WORK_ENDPOINT_GRACE_MS 5000 /* an endpoint must be gone this long to restart its users */
#define WORK_DRIFT_MS 1500          /* interval between checks of a process's files */
#define WORK_STARTS_PER_TICK 2      /* a start blocks the event loop, and with it the leases */
#define WORK_NOTICE_MS 200          /* reverse proxys' notice before a replica is replaced */
#define WORK_LAST_NOTICE_MS 1000    /* notice before its removal: reverse proxys may be reloading */
#define WORK_DEPENDENTS_MS 30000 /* an old version runs on while its dependents move to the new */
#define WORK_PROVE_MS 1000       /* a changed replica stays ready so long before it is probed */
#define WORK_PROVE_UNPROBED_MS 5000 /* the same without a probe */
#define WORK_PROVE_AGAIN_MS 10000   /* the same after a failure */

/* A workload's texts with their references filled in. */
struct rendering {
    char *text; /* owns the strings, except files without references (the desired state does) */
    size_t *offsets; /* used only while rendering */
    struct desired_pair *env;
    size_t env_count;
    const char **args; /* ends with NULL */
    struct desired_content *files;
    size_t file_count;
    uint64_t generation; /* covers everything whose change needs a restart */
    uint64_t contents;   /* hash of the files whose change needs no restart */
    struct endpoints endpoints;
};

/* A replica that was changed keeps its rollout slot until it has proven that it works. */
struct proof {
    bool pending;
    bool asked; /* the next success of its probe is the proof */
    mono_t since;
};

struct file_check { /* the hook preReload, for the files of one desired state (reload.c) */
    uint64_t desired_number;
    enum { CHECK_RUNS, CHECK_PASSED, CHECK_REFUSED } state;
    mono_t ended_at;
    char reason[VALUE_REASON_MAX];
};

enum reason_code { /* what the reason of a process is about */
                   REASON_OTHER,
                   REASON_PROBE,
                   REASON_DRAINING,
                   REASON_BEHIND,      /* this node lacks its peers' commit */
                   REASON_NO_MAJORITY, /* for the run of a CronWorkload */
                   REASON_WAITS,       /* for anything else that its start needs */
};

/* A past, current or future process of an instance. */
struct process {
    struct instance *instance;
    char name[INSTANCE_MAX]; /* the instance's name, with or without a trailing '_' */
    struct supervise machine;
    struct health health;
    const struct desired_workload *judge; /* the document that started it; its probes apply */
    const struct desired *judge_state;    /* owns judge; not freed while referenced here */
    uint64_t judge_generation;            /* of judge; 0: unknown, or never started */
    struct value_port ports[VALUE_PORTS_MAX];
    uint8_t port_count;
    uint16_t probe_port;        /* its private port if its sockets are shared; 0: none */
    struct endpoints endpoints; /* of other workloads, as of its start */
    struct rendering rendering;
    const struct desired *rendered; /* the rendered state, which owns some files; or NULL */
    uint64_t delivered;             /* rendering.contents of the files that it has; 0: unknown */
    mono_t check_at;                /* the next check of its files; MONO_NEVER: it has none */
    mono_t elsewhere;       /* when to replace it because its endpoints moved; or MONO_NEVER */
    mono_t port_at;         /* the next check of a port that it did not get; or MONO_NEVER */
    uint8_t port_free;      /* consecutive checks that found that port free */
    uint64_t wished;        /* generation of the desired run; 0: none */
    uint64_t document;      /* generation of the desired run's document; 0: unknown */
    uint64_t shared_folder; /* kept_shared_folder, as of its start */
    uint32_t data_epoch;    /* of its folder's claim or tombstone, as of its start or adoption */
    unsigned obstacles;     /* obstacles_measure, as of its start */
    uint8_t verdict;        /* the enum health_verdict that is kept for the next agent */
    bool dismissed;         /* being stopped permanently */
    bool spare;             /* replaced, but kept running in case its successor fails */
    bool stranded;          /* an address that it was started with has changed (stranded.c) */
    bool relapsed;          /* it had taken over, and then failed */
    mono_t spare_since;
    bool lingers;           /* it is to stop, but takes requests while long ones end (draining.c) */
    mono_t linger_since;    /* when that last changed */
    uint32_t listens;       /* bit i: it was seen listening on ports[i] */
    uint32_t silent;        /* bit i: it was last seen not listening there */
    uint64_t commit_number; /* of the latest desired state whose files and probes it has */
    struct proof proof;
    struct file_check check;
    struct process_trial *trial;    /* private to trial/ */
    mono_t signalled_at;            /* when a commit last changed its files without a restart */
    uint32_t loopback;              /* bit i: it listens on ports[i] only at a loopback address */
    bool differ;                    /* its files were last reported as edited */
    uint8_t shown;                  /* the enum value_instance_state last seen */
    char reason[VALUE_REASON_MAX];  /* the reason for its state; "": none */
    enum reason_code reason_code;   /* set with it, by process_set_reason */
    char note[VALUE_REASON_MAX];    /* a warning about the running process */
    char outside[VALUE_REASON_MAX]; /* the public URL of its tunnel; "": none */
    char before[VALUE_REASON_MAX];  /* how its last run ended, if unexpectedly */
    uint64_t before_generation;     /* of that run; another version does not show it */
};

struct recreate_step { /* the release step for which a data folder is closed (recreate.c) */
    uint64_t version;  /* 0: none */
    char workload[NODE_NAME_MAX + 1];
    mono_t seen_at; /* when it last waited or ran */
};

/* One workload replica that runs here, is to run here, or is being moved away. */
struct instance {
    char name[INSTANCE_MAX];
    enum placement_state placement;
    mono_t placed_at;      /* when it was placed here, or last waited for requests or a copy */
    mono_t away_since;     /* when it became PLACEMENT_AWAY */
    node_id moved_to;      /* the new node, in PLACEMENT_AWAY */
    node_id awaited_owner; /* it stays here until that node can run it; or NODE_NONE */
    bool leaves_lease;     /* of a singleton, to a node that can run it */
    const struct desired_workload *workload; /* NULL: unknown to the desired state */
    struct process *process;                 /* never NULL */
    struct process *next;  /* the incoming or outgoing process of a hand-over; or NULL */
    uint64_t ignores_port; /* generation of a document that cannot start beside the old process */
    mono_t listen_at;      /* the next check whether the incoming process listens */
    mono_t wake_at;        /* see instance_reached */
    struct instance_trial *trial; /* private to trial/ */
    struct update_copy copy;
    struct update_dump dump;
    struct recreate_step step;
    struct file_rollback file_rollback;
    uint64_t services; /* the workloads whose endpoints it has named, as in struct concern */
    uint64_t lease;    /* of a singleton, or of the one whose lease it shares; else 0 */
    struct cron cron;
    bool cron_valid;
    uint64_t cron_generation;
    int64_t cron_due; /* Unix seconds; CRON_NEVER: none */
    struct value_instance published;
    bool is_outdated;                   /* as published */
    char next_reason[VALUE_REASON_MAX]; /* the latest news of its next version; "": none */
    int64_t since;                      /* when its state last changed, in Unix seconds */
    bool unprovided;                    /* a package or a mount of its workload is missing */
    uint8_t drift;                      /* the enum drift_kind last reported */
};

struct pending { /* replicas that run nowhere */
    char workload[NODE_NAME_MAX + 1];
    uint32_t replicas;
    char reason[VALUE_REASON_MAX];
};

/* Where all replicas of a desired state are placed, as this node sees the members. */
struct placement {
    uint64_t number; /* of the desired state; 0: none yet */
    bool is_plan;    /* that state is not applied, so nothing is reported */
    size_t workload_count, node_count;
    int *owner;   /* node index of each replica, -1: nowhere; workload k starts at first[k] */
    bool *pinned; /* for each of .owner: a data claim decides, and not the hash */
    size_t *first;
    struct pending *pending;
    size_t pending_count;
};

struct work {
    const struct core *core;
    struct outbox *outbox;
    struct flock *flock;
    struct commits *commits;
    struct addresses *addresses;
    struct data *data;
    struct instance **instances; /* sorted by name */
    size_t instance_count;
    struct job *jobs; /* jobs.h; NULL until the first CronWorkload */
    size_t job_count;
    uint32_t job_claims;    /* made since this agent started */
    int64_t clock_offset_s; /* from the monotonic clock to the wall clock; 0: not known yet */
    struct turn *turns;     /* rollout slots (turns.c) */
    size_t turn_count;
    uint32_t turn_clock;     /* the highest number of a wish that this agent gave out or answered */
    struct pair_copy *pairs; /* pairs.h */
    size_t pair_count;
    struct trials *trials;     /* private to trial/ */
    struct releases *releases; /* private to release/ */
    struct builds *builds;     /* private to builds.c */
    struct placement placement;
    struct shutdown shutdown;
    struct successor *successors; /* unsaved.c */
    size_t successor_count;
    struct one_off_process *one_offs; /* private to one_off/ */
    size_t one_off_count;
    bool peer_held;                     /* a peer held a commit for a canary at the last update */
    unsigned starts;                    /* of processes since the last timer event */
    struct prerequisite *prerequisites; /* that are needed on this node */
    size_t prerequisite_count;
    uint64_t prerequisites_number; /* of the desired state that they come from */
    mono_t installed_at;           /* when an installation was last under way here */
    mono_t desired_at;             /* when the desired state last changed */
    bool place_dirty;              /* members, labels or the desired state changed */
    bool dirty;                    /* something that any instance may wait for has changed */
    struct concern concern;        /* of the next update */
    struct concern unjudged;       /* of all updates of this settling */
    uint64_t examined;             /* counts the instances that were updated or judged */
    uint64_t processes_number;     /* rises when a process here changes its state */
    uint64_t endpoints_number;     /* rises with the placement, and the ports in use here */
};

/* False: no memory. Call work_free in either case. */
bool work_create(struct work *work, const struct core *core, struct outbox *outbox,
                 struct flock *flock, struct commits *commits, struct addresses *addresses,
                 struct data *data);
void work_free(struct work *work);

/* ---- events ---- */
void work_desired(struct work *work); /* there is a new desired state */
void work_found(struct work *work, const struct node_event_instance *event);
void work_started(struct work *work, const struct node_event_instance *event);
void work_exited(struct work *work, const struct node_event_instance *event);
void work_note(struct work *work, const struct node_event_instance *event);
void work_probe(struct work *work, const struct node_event_probe *event);
void work_drift(struct work *work, const struct node_event_drift *event);
void work_restart(struct work *work, const char *name); /* a workload's or an instance's name */
void work_port(struct work *work, const struct node_event_port *event);
void work_requests(struct work *work, const struct node_event_requests *event);
void work_prerequisite(struct work *work, const struct prerequisite *event);
void work_folder(struct work *work, const struct data_folder *folder);
void work_begin_tick(struct work *work); /* at each timer event */
void work_tick(struct work *work);       /* in the settling after it */
mono_t work_deadline(const struct work *work);

/* ---- when the node settles ---- */
void work_update(struct work *work); /* placement, desired runs and rollout slots, until stable */
void work_show_drift(struct work *work);
void work_judge(struct work *work); /* the commit on probation, and what runs after its trial */

/* Whether a process still points into @state, which is no longer the applied one. */
bool work_references(const struct work *work, const struct desired *state);
/* Why replicas of @workload run nowhere; NULL: all are placed. */
const char *work_pending(const struct work *work, const char *workload);
bool work_awaits_node(const struct work *work, const struct desired_workload *w); /* see node.h */
/* Lists the runs of @w on all nodes, newest first. The caller frees *@runs. ERR_NOMEM. */
int work_runs(const struct work *work, const struct desired_workload *w, struct status_run **runs,
              size_t *count);

/* Lists the replicas of the applied desired state that present nodes report as @ready, or as not
 * ready. The caller frees *@list. ERR_NOMEM. */
int work_replicas(const struct work *work, bool ready, struct replica **list, size_t *count);
int work_remote_processes(const struct work *work, struct replica **list, size_t *count);
size_t work_locked_ports(const struct work *work, struct locked_port *ports, size_t max);
bool work_may_run(const struct work *work, const struct desired_workload *workload, node_id id);

void work_restore_cron(struct work *work,
                       const struct node_event_cron *event);    /* stored cron state */
bool work_ready(const struct work *work, const char *workload); /* any replica is ready */

/* ---- instances and their desired runs: instance.c ---- */
struct instance *instance_add(struct work *work, const char *name); /* NULL: limit, or no memory */
void instance_remove(struct work *work, size_t index);
void instance_free(struct instance *instance);
struct instance *instance_find(const struct work *work, const char *name); /* NULL: none */
struct instance *instance_find_replica(const struct work *work, const char *workload,
                                       uint32_t replica);
bool instance_is_alive(const struct instance *instance); /* either of its processes */
void instance_want(struct work *work, struct process *process, uint64_t generation);
void instance_end(struct work *work, struct instance *instance); /* stops it permanently */
void instance_update(struct work *work, struct instance *instance);
void instance_publish(struct work *work, struct instance *instance);
/* Whether it is @time. If not, @instance is updated again then. Only during its update. */
bool instance_reached(const struct work *work, struct instance *instance, mono_t time);
mono_t instance_deadline(const struct work *work, const struct instance *instance);

/* ---- one process: process.c ---- */
void process_publish(struct work *work, struct process *process);
void process_set_reason(struct process *process, enum reason_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
bool process_has_reason(const struct process *process, enum reason_code code);
int32_t process_exit_code(const struct supervise_exit *exit); /* as a shell reports it */
struct process *process_create(struct work *work, struct instance *instance, const char *name);
void process_forget(struct work *work, struct process *process);         /* after it has ended */
void process_free_later(struct work *work, struct process *process);     /* after this step */
void process_free(struct process *process);                              /* NULL is allowed */
struct process *process_find(const struct work *work, const char *name); /* NULL: none */
void process_step(struct work *work, struct process *process, const struct supervise_event *event);
void process_adopt(struct work *work, struct process *process,
                   const struct node_event_instance *event);
void process_dismiss(struct work *work, struct process *process);
void process_extend(struct work *work, struct process *process, mono_t until);
void process_tick(struct work *work, struct process *process);
mono_t process_deadline(const struct work *work, const struct process *process);
/* Switches @process to the probes of its instance's current document. */
void process_bind_probes(struct work *work, struct process *process);
/* Whether @process counts as serving: it is ready, or was so when it was adopted. */
bool process_counts(const struct process *process);

/* ---- the instances of all nodes: replicas.c ---- */
/* Reads what @node has published about the instance @name. False: nothing. */
bool instance_read(const struct work *work, node_id node, const char *name,
                   struct value_instance *value);
/* The same for a replica of @w. */
bool instance_read_replica(const struct work *work, node_id node, const struct desired_workload *w,
                           uint32_t replica, struct value_instance *value);
/* Advances @walk to the next record of an instance on a present node, and returns that node; NULL:
 * there are no more. */
const struct peer *instance_next_record(const struct work *work, struct records_walk *walk,
                                        struct value_instance *value);
/* How many ms a process runs on after its stop was published. */
int64_t replica_notice(const struct work *work, const struct process *process);

/* ---- where replicas are placed: placement.c ---- */
void placement_update(struct work *work);
/* @peer as a node that runs nothing yet. */
struct place_node placement_describe_node(const struct work *work, const struct peer *peer);

/* ---- secrets sealed to a node's former identity: sealed.c ---- */
#define WORK_UNSEALED "unsealed/"       /* key prefix for secrets that the author cannot decrypt */
void sealed_publish(struct work *work); /* this node's records */
/* Whether @node cannot decrypt @secret, although it is a recipient. */
bool sealed_unreadable(const struct work *work, const struct desired_secret *secret, node_id node);
/* Describes the first such secret and the fix, so that it is known before a failover. False:
 * none. */
bool sealed_describe_problem(const struct work *work, struct problem *problem);
/* Sets shut_out on those @nodes that cannot decrypt a secret of @workload. */
void sealed_exclude_nodes(const struct work *work, const struct desired_workload *workload,
                          struct place_node *nodes, size_t count);
void placement_free(struct placement *placement);
bool placement_compute(struct work *work); /* fills work->placement; false: no memory */
/* Where each replica of @w is placed: owner[r] is an index into *@nodes, or -1. The caller frees
 * both arrays; they are NULL after ERR_NOMEM. */
int placement_owners(struct work *work, const struct desired_workload *w, struct place_node **nodes,
                     int **owner);
/* Whether this node places that replica on another node than @peer, or on none. */
bool placement_is_elsewhere(const struct work *work, const char *workload, uint32_t replica,
                            const struct peer *peer);
/* Gives @instance the same workload as @first, and places it here. */
void placement_beside(struct work *work, struct instance *instance, const struct instance *first);

/* ---- instances that stay with their data: kept.c ---- */
void kept_adopt(struct work *work);   /* claims existing folders; before placement */
void kept_propose(struct work *work); /* claims new folders; after placement */
/* Call when the desired state has replaced @old, which may be NULL. */
void kept_find_renames(struct work *work, const struct desired *old);
/* Makes the instance @name wait if it may continue a removed workload's data. False: it does not.
 */
bool kept_offer_rename(struct work *work, const char *name);
/* The claim that decides where a replica of @w runs; NULL: it is placed freely. */
const struct data_claim *kept_binding(const struct work *work, const struct desired_workload *w,
                                      uint32_t replica);
/* Whether @instance, which is placed here, may start on its folder; if not, @reason says why. */
bool kept_may_start(const struct work *work, const struct instance *instance, char *reason,
                    size_t size);
/* Reports files that @process starts without. Returns the id that its folder must have, or 0. */
uint64_t kept_starting(struct work *work, const struct process *process);
/* The epoch of the claim or tombstone for the folder of @instance; 0: there is neither. */
uint32_t kept_epoch(const struct work *work, const struct instance *instance);
/* Identifies the folder that @w shares by dataFrom; 0: it has its own. */
uint64_t kept_shared_folder(const struct desired_workload *w);
/* Whether a process runs on the folder of the instance @name: its own, or one that shares it. */
bool kept_is_open(const struct work *work, const char *name);
/* Whether the folder that the instance @name of @w uses is held for a copy, move or restore. */
bool kept_is_held(const struct work *work, const struct desired_workload *w, const char *name);
/* Implements node_list_folders. */
struct data_folder *kept_list_folders(const struct work *work, bool all, size_t *count,
                                      bool *urgent);

/* ---- packages and mounts: prerequisites.c ---- */
void prerequisites_update(struct work *work); /* after placement */
/* The state of the first prerequisite of @w that is not met, which @reason then describes. */
enum prerequisite_state prerequisites_check(const struct work *work,
                                            const struct desired_workload *w, char *reason,
                                            size_t size);
/* The same without its release step. */
enum prerequisite_state prerequisites_check_node(const struct work *work,
                                                 const struct desired_workload *w, char *reason,
                                                 size_t size);
/* Whether @w, which may be NULL, is known to lack a mount or a device, or is a filler (filler.h).
 */
bool prerequisites_are_lost(const struct work *work, const struct desired_workload *w);
/* Whether packages are being installed for the builds of @w; for those or for @w itself. */
bool prerequisites_awaits_tools(const struct work *work, const struct desired_workload *w);
bool prerequisites_awaits_packages(const struct work *work, const struct desired_workload *w);
bool prerequisites_peer_installs(const struct work *work, const struct peer *peer);
bool prerequisites_any_installs_for(const struct work *work, const struct desired_workload *w);
/* Whether @peer installs or builds for @w, or for an unready workload that @w waits for. */
bool prerequisites_peer_delays(const struct work *work, const struct peer *peer,
                               const struct desired_workload *w);
typedef bool workload_test(const struct work *work, const struct peer *peer,
                           const struct desired_workload *w);
/* Whether @test holds on @peer for @w, or for an unready workload that @w waits for in the end. */
bool prerequisites_any_awaited(const struct work *work, const struct peer *peer,
                               const struct desired_workload *w, workload_test *test);
/* When @w last waited for its packages here; 0 ms: never. */
mono_t prerequisites_delayed_at(const struct work *work, const struct desired_workload *w);
/* Whether @instance waits for an installation, so that the health timeout must not run. */
bool prerequisites_delay(const struct work *work, const struct instance *instance);

/* ---- a node takes only what it can run: takeover.c ---- */
/* The state of the first thing that this node lacks for @w or for a workload on its folder. */
enum prerequisite_state takeover_check_here(const struct work *work,
                                            const struct desired_workload *w, char *reason,
                                            size_t size);
bool takeover_can_run_here(const struct work *work, const struct desired_workload *w);
/* Whether this node has all for @instance, and waits for its lease or for its process elsewhere. */
bool takeover_is_prepared(const struct work *work, const struct instance *instance);
/* Whether the peer @node has shown that it can run @instance, which belongs to @w. */
bool takeover_can_run(const struct work *work, const struct instance *instance,
                      const struct desired_workload *w, node_id node);
/* Decides whether @instance stays here for now, although the peer @owner is to have it. */
bool takeover_keeps_here(const struct work *work, struct instance *instance,
                         const struct desired_workload *w, const struct place_node *owner);
/* Asks for a singleton's lease, unless this node cannot run it and another one can. */
void takeover_seek_lease(struct work *work, struct instance *instance, uint32_t rank);
/* Whether the node to which @instance moves is still building or installing for it. */
bool takeover_is_being_prepared(const struct work *work, const struct instance *instance);
void takeover_update(struct work *work); /* asks for a new placement if those answers call for it */

/* ---- the environment of a process: environment.c ---- */
/* Renders the environment of @process and returns its generation. A running process keeps the
 * endpoints that it started with while they are ready, even if others are preferred now. Errors,
 * which leave the old environment: ERR_NOTFOUND (a service has no ready endpoint; process->reason
 * names it), ERR_LIMIT, ERR_NOMEM. */
int environment_render(struct work *work, struct process *process, uint64_t *generation);
/* Updates the files whose change needs no restart, if those of the process are outdated. */
void environment_deliver(struct work *work, struct process *process);
/* Runs the hook preReload on the rendered files, which the process does not get yet. */
void environment_try(struct work *work, struct process *process, uint32_t ticket);
void environment_check(struct work *work, struct process *process); /* at check_at */
int environment_render_once(struct work *work, const struct desired_workload *workload,
                            const char *name,
                            void (*start)(void *context, const struct effect_start *effect),
                            void *context, struct err *err); /* see node_render */
/* What EFFECT_START takes from the rendering of @process, which has no lease. */
struct effect_start environment_describe_start(const struct work *work,
                                               const struct process *process);
void rendering_free(struct rendering *rendering);
void rendering_free_later(struct work *work, struct rendering *rendering); /* after this step */

/* Whether the dependsOn object "Kind/name" is ready; if not, @reason says why (depends.c). */
bool depends_ready(const struct work *work, const char *object, char *reason, size_t size);

/* ---- rollout slots ("turns") for replacing replicas: turns.c ---- */
bool turn_needed(const struct desired_workload *w); /* false: replicas are replaced at once */
bool turn_come(const struct work *work, const struct instance *instance);
/* Whether @peer waits for a slot of @w. */
bool turn_awaited(const struct work *work, const struct peer *peer,
                  const struct desired_workload *w);
void turns_update(struct work *work,
                  const struct concern *concern); /* after every update of the instances */

/* ---- returning to a port that was in use at start: ports.c ---- */
void ports_check(struct work *work, struct process *process); /* at port_at and after a start */
bool process_has_port(const struct process *process, uint16_t port); /* @process may be NULL */
bool ports_return(const struct process *process); /* the port is free: replace the process */
/* Call when @ended, the other process of @instance, has released its ports. */
void ports_released(struct work *work, struct instance *instance, const struct process *ended);
/* Whether the incoming process listens on each port on which the old one does. Checks until so. */
bool ports_next_listens(struct work *work, struct instance *instance);

/* ---- processes that were started with an address that has changed: stranded.c ---- */
void stranded_note_start(const struct work *work, struct process *process);
void stranded_update(
    struct work *work,
    struct instance *instance); /* before any instance asks whether another is ready */

/* ---- starting the next process before the old one stops: handover.c ---- */

/* Whether the instance @name on @peer has a next version on its way. */
bool outdated_read(const struct work *work, const struct peer *peer, const char *name);
void outdated_publish(struct work *work); /* after .is_outdated of an instance has changed */
/* True: the process of @instance must be left as it is, because a hand-over replaces it. Swaps the
 * two processes once the next one is ready. */
bool handover_update(struct work *work, struct instance *instance, uint64_t generation);
/* Stops the spare of @instance, or lets it serve again. */
void handover_update_spare(struct work *work, struct instance *instance);
bool handover_under_way(const struct instance *instance); /* .next is the incoming process */
/* Whether the version that @instance runs may still be rolled back, or is being so. */
bool handover_is_unproven(const struct work *work, const struct instance *instance);
/* Whether the order StartFirst applies to @instance now. */
bool handover_starts_first(const struct instance *instance);
/* Whether @process must wait until the other process of its instance has ended. */
bool handover_blocks_start(const struct process *process);
/* Call when @process has exited because an address or its data was in use. */
void handover_stop_first(struct work *work, const struct process *process, const char *why);
/* The process that runs the applied version, or is to: the incoming one during a hand-over. */
struct process *instance_newest(const struct instance *instance);
/* Adopts a second process of @instance, found after an agent restart. */
void handover_found(struct work *work, struct instance *instance,
                    const struct node_event_instance *event);

/* ---- changes that restart nothing: reload.c ---- */
/* Gives the rendered files and the probes to @process, in its rollout slot. */
void reload_update(struct work *work, struct process *process);
/* The same for a pair's copy, which takes no rollout slot. */
void reload_update_pair(struct work *work, struct process *process);
bool reload_has_files(const struct desired_workload *w, enum desired_change change);
/* Whether preReload has yet to apply changed files to the running @process. */
bool reload_awaits_hook(const struct work *work, const struct process *process);
bool reload_changes_probes(const struct process *process); /* it runs with outdated probes */
/* Whether @process may have refused files that it got while it ran. */
bool reload_is_unproven(const struct work *work, const struct process *process);
void reload_checked(struct work *work, struct process *process,
                    const struct node_event_probe *event); /* the answer of preReload */
/* Whether that hook keeps the applied files from @process; if so, @item says how it stands. */
bool reload_examine_check(const struct work *work, const struct process *process,
                          struct evidence *item);
void reload_begin_proof(struct work *work, struct process *process);
void reload_probe_passed(struct work *work, struct process *process, enum health_probe which);
/* Call with a new desired state, before the instances are bound to it. */
void reload_clear_backoff(struct work *work);

/* ---- programs that may save their data as they stop: unsaved.c ---- */
/* Whether these rules apply to the instances of @w that have no claim. @w may be NULL. */
static inline bool unsaved_applies(const struct desired_workload *w)
{
    return w != NULL && w->data == DESIRED_DATA_ONCE_WRITTEN;
}

/* Notes that the new instance @name may be @former, which the same commit has removed. */
void unsaved_add_successor(struct work *work, const char *name, const char *former);
void unsaved_update(struct work *work); /* after kept_adopt and before the placement */

/* Whether the instance @name of @w must wait for another process to exit; @reason says which. */
bool unsaved_blocks_start(const struct work *work, const struct desired_workload *w,
                          const char *name, char *reason, size_t size);
/* Whether that process runs on a node that holds the commit for a canary, and so will not stop it
 * before the canary has passed. The instance is then not placed, as if it were kept there. */
bool unsaved_awaits_canary(const struct work *work, const struct desired_workload *w,
                           const char *name);

/* Whether the member @node, which has returned, still has its process of the instance @name of @w.
 * A second process here must then stop at once, because the two do not have the same data. */
bool unsaved_ran_throughout(const struct work *work, const struct desired_workload *w,
                            const char *name, node_id node);
/* The Unix time at which the oldest process on the folder @name started, if that folder has never
 * been claimed and the operator has not chosen another one since that start; else 0. */
int64_t unsaved_since(const struct work *work, const char *name);

/* Whether @instance, which moves away, is to stop now, so that its new node can start it. */
bool unsaved_may_leave(struct work *work, struct instance *instance);

/* ---- waiting for open requests before a stop: draining.c ---- */
#define DRAINING_CHECK_MS 20 /* interval between looks at the proxies' records */
#define DRAINING_HOLD_MS                                                                           \
    2000                       /* new requests wait this long for the open ones of an only replica \
                                */
#define DRAINING_SERVE_MS 4000 /* it then takes new requests again for this long */

void draining_publish(struct work *work, const struct proxied *proxied); /* NODE_PROXIED */
/* Whether this node's reverse proxy leads from the address @stable to a replica. */
bool draining_proxy_serves(const struct work *work, const struct addr *stable);

/* Whether each further write of @process, which has started, would go to the wrong place, or
 * nowhere. Nothing may then delay its stop. */
bool draining_writes_astray(const struct work *work, const struct process *process);

/* Whether @process, if it is to stop now, must first wait for the proxies. */
bool draining_is_needed(const struct work *work, const struct process *process);

/* Whether @process, which is to stop, is still published as ready. */
bool draining_serves(const struct work *work, const struct process *process);

/* Call when the notice of @process ends. Extends it as long as needed. */
void draining_check(struct work *work, struct process *process);
void draining_end(struct process *process); /* it gets its signal, or is wanted again */

/* ---- CronWorkloads: runs.c and jobs.c ---- */
void runs_update(struct work *work, struct instance *instance);
/* Call after the supervisor has handled the exit. @exit_code -1: unknown. */
void runs_exited(struct work *work, const struct instance *instance, int exit_code);
/* NULL and "UTC" are UTC. Errors: ERR_NOTFOUND. */
int runs_zone(const struct core *core, const char *name, struct cron_zone *zone, struct err *err);
void jobs_create(struct work *work);
void jobs_clock(struct work *work);  /* detects a wall clock that was set back */
void jobs_update(struct work *work); /* decides whose claims are accepted */
mono_t jobs_deadline(const struct work *work);

/* ---- drift: drift.c ---- */
bool drift_leaves_extra(const struct work *work, const struct instance *instance);
void drift_forget(struct work *work, struct instance *instance);

#endif
