#include "agent/core/flock/obstacles.h"

/* Each used per cent of a disk counts 1. A trouble counts as much as a full disk, so that its end
 * lowers the level even while the published disk usage lags behind. */
#define FULL_DISK 100U

/* The last one is the only sign that a node has of an outage of the internet. */
static const char *const troubles[] = {FLOCK_DISK, "space",       "interface",
                                       "network",  "tie-breaker", "remote/paused"};

#define TROUBLE_COUNT ((unsigned)(sizeof troubles / sizeof troubles[0]))
#define ABSENT ((TROUBLE_COUNT + 2) * FULL_DISK) /* more than any present member */

static unsigned measure_member(const struct flock *flock, const struct peer *peer)
{
    struct value_load load;
    unsigned level;

    if (!flock_present(peer))
        return ABSENT;
    flock_load_of(flock, peer, &load);
    level = load.disk_pct < FULL_DISK ? load.disk_pct : FULL_DISK; /* also if it is unknown */
    for (unsigned i = 0; i < TROUBLE_COUNT; i++)
        if (flock_troubled(flock, peer, troubles[i]))
            level += FULL_DISK;
    return level;
}

unsigned obstacles_measure(const struct flock *flock)
{
    unsigned level = 0;

    for (size_t i = 0; i < flock->peer_count; i++)
        level += measure_member(flock, &flock->peers[i]);
    return level;
}
