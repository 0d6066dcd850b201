#include "agent/core/data/replaced.h"

#include <assert.h>
#include <string.h>

/* How long another node must hold the lease before it takes over; 0: none does so by itself. */
static int64_t find_delay_ms(const struct data *data, const char *instance)
{
    uint32_t replica;
    const struct desired_workload *w = data_workload(data, instance, &replica);

    return w != NULL ? (int64_t)w->backup.failover_s * 1000 : 0;
}

/* The other members that could run an instance, or those of them that are present. */
static size_t count_other_workers(const struct data *data, bool must_be_present)
{
    const struct flock *flock = data->flock;
    size_t count = 0;

    for (const struct peer *peer = flock->peers; peer < flock->peers + flock->peer_count; peer++)
        if (!peer->self && peer->head.role != VALUE_ROLE_WITNESS)
            count += !must_be_present || flock_present(peer);
    return count;
}

/* When a majority was last known to have the same claims as this node; MONO_ZERO: it is not now.
 * A takeover needs the lease, and so a majority too, except on two nodes. There the other node
 * counts only as of its last frame, because this one may have been stalled since. A failover may
 * also be among the records that have not arrived yet from a node that has just returned. */
static mono_t find_agreement(const struct data *data, bool may_fail_over)
{
    const struct flock *flock = data->flock;
    mono_t at = data->core->now;
    size_t agreeing = 0;

    for (const struct peer *peer = flock->peers; peer < flock->peers + flock->peer_count; peer++) {
        struct member_view view;

        if (!peer->self && !data_peer_agrees(data, peer))
            continue;
        if (!peer->self && may_fail_over && flock_may_lack_records(flock, peer))
            continue;
        agreeing++;
        if (!peer->self && flock->peer_count == 2)
            at = membership_find(flock->members, peer->id, &view) == ERR_NONE ? view.heard
                                                                              : MONO_ZERO;
    }
    return 2 * agreeing > flock->peer_count ? at : MONO_ZERO;
}

static mono_t find_sure_until(const struct data *data, const struct local_folder *folder,
                              int64_t delay_ms)
{
    mono_t agreed = find_agreement(data, true);

    return mono_is_zero(agreed) ? folder->sure_until
                                : mono_max(folder->sure_until, mono_add(agreed, delay_ms));
}

/* The rule. Without a delay only the owner replaces a folder, after switching its node off. So a
 * node that was sure stays so until it boots, however long it hears nobody. */
static bool is_in_doubt(const struct data *data, const struct local_folder *folder,
                        int64_t delay_ms)
{
    bool is_chosen = folder->seen.is_sole || folder->is_assigned;

    if (is_chosen || count_other_workers(data, false) == 0)
        return false;
    if (delay_ms == 0)
        return !folder->was_sure;
    return mono_reached(data->core->now, find_sure_until(data, folder, delay_ms));
}

bool replaced_doubts_folder(const struct data *data, const char *instance)
{
    const struct local_folder *folder = data_find_folder(data, instance);

    return folder != NULL && is_in_doubt(data, folder, find_delay_ms(data, instance));
}

static bool is_kept_here(const struct data *data, const struct data_claim *claim)
{
    return claim != NULL && claim->state == DATA_KEPT && data_is_own(data, claim);
}

bool replaced_is_possible(const struct data *data, const struct data_claim *claim)
{
    return is_kept_here(data, claim) && replaced_doubts_folder(data, claim->instance);
}

bool replaced_stops_other(const struct data *data, const char *workload)
{
    for (size_t i = 0; i < data->claims.count; i++) {
        const struct data_claim *claim = &data->claims.items[i];
        uint32_t replica;
        const struct desired_workload *w = data_workload(data, claim->instance, &replica);
        bool is_wanted = w != NULL && replica < w->replicas && data_binds(data, claim, w);

        if (is_wanted && strcmp(w->name, workload) != 0 && replaced_is_possible(data, claim))
            return true;
    }
    return false;
}

void replaced_note_use(struct data *data, const char *instance)
{
    struct local_folder *folder =
        data_find(data, instance) != NULL ? data_add_folder(data, instance) : NULL;

    if (folder != NULL)
        folder->was_sure = true;
}

void replaced_note_choice(struct data *data, const char *instance)
{
    struct local_folder *folder = data_find_folder(data, instance);

    if (folder != NULL)
        folder->is_assigned = true;
}

void replaced_note_lease(struct data *data, const char *instance, bool is_running, mono_t until)
{
    int64_t delay_ms = find_delay_ms(data, instance);
    struct local_folder *folder = data_find_folder(data, instance);

    if (delay_ms == 0 || folder == NULL || !is_kept_here(data, data_find(data, instance)))
        return;
    /* A lease that was gained after a long gap says nothing about that gap. But a process that an
     * earlier agent has started has outlived none: its shim would have ended it. */
    if (is_running || !is_in_doubt(data, folder, delay_ms))
        folder->sure_until = mono_max(folder->sure_until, mono_add(until, delay_ms));
}

static void update_folder(struct data *data, struct local_folder *folder, bool is_alone)
{
    int64_t delay_ms = find_delay_ms(data, folder->seen.instance);
    bool is_chosen = folder->seen.is_sole || folder->is_assigned;
    bool is_sure =
        !is_in_doubt(data, folder, delay_ms) || !mono_is_zero(find_agreement(data, delay_ms > 0));

    assert(is_sure || !is_chosen);
    data->changed = data->changed || is_sure != folder->was_sure;
    folder->was_sure = is_sure;
    if (delay_ms > 0)
        folder->sure_until = find_sure_until(data, folder, delay_ms);
    if (!is_chosen)
        return;
    if (is_alone) {
        if (!folder->seen.is_sole)
            data_update_folder(data, folder, FOLDER_MARK_SOLE, 0);
        return;
    }
    /* No copy can become new enough before the mark is gone (current_choose_holder). */
    folder->sure_until = mono_max(folder->sure_until, mono_add(data->core->now, delay_ms));
    folder->is_assigned = false;
    if (folder->seen.is_sole)
        data_update_folder(data, folder, FOLDER_UNMARK_SOLE, 0);
}

void replaced_update(struct data *data)
{
    bool is_alone = count_other_workers(data, false) > 0 && count_other_workers(data, true) == 0;

    for (size_t i = 0; i < data->folder_count; i++)
        update_folder(data, &data->folders[i], is_alone);
}
