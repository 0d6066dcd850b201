/* The claims in memory and on the disk, and this node's folders. */
#include "agent/core/data/data.h"
#include "agent/core/data/replaced.h"
#include "agent/core/data/systems.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void data_create(struct data *data, const struct core *core, struct outbox *outbox,
                 struct flock *flock)
{
    const struct claims *stored = core->config.claims;

    *data = (struct data){.core = core,
                          .outbox = outbox,
                          .flock = flock,
                          .synced = !core->config.claims_unsynced,
                          .stored_synced = !core->config.claims_unsynced,
                          .unpublished = true,
                          .wake_at = mono_add(core->now, DATA_ABSENT_WAIT_MS),
                          .retry_at = MONO_NEVER};
    for (size_t i = 0; stored != NULL && i < stored->count; i++)
        if (claims_merge(&data->claims, &stored->items[i]) == ERR_NOMEM)
            outbox->no_memory = true;
    data->known = data->stored = claims_digest(&data->claims);
}

void data_free(struct data *data)
{
    claims_free(&data->claims);
    free(data->folders);
}

/* ---- claims ---- */

const struct data_claim *data_find(const struct data *data, const char *instance)
{
    const struct data_claim *claim = claims_find(&data->claims, instance);

    return claim != NULL && claim->state != DATA_RELEASED ? claim : NULL;
}

const struct data_claim *data_find_source(const struct data *data, const struct data_claim *claim)
{
    for (size_t i = 0; i < data->claims.count; i++) {
        const struct data_claim *other = &data->claims.items[i];

        if (other->folder == claim->folder && other->state != DATA_RENAMED &&
            other->state != DATA_RELEASED)
            return other;
    }
    return NULL;
}

const struct desired_workload *data_workload(const struct data *data, const char *instance,
                                             uint32_t *replica)
{
    char name[NODE_NAME_MAX + 1];

    *replica = 0;
    if (!data_instance_parse(instance, name, replica) || data->core->desired == NULL)
        return NULL;
    return desired_workload(data->core->desired, name);
}

bool data_binds(const struct data *data, const struct data_claim *claim,
                const struct desired_workload *w)
{
    const struct data_claim *source;

    if (claim == NULL || claim->state == DATA_RELEASED ||
        (w != NULL && w->data == DESIRED_DATA_SCRATCH))
        return false;
    if (data_is_managed(w))
        return true;
    source = claim->state == DATA_RENAMED ? data_find_source(data, claim) : claim;
    return source != NULL && source->state != DATA_NOTED;
}

bool data_is_own(const struct data *data, const struct data_claim *claim)
{
    return claim->state != DATA_RENAMED && node_id_equal(claim->node, data->core->config.self);
}

static void merge_claim(struct data *data, const struct data_claim *claim)
{
    int rc = claims_merge(&data->claims, claim);

    if (rc == ERR_NOMEM)
        data->outbox->no_memory = true;
    if (rc != ERR_NONE)
        return;
    data->known = claims_digest(&data->claims);
    data->changed = data->unpublished = true;
}

static int64_t read_wall(const struct data *data)
{
    return data->core->wall > 0 ? data->core->wall : 0;
}

struct data_claim data_new_claim(const struct data *data, const char *instance,
                                 const struct desired_workload *w, uint64_t folder,
                                 enum data_claim_state state)
{
    struct data_claim claim = {.node = data->core->config.self,
                               .folder = folder,
                               .since = read_wall(data),
                               .state = (uint8_t)state};
    uint64_t command = 0;

    snprintf(claim.instance, sizeof claim.instance, "%.*s", DATA_INSTANCE_MAX - 1, instance);
    memcpy(claim.node_name, data->core->config.head.name, sizeof claim.node_name);
    if (w == NULL) {
        const struct data_claim *known = claims_find(&data->claims, instance);

        claim.app = known != NULL ? known->app : 0;
        claim.command = known != NULL ? known->command : 0;
        return claim;
    }
    for (const char *const *word = w->command; *word != NULL; word++)
        command = hash64_mix(command, hash64_string(*word));
    if (w->image != NULL) /* unrelated apps have the same words for an image's entrypoint */
        command = hash64_mix(command, hash64_string(w->app));
    claim.app = (uint32_t)hash64_string(w->app);
    claim.command = (uint32_t)command;
    return claim;
}

void data_offer(struct data *data, struct data_claim claim)
{
    const struct data_claim *known = claims_find(&data->claims, claim.instance);

    claim.epoch = known != NULL ? known->epoch : 0;
    if (data_find(data, claim.instance) != NULL ||
        claims_count_live(&data->claims) < CLAIMS_LIVE_MAX) {
        merge_claim(data, &claim);
        if (claim.state == DATA_KEPT && data_is_own(data, &claim))
            replaced_note_use(data, claim.instance);
    } else if (!data->limit_reported) {
        data->limit_reported = true;
        outbox_event(data->outbox, EFFECT_ERROR, "data",
                     "the data of %s cannot be kept: the cluster has %d data folders, the limit. "
                     "Remove some with agentctl data remove, or use data: scratch",
                     claim.instance, CLAIMS_LIVE_MAX);
    }
}

void data_claim_here(struct data *data, const char *instance, uint64_t folder, uint32_t epoch)
{
    uint32_t replica;
    struct data_claim claim =
        data_new_claim(data, instance, data_workload(data, instance, &replica), folder, DATA_KEPT);

    claim.epoch = epoch;
    merge_claim(data, &claim);
}

static uint32_t next_epoch(const struct data_claim *known)
{
    if (known == NULL)
        return 1;
    return known->epoch < UINT32_MAX ? known->epoch + 1 : UINT32_MAX;
}

void data_release(struct data *data, const struct data_claim *claim)
{
    struct data_claim tombstone = *claim;

    tombstone.epoch = next_epoch(claim);
    tombstone.state = DATA_RELEASED;
    tombstone.since = read_wall(data);
    merge_claim(data, &tombstone);
}

void data_assign(struct data *data, const struct data_claim *wanted)
{
    const struct data_claim *known = claims_find(&data->claims, wanted->instance);
    const struct peer *peer = flock_find(data->flock, wanted->node);
    uint32_t replica;
    const struct desired_workload *w = data_workload(data, wanted->instance, &replica);
    struct data_claim claim = data_new_claim(data, wanted->instance, w, wanted->folder, DATA_KEPT);

    if (peer != NULL && name_valid(peer->head.name) && wanted->folder != 0) {
        claim.node = peer->id;
        memcpy(claim.node_name, peer->head.name, sizeof claim.node_name);
        claim.epoch = next_epoch(known);
        /* The owner's word must win over a takeover of which this node has not heard. */
        if (peer->self && replaced_is_possible(data, known))
            claim.epoch = next_epoch(&claim);
        merge_claim(data, &claim);
        if (peer->self)
            replaced_note_choice(data, claim.instance);
    } else if (node_id_none(wanted->node) && known != NULL && known->state != DATA_RELEASED) {
        data_release(data, known);
    } else if (name_valid(wanted->node_name) && data_find(data, wanted->instance) == NULL) {
        /* The folder was on a card of a lost cluster, and the instance is to wait for it. */
        claim.node = wanted->node;
        memcpy(claim.node_name, wanted->node_name, sizeof claim.node_name);
        data_offer(data, claim);
    }
    data->assigning = data->known != data->stored;
    data->retry_at = MONO_NEVER;
}

/* ---- the claims on the disk ---- */

static void store_claims(struct data *data)
{
    struct text file = {0};

    claims_encode(&data->claims, data->synced, &file);
    outbox_defer_free(data->outbox, file.data);
    if (file.failed || data->outbox->no_memory) {
        data->outbox->no_memory = true;
        return;
    }
    outbox_add(data->outbox, EFFECT_CLAIMS)->claims =
        (struct effect_claims){file.data, file.size, {.digest = data->known, data->synced}};
    data->writing = true;
    data->stored_at = read_wall(data);
}

void data_stored(struct data *data, const struct node_event_claims *event)
{
    data->writing = false;
    if (event->failed) {
        data->retry_at = mono_add(data->core->now, DATA_RETRY_MS);
    } else {
        data->stored = event->digest;
        data->stored_synced = event->synced;
    }
    /* A move away from a card that takes no more writes must still be possible. */
    if (event->failed || data->stored == data->known)
        data->assigning = false;
    data->changed = data->unpublished = true;
}

void data_settle(struct data *data)
{
    if (!data->writing && mono_is_never(data->retry_at) &&
        (data->known != data->stored || data->synced != data->stored_synced))
        store_claims(data);
    if (!data->unpublished || data->assigning)
        return;
    data->unpublished = false;
    data_publish(data);
}

/* ---- this node's folders ---- */

struct local_folder *data_find_folder(const struct data *data, const char *instance)
{
    for (size_t i = 0; i < data->folder_count; i++)
        if (strcmp(data->folders[i].seen.instance, instance) == 0)
            return &data->folders[i];
    return NULL;
}

struct local_folder *data_add_folder(struct data *data, const char *instance)
{
    struct local_folder *folder = data_find_folder(data, instance);

    if (folder != NULL)
        return folder;
    folder = realloc(data->folders, (data->folder_count + 1) * sizeof *folder);
    if (folder == NULL) {
        data->outbox->no_memory = true;
        return NULL;
    }
    data->folders = folder;
    folder += data->folder_count;
    *folder = (struct local_folder){.seen = data_folder_of(data, instance)};
    data->folder_count++;
    return folder;
}

struct data_folder data_folder_of(const struct data *data, const char *instance)
{
    const struct local_folder *folder = data_find_folder(data, instance);
    struct data_folder none = {0};

    if (folder != NULL)
        return folder->seen;
    snprintf(none.instance, sizeof none.instance, "%.*s", DATA_INSTANCE_MAX - 1, instance);
    return none;
}

void data_folder_seen(struct data *data, const struct data_folder *seen)
{
    struct local_folder *folder = data_add_folder(data, seen->instance);

    if (folder == NULL)
        return;
    if (folder->seen.id != seen->id || folder->seen.is_sole != seen->is_sole ||
        folder->seen.was_used != seen->was_used)
        folder->retry_at = MONO_ZERO;
    if (folder->seen.system.release != seen->system.release)
        data->changed = true; /* its dumps may belong on another node now */
    folder->seen = *seen;
    systems_publish_folder(data, seen);
    data->unpublished = true;
}

/* Its index in .held_apps, or else their count. */
static size_t find_held_app(const struct data *data, const char *app)
{
    size_t at = 0;

    while (at < data->held_app_count && data->held_apps[at] != hash64_string(app))
        at++;
    return at;
}

static void hold_app(struct data *data, const char *app, bool on)
{
    size_t at = find_held_app(data, app);

    if (on && at == data->held_app_count && at < NODE_HELD_APPS_MAX)
        data->held_apps[data->held_app_count++] = hash64_string(app);
    else if (!on && at < data->held_app_count)
        data->held_apps[at] = data->held_apps[--data->held_app_count];
}

static void hold_instance(struct data *data, const char *instance, bool on)
{
    struct local_folder *folder = data_add_folder(data, instance);

    if (folder == NULL || (!on && folder->holds == 0))
        return;
    folder->holds = on ? folder->holds + 1 : folder->holds - 1;
    if (folder->holds == 0)
        folder->held_until = data->core->wall;
}

void data_hold(struct data *data, const struct node_event_hold *event)
{
    if (event->is_stored)
        hold_app(data, event->instance, event->on);
    else
        hold_instance(data, event->instance, event->on);
    data->changed = data->unpublished = true;
}

static bool is_of_held_app(const struct data *data, const char *instance)
{
    uint32_t replica;
    const struct desired_workload *w =
        data->held_app_count > 0 ? data_workload(data, instance, &replica) : NULL;

    return w != NULL && find_held_app(data, w->app) < data->held_app_count;
}

void data_hold_all(struct data *data, bool on)
{
    data->holds_all = on;
    data->changed = data->unpublished = true;
}

int64_t data_held_until(const struct data *data, const char *instance)
{
    const struct local_folder *folder = data_find_folder(data, instance);

    return folder != NULL ? folder->held_until : 0;
}

bool data_is_held(const struct data *data, const char *instance)
{
    const struct local_folder *folder = data_find_folder(data, instance);

    return data->holds_all || (folder != NULL && folder->holds > 0) ||
           is_of_held_app(data, instance);
}

void data_update_folder(struct data *data, struct local_folder *folder, enum folder_change change,
                        uint64_t id)
{
    struct effect *effect;

    if (folder == NULL || folder->holds > 0 || !mono_is_zero(folder->retry_at))
        return;
    folder->retry_at = mono_add(data->core->now, DATA_RETRY_MS);
    effect = outbox_add(data->outbox, EFFECT_FOLDER);
    effect->folder =
        (struct effect_folder){.change = change, .id = id, .previous = folder->seen.id};
    memcpy(effect->folder.instance, folder->seen.instance, sizeof effect->folder.instance);
}

void data_identify(struct data *data, const char *instance, uint64_t id)
{
    data_update_folder(data, data_add_folder(data, instance), FOLDER_IDENTIFY, id);
}

uint64_t data_random_id(const struct data *data)
{
    return rng_next(data->core->rng) | 1U;
}

/* ---- time ---- */

void data_tick(struct data *data)
{
    mono_t now = data->core->now;

    if (mono_reached(now, data->retry_at))
        data->retry_at = MONO_NEVER;
    if (mono_reached(now, data->wake_at)) {
        mono_t last = mono_add(data->core->config.now, DATA_PRESENT_WAIT_MS);

        data->wake_at = mono_reached(now, last) ? MONO_NEVER : last;
        data->flock->data_changed = true;
    }
    for (size_t i = 0; i < data->folder_count; i++) {
        struct local_folder *folder = &data->folders[i];

        if (mono_is_zero(folder->retry_at) || !mono_reached(now, folder->retry_at))
            continue;
        folder->retry_at = MONO_ZERO;
        data->changed = true;
    }
}

mono_t data_deadline(const struct data *data)
{
    mono_t next = mono_min(data->wake_at, data->retry_at);

    for (size_t i = 0; i < data->folder_count; i++)
        if (!mono_is_zero(data->folders[i].retry_at))
            next = mono_min(next, data->folders[i].retry_at);
    return next;
}
