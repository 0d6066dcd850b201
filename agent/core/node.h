/* The node: everything that one agent decides, in one pure machine.
 *
 * node_take routes an event to its owner (flock/, commit/, address/, work/), and node_settle
 * decides what follows from the events of a turn. Each is a step, which returns effects. None
 * blocks, logs, reads a clock or touches a file; the simulator (tests/sim) runs this very code. */
#ifndef COVEY_CORE_NODE_H
#define COVEY_CORE_NODE_H

#include <stdbool.h>
#include <stdint.h>

#include "agent/core/effect.h"
#include "agent/core/event.h"
#include "agent/core/machine/replica.h"
#include "agent/core/status.h"
#include "agent/desired/backup.h"
#include "proto/record/value_copy_before.h"

struct node;

/* The effects of one step, in order. Owned by the node, valid until its next step. */
struct node_out {
    const struct effect *effects;
    size_t count;
};

/* @config is copied. Errors: ERR_NOMEM; ERR_INVALID: a name or address that cannot be. */
int node_create(const struct node_config *config, struct node **node, struct err *err);
void node_free(struct node *node);

/* Advances the machine to @now. Borrows @event for the call, except NODE_DESIRED's object, which it
 * owns from then on, also on failure. Leases, fences and singletons act at once. So does all that
 * follows from a command, whose sender can then read the result. The rest waits for node_settle.
 * Errors: ERR_NOMEM: effects may be missing; the caller ends the process, for a restarted agent
 * loses nothing. */
int node_take(struct node *node, mono_t now, const struct node_event *event, struct node_out *out);

/* Whether node_settle is wanted before the loop waits again. */
bool node_is_unsettled(const struct node *node);
/* Updates and judges the marked apps, and runs the due deadlines. Errors: as node_take. */
int node_settle(struct node *node, mono_t now, int64_t wall, struct node_out *out);

/* Takes @event and settles, in one step. */
int node_step(struct node *node, mono_t now, const struct node_event *event, struct node_out *out);

/* When NODE_TIMER is wanted. */
mono_t node_deadline(const struct node *node);

/* Whether another node still needs this one's vote to keep what it has taken over, after
 * NODE_LEAVE.
 */
bool node_needed(const struct node *node, mono_t now);

/* Whether all workloads have stopped, after NODE_SHUTDOWN. */
bool node_has_shut_down(const struct node *node);
bool node_yields(const struct node *node); /* it drains itself, because its disk has failed */

/* After NODE_SHUTDOWN: it waits for a NODE_DRAIN, once its virtual IPs have no open requests. */
bool node_is_handing_over(const struct node *node);

/* Fills @saved for EFFECT_LEASE_PERSIST. */
void node_export(const struct node *node, mono_t now, struct node_saved *saved);

/* Whether @effect rests on what EFFECT_LEASE_PERSIST writes, so that it is left out as long as that
 * could not be written. */
bool node_rests_on_leases(const struct effect *effect);

/* The event that answers @effect, which was left out; false: it needs none. Borrows @effect. */
bool node_refuse(const struct effect *effect, struct node_event *event);

/* Allocates a snapshot (status_free). Its strings borrow the node until the next step. ERR_NOMEM.
 */
int node_status(const struct node *node, mono_t now, int64_t wall, struct status **status);

/* How often members that do not answer are to be looked for where they have not been: 0: not by
 * this node, others do. */
int64_t node_seek_ms(const struct node *node);

/* Whether this node knows the voters, and all of them are alive. A node that has just joined does
 * not know them yet. */
bool node_voters_alive(const struct node *node);

/* The head of an admitted node (address, name, key), or NULL. Valid until the next step. */
const struct value_head *node_peer(const struct node *node, node_id id);

/* The addresses that the other members' machines have of their own, and their MACs. */
size_t node_own(const struct node *node, struct value_client *list, size_t max);

/* The clients of whoever holds or held an address, as the records tell; at most @max, each once. */
size_t node_clients(const struct node *node, struct value_client *clients, size_t max);

/* May the address be handed by this node to @to? Errors: ERR_NOTFOUND it is none of the desired
 * state, or there is no such node; ERR_CONFLICT somebody else holds it (*owner; NODE_NONE: nobody),
 * or @to cannot hold it now. */
int node_may_move(const struct node *node, mono_t now, const struct addr *address, node_id to,
                  node_id *owner, struct err *err);

/* What is known of @app being suspended; NULL: it is not. Valid until the next step. */
const struct suspension *node_suspended(const struct node *node, const char *app);

/* The addresses of the desired state's VirtualIPs that have one; at most @max. */
size_t node_addresses(const struct node *node, struct addr *addresses, size_t max);

/* The address of a VirtualIP of the applied desired state; family 0: none yet. */
const struct addr *node_vip_address(const struct node *node, const struct desired_vip *vip);

/* EFFECT_SERVICES follows each change of the result. */
const struct ingress_hosts *node_ingress_hosts(const struct node *node);

/* Whether a commit waits here until another node has shown it ready, which, and for whom. Valid
 * until the next step. */
bool node_held(const struct node *node, const char **commit, const char **canary);

/* From which commits the running state is mixed; NULL: none runs. Valid until the next step. */
const struct recipe *node_recipe(const struct node *node);
const struct commits *node_commits(const struct node *node); /* for commit/release_view.h */

/* Whether the member @id fits the nodeSelector of @workload and can open its secrets. */
bool node_may_run(const struct node *node, const struct desired_workload *workload, node_id id);

/* Every replica of the applied desired state that is ready, *list malloc, valid until the next
 * step. ERR_NOMEM. */
int node_replicas(const struct node *node, struct replica **list, size_t *count);
/* The same for the replicas that present nodes report as not ready. */
int node_unready_replicas(const struct node *node, struct replica **list, size_t *count);
/* The same for all instances of the other nodes. One that is not desired has no workload. */
int node_remote_processes(const struct node *node, struct replica **list, size_t *count);
/* Whether the first replica of @w can run only on a node that does not respond, or on none. */
bool node_awaits_node(const struct node *node, const struct desired_workload *w);

/* Whether a trial needs NODE_REQUESTS without delay (sync.compareRequests). */
bool node_compares_requests(const struct node *node);

/* The TCP ports of addresses that Services of k3s have, and the pods that answer behind them on
 * members that are here; but for those of POLICY local, which the holder's own kube-proxy serves.
 * *list malloc, valid until the next step. ERR_NOMEM. */
int node_service_ports(const struct node *node, struct service_port **list, size_t *count);

/* What listens here and only the flock's members may speak with: ports of workloads that a Route
 * locks, whether they are ready or not; at most @max. */
size_t node_locked_ports(const struct node *node, struct locked_port *ports, size_t max);

/* The addresses of the members' machines, this one's too; at most @max. */
size_t node_machines(const struct node *node, struct addr *addresses, size_t max);

/* Rises whenever node_replicas, node_service_ports, node_vip_address or node_desired may say
 * something else. */
uint64_t node_number(const struct node *node);
/* Each changes with what the node gives to the reverse proxy's plan, or to the network rules. */
uint64_t node_proxy_number(const struct node *node);
uint64_t node_policy_number(const struct node *node);
/* Rises when a process of this node changes its state. */
uint64_t node_processes_number(const struct node *node);
uint64_t node_records_hash(const struct node *node); /* of the records of all members */

/* Fills in the references of @workload for a one-off process @name that the node does not
 * supervise, and calls @start with the result. Errors: ERR_NOTFOUND (a service is not ready),
 * ERR_LIMIT, ERR_NOMEM. */
int node_render(struct node *node, const struct desired_workload *workload, const char *name,
                void (*start)(void *context, const struct effect_start *effect), void *context,
                struct err *err);

/* The desired state that is applied, or NULL. Owned by the node, valid until the next step. */
const struct desired *node_desired(const struct node *node);
/* Likewise that state and those that wait at a gate, by @index; NULL after the last. */
const struct desired *node_state_at(const struct node *node, size_t index);
/* The one of them that has the newest version of @app. */
const struct desired *node_newest_state(const struct node *node, const char *app);

/* ---- data folders; pointers are valid until the next step ---- */

/* The claim of @instance; NULL if there is none, or only a tombstone. */
const struct data_claim *node_claim(const struct node *node, const char *instance);
/* All claims, tombstones too, sorted by instance. */
const struct data_claim *node_claims(const struct node *node, size_t *count);
/* The applied workload that @process belongs to, or NULL. Valid until the next step. */
const struct desired_workload *node_workload_of(const struct node *node, const char *process);
/* This node's folder of @instance, as NODE_FOLDER reported it last. */
struct data_folder node_folder(const struct node *node, const char *instance);
/* The folders to check: those that may get their first file, and with @all every other that exists.
 * *@urgent: a first file would make an instance kept. The caller frees the list; it may be NULL. */
struct data_folder *node_list_folders(const struct node *node, bool all, size_t *count,
                                      bool *urgent);
/* The time of the newest copy of @folder on @member, in Unix seconds; 0: it has none. */
int64_t node_newest_copy(const struct node *node, node_id member, uint64_t folder);
/* The members that can store this node's copies of @folder: all others, or in a cluster of one the
 * node itself. The caller frees the list. NULL: no memory. */
struct backup_holder *node_backup_holders(const struct node *node, uint64_t folder, mono_t now,
                                          size_t *count);
/* The plan of @schedule for @folder. An unknown @time_zone counts as UTC. */
struct backup_plan node_backup_plan(const struct node *node, const char *schedule,
                                    const char *time_zone, uint64_t folder);
/* If an update waits for a copy of the folder of @instance (backup.beforeUpdate) and no node has
 * one yet, returns the Unix time that the copy must be newer than; else 0. */
int64_t node_wanted_copy(const struct node *node, const char *instance);
/* The copies of the folder of @instance from before the versions that have not passed on it. */
struct value_copy_before node_copy_before(const struct node *node, const char *instance);
/* The commit of the last release that has run on that folder, or "". Valid until the next step. */
const char *node_folder_release(const struct node *node, const char *instance);
/* The state of the first thing that @workload needs and this node lacks, which @reason then
 * describes. It stays PREREQUISITE_UNKNOWN for a workload that may not run on this node. */
enum prerequisite_state node_check_prerequisites(const struct node *node,
                                                 const struct desired_workload *workload,
                                                 char *reason, size_t size);
/* The same, but it includes its newest version and the workloads that share its folder. */
enum prerequisite_state node_check_takeover(const struct node *node,
                                            const struct desired_workload *workload, char *reason,
                                            size_t size);
/* Whether this node has the packages and results of @workload. Errors: ERR_BUSY. */
int node_check_programs(const struct node *node, const struct desired_workload *workload,
                        struct err *err);
/* Whether @instance has no process on this node. */
bool node_is_stopped(const struct node *node, const char *instance);
/* Whether the claim of a NODE_ASSIGN is still being stored. */
bool node_is_assigning(const struct node *node);
/* Whether every member has stored the claims that this node knows. */
bool node_claims_are_stored(const struct node *node);
/* As in data/systems.h, for the folder of @instance and the node @member. */
bool node_can_open(const struct node *node, const char *instance, node_id member);
bool node_has_system_of(const struct node *node, const char *instance, node_id member);
struct debian node_system(const struct node *node, node_id member);
struct debian node_folder_system(const struct node *node, const char *instance);

bool node_takes_work(const struct node *node, node_id member); /* it is present and not drained */

enum start_verdict { START_UNDECIDED, START_PASSED, START_FAILED };
/* Whether the program of @instance, which has come to this node with @epoch, starts here. */
enum start_verdict node_judge_start(const struct node *node, mono_t now, const char *instance,
                                    uint32_t epoch);

/* ---- disks, as data/disks.h describes them ---- */

bool node_knows_claims(const struct node *node); /* it has caught up with the other nodes */
bool node_is_on_trial(const struct node *node, const char *workload);
/* Whether this node keeps the data of @instance on a disk that works. */
bool node_is_on_disk(const struct node *node, const char *instance);
bool node_can_store(const struct node *node, const struct desired_workload *workload);
bool node_has_disk_elsewhere(const struct node *node,
                             const char *disk); /* it is plugged in there */

/* ---- current copies, as data/current.h and work/current/current.h describe them ---- */

/* Whether the folder of @instance, wherever it is, is to have one. */
bool node_wants_current(const struct node *node, const char *instance);
struct value_current node_current_on(const struct node *node, node_id member, const char *instance);
/* Sets @instance to the next one after it of which this node has a current copy. Begin with "". */
bool node_next_current(const struct node *node, char instance[DATA_INSTANCE_MAX]);
enum data_fate node_judge_current(const struct node *node, const char *instance);
/* These two return NODE_NONE for no node. */
node_id node_choose_holder(const struct node *node, const char *instance);
node_id node_find_heir(const struct node *node, const char *instance);
bool node_has_addresses(const struct node *node); /* virtual IPs, other than those of pairs */
/* Whether the folder of @instance is held, or has a release step that a move would interrupt. */
bool node_is_folder_busy(const struct node *node, const char *instance);
/* Whether this node is not drained, and has all that @workload and those on its folder need. */
bool node_can_inherit(const struct node *node, const struct desired_workload *workload);
bool node_failover_is_due(const struct node *node, const char *instance);
bool node_may_be_replaced(const struct node *node, const char *instance); /* data/replaced.h */
int64_t node_extend_backup(const struct node *node, const char *instance, int64_t newest);

/* What this node reports about its copy of the pair @workload; all zero if it has none. */
struct value_pair node_pair_copy(const struct node *node, const char *workload);

/* Sets *@name to the node on which the CronWorkload @workload is placed; valid until the next step.
 * Errors: ERR_NOTFOUND, ERR_CONFLICT (no node can run it), ERR_NOMEM. */
int node_cron_owner(struct node *node, const char *workload, const char **name, struct err *err);
/* The result of the last NODE_RUN of @workload: NULL and the run's *@tick, or why it was refused.
 */
const char *node_requested_run(const struct node *node, const char *workload, int64_t *tick);
/* Sets *@run to this node's run of @workload at @tick, if it remembers one. */
void node_find_run(const struct node *node, const char *workload, int64_t tick,
                   struct value_run *run);

#endif
