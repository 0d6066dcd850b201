/* Tells a member whose machine is gone from one that is late: its agent restarts or stands still,
 * or this node's own link is down. The kernel of a machine that runs answers ARP without an agent.
 * So a member is gone if it is dead and its machine has ignored several requests, during each of
 * which the router answered. Anything less is doubt, for which the hold-down remains. That
 * includes requests for an address that may no longer be the member's own. */
#include <stdio.h>

#include "agent/core/flock/flock.h"

#define ASK_MS 100        /* between ARP requests */
#define ASK_AGAIN_MS 1000 /* after an answer */
#define ANSWER_MS 5000    /* for which an answer shows that the machine is on */
#define IGNORED_MIN 10    /* requests in a row */
#define ROUTER_ASKS 5     /* after a member appears, to learn whether the network has a router */
#define REJOIN_MS 30000   /* for a member to join the WiFi again after the router is back */

#define RELAPSE_MS 600000         /* a second failure within this time is a relapse */
#define SETTLED_RELAPSE_MS 300000 /* replaces FLOCK_SETTLED_MS after a relapse */

/* A holdDownSeconds in cluster.yaml is always waited for. */
static bool is_enabled(const struct flock *flock)
{
    return flock->core->desired != NULL && !flock->core->desired->has_hold_down &&
           !flock->core->left && flock_self(flock)->head.role != VALUE_ROLE_WITNESS;
}

static uint32_t find_boot(const struct flock *flock, const struct peer *peer)
{
    struct member_view view;

    return membership_find(flock->members, peer->id, &view) == ERR_NONE
               ? (uint32_t)(view.incarnation >> 32)
               : 0;
}

/* A member that this agent has not seen yet may be booting after the same power cut. */
void absence_state_changed(struct flock *flock, struct peer *peer, bool was_present)
{
    struct absence *absence = &peer->absence;

    if (peer->state == MEMBER_ALIVE || (!was_present && flock_present(peer))) {
        absence->ignored = absence->unheard = 0;
        absence->outage_at = absence->answered_at = MONO_ZERO;
        absence->is_asked = absence->is_watched = absence->may_have_moved = false;
    }
    if (!was_present && flock_present(peer) && !flock_self(flock)->facts.gateway) {
        flock->router_asks = ROUTER_ASKS;
        flock->asks_at = mono_min(flock->asks_at, mono_add(flock->core->now, ASK_AGAIN_MS));
    }
    if (peer->state != MEMBER_ALIVE && was_present && !absence->is_watched) {
        absence->is_watched = true;
        absence->ask_at = flock->core->now;
        flock->asks_at = flock->core->now;
    }
}

bool flock_is_gone(const struct flock *flock, const struct peer *peer)
{
    return !flock_present(peer) && peer->absence.ignored >= IGNORED_MIN && is_enabled(flock);
}

bool flock_machine_answers(const struct peer *peer, mono_t now)
{
    const struct absence *absence = &peer->absence;
    bool has_answered =
        !mono_is_zero(absence->answered_at) && mono_diff(now, absence->answered_at) < ANSWER_MS;

    return peer->state == MEMBER_DEAD && has_answered && absence->ignored < IGNORED_MIN;
}

void absence_note_loss(struct flock *flock, struct peer *peer)
{
    struct absence *absence = &peer->absence;
    char subject[NODE_NAME_MAX + 8];

    peer->was_gone = true;
    if (peer->facts.draining || absence->lost_at.ms == peer->since.ms)
        return;
    absence->has_relapsed =
        !mono_is_zero(absence->lost_at) && mono_diff(peer->since, absence->lost_at) < RELAPSE_MS;
    absence->lost_at = peer->since;
    absence->lost_boot = find_boot(flock, peer);
    snprintf(subject, sizeof subject, "node/%s", peer->head.name);
    if (flock_is_gone(flock, peer))
        outbox_event(flock->outbox, EFFECT_INFO, subject,
                     "%s is off or cut off: the router answers and its machine does not. Its "
                     "replicas without data move now",
                     peer->head.name);
}

bool absence_was_cut_off(const struct flock *flock, const struct peer *peer)
{
    return find_boot(flock, peer) == peer->absence.lost_boot;
}

/* A member that was only cut off still runs its replicas, so nothing is gained by waiting long. */
int64_t absence_settling_ms(const struct flock *flock, const struct peer *peer)
{
    return peer->absence.has_relapsed && is_enabled(flock) && !absence_was_cut_off(flock, peer)
               ? SETTLED_RELAPSE_MS
               : FLOCK_SETTLED_MS;
}

bool absence_is_network_outage(const struct peer *peer)
{
    return !flock_present(peer) && !mono_is_zero(peer->absence.outage_at);
}

/* Call before each request. The silence of a router that has never answered means nothing. */
static void watch_network(struct flock *flock, struct absence *absence)
{
    mono_t now = flock->core->now;

    absence->unheard = absence->is_asked ? absence->unheard + 1 : 0;
    if (absence->unheard >= IGNORED_MIN && flock_self(flock)->facts.gateway) {
        absence->outage_at = now;
    } else if (!mono_is_zero(absence->outage_at) &&
               mono_diff(now, absence->outage_at) >= REJOIN_MS) {
        absence->outage_at = MONO_ZERO;
        absence->may_have_moved = false;
        flock->members_changed = true;
    }
}

static bool needs_asking(struct flock *flock, struct peer *peer)
{
    return peer->absence.is_watched && peer->head.role != VALUE_ROLE_WITNESS &&
           peer->head.addr.family == 4 && is_enabled(flock) && !flock_is_gone(flock, peer) &&
           flock_usable(flock, peer);
}

void absence_tick(struct flock *flock)
{
    mono_t now = flock->core->now;
    bool has_asked = false;

    if (!mono_reached(now, flock->asks_at))
        return;
    flock->asks_at = MONO_NEVER;
    if (flock->router_asks > 0 && !flock_self(flock)->facts.gateway) {
        flock->router_asks--;
        flock->asks_at = mono_add(now, ASK_AGAIN_MS);
        has_asked = true;
    }
    for (size_t i = 0; i < flock->peer_count; i++) {
        struct peer *peer = &flock->peers[i];
        bool is_urgent = needs_asking(flock, peer);
        bool affects_placement = is_urgent || absence_is_network_outage(peer);

        /* After the hold-down, a machine that keeps answering is asked only for the status. */
        if (!affects_placement && !flock_machine_answers(peer, now))
            continue;
        if (mono_reached(now, peer->absence.ask_at)) {
            outbox_add(flock->outbox, EFFECT_ASK_HOST)->fence.address = peer->head.addr;
            peer->absence.ask_at = mono_add(now, is_urgent ? ASK_MS : ASK_AGAIN_MS);
            if (affects_placement) {
                watch_network(flock, &peer->absence);
                peer->absence.is_asked = has_asked = true;
            }
        }
        flock->asks_at = mono_min(flock->asks_at, peer->absence.ask_at);
    }
    if (has_asked)
        outbox_add(flock->outbox, EFFECT_GATEWAY);
}

/* The present member, perhaps this node, that now has the address of @peer; or NULL. */
static const struct peer *find_new_holder(const struct flock *flock, const struct peer *peer)
{
    for (size_t i = 0; i < flock->peer_count; i++) {
        const struct peer *other = &flock->peers[i];

        if (other != peer && flock_present(other) &&
            addr_equal(&other->head.addr, &peer->head.addr))
            return other;
    }
    return NULL;
}

/* Has the effect of a network outage, unless the replicas of @peer run elsewhere already. */
static void doubt_address(struct flock *flock, struct peer *peer)
{
    bool is_replaced = !flock_present(peer) && peer->was_gone && !absence_is_network_outage(peer);

    if (is_replaced || !is_enabled(flock))
        return;
    peer->absence.may_have_moved = true;
    peer->absence.ignored = 0;
    peer->absence.outage_at = flock->core->now;
}

/* A router that has changed one address may have changed all. */
void absence_own_address_changed(struct flock *flock)
{
    for (size_t i = 0; i < flock->peer_count; i++) {
        struct peer *peer = &flock->peers[i];

        if (!peer->self && (flock_present(peer) || peer->absence.is_watched))
            doubt_address(flock, peer);
    }
}

void absence_note_probe(struct peer *peer)
{
    if (peer->state != MEMBER_ALIVE)
        return;
    peer->absence.may_have_moved = false;
    peer->absence.outage_at = MONO_ZERO;
}

void absence_gateway_answered(struct flock *flock)
{
    for (size_t i = 0; i < flock->peer_count; i++) {
        struct peer *peer = &flock->peers[i];

        if (!peer->absence.is_asked)
            continue;
        peer->absence.is_asked = false;
        if (peer->absence.may_have_moved || find_new_holder(flock, peer) != NULL)
            continue;
        if (++peer->absence.ignored == IGNORED_MIN && !flock_present(peer))
            flock->members_changed = true;
    }
}

/* ARP is not authenticated, so only the member's own messages change its address. This one tells it
 * where to send them. */
static void greet(struct flock *flock, struct peer *peer, struct addr at)
{
    if (flock->core->left || mono_diff(flock->core->now, peer->absence.greeted_at) < ASK_MS)
        return;
    peer->absence.greeted_at = flock->core->now;
    at.port = peer->head.addr.port;
    outbox_send(flock->outbox,
                &(struct effect_send){.to = peer->id, .addr = at, .msg.type = MSG_GOSSIP});
}

static void take_answer(struct flock *flock, struct peer *peer, const struct node_event_host *host)
{
    const struct peer *holder = find_new_holder(flock, peer);
    struct absence *absence = &peer->absence;
    bool has_address = host->source.family != 0;
    bool has_moved = !addr_equal(&host->source, &host->address);

    if (has_moved && has_address)
        greet(flock, peer, host->source);
    if (!has_moved && holder != NULL && !holder->self)
        return; /* the answer is that member's */
    /* A machine that boots answers before its agent runs. Its replicas do not go back for that. */
    if (!absence->is_watched || flock_is_gone(flock, peer))
        return;
    /* A machine without an address serves nobody, so the wait for it is not extended. */
    if (has_address ? has_moved || holder != NULL : !absence->may_have_moved)
        doubt_address(flock, peer);
    absence->ignored = 0;
    absence->is_asked = false;
    if (!flock_present(peer)) {
        absence->answered_at = flock->core->now;
        absence->ask_at = mono_add(flock->core->now, ASK_AGAIN_MS);
    }
}

void flock_host_answered(struct flock *flock, const struct node_event_host *host)
{
    for (size_t i = 0; i < flock->peer_count; i++) {
        struct peer *peer = &flock->peers[i];
        struct addr known = peer->head.addr;

        known.port = host->address.port;
        if (!peer->self && addr_equal(&known, &host->address))
            take_answer(flock, peer, host);
    }
}
