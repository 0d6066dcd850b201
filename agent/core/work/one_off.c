#include "agent/core/work/one_off.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/work/pairs.h"
#include "agent/core/work/work.h"
#include "proto/base/text.h"

struct one_off_process {
    char name[INSTANCE_MAX], folder[INSTANCE_MAX];
    bool keeps;
};

bool one_off_parse_name(const char *process, char folder[INSTANCE_MAX])
{
    size_t len = strcspn(process, ".");

    snprintf(folder, INSTANCE_MAX, "%.*s.0", (int)(len < NODE_NAME_MAX ? len : NODE_NAME_MAX),
             process);
    return text_starts_with(process + len, ONE_OFF_INFIX);
}

/* ---- where ---- */

/* The present node on which the instance @name has been started, or NULL. */
static const struct peer *find_runner(const struct work *work, const char *name)
{
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];
        struct value_instance value;

        if (flock_present(peer) && instance_read(work, peer->id, name, &value) &&
            value.state != VALUE_WAITING)
            return peer;
    }
    return NULL;
}

/* Every node finds the same one, so that two commands do not begin two folders. */
static const struct peer *find_eligible(const struct work *work, const struct desired_workload *w)
{
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];
        struct place_node node = placement_describe_node(work, peer);

        if (flock_present(peer) && peer->head.role != VALUE_ROLE_WITNESS &&
            place_eligible(w, &node))
            return peer;
    }
    return NULL;
}

/* Whether the node of @claim is absent, and a present one has a copy of the pair @w. That copy may
 * be newer than every backup, so a restore would be the wrong advice. */
static bool has_only_standby(const struct work *work, const struct desired_workload *w,
                             const struct data_claim *claim)
{
    bool has_copy = false;

    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];
        struct value_pair value;

        if (!flock_present(peer))
            continue;
        if (node_id_equal(peer->id, claim->node))
            return false;
        has_copy = has_copy || pairs_read(work, peer, w->name, &value);
    }
    return has_copy;
}

/* The node whose folder @name of @owner may be used now. NULL: @reason says why none is. */
static const struct peer *find_home(const struct work *work, const struct desired_workload *owner,
                                    const char *name, char reason[STATUS_DATA_TEXT_MAX])
{
    const struct data *data = work->data;
    const struct data_claim *claim = data_find(data, name);
    const struct peer *peer;

    if (!data->caught_up || !data->synced) {
        snprintf(reason, STATUS_DATA_TEXT_MAX,
                 "waits for the other nodes to report where its data is");
        return NULL;
    }
    if (data_binds(data, claim, owner) && has_only_standby(work, owner, claim)) {
        snprintf(reason, STATUS_DATA_TEXT_MAX,
                 "has no primary, because %s is not responding. For the next step, run: "
                 "agentctl status",
                 claim->node_name);
        return NULL;
    }
    if (data_binds(data, claim, owner))
        return data_describe_wait(data, claim, reason, STATUS_DATA_TEXT_MAX)
                   ? NULL
                   : flock_find(work->flock, claim->node);
    if (owner->pair != NULL) {
        snprintf(reason, STATUS_DATA_TEXT_MAX, "has no primary yet");
        return NULL;
    }
    peer = find_runner(work, name);
    if (peer == NULL)
        peer = find_eligible(work, owner);
    if (peer == NULL)
        snprintf(reason, STATUS_DATA_TEXT_MAX, "has no node that may run it");
    return peer;
}

/* Only the prerequisites of an applied workload are watched. The build of another one is checked
 * at its start, but a missing mount would go unnoticed. */
static bool is_provided(const struct work *work, const struct desired *desired,
                        const struct desired_workload *w, char reason[STATUS_DATA_TEXT_MAX])
{
    if (desired == work->core->desired && (w->replicas > 0 || w->cron))
        return prerequisites_check_node(work, w, reason, STATUS_DATA_TEXT_MAX) == PREREQUISITE_MET;
    snprintf(reason, STATUS_DATA_TEXT_MAX, "its mounts are not checked while it does not run");
    return text_list_count(w->mounts) == 0;
}

int one_off_place(const struct work *work, const struct desired *desired,
                  const struct desired_workload *w, struct one_off_place *place, struct err *err)
{
    const struct desired_workload *owner =
        w->data_from != NULL ? desired_workload(desired, w->data_from) : w;
    char name[INSTANCE_MAX], reason[STATUS_DATA_TEXT_MAX] = "";
    const struct data_claim *claim;
    const struct peer *home;

    *place = (struct one_off_place){.owner = owner->name,
                                    .generation =
                                        data_is_managed(owner) ? ONE_OFF_KEEPS : ONE_OFF_SCRATCH};
    snprintf(name, sizeof name, "%s.0", owner->name);
    home = find_home(work, owner, name, reason);
    if (home != NULL && !home->self) {
        snprintf(place->elsewhere, sizeof place->elsewhere, "%s", home->head.name);
        return ERR_NONE;
    }
    if (home == NULL || (desired == work->core->desired &&
                         unsaved_blocks_start(work, owner, name, reason, sizeof reason)))
        return err_set(err, ERR_CONFLICT, "%s %s", owner->name, reason);
    if (!is_provided(work, desired, w, reason))
        return err_set(err, ERR_CONFLICT, "%s cannot run a command now: %s", w->name, reason);
    claim = data_find(work->data, name);
    if (data_binds(work->data, claim, owner) && claim->state == DATA_KEPT)
        place->folder = claim->folder;
    return ERR_NONE;
}

const char *one_off_find_obstacle(const struct work *work, const char *process)
{
    const struct desired_workload *owner;
    const struct data_claim *claim;
    const struct instance *instance;
    const struct peer *runner;
    char name[INSTANCE_MAX];
    uint32_t replica;

    (void)one_off_parse_name(process, name);
    owner = data_workload(work->data, name, &replica);
    claim = data_find(work->data, name);
    if (work->shutdown.phase != SHUTDOWN_NONE)
        return "its node is shutting down";
    instance = instance_find(work, name);
    if (data_is_held(work->data, name) ||
        (instance != NULL && file_rollback_find_due(work, instance) != 0))
        return "its data folder is being moved, restored or copied";
    if (data_binds(work->data, claim, owner))
        return data_is_own(work->data, claim) ? NULL : "its data is now on another node";
    runner = data_is_managed(owner) ? find_runner(work, name) : NULL;
    return runner != NULL && !runner->self ? "its workload now runs on another node" : NULL;
}

/* ---- open folders ---- */

static void remove_process(struct work *work, const char *name)
{
    for (size_t i = work->one_off_count; i-- > 0;)
        if (strcmp(work->one_offs[i].name, name) == 0)
            work->one_offs[i] = work->one_offs[--work->one_off_count];
}

bool one_off_take_event(struct work *work, enum node_event_type type,
                        const struct node_event_instance *event)
{
    struct one_off_process process = {.keeps = event->generation == ONE_OFF_KEEPS}, *grown;

    if (!one_off_parse_name(event->instance, process.folder))
        return false;
    work->dirty = work->place_dirty = true;
    remove_process(work, event->instance);
    if (type == NODE_EXITED)
        return true;
    file_rollback_note_command(work, process.folder);
    grown = realloc(work->one_offs, (work->one_off_count + 1) * sizeof *grown);
    if (grown == NULL) {
        work->outbox->no_memory = true;
        return true;
    }
    snprintf(process.name, sizeof process.name, "%s", event->instance);
    work->one_offs = grown;
    work->one_offs[work->one_off_count++] = process;
    return true;
}

bool one_offs_use_folder(const struct work *work, const char *name)
{
    for (size_t i = 0; i < work->one_off_count; i++)
        if (name == NULL || strcmp(work->one_offs[i].folder, name) == 0)
            return true;
    return false;
}

bool one_offs_keep_folder(const struct work *work, const char *name)
{
    for (size_t i = 0; i < work->one_off_count; i++)
        if (work->one_offs[i].keeps && strcmp(work->one_offs[i].folder, name) == 0)
            return true;
    return false;
}
