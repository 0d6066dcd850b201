/* Which server of k3s applies what commits ask of it: the first that lives and is not drained, one
 * whose k3s runs before the others. Servers that do not hear each other differ on who that is, so
 * of several it takes a lease, as a singleton does. The only server needs none: nobody else could
 * apply. */
#include <string.h>

#include "agent/core/address/addresses.h"

#define SUBJECT "k3s-applier"
#define PATIENCE_MS 10000 /* an agent that starts gives no vote for LEASE_SILENCE_BOOT */

enum standing { ANOTHER, ONLY, FIRST, ALL_DRAINED };

uint64_t applier_lease(void)
{
    return hash64_string("k3s/applier");
}

static const struct peer *find_able(const struct flock *flock, const char *name)
{
    for (size_t i = 0; i < flock->peer_count; i++) {
        const struct peer *peer = &flock->peers[i];
        if (strcmp(peer->head.name, name) == 0 && flock_present(peer) && !peer->facts.draining)
            return peer;
    }
    return NULL;
}

static enum standing find_standing(const struct addresses *addresses)
{
    const struct desired *desired = addresses->core->desired;
    const char *const *servers = desired->k3s_count > 0 ? desired->k3s[0].servers : NULL;
    const char *self = addresses->core->config.head.name;
    const struct peer *troubled = NULL;
    bool server = false;

    if (servers == NULL || addresses->core->left)
        return ANOTHER;
    if (servers[1] == NULL)
        return strcmp(servers[0], self) == 0 ? ONLY : ANOTHER;
    for (; *servers != NULL; servers++) {
        const struct peer *peer = find_able(addresses->flock, *servers);
        if (peer != NULL && !flock_troubled(addresses->flock, peer, "k3s"))
            return peer->self ? FIRST : ANOTHER;
        troubled = troubled != NULL ? troubled : peer;
        server = server || strcmp(*servers, self) == 0;
    }
    if (troubled != NULL)
        return troubled->self ? FIRST : ANOTHER;
    return server ? ALL_DRAINED : ANOTHER;
}

/* Returns the end of the lease; MONO_ZERO: it is not held here. */
static mono_t follow_lease(struct addresses *addresses, bool wanted)
{
    struct applier *applier = &addresses->applier;
    mono_t now = addresses->core->now;
    struct lease_view view;
    bool known = leases_get(addresses->leases, now, applier_lease(), &view);

    if (wanted && !(known && view.wanted))
        lease_want_singleton(addresses, applier_lease(), 0);
    else if (!wanted && known && view.wanted)
        lease_unwant(addresses, applier_lease());
    if (!wanted || !leases_get(addresses->leases, now, applier_lease(), &view))
        return MONO_ZERO;
    /* Nobody waits for agent-kube's end: it has ended when all that it was ever told has passed. */
    if (view.state == LEASE_CLOSING && mono_diff(now, applier->ended) >= LEASE_FENCE_MAX)
        lease_closed(addresses, &view);
    if (view.state != LEASE_HELD)
        return MONO_ZERO;
    applier->ended = mono_max(applier->ended, view.end);
    return view.end;
}

/* Without a document each node applies that has a k3s, and nobody knows whether that is one. */
static bool has_rival(const struct addresses *addresses)
{
    uint8_t state = addresses->commits->k3s.state;
    const struct peer *rival;

    if (addresses->core->desired->k3s_count > 0 || state == 0 || state == VALUE_K3S_AWAY)
        return false;
    rival = commits_applier(addresses->flock);
    return rival != NULL && !rival->self;
}

static const char *find_trouble(const struct addresses *addresses, enum standing standing)
{
    if (standing == FIRST && mono_is_zero(addresses->applier.until))
        return "nothing is applied to k3s: with several servers that takes a lease, and no "
               "majority of the flock grants it to this one";
    if (standing == ALL_DRAINED)
        return "nothing is applied to k3s: all of its servers that answer are drained";
    return has_rival(addresses) ? "another node applies to k3s as well: name the servers in a "
                                  "document of kind K3s, and only one will"
                                : NULL;
}

void applier_create(struct addresses *addresses)
{
    addresses->applier = (struct applier){
        .ended = mono_add(addresses->core->now, LEASE_TERM_MAX), /* of an earlier agent */
        .tell_at = MONO_NEVER};
}

void applier_update(struct addresses *addresses)
{
    struct applier *applier = &addresses->applier;
    enum standing standing = find_standing(addresses);
    mono_t now = addresses->core->now, leased = follow_lease(addresses, standing == FIRST);
    mono_t until = standing == ONLY ? MONO_NEVER : leased;
    const char *what;

    if (mono_is_zero(until) != mono_is_zero(applier->until))
        outbox_event(addresses->outbox, EFFECT_INFO, SUBJECT, "this node applies commits to k3s %s",
                     mono_is_zero(until) ? "no more" : "now");
    if (until.ms != applier->until.ms)
        outbox_add(addresses->outbox, EFFECT_APPLIER)->until = until;
    applier->until = until;
    what = find_trouble(addresses, standing);
    if (what == NULL)
        applier->tell_at = MONO_NEVER;
    else if (applier->told == NULL && mono_is_never(applier->tell_at))
        applier->tell_at = mono_add(now, PATIENCE_MS);
    if (what != applier->told && (applier->told != NULL || mono_reached(now, applier->tell_at))) {
        flock_trouble(addresses->flock,
                      &(struct node_event_trouble){.subject = SUBJECT, .what = what});
        applier->told = what;
        applier->tell_at = MONO_NEVER;
    }
    addresses->commits->k3s_awaited = standing == FIRST && applier->told == NULL;
}
