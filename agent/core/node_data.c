/* The queries of node.h about data folders. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/data/disks.h"
#include "agent/core/data/replaced.h"
#include "agent/core/data/systems.h"
#include "agent/core/flock/obstacles.h"
#include "agent/core/node_parts.h"
#include "agent/core/status_parts.h"
#include "agent/core/work/current/current.h"
#include "agent/core/work/pairs.h"
#include "agent/core/work/release/release.h"
#include "agent/core/work/update/copy_before.h"
#include "agent/core/work/update/update_copy.h"
#include "agent/desired/versions.h"

#define START_FAILURES_MAX 3    /* in a row, after which a program counts as not starting */
#define START_UNPROBED_MS 10000 /* without a probe, a program has started after so long */

const struct data_claim *node_claim(const struct node *node, const char *instance)
{
    return data_find(&node->data, instance);
}

const struct data_claim *node_claims(const struct node *node, size_t *count)
{
    *count = node->data.claims.count;
    return node->data.claims.items;
}

bool node_claims_are_stored(const struct node *node)
{
    return data_find_lagging(&node->data) == NULL;
}

const struct desired_workload *node_workload_of(const struct node *node, const char *process)
{
    char name[INSTANCE_MAX];

    snprintf(name, sizeof name, "%.*s", (int)strcspn(process, "."), process);
    return desired_workload(node->desired, name);
}

struct data_folder node_folder(const struct node *node, const char *instance)
{
    return data_folder_of(&node->data, instance);
}

struct data_folder *node_list_folders(const struct node *node, bool all, size_t *count,
                                      bool *urgent)
{
    return kept_list_folders(&node->work, all, count, urgent);
}

int64_t node_newest_copy(const struct node *node, node_id member, uint64_t folder)
{
    return data_newest_copy(&node->data, member, folder);
}

static const struct desired_workload *find_folder_owner(const struct node *node, uint64_t folder)
{
    for (size_t i = 0; i < node->data.claims.count; i++)
        if (node->data.claims.items[i].folder == folder)
            return node_workload_of(node, node->data.claims.items[i].instance);
    return NULL;
}

static struct backup_holder describe_holder(const struct node *node, const struct peer *peer,
                                            const struct desired_workload *w, uint64_t folder,
                                            mono_t now)
{
    bool can_store = !problem_is_disk_failure(flock_disk_problem(&node->flock, peer)) &&
                     disks_can_store(&node->flock, peer->id, w);
    bool present = peer->self || (flock_present(peer) && can_store);

    return (struct backup_holder){.id = peer->id,
                                  .present = present,
                                  .partial = data_copies_are_partial(&node->data, peer->id),
                                  .away_s = present ? 0 : mono_diff(now, peer->since) / 1000,
                                  .newest = data_newest_copy(&node->data, peer->id, folder)};
}

struct backup_holder *node_backup_holders(const struct node *node, uint64_t folder, mono_t now,
                                          size_t *count)
{
    struct backup_holder *holders = calloc(node->flock.peer_count, sizeof *holders);
    const struct desired_workload *w = find_folder_owner(node, folder);

    *count = 0;
    for (size_t i = 0; holders != NULL && i < node->flock.peer_count; i++) {
        const struct peer *peer = &node->flock.peers[i];

        if (!peer->self && peer->head.role != VALUE_ROLE_WITNESS &&
            disks_have_place(&node->flock, peer->id, w))
            holders[(*count)++] = describe_holder(node, peer, w, folder, now);
    }
    if (holders != NULL && *count == 0)
        holders[(*count)++] = describe_holder(node, flock_self(&node->flock), w, folder, now);
    return holders;
}

struct backup_plan node_backup_plan(const struct node *node, const char *schedule,
                                    const char *time_zone, uint64_t folder)
{
    struct backup_plan plan = status_backup_plan(&node->work, schedule, time_zone);

    plan.folder = folder;
    plan.obstacles = obstacles_measure(&node->flock);
    return plan;
}

int64_t node_wanted_copy(const struct node *node, const char *instance)
{
    const struct data_claim *claim = data_find(&node->data, instance);
    int64_t older = claim != NULL ? update_copy_wanted(&node->work, instance) : 0;
    int64_t newest = 0;

    if (older != 0)
        (void)data_find_copy(&node->data, claim->folder, &newest);
    return newest > older ? 0 : older;
}

struct value_copy_before node_copy_before(const struct node *node, const char *instance)
{
    return copy_before_read(&node->work, instance);
}

const char *node_folder_release(const struct node *node, const char *instance)
{
    return copy_before_find_release(&node->work, instance);
}

enum prerequisite_state node_check_prerequisites(const struct node *node,
                                                 const struct desired_workload *workload,
                                                 char *reason, size_t size)
{
    return prerequisites_check_node(&node->work, workload, reason, size);
}

enum prerequisite_state node_check_takeover(const struct node *node,
                                            const struct desired_workload *workload, char *reason,
                                            size_t size)
{
    return takeover_check_here(&node->work, workload, reason, size);
}

int node_check_programs(const struct node *node, const struct desired_workload *workload,
                        struct err *err)
{
    struct desired_workload programs = *workload;
    char reason[VALUE_REASON_MAX] = "";

    programs.mounts = programs.devices = NULL;
    programs.storage = NULL;
    if (prerequisites_check(&node->work, &programs, reason, sizeof reason) != PREREQUISITE_MET)
        return err_set(err, ERR_BUSY, "%s: %s", workload->name, reason);
    return ERR_NONE;
}

bool node_is_stopped(const struct node *node, const char *instance)
{
    return !kept_is_open(&node->work, instance);
}

bool node_is_assigning(const struct node *node)
{
    return node->data.assigning;
}

struct value_pair node_pair_copy(const struct node *node, const char *workload)
{
    struct value_pair value;

    (void)pairs_read(&node->work, flock_self(&node->flock), workload, &value);
    return value;
}

bool node_takes_work(const struct node *node, node_id member)
{
    const struct peer *peer = flock_find(&node->flock, member);

    return peer != NULL && flock_present(peer) && !peer->facts.draining;
}

bool node_yields(const struct node *node)
{
    return node->flock.yields;
}

/* ---- disks ---- */

bool node_knows_claims(const struct node *node)
{
    return node->data.caught_up && node->data.synced;
}

bool node_is_on_trial(const struct node *node, const char *workload)
{
    const struct desired_workload *w = desired_workload(node->desired, workload);

    return w != NULL && commits_find_trial(&node->commits, w) != NULL;
}

bool node_is_on_disk(const struct node *node, const char *instance)
{
    char workload[INSTANCE_MAX];
    struct value_disk disk;

    snprintf(workload, sizeof workload, "%.*s", (int)strcspn(instance, "."), instance);
    return disks_find_used(&node->flock, node->core.config.self, workload, &disk) &&
           disk.state == VALUE_DISK_SOUND;
}

bool node_can_store(const struct node *node, const struct desired_workload *workload)
{
    return disks_can_store(&node->flock, node->core.config.self, workload);
}

bool node_has_disk_elsewhere(const struct node *node, const char *disk)
{
    return disks_find_plugged(&node->flock, disk, node->core.config.self) != NULL;
}

/* ---- systems ---- */

bool node_can_open(const struct node *node, const char *instance, node_id member)
{
    const struct desired_workload *w = node_workload_of(node, instance);

    return w == NULL || systems_can_open(&node->data, w, node_claim(node, instance), member);
}

bool node_has_system_of(const struct node *node, const char *instance, node_id member)
{
    const struct desired_workload *w = node_workload_of(node, instance);

    return w == NULL || systems_match(&node->data, w, node_claim(node, instance), member);
}

struct debian node_system(const struct node *node, node_id member)
{
    return systems_of_node(&node->flock, member);
}

struct debian node_folder_system(const struct node *node, const char *instance)
{
    const struct data_claim *claim = node_claim(node, instance);

    return claim != NULL ? systems_of_folder(&node->data, claim) : (struct debian){0};
}

enum start_verdict node_judge_start(const struct node *node, mono_t now, const char *instance,
                                    uint32_t epoch)
{
    const struct instance *found = instance_find(&node->work, instance);
    const struct supervise *machine = found != NULL ? &found->process->machine : NULL;
    bool has_probe;

    if (machine == NULL || found->workload == NULL)
        return START_UNDECIDED;
    /* What a pair's standby did here before says nothing about the new folder. */
    if (found->process->data_epoch < epoch)
        return START_UNDECIDED;
    if (!process_counts(found->process)) {
        bool has_failed =
            machine->failures >= START_FAILURES_MAX || machine->state == SUPERVISE_FAILED;

        return has_failed ? START_FAILED : START_UNDECIDED;
    }
    has_probe = found->workload->readiness.kind != DESIRED_PROBE_NONE ||
                found->workload->startup.kind != DESIRED_PROBE_NONE;
    if (has_probe || mono_diff(now, machine->started_at) >= START_UNPROBED_MS)
        return START_PASSED;
    return START_UNDECIDED;
}

/* ---- current copies ---- */

bool node_wants_current(const struct node *node, const char *instance)
{
    const struct data_claim *claim = data_find(&node->data, instance);

    return claim != NULL && current_workload(&node->work, claim) != NULL;
}

struct value_current node_current_on(const struct node *node, node_id member, const char *instance)
{
    return current_read_copy(&node->data, member, instance);
}

bool node_next_current(const struct node *node, char instance[DATA_INSTANCE_MAX])
{
    struct records_walk walk =
        records_walk(node->flock.records, node->core.config.self, VALUE_CURRENT_KEY);

    while (records_next(&walk)) {
        const char *name = walk.record.key + strlen(VALUE_CURRENT_KEY);

        if (strcmp(name, instance) > 0) {
            snprintf(instance, DATA_INSTANCE_MAX, "%.*s", DATA_INSTANCE_MAX - 1, name);
            return true;
        }
    }
    return false;
}

enum data_fate node_judge_current(const struct node *node, const char *instance)
{
    return current_judge_own(&node->data, instance);
}

node_id node_choose_holder(const struct node *node, const char *instance)
{
    const struct data_claim *claim = data_find(&node->data, instance);
    const struct peer *holder = claim != NULL ? current_choose_holder(&node->work, claim) : NULL;

    return holder != NULL ? holder->id : NODE_NONE;
}

node_id node_find_heir(const struct node *node, const char *instance)
{
    const struct data_claim *claim = data_find(&node->data, instance);
    const struct peer *heir = claim != NULL ? current_find_heir(&node->work, claim) : NULL;

    return heir != NULL ? heir->id : NODE_NONE;
}

bool node_has_addresses(const struct node *node)
{
    return shutdown_has_addresses(&node->work);
}

bool node_is_folder_busy(const struct node *node, const char *instance)
{
    return data_is_held(&node->data, instance) || releases_use_folder(&node->work, instance);
}

bool node_can_inherit(const struct node *node, const struct desired_workload *workload)
{
    return !flock_self(&node->flock)->facts.draining && node->data.caught_up &&
           takeover_can_run_here(&node->work, workload);
}

bool node_may_be_replaced(const struct node *node, const char *instance)
{
    return replaced_is_possible(&node->data, data_find(&node->data, instance));
}

bool node_failover_is_due(const struct node *node, const char *instance)
{
    const struct data_claim *claim = data_find(&node->data, instance);

    return claim != NULL && failover_is_due(&node->work, claim);
}

int64_t node_extend_backup(const struct node *node, const char *instance, int64_t newest)
{
    const struct data_claim *claim = data_find(&node->data, instance);

    return claim != NULL ? current_extend_backup(&node->data, claim, newest) : newest;
}
