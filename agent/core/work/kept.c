/* Kept instances: makes the claims for this node's folders, and decides whether an instance may
 * start on its folder. The rules are numbered as in docs/design/data.md. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/data/lineage.h"
#include "agent/core/work/one_off.h"
#include "agent/core/work/release/release.h"
#include "agent/desired/policy/policy.h"

#define RENAME_CHECK_MS 1000 /* between checks whether the nodes run the same commit again */

static bool is_running(const struct instance *instance)
{
    return instance != NULL && instance_is_alive(instance);
}

uint64_t kept_shared_folder(const struct desired_workload *w)
{
    char name[INSTANCE_MAX];

    if (w->data_from == NULL)
        return 0;
    effect_folder_name(w, "", name);
    return hash64_string(name);
}

static bool runs_on(const struct process *process, uint64_t shared_folder)
{
    return process != NULL && process->shared_folder == shared_folder &&
           supervise_alive(&process->machine);
}

bool kept_is_open(const struct work *work, const char *name)
{
    uint64_t folder = hash64_string(name);

    for (size_t i = 0; i < work->instance_count; i++)
        if (runs_on(work->instances[i]->process, folder) ||
            runs_on(work->instances[i]->next, folder))
            return true;
    return is_running(instance_find(work, name)) || releases_use_folder(work, name) ||
           one_offs_use_folder(work, name);
}

uint32_t kept_epoch(const struct work *work, const struct instance *instance)
{
    char folder[INSTANCE_MAX];
    const struct data_claim *claim;

    effect_folder_name(instance->workload, instance->name, folder);
    claim = claims_find(&work->data->claims, folder);
    return claim != NULL ? claim->epoch : 0;
}

bool kept_is_held(const struct work *work, const struct desired_workload *w, const char *name)
{
    char folder[INSTANCE_MAX];

    effect_folder_name(w, name, folder);
    return data_is_held(work->data, folder);
}

/* Whether the folder is open, or its instance is between two runs. A standby singleton is not. */
static bool is_in_use(const struct work *work, const char *name)
{
    const struct instance *instance = instance_find(work, name);
    bool has_run = instance != NULL && instance->process->machine.starts > 0;
    bool will_run_again = has_run && instance->lease == 0 && placement_is_here(instance->placement);

    return kept_is_open(work, name) || will_run_again;
}

static void offer_folder(struct work *work, const struct data_folder *folder,
                         const struct desired_workload *w, enum data_claim_state state)
{
    struct data *data = work->data;
    const struct data_claim *known = data_find(data, folder->instance);
    bool is_own = known != NULL && data_is_own(data, known);
    struct data_claim claim = data_new_claim(data, folder->instance, w, folder->id, state);
    int64_t started = state == DATA_KEPT ? unsaved_since(work, folder->instance) : 0;

    if (state == DATA_PROPOSED_EMPTY) /* rule 2 */
        assert(folder->id != 0);
    else if (state != DATA_PROPOSED_RUNNING) /* rule 4: these states win because of their files */
        assert(folder->has_files);
    if (known != NULL && (known->state > state || (known->state == state && is_own)))
        return;
    if (claim.folder == 0)
        claim.folder = is_own ? known->folder : data_random_id(data);
    if (is_own && state == DATA_PROPOSED_FILES)
        claim.since = known->since; /* of several idle folders, the noted one wins */
    if (started != 0)
        claim.since = started; /* rule 12: of two processes, the one that ran longer wins */
    data_offer(data, claim);
}

/* Rule 3: a proposal becomes final when every member has stored it. */
static bool is_agreed(const struct data *data, const struct data_claim *claim,
                      const struct data_folder *folder, const struct desired_workload *w)
{
    bool is_proposal =
        claim->state != DATA_KEPT && (claim->state != DATA_NOTED || data_is_managed(w));

    if (!is_proposal || data_folder_check(folder, claim->folder) != DATA_FLAG_NONE)
        return false;
    return data->caught_up && data_find_lagging(data) == NULL;
}

/* Whether the noted @claim has nothing left to protect. */
static bool is_note_void(const struct work *work, const struct data_claim *claim,
                         const struct data_folder *folder, const struct desired_workload *w)
{
    bool is_empty = folder->id == claim->folder && !folder->has_files;

    if (w->data == DESIRED_DATA_SCRATCH)
        return true;
    return w->data == DESIRED_DATA_UNSET && is_empty && !is_in_use(work, folder->instance);
}

static void maintain_own(struct work *work, const struct data_folder *folder,
                         const struct desired_workload *w)
{
    struct data *data = work->data;
    const struct data_claim *claim = data_find(data, folder->instance);
    bool is_used;

    if (claim == NULL || !data_is_own(data, claim))
        return;
    is_used = folder->has_files || (folder->exists && claim->state == DATA_PROPOSED_RUNNING);
    if (folder->id == 0 && is_used)
        data_identify(data, claim->instance, claim->folder);
    else if (is_agreed(data, claim, folder, w))
        data_offer(data, data_new_claim(data, claim->instance, w, claim->folder, DATA_KEPT));
    else if (claim->state == DATA_NOTED && w != NULL && is_note_void(work, claim, folder, w))
        data_release(data, claim);
}

/* The document that the running instance @name was started from, or NULL. */
static const struct desired_workload *find_running(const struct work *work, const char *name)
{
    const struct instance *instance = instance_find(work, name);

    return is_running(instance) ? instance->process->judge : NULL;
}

/* Rules 4 and 5: claims the folder of @name if it has files or is in use. */
static void adopt_folder(struct work *work, const char *name)
{
    struct data *data = work->data;
    struct data_folder folder = data_folder_of(data, name);
    const struct data_claim *claim = data_find(data, name);
    uint32_t replica;
    const struct desired_workload *w = data_workload(data, name, &replica);
    bool bound = data_binds(data, claim, data_is_managed(w) ? w : NULL);
    /* The answer to another node's claim must leave before this node reports it as stored. */
    bool may_claim = (bound && !data_is_own(data, claim)) || data->caught_up;
    bool is_final = claim != NULL && claim->state == DATA_KEPT;
    bool is_desired = w != NULL && replica < w->replicas;
    bool is_kept = bound || (is_desired && data_is_managed(w));
    bool needs_claim = bound || (w != NULL && w->data == DESIRED_DATA_KEEP);
    bool may_note = claim == NULL && is_desired && w->data == DESIRED_DATA_UNSET;

    if (data_is_held(data, name) || (w != NULL && w->cron))
        return;
    /* Rule 12: only a process with unsaved data contests a kept claim. */
    if (!may_claim || (is_final && unsaved_since(work, name) == 0)) {
        maintain_own(work, &folder, w);
        return;
    }
    if (folder.has_files && is_kept)
        offer_folder(work, &folder, w, is_in_use(work, name) ? DATA_KEPT : DATA_PROPOSED_FILES);
    else if (folder.has_files && !is_desired &&
             unsaved_applies(find_running(work, name))) /* rule 11: it saves as it is removed */
        offer_folder(work, &folder, find_running(work, name), DATA_KEPT);
    else if (folder.has_files && one_offs_keep_folder(work, name)) /* rule 13 */
        offer_folder(work, &folder, w, DATA_KEPT);
    else if (needs_claim && is_in_use(work, name))
        offer_folder(work, &folder, w, DATA_PROPOSED_RUNNING);
    else if (folder.has_files && may_note && claims_count_live(&data->claims) < CLAIMS_NOTED_MAX)
        offer_folder(work, &folder, w, DATA_NOTED);
    maintain_own(work, &folder, w);
}

/* A rename is off when the old workload is back, or its data was removed. */
static void release_renames(struct work *work)
{
    struct data *data = work->data;

    for (size_t i = data->claims.count; i-- > 0;) {
        const struct data_claim *claim = &data->claims.items[i];
        const struct data_claim *source;
        uint32_t replica;

        if (claim->state != DATA_RENAMED)
            continue;
        source = data_find_source(data, claim);
        if (source == NULL || (data_workload(data, source->instance, &replica) != NULL &&
                               data_workload(data, claim->instance, &replica) != NULL))
            data_release(data, claim);
    }
}

void kept_adopt(struct work *work)
{
    struct data *data = work->data;
    bool concerns_all = work->dirty || work->place_dirty || data->changed;

    if (data->caught_up)
        release_renames(work);
    for (size_t i = 0; i < data->folder_count; i++) {
        char name[DATA_INSTANCE_MAX]; /* the list may move */
        const struct desired_workload *w;
        uint32_t replica;

        memcpy(name, data->folders[i].seen.instance, sizeof name);
        w = concerns_all ? NULL : data_workload(data, name, &replica);
        if (w == NULL || concern_has_app(&work->concern, w->app))
            adopt_folder(work, name);
    }
}

/* Rule 1: a folder that becomes empty while it is open was emptied by its program. A server with a
 * format of its own never does that, and would make a new database at its next start. */
static void allow_emptied(struct work *work, const struct data_folder *folder)
{
    uint32_t replica;
    const struct desired_workload *w = data_workload(work->data, folder->instance, &replica);
    bool has_dumps, is_server;

    if (w == NULL || data_folder_check(folder, folder->id) != DATA_FLAG_EMPTIED)
        return;
    has_dumps = w->backup.schedule != NULL && !w->backup.folder;
    is_server = w->pair != NULL || w->backup.stop || has_dumps;
    if (!is_server && kept_is_open(work, folder->instance))
        data_update_folder(work->data, data_find_folder(work->data, folder->instance),
                           FOLDER_ALLOW_EMPTY, 0);
}

/* Rule 11: the claim cannot wait until the node settles. The next event may be the exit of the
 * process that has written the folder, and the peers must learn of the claim first. */
void work_folder(struct work *work, const struct data_folder *folder)
{
    uint64_t known = work->data->known;

    data_folder_seen(work->data, folder);
    if (!folder->is_before_start)
        allow_emptied(work, folder);
    (void)concern_mark_name(work, folder->instance);
    adopt_folder(work, folder->instance);
    if (work->data->known != known)
        data_settle(work->data);
}

/* ---- renamed workloads: rule 7 ---- */

/* Whether the new workload @w may be the removed workload of @orphan under another name. */
static bool may_be_renamed(const struct work *work, const struct data_claim *orphan,
                           const struct desired_workload *before, const struct desired_workload *w)
{
    struct data_claim now = data_new_claim(work->data, orphan->instance, w, 0, DATA_RENAMED);
    struct data_claim then =
        before != NULL ? data_new_claim(work->data, orphan->instance, before, 0, DATA_RENAMED)
                       : *orphan;
    bool both_keep =
        before != NULL && before->data == DESIRED_DATA_KEEP && w->data == DESIRED_DATA_KEEP;

    return now.app == then.app || now.command == then.command || both_keep;
}

/* Returns the claim of a removed workload that replica @replica of @w may continue, or NULL. One
 * that has its former folder is preferred, and then one that this very commit removed. */
static const struct data_claim *find_orphan(const struct work *work, const struct desired *old,
                                            const struct desired_workload *w, uint32_t replica)
{
    const struct data_claim *found = NULL, *removed = NULL;
    char instance[INSTANCE_MAX];

    snprintf(instance, sizeof instance, "%s.%u", w->name, (unsigned)replica);
    for (size_t i = 0; i < work->data->claims.count; i++) {
        const struct data_claim *claim = &work->data->claims.items[i];
        const struct desired_workload *before;
        bool names_files = claim->state >= DATA_NOTED && claim->state != DATA_RENAMED;
        char name[NODE_NAME_MAX + 1];
        uint32_t number;

        if (!names_files || !data_instance_parse(claim->instance, name, &number))
            continue;
        if (number != replica || desired_workload(work->core->desired, name) != NULL)
            continue;
        if (lineage_is_from(claim->folder, instance))
            return claim;
        before = desired_workload(old, name);
        if ((before != NULL && before->data == DESIRED_DATA_SCRATCH) ||
            !may_be_renamed(work, claim, before, w))
            continue;
        if (before != NULL && removed == NULL)
            removed = claim;
        found = claim;
    }
    return removed != NULL ? removed : found;
}

/* Makes replica @replica of @w wait if it may continue a removed one. False: it does not. */
static bool offer_rename(struct work *work, const struct desired *old,
                         const struct desired_workload *w, uint32_t replica)
{
    const struct data_claim *orphan = find_orphan(work, old, w, replica);
    struct data_claim claim;

    if (orphan == NULL)
        return false;
    claim = *orphan;
    claim.state = DATA_RENAMED;
    snprintf(claim.instance, sizeof claim.instance, "%s.%u", w->name, (unsigned)replica);
    if (data_find(work->data, claim.instance) == NULL)
        data_offer(work->data, claim);
    return true;
}

bool kept_offer_rename(struct work *work, const char *name)
{
    uint32_t replica;
    const struct desired_workload *w = data_workload(work->data, name, &replica);

    return w != NULL && offer_rename(work, NULL, w, replica);
}

/* Rule 11: a removed workload without a claim may still save something. */
static void find_unsaved(struct work *work, const struct desired *old,
                         const struct desired_workload *w, uint32_t replica)
{
    char name[INSTANCE_MAX], former[INSTANCE_MAX];

    snprintf(name, sizeof name, "%s.%u", w->name, (unsigned)replica);
    for (size_t k = 0; k < old->workload_count; k++) {
        const struct desired_workload *before = &old->workloads[k];
        struct data_claim unmade = {0};

        if (!unsaved_applies(before) || desired_workload(work->core->desired, before->name) != NULL)
            continue;
        snprintf(former, sizeof former, "%s.%u", before->name, (unsigned)replica);
        if (may_be_renamed(work, &unmade, before, w))
            unsaved_add_successor(work, name, former);
    }
}

void kept_find_renames(struct work *work, const struct desired *old)
{
    const struct desired *desired = work->core->desired;

    for (size_t k = 0; old != NULL && k < desired->workload_count; k++) {
        const struct desired_workload *w = &desired->workloads[k];
        const struct desired_workload *before = desired_workload(old, w->name);

        for (uint32_t r = before != NULL ? before->replicas : 0;
             w->data != DESIRED_DATA_SCRATCH && r < w->replicas; r++)
            if (!offer_rename(work, old, w, r))
                find_unsaved(work, old, w, r);
    }
}

/* ---- starts ---- */

/* Whether the rename to @instance was released while a peer runs another commit. That commit may
 * have both names, so the peer would release each new offer at once. */
static bool is_rename_disputed(const struct work *work, const struct instance *instance)
{
    bool differs = false;
    uint32_t replica;

    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];
        bool has_reported = !peer->self && flock_present(peer) && peer->commit.commit[0] != '\0';

        if (has_reported && strcmp(peer->commit.commit, work->commits->own.commit) != 0)
            differs = true;
    }
    if (!differs || claims_find(&work->data->claims, instance->name) == NULL)
        return false;
    return data_workload(work->data, instance->name, &replica) != NULL &&
           find_orphan(work, NULL, instance->workload, replica) != NULL;
}

/* Rule 2: the identity of a new folder is on the disk before the proposal leaves. */
void kept_propose(struct work *work)
{
    struct data *data = work->data;

    for (size_t i = 0; data->caught_up && i < work->instance_count; i++) {
        struct instance *instance = work->instances[i];
        const struct desired_workload *w = instance->workload;
        struct data_folder folder;

        if (!placement_is_here(instance->placement) || w->data != DESIRED_DATA_KEEP ||
            data_find(data, instance->name) != NULL)
            continue;
        if (w->singleton && !instance->process->machine.leased)
            continue;
        if (is_rename_disputed(work, instance)) {
            (void)instance_reached(work, instance, mono_add(work->core->now, RENAME_CHECK_MS));
            continue;
        }
        /* This node may not have seen the commit that removed the old name. */
        if (kept_offer_rename(work, instance->name) ||
            unsaved_blocks_start(work, w, instance->name, NULL, 0))
            continue;
        folder = data_folder_of(data, instance->name);
        if (folder.exists && folder.id != 0 && !folder.was_used)
            offer_folder(work, &folder, w, DATA_PROPOSED_EMPTY);
        else if (!folder.has_files)
            data_identify(data, instance->name, data_random_id(data));
    }
}

/* The workload that owns the folder of @w. */
static const struct desired_workload *find_owner(const struct work *work,
                                                 const struct desired_workload *w)
{
    return w->data_from != NULL ? desired_workload(work->core->desired, w->data_from) : w;
}

const struct data_claim *kept_binding(const struct work *work, const struct desired_workload *w,
                                      uint32_t replica)
{
    const struct data_claim *claim;
    char name[INSTANCE_MAX];

    if (work->data->claims.count == 0)
        return NULL;
    w = find_owner(work, w);
    snprintf(name, sizeof name, "%s.%u", w->name, (unsigned)replica);
    claim = data_find(work->data, name);
    return data_binds(work->data, claim, w) ? claim : NULL;
}

/* An empty folder must not get its first file under a claim that a power cut would lose. */
static bool is_durable(const struct data *data, const struct data_claim *claim)
{
    return data_folder_of(data, claim->instance).has_files || data->stored == data->known;
}

/* Rule 1. */
static bool may_start_on_own(const struct work *work, const struct instance *instance, char *reason,
                             size_t size)
{
    const struct data *data = work->data;
    const struct desired_workload *w = instance->workload;
    const struct data_claim *claim = data_find(data, instance->name);
    bool bound = claim != NULL && data_binds(data, claim, w);
    /* Without the table, any instance may have a claim. */
    bool may_be_kept = claim != NULL || data_is_managed(w) || !data->synced;
    bool may_miss_claim = !bound && !data->synced && w->data == DESIRED_DATA_ONCE_WRITTEN;

    if ((may_be_kept && !data->caught_up) || may_miss_claim) { /* rule 8 */
        snprintf(reason, size, "waits for the other nodes to report where its data is");
        return false;
    }
    if (!bound) {
        bool is_standby = w->singleton && !instance->process->machine.leased;

        if (unsaved_blocks_start(work, w, instance->name, reason, is_standby ? 0 : size))
            return false;
        if (w->data != DESIRED_DATA_KEEP)
            return true;
        if (claims_count_live(&data->claims) >= CLAIMS_LIVE_MAX)
            snprintf(reason, size, "the cluster has %d data folders, the limit: see agentctl data",
                     CLAIMS_LIVE_MAX);
        else if (!is_standby)
            snprintf(reason, size, "waits for its data folder to be created");
        return false;
    }
    if (claim->state == DATA_PROPOSED_RUNNING && instance->process->machine.starts > 0)
        return true;
    if (data_describe_wait(data, claim, reason, size) ||
        unsaved_blocks_start(work, w, instance->name, reason, size))
        return false;
    if (is_durable(data, claim))
        return data_is_own(data, claim);
    snprintf(reason, size, "waits for this node to store where its data is");
    return false;
}

/* Rule 10. Such an instance is placed where the claim is, or else with the folder's owner. */
static bool may_share(const struct work *work, const struct desired_workload *w, char *reason,
                      size_t size)
{
    const struct data *data = work->data;
    const struct data_claim *claim = kept_binding(work, w, 0);
    const struct instance *owner = instance_find_replica(work, w->data_from, 0);

    if (owner != NULL && placement_is_here(owner->placement) && unsaved_applies(owner->workload))
        return may_start_on_own(work, owner, reason, size);
    if (claim != NULL && data->caught_up) {
        if (data_describe_wait(data, claim, reason, size))
            return false;
        if (claim->state == DATA_KEPT && data_is_own(data, claim) && is_durable(data, claim))
            return true;
    }
    snprintf(reason, size, "waits for the data folder of %s", w->data_from);
    return false;
}

/* A node that was away when a restore began has no hold of its own yet. */
static bool awaits_restore(const struct work *work, const struct desired_workload *w, char *reason,
                           size_t size)
{
    if (!work->data->caught_up && policy_linked_database(work->core->desired, w) != NULL) {
        snprintf(reason, size, "waits for the other nodes to report where its data is");
        return true;
    }
    for (size_t i = 0; w->app != NULL && i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];

        if (!peer->self && flock_present(peer) && data_peer_holds_app(work->data, peer, w->app)) {
            snprintf(reason, size, "waits for the end of its restore");
            return true;
        }
    }
    return false;
}

bool kept_may_start(const struct work *work, const struct instance *instance, char *reason,
                    size_t size)
{
    if (awaits_restore(work, instance->workload, reason, size))
        return false;
    if (instance->workload->data_from != NULL)
        return may_share(work, instance->workload, reason, size);
    return instance->workload->data == DESIRED_DATA_SCRATCH ||
           may_start_on_own(work, instance, reason, size);
}

uint64_t kept_starting(struct work *work, const struct process *process)
{
    const struct instance *instance = process->instance;
    struct data *data = work->data;
    const struct data_claim *claim = data_find(data, instance->name);
    struct data_folder folder = data_folder_of(data, instance->name);
    char text[STATUS_DATA_TEXT_MAX];

    if (instance->workload->data_from != NULL) {
        claim = kept_binding(work, instance->workload, 0);
        return claim != NULL ? claim->folder : 0;
    }
    if (data_binds(data, claim, instance->workload))
        return claim->state == DATA_KEPT ? claim->folder : 0;
    if (claim == NULL || instance->workload->data != DESIRED_DATA_UNSET)
        return 0;
    if (data_is_own(data, claim) && data_folder_check(&folder, claim->folder) == DATA_FLAG_NONE)
        return 0;
    if (folder.id == 0) /* so that the new files are not taken for the noted ones */
        data_identify(data, instance->name, data_random_id(data));
    if (process->machine.starts == 1) {
        struct problem problem;

        data_describe_left_behind(data, claim, work->core->config.head.name, &problem);
        problem_write(&problem, text, sizeof text);
        outbox_app_event(work->outbox, EFFECT_WARNING, instance->name, "%s", text);
    }
    return 0;
}

struct data_folder *kept_list_folders(const struct work *work, bool all, size_t *count,
                                      bool *urgent)
{
    const struct data *data = work->data;
    struct data_folder *list = NULL;

    *count = 0;
    *urgent = false;
    for (size_t i = 0; i < data->folder_count; i++) {
        const struct data_folder *folder = &data->folders[i].seen;
        const struct instance *instance = instance_find(work, folder->instance);
        const struct desired_workload *w = instance != NULL ? instance->workload : NULL;
        bool has_run = w != NULL && instance->process->machine.starts > 0;
        bool is_watched = has_run && w->data != DESIRED_DATA_SCRATCH && !folder->has_files;

        *urgent = *urgent || (is_watched && data_is_managed(w));
        if (!is_watched && !(all && folder->exists))
            continue;
        if (list == NULL)
            list = malloc(data->folder_count * sizeof *list);
        if (list != NULL)
            list[(*count)++] = *folder;
    }
    return list;
}
