#include "agent/core/data/replaced.h"

#include <assert.h>

#include "agent/core/data/current.h"

/* After so long under this node's lease, no absent node has a copy that is new enough. */
#define SOLE_AFTER_MS ((CURRENT_LOSS_MAX_S + CURRENT_DETECTION_MAX_S) * INT64_C(1000))

/* How long another node must hold the lease before it takes over; 0: none does so by itself. */
static int64_t find_delay_ms(const struct data *data, const struct data_claim *claim)
{
    uint32_t replica;
    const struct desired_workload *w =
        claim != NULL && claim->state == DATA_KEPT && data_is_own(data, claim)
            ? data_workload(data, claim->instance, &replica)
            : NULL;

    return w != NULL ? (int64_t)w->backup.failover_s * 1000 : 0;
}

/* Since when all other nodes that could have a copy are absent. MONO_NEVER: one is present. */
static mono_t find_alone_since(const struct data *data)
{
    mono_t since = MONO_ZERO;

    for (size_t i = 0; i < data->flock->peer_count; i++) {
        const struct peer *peer = &data->flock->peers[i];

        if (!peer->self && peer->head.role != VALUE_ROLE_WITNESS)
            since = mono_max(since, flock_present(peer) ? MONO_NEVER : peer->since);
    }
    return since;
}

/* When a majority was last known to have the same claims as this node; MONO_ZERO: it is not now.
 * A takeover needs the lease, and so a majority too, except on two nodes. There the other node
 * counts only as of its last frame, because this one may have been stalled since. */
static mono_t find_agreement(const struct data *data)
{
    const struct flock *flock = data->flock;
    mono_t at = data->core->now;
    size_t agreeing = 0;

    for (const struct peer *peer = flock->peers; peer < flock->peers + flock->peer_count; peer++) {
        struct member_view view;

        if (!peer->self && !data_peer_agrees(data, peer))
            continue;
        agreeing++;
        if (!peer->self && flock->peer_count == 2)
            at = membership_find(flock->members, peer->id, &view) == ERR_NONE ? view.heard
                                                                              : MONO_ZERO;
    }
    return 2 * agreeing > flock->peer_count ? at : MONO_ZERO;
}

static bool has_other_worker(const struct data *data)
{
    for (size_t i = 0; i < data->flock->peer_count; i++)
        if (!data->flock->peers[i].self && data->flock->peers[i].head.role != VALUE_ROLE_WITNESS)
            return true;
    return false;
}

static mono_t find_sure_until(const struct data *data, const struct local_folder *folder,
                              int64_t delay_ms)
{
    mono_t agreed = find_agreement(data);

    return mono_is_zero(agreed) ? folder->sure_until
                                : mono_max(folder->sure_until, mono_add(agreed, delay_ms));
}

bool replaced_is_possible(const struct data *data, const struct data_claim *claim)
{
    int64_t delay_ms = find_delay_ms(data, claim);
    const struct local_folder *folder =
        delay_ms > 0 ? data_find_folder(data, claim->instance) : NULL;

    if (folder == NULL || folder->seen.is_sole || folder->is_assigned || !has_other_worker(data))
        return false;
    return mono_reached(data->core->now, find_sure_until(data, folder, delay_ms));
}

void replaced_note_lease(struct data *data, const char *instance, bool is_running, mono_t until)
{
    const struct data_claim *claim = data_find(data, instance);
    int64_t delay_ms = find_delay_ms(data, claim);
    struct local_folder *folder = delay_ms > 0 ? data_find_folder(data, instance) : NULL;

    /* A lease that was gained after a long gap says nothing about that gap. But a process that an
     * earlier agent has started has outlived none: its shim would have ended it. */
    if (folder == NULL || (!is_running && replaced_is_possible(data, claim)))
        return;
    folder->leased_until = until;
    folder->sure_until = mono_max(folder->sure_until, mono_add(until, delay_ms));
}

static void update_folder(struct data *data, struct local_folder *folder, mono_t alone_since)
{
    int64_t delay_ms = find_delay_ms(data, data_find(data, folder->seen.instance));
    mono_t now = data->core->now;
    bool is_alone = !mono_is_never(alone_since);
    bool has_outrun_copies = is_alone && mono_before(now, folder->leased_until) &&
                             mono_diff(now, alone_since) >= SOLE_AFTER_MS;

    if (delay_ms > 0)
        folder->sure_until = find_sure_until(data, folder, delay_ms);
    if (!is_alone && folder->is_assigned) {
        folder->is_assigned = false;
        folder->sure_until = mono_max(folder->sure_until, mono_add(now, delay_ms));
    }
    if (folder->seen.is_sole && !is_alone) {
        /* No copy can become new enough before the mark is gone (current_choose_holder). */
        folder->sure_until = mono_max(folder->sure_until, mono_add(now, delay_ms));
        data_update_folder(data, folder, FOLDER_UNMARK_SOLE, 0);
    } else if (!folder->seen.is_sole && delay_ms > 0 &&
               (folder->is_assigned || has_outrun_copies)) {
        assert(is_alone);
        data_update_folder(data, folder, FOLDER_MARK_SOLE, 0);
    }
}

void replaced_update(struct data *data)
{
    mono_t alone_since = find_alone_since(data);

    if (!has_other_worker(data))
        return;
    for (size_t i = 0; i < data->folder_count; i++)
        update_folder(data, &data->folders[i], alone_since);
}
