/* The rule for a failing disk: a node drains itself for as long as another one with a better disk
 * can take its work. Nothing of that is stored. docs/design/cards.md has the reasons. */
#include "agent/core/flock/flock.h"
#include "proto/record/value_finding.h"

enum fitness { FITNESS_NONE, FITNESS_UNSTEADY, FITNESS_SOUND };

uint8_t flock_disk_problem(const struct flock *flock, const struct peer *peer)
{
    struct problem problem;

    if (peer->self)
        return flock->disk_problem;
    (void)flock_read(flock, peer->id, VALUE_FINDING_KEY FLOCK_DISK, &value_finding_codec, &problem);
    return problem.code;
}

static enum fitness find_fitness(const struct flock *flock, const struct peer *peer)
{
    uint8_t code = flock_disk_problem(flock, peer);

    if (problem_is_disk_failure(code))
        return FITNESS_NONE;
    return code == PROBLEM_DISK_UNSTEADY ? FITNESS_UNSTEADY : FITNESS_SOUND;
}

/* A peer that has the work keeps it during its hold-down, as it would beside a sound node. */
static bool can_take_work(struct flock *flock, struct peer *peer)
{
    return peer->head.role != VALUE_ROLE_WITNESS && (flock_present(peer) || flock->yields) &&
           flock_usable(flock, peer);
}

static bool must_yield(struct flock *flock)
{
    enum fitness own = find_fitness(flock, flock_self(flock));

    for (size_t i = 0; own != FITNESS_SOUND && i < flock->peer_count; i++)
        if (find_fitness(flock, &flock->peers[i]) > own && can_take_work(flock, &flock->peers[i]))
            return true;
    return false;
}

bool flock_update_yield(struct flock *flock)
{
    if (flock->yields == must_yield(flock))
        return false;
    flock->yields = !flock->yields;
    if (flock->yields)
        outbox_event(flock->outbox, EFFECT_WARNING, FLOCK_DISK,
                     "this node drains itself, because its disk has failed");
    else
        outbox_event(flock->outbox, EFFECT_INFO, FLOCK_DISK,
                     "this node no longer drains itself: no available node has a better disk");
    flock_drain(flock, flock->is_told_to_drain);
    return true;
}

bool flock_is_last_resort(const struct flock *flock, const struct peer *peer)
{
    if (!peer->facts.draining || peer->quarantined || !flock_present(peer))
        return false;
    return peer->self ? !flock->is_told_to_drain : find_fitness(flock, peer) != FITNESS_SOUND;
}
