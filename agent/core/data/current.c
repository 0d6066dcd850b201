#include "agent/core/data/current.h"

#include <stdio.h>

#include "agent/core/data/disks.h"
#include "agent/desired/versions.h"

/* ---- the records ---- */

static void publish(struct data *data, const char *prefix, const char *instance,
                    const struct value_codec *codec, const void *value)
{
    char key[RECORD_KEY_MAX];

    snprintf(key, sizeof key, "%s%.100s", prefix, instance);
    if (value == NULL || !flock_publish_value(data->flock, key, codec, value))
        flock_unpublish(data->flock, key);
}

void current_publish_copy(struct data *data, const char *instance, const struct value_current *copy)
{
    publish(data, VALUE_CURRENT_KEY, instance, &value_current_codec,
            copy->folder != 0 ? copy : NULL);
}

void current_publish_folder(struct data *data, const char *instance,
                            const struct value_folder *folder)
{
    publish(data, VALUE_FOLDER_KEY, instance, &value_folder_codec,
            folder->watched_since != 0 ? folder : NULL);
}

struct value_current current_read_copy(const struct data *data, node_id member,
                                       const char *instance)
{
    char key[RECORD_KEY_MAX];
    struct value_current copy;

    snprintf(key, sizeof key, VALUE_CURRENT_KEY "%.100s", instance);
    (void)flock_read(data->flock, member, key, &value_current_codec, &copy);
    return copy;
}

struct value_folder current_read_folder(const struct data *data, node_id member,
                                        const char *instance)
{
    char key[RECORD_KEY_MAX];
    struct value_folder folder;

    snprintf(key, sizeof key, VALUE_FOLDER_KEY "%.100s", instance);
    (void)flock_read(data->flock, member, key, &value_folder_codec, &folder);
    return folder;
}

/* ---- the age of a copy ---- */

/* Unix seconds: until when the records of @owner, which may be NULL, are known to have been true.
 * 0: this agent has never heard it. */
static int64_t find_last_word(const struct data *data, const struct peer *owner)
{
    const struct core *core = data->core;
    struct member_view view;
    mono_t heard;

    if (owner != NULL && flock_present(owner))
        return core->wall;
    if (owner == NULL || membership_find(data->flock->members, owner->id, &view) != ERR_NONE ||
        mono_is_zero(view.heard))
        return 0;
    /* In a large cluster, most news of a member comes through others. */
    heard = mono_max(view.heard, mono_add(owner->since, INT64_C(-1000) * CURRENT_DETECTION_MAX_S));
    return core->wall - mono_diff(core->now, heard) / 1000;
}

static bool is_out_of_reach(const struct data *data, const struct peer *owner,
                            const struct data_claim *claim)
{
    return owner == NULL || !flock_present(owner) ||
           problem_is_disk_failure(flock_disk_problem(data->flock, owner)) ||
           data_flag_of(data, owner, claim) == DATA_FLAG_MISSING;
}

static void measure(const struct data *data, const struct data_claim *claim,
                    struct current_copy *copy)
{
    const struct peer *owner = flock_find(data->flock, claim->node);
    const struct value_folder folder = current_read_folder(data, claim->node, claim->instance);
    int64_t last_word = find_last_word(data, owner);
    int64_t equal_until = folder.copied == copy->value.fingerprint ? folder.copied_until : 0;
    bool is_equal = equal_until == VALUE_STILL;
    bool is_lost = is_out_of_reach(data, owner, claim);
    int64_t now = data->core->wall, backed_up;

    if (is_equal)
        equal_until = last_word - folder.interval_s;
    copy->complete_at = equal_until > copy->value.time ? equal_until : copy->value.time;
    /* The owner looks at its folder after each backup, so an equal copy has all that one has. */
    (void)data_find_copy(data, claim->folder, &backed_up);
    copy->is_newest_data = is_lost && (is_equal || copy->complete_at >= backed_up);
    copy->silent_s = last_word != 0 ? now - last_word : 0;
    if (is_equal && !is_lost && folder.interval_s <= CURRENT_FRESH_S)
        copy->behind_s = 0;
    else
        copy->behind_s = now > copy->complete_at ? now - copy->complete_at : 1;
}

bool current_knows_defaults(const struct peer *member)
{
    return member == NULL || member->head.version[0] == '\0' ||
           versions_schema(member->head.version) >= SCHEMA_0_8;
}

bool current_makes_backups(const struct data *data, const struct data_claim *claim,
                           const struct desired_workload *w)
{
    return w->backup.schedule != NULL &&
           (!w->backup.is_default || current_knows_defaults(flock_find(data->flock, claim->node)));
}

static bool is_of_claim(const struct value_current *copy, const struct data_claim *claim)
{
    return copy->folder == claim->folder && copy->epoch == claim->epoch &&
           node_id_equal(copy->origin, claim->node) && !copy->is_used;
}

struct current_copy current_find(const struct data *data, const struct data_claim *claim)
{
    struct current_copy found = {0};

    for (size_t i = 0; claim->state == DATA_KEPT && i < data->flock->peer_count; i++) {
        const struct peer *peer = &data->flock->peers[i];
        struct value_current copy;

        if (!flock_present(peer) || problem_is_disk_failure(flock_disk_problem(data->flock, peer)))
            continue;
        copy = current_read_copy(data, peer->id, claim->instance);
        if (is_of_claim(&copy, claim) && copy.time > found.value.time)
            found = (struct current_copy){.holder = peer, .value = copy};
    }
    if (found.holder != NULL)
        measure(data, claim, &found);
    return found;
}

bool current_is_restored(const struct data *data, const struct data_claim *claim)
{
    const struct value_current used = current_read_copy(data, claim->node, claim->instance);
    const struct peer *origin = flock_find(data->flock, used.origin);
    int64_t backed_up;

    if (!used.is_used || used.epoch + 1 != claim->epoch ||
        (origin != NULL && flock_present(origin)))
        return false;
    (void)data_find_copy(data, claim->folder, &backed_up);
    return backed_up < claim->since;
}

int64_t current_extend_backup(const struct data *data, const struct data_claim *claim,
                              int64_t newest)
{
    const struct value_folder folder = current_read_folder(data, claim->node, claim->instance);
    int64_t until = folder.backed_up_until;

    if (until == VALUE_STILL)
        until = find_last_word(data, flock_find(data->flock, claim->node));
    return newest != 0 && newest >= folder.backed_up && until > newest ? until : newest;
}

/* ---- copies that are no longer needed ---- */

static bool has_newer_copy(const struct data *data, const struct data_claim *claim,
                           const struct value_current *own)
{
    const struct current_copy newest = current_find(data, claim);

    return newest.holder != NULL && !newest.holder->self &&
           (newest.value.epoch > own->epoch || newest.value.time > own->time);
}

/* Whether the node from which @copy came still has what it was made of: as its folder, or as one
 * that a move or a restore has set aside. */
static bool has_original(const struct data *data, const struct data_claim *claim,
                         const struct value_current *copy)
{
    const struct peer *origin = flock_find(data->flock, copy->origin);

    return claim != NULL && claim->folder == copy->folder && !is_out_of_reach(data, origin, claim);
}

enum data_fate current_judge_own(const struct data *data, const char *instance)
{
    const struct value_current own = current_read_copy(data, data->core->config.self, instance);
    const struct data_claim *claim = claims_find(&data->claims, instance);
    uint32_t replica;
    const struct desired_workload *w = data_workload(data, instance, &replica);
    bool is_wanted =
        w != NULL && w->backup.current && disks_have_place(data->flock, data->core->config.self, w);
    bool is_of_folder =
        claim != NULL && claim->folder == own.folder && node_id_equal(claim->node, own.origin);

    /* A later epoch shows that this node has yet to hear of a claim. */
    if (data->core->desired == NULL || !data->caught_up || !data->synced || claim == NULL ||
        own.epoch > claim->epoch || data_is_held(data, instance))
        return DATA_STAYS;
    if (claim->state == DATA_RELEASED)
        return DATA_IS_REMOVED;
    if (own.is_used)
        return is_wanted ? DATA_STAYS : DATA_IS_REMOVED;
    if (is_of_folder && has_newer_copy(data, claim, &own))
        return DATA_IS_REMOVED;
    if (is_of_folder && (is_wanted || !has_original(data, claim, &own)))
        return DATA_STAYS;
    return has_original(data, claim, &own) ? DATA_IS_REMOVED : DATA_IS_SET_ASIDE;
}
