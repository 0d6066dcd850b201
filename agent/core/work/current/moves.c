#include <assert.h>

#include "agent/core/data/disks.h"
#include "agent/core/data/systems.h"
#include "agent/core/work/current/current.h"
#include "agent/desired/versions.h"

/* For a holder that is away, before another one gets a whole copy. */
#define HOLDER_WAIT_MS 120000

const struct desired_workload *current_workload(const struct work *work,
                                                const struct data_claim *claim)
{
    uint32_t replica;
    const struct desired_workload *w = data_workload(work->data, claim->instance, &replica);
    bool is_kept = w != NULL && claim->state == DATA_KEPT && data_binds(work->data, claim, w);

    if (!is_kept || !w->backup.current)
        return NULL;
    if (w->backup.is_current_default &&
        !current_knows_defaults(flock_find(work->flock, claim->node)))
        return NULL;
    /* A workload that is switched off keeps its copies. */
    return replica < w->replicas || w->replicas == 0 ? w : NULL;
}

/* ---- the other node ---- */

static bool can_store(const struct work *work, const struct peer *peer,
                      const struct data_claim *claim, const struct desired_workload *w)
{
    bool is_member = peer->head.role != VALUE_ROLE_WITNESS && !peer->quarantined;
    bool knows_rounds =
        !w->backup.is_current_default || versions_schema(peer->head.version) >= SCHEMA_0_8;

    if (node_id_equal(peer->id, claim->node) || !is_member || !knows_rounds)
        return false;
    return !problem_is_disk_failure(flock_disk_problem(work->flock, peer));
}

static bool may_run(const struct work *work, const struct peer *peer,
                    const struct data_claim *claim, const struct desired_workload *w)
{
    return work_may_run(work, w, peer->id) && systems_can_open(work->data, w, claim, peer->id);
}

/* The files could not come back from a later system, so only the owner moves them there. */
static bool can_inherit(const struct work *work, const struct peer *peer,
                        const struct data_claim *claim, const struct desired_workload *w)
{
    return !peer->facts.draining && work_may_run(work, w, peer->id) &&
           systems_match(work->data, w, claim, peer->id);
}

struct standing_as_holder { /* the members are compared in this order */
    bool may_run;
    int64_t copied; /* when it got its copy; 0: it has none */
    uint64_t draw;
};

static bool is_better(const struct standing_as_holder *a, const struct standing_as_holder *b)
{
    if (a->may_run != b->may_run)
        return a->may_run;
    return a->copied != b->copied ? a->copied > b->copied : a->draw > b->draw;
}

/* A holder that reboots keeps its copy, unless a node is needed @at_once to run the workload. */
static const struct peer *choose(const struct work *work, const struct data_claim *claim,
                                 const struct desired_workload *w, bool at_once)
{
    struct standing_as_holder best = {0};
    const struct peer *chosen = NULL;

    assert(claim->state == DATA_KEPT && work->data->caught_up);
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];
        const struct value_current copy = current_read_copy(work->data, peer->id, claim->instance);
        bool has_copy = copy.folder == claim->folder && !copy.is_used;
        bool is_awaited =
            !at_once && has_copy && mono_diff(work->core->now, peer->since) < HOLDER_WAIT_MS;
        struct standing_as_holder standing;

        if (!can_store(work, peer, claim, w) || !disks_can_store(work->flock, peer->id, w))
            continue;
        if (!flock_present(peer) && !is_awaited)
            continue;
        if (at_once && !can_inherit(work, peer, claim, w))
            continue;
        standing = (struct standing_as_holder){.may_run = may_run(work, peer, claim, w),
                                               .copied = has_copy ? copy.time : 0,
                                               .draw = hash64_mix(claim->folder, peer->id.v)};
        if (chosen == NULL || is_better(&standing, &best)) {
            chosen = peer;
            best = standing;
        }
    }
    /* While the best one is awaited, no other is chosen. */
    return chosen != NULL && flock_present(chosen) ? chosen : NULL;
}

const struct peer *current_choose_holder(const struct work *work, const struct data_claim *claim)
{
    const struct desired_workload *w = current_workload(work, claim);
    const struct peer *self = flock_self(work->flock);

    if (w == NULL || !work->data->caught_up || !data_is_own(work->data, claim))
        return NULL;
    /* What a failed disk returns may be damaged. Only a move checks it. */
    if (problem_is_disk_failure(work->flock->disk_problem))
        return NULL;
    /* If the folder is missing or was emptied, its copy may be all that is left. */
    if (data_flag_of(work->data, self, claim) != DATA_FLAG_NONE)
        return NULL;
    /* The mark says that no other node can take over, so it must be gone before one can again. */
    if (data_folder_of(work->data, claim->instance).is_sole)
        return NULL;
    return choose(work, claim, w, false);
}

/* A node that has shut down is no problem in itself, unlike one that has fallen silent. */
static bool has_holder_left(const struct work *work, const struct data_claim *claim,
                            const struct desired_workload *w)
{
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];

        if (peer->state == MEMBER_LEFT && can_store(work, peer, claim, w))
            return true;
    }
    return false;
}

bool current_is_late(const struct work *work, const struct data_claim *claim,
                     const struct current_copy *copy)
{
    const struct desired_workload *w = current_workload(work, claim);
    const struct peer *owner = flock_find(work->flock, claim->node);
    /* A folder that a move or a restore has brought has older writes than its claim. */
    bool is_new = claim->epoch == 0 && work->core->wall - claim->since <= CURRENT_PROMISE_S;

    if (w == NULL || owner == NULL || !flock_present(owner) || !work->data->caught_up)
        return false;
    if (copy->holder != NULL)
        return copy->behind_s > CURRENT_PROMISE_S;
    return !is_new && (choose(work, claim, w, false) != NULL || has_holder_left(work, claim, w));
}

/* ---- drains ---- */

const struct peer *current_find_heir(const struct work *work, const struct data_claim *claim)
{
    const struct peer *owner = flock_find(work->flock, claim->node);
    const struct desired_workload *w;
    enum data_flag flag;

    if (owner == NULL || !owner->facts.draining || !flock_present(owner))
        return NULL;
    w = current_workload(work, claim);
    if (w == NULL || w->replicas == 0 || w->backup.stays)
        return NULL;
    if (!work->data->caught_up || work->data->holds_all)
        return NULL;
    if (flock_disk_problem(work->flock, owner) == PROBLEM_DISK_HANGS)
        return NULL; /* nothing can be read from it */
    flag = data_flag_of(work->data, owner, claim);
    return flag == DATA_FLAG_NONE || flag == DATA_FLAG_HELD ? choose(work, claim, w, true) : NULL;
}

bool current_is_moving(const struct work *work, const struct data_claim *claim)
{
    return current_find_heir(work, claim) != NULL &&
           !current_read_folder(work->data, claim->node, claim->instance).stays;
}

void current_update_moves(struct work *work)
{
    struct data *data = work->data;
    bool is_draining = flock_self(work->flock)->facts.draining;
    bool has_begun = is_draining && !data->was_draining;

    data->was_draining = is_draining;
    for (size_t i = 0; has_begun && i < data->claims.count; i++)
        if (data_is_own(data, &data->claims.items[i]) &&
            current_workload(work, &data->claims.items[i]) != NULL) {
            (void)outbox_add(work->outbox, EFFECT_BACKUP);
            return;
        }
}
