/* Two voters without a witness: when the peer is silent and the gateway answers, the gateway stands
 * in the peer's place. The only part of the protocol where an overlap is possible at all; solo in
 * docs/design/leases.md says exactly when. */
#include "proto/lease/internal.h"

#include <assert.h>

bool solo_set(const struct leases *l)
{
    return (l->set.count == 2 || l->joint) && l->self_index >= 0 && l->self_index < 2;
}

node_id solo_peer(const struct leases *l)
{
    assert(solo_set(l));
    return l->set.voters[1 - l->self_index];
}

/* P for a claim. The peer may hold a lease of its own length; before this life of the agent has
 * heard of that length, it may be any. */
int64_t solo_claim_silence(const struct leases *l)
{
    int64_t own = (int64_t)l->term + l->fence;
    int64_t peer = (int64_t)l->peer_term + l->peer_fence;
    if (l->peer_term == 0)
        return LEASE_TERM_MAX + LEASE_FENCE_MAX;
    return own > peer ? own : peer;
}

/* Frames may overtake each other: the last request is that with the highest number. An answer has
 * no such order, but who holds a lease alone has not made its T shorter since. */
void solo_told(struct leases *l, mono_t now, node_id from, const struct msg *msg)
{
    const struct msg_lease *m = &msg->lease;
    bool known = l->peer_term != 0;
    bool request = msg->type == MSG_LEASE_REQUEST &&
                   (!known || (int32_t)(m->sequence - l->peer_sequence) >= 0);
    bool answer = msg->type == MSG_LEASE_REPLY && known;

    if (!solo_set(l) || !node_id_equal(from, solo_peer(l)) || !(request || answer) ||
        m->lease_ms > LEASE_TERM_MAX || m->fence_ms > LEASE_FENCE_MAX)
        return;
    l->peer_told = now;
    if (request)
        l->peer_sequence = m->sequence;
    if (request || m->lease_ms > l->peer_term)
        l->peer_term = m->lease_ms;
    l->peer_fence = m->fence_ms;
}

/* A peer that is back after a silence is asked now, not a heartbeat later. */
void solo_heard(struct leases *l, mono_t now, node_id from)
{
    if (l->joint && l->self_index != 2 && node_id_equal(from, l->set.voters[2]))
        l->third_heard = now;
    if (!solo_set(l) || !node_id_equal(from, solo_peer(l)))
        return;
    for (int i = 0; i < l->claim_count; i++)
        if (l->claims[i].state == LEASE_HELD && solo_allowed(l, now, &l->claims[i]) &&
            mono_diff(now, l->heard) >= (int64_t)timing_silence(l->term))
            l->round_now = true;
    l->heard = now;
}

/* Its new life may ask for another length. */
void solo_restarted(struct leases *l, node_id from)
{
    if (!solo_set(l) || !node_id_equal(from, solo_peer(l)))
        return;
    l->peer_term = 0;
    l->peer_fence = 0;
}

bool solo_regains(const struct leases *l, const struct claim *c)
{
    return mono_before(l->heard, c->lapsed_at);
}

/* From when a live lease may be extended alone. A lease that rests on reads goes on although the
 * peer is back, until the peer renews it: an agent that has just started is often busy, and what
 * was read ends before a silence of S would. */
static mono_t extension_from(const struct leases *l, mono_t now, const struct claim *c)
{
    int64_t silence = timing_silence(l->term);
    mono_t at = mono_add(l->heard, silence);
    bool reads = register_rules(l, c) && !c->contested;

    if (reads && c->solo)
        return MONO_ZERO;
    if (reads && !mono_is_zero(c->alone_at) && mono_diff(now, c->alone_at) < LEASE_SILENCE_BOOT)
        at = mono_min(at, mono_add(c->end, silence - l->term));
    return c->paused ? mono_max(at, mono_add(l->listening, solo_claim_silence(l))) : at;
}

/* Rules 16 and 19: how long this agent must have run without a pause before it claims. If the peer
 * took the lease meanwhile, its lease is no longer than this node was away. */
static int64_t listening_needed(const struct leases *l, const struct claim *c)
{
    int64_t full = solo_claim_silence(l);
    int64_t away = mono_diff(l->listening, c->alone_at);

    if (register_rules(l, c)) /* G6 needs no silence, so it only reads the frames that wait */
        return timing_heartbeat(l->term);
    if (!solo_regains(l, c))
        return full;
    return away < full ? away : full;
}

static mono_t claim_from(const struct leases *l, const struct claim *c)
{
    mono_t silent = mono_add(mono_max(l->heard, l->reached), solo_claim_silence(l));

    return mono_max(silent, mono_add(l->listening, listening_needed(l, c)));
}

/* Rule 20: a node that knows of a newer set makes no solo lease under its own. */
static bool may_be_solo(const struct leases *l, const struct claim *c)
{
    return solo_set(l) && claim_active(c) && c->mode == LEASE_SOLO &&
           l->newest_set <= l->set.number;
}

mono_t solo_allowed_from(const struct leases *l, mono_t now, const struct claim *c)
{
    bool extends = c->state == LEASE_HELD && mono_before(now, c->end);

    if (!may_be_solo(l, c))
        return MONO_NEVER;
    return mono_max(mono_max(l->solo_from, l->silent_until),
                    extends ? extension_from(l, now, c) : claim_from(l, c));
}

bool solo_allowed(const struct leases *l, mono_t now, const struct claim *c)
{
    return mono_reached(now, solo_allowed_from(l, now, c));
}

bool solo_probe_due(const struct leases *l, mono_t now)
{
    for (int i = 0; i < l->claim_count; i++)
        if (!register_rules(l, &l->claims[i]) && solo_allowed(l, now, &l->claims[i]))
            return true;
    return false;
}

bool solo_candidate(const struct leases *l)
{
    if (!solo_set(l))
        return false;
    for (int i = 0; i < l->claim_count; i++)
        if (l->claims[i].used && l->claims[i].mode == LEASE_SOLO &&
            (!l->draining || l->claims[i].pinned) &&
            (l->claims[i].wanted || l->claims[i].state != LEASE_IDLE))
            return true;
    return false;
}

/* The peer counts our frames to know that we live: at the pace of the shorter lease. */
static uint32_t pace(const struct leases *l)
{
    uint32_t own = timing_heartbeat(l->term);
    uint32_t peer = timing_heartbeat(l->peer_term == 0 ? l->term : l->peer_term);
    return own < peer ? own : peer;
}

/* An answer is followed by the next one a renewal later: a little patience for the request spares
 * a frame of our own each time. So does waiting for a renewal of our own that was postponed. */
static mono_t speak_at(const struct leases *l)
{
    uint32_t h = pace(l);
    uint32_t renewal = h == timing_heartbeat(l->term) ? timing_renewal(l) : h;

    if (l->answered)
        return mono_add(l->spoken, renewal + h / 4);
    return mono_max(mono_add(l->spoken, h), mono_min(l->next_round, mono_add(l->spoken, renewal)));
}

mono_t solo_deadline(const struct leases *l)
{
    mono_t due = solo_candidate(l) ? speak_at(l) : MONO_NEVER;

    for (int i = 0; i < l->claim_count && !l->probing; i++)
        if (!register_rules(l, &l->claims[i]))
            due = mono_min(due, solo_allowed_from(l, l->now, &l->claims[i]));
    return due;
}

/* The round with which a probe went out that was sent at @sent: our own vote of that time backs it.
 * NULL: none. */
static const struct round *round_of(const struct leases *l, mono_t sent)
{
    const struct round *r = NULL;

    for (int i = 0; i < ROUNDS_MAX; i++) {
        const struct round *q = &l->rounds[i];
        if (q->term != 0 && !mono_before(sent, q->sent) &&
            (r == NULL || mono_before(r->sent, q->sent)))
            r = q;
    }
    return r;
}

static void extend(struct leases *l, mono_t now, struct claim *c, const struct round *r,
                   int64_t term)
{
    if (!solo_allowed(l, now, c) || (int32_t)(r->sequence - c->first_sequence) < 0)
        return;
    /* Without our own vote now, the answer is no evidence for later, when the peer may speak. */
    if (mono_reached(now, c->grants[l->self_index]))
        return;
    assert(r->term <= LEASE_TERM_MAX && term <= r->term); /* no longer than our own vote backs */
    /* Rule 15: not within B of a new set, and a claim only after the peer was silent for P. */
    assert(c->mode == LEASE_SOLO && mono_reached(now, l->solo_from));
    assert(c->state == LEASE_HELD || mono_diff(now, l->heard) >= (int64_t)l->term + l->fence);
    assert(!register_rules(l, c) || 2 * term <= r->term); /* rule 18: a read gives T/2 */
    assert(l->newest_set <= l->set.number);               /* rule 20 */
    c->solo_end = mono_max(c->solo_end, mono_add(r->sent, term));
    claim_evaluate(l, now, c);
    if (c->state == LEASE_HELD && c->solo)
        c->alone_at = mono_max(c->alone_at, r->sent);
}

/* The peer may not vote yet (rule 8). But it has heard this request, so it claims nothing for P.
 * Half of T is certain even if T becomes shorter meanwhile. */
void solo_abstained(struct leases *l, mono_t now, struct claim *c, int voter, const struct round *r)
{
    if (!may_be_solo(l, c) || voter != 1 - l->self_index || c->state != LEASE_HELD ||
        mono_reached(now, c->end) || register_rules(l, c) || mono_before(now, l->solo_from) ||
        (int32_t)(r->sequence - c->first_sequence) < 0)
        return;
    c->solo_end = mono_max(c->solo_end, mono_add(r->sent, r->term / 2));
    claim_evaluate(l, now, c);
}

void solo_asks(struct leases *l, mono_t now)
{
    l->probing = solo_probe_due(l, now);
    if (!l->probing) {
        l->asked = MONO_ZERO;
        return;
    }
    if (mono_is_zero(l->asked))
        l->asked = now;
    l->out->probe = true;
    l->out->probe_sent = now;
}

void solo_gateway(struct leases *l, mono_t now, mono_t sent)
{
    const struct round *r = round_of(l, sent);

    if (r == NULL || mono_before(now, sent))
        return;
    /* Not even the gateway was to be heard for a while: what the peer said, neither. */
    if (!mono_is_zero(l->asked) &&
        mono_diff(sent, l->asked) > 2 * (int64_t)timing_heartbeat(l->term))
        l->reached = now;
    l->asked = MONO_ZERO;
    for (int i = 0; i < l->claim_count; i++)
        if (!register_rules(l, &l->claims[i]))
            extend(l, now, &l->claims[i], r, r->term);
}

void solo_read(struct leases *l, mono_t now, struct claim *c, mono_t sent)
{
    const struct round *r = round_of(l, sent);
    uint32_t told;

    if (r == NULL || mono_before(now, sent) || !register_rules(l, c) ||
        !register_reads(l, c, r->sent))
        return;
    c->unread = false;
    c->reads = 0; /* nobody defends, however late we see it */
    if (mono_before(c->read_named, r->sent)) {
        /* A challenger does not read all the time, so only its round trip says something. */
        bool follows = !mono_is_zero(c->read_named) && (c->state == LEASE_HELD || c->unwritten);
        timing_read(l, now, follows ? c->read_named : r->sent);
        c->read_named = r->sent;
    }
    if (register_reads_early(l, c, r->sent))
        timing_hold_back(l, now, c->lapsed_term);
    told = timing_told(l, now);
    extend(l, now, c, r, register_term(r->term < told ? r->term : told));
}

void solo_listen(struct leases *l, mono_t now)
{
    l->heard = now;
    l->listening = now;
}

/* Rule 16: the queue may hold the peer's frames of the time when we did not run. After a pause of
 * up to T/2 the peer has not missed our frames for P, so what is held goes on. */
void solo_paused(struct leases *l, mono_t now)
{
    bool is_long = mono_diff(now, l->due) > l->term / 2;

    l->listening = now;
    for (int i = 0; i < l->claim_count; i++)
        l->claims[i].paused = l->claims[i].paused || is_long;
}

void solo_spoke(struct leases *l, mono_t now, node_id to, bool answer)
{
    if (!solo_set(l) || !node_id_equal(to, solo_peer(l)))
        return;
    l->spoken = now;
    l->answered = answer;
}

/* It has a number of its own, though nobody answers it: it tells T. */
static void sign_of_life(struct leases *l, node_id to)
{
    struct lease_send *send;
    struct msg_lease *m = lease_send_begin(l, MSG_LEASE_REQUEST, &send);

    if (m == NULL)
        return;
    m->sequence = ++l->sequence;
    send->to[send->to_count++] = to;
}

/* A lease under the set before may live on for B, and its holder need not be the peer. */
static void begin_with_new_peer(struct leases *l, mono_t now)
{
    l->solo_from = mono_add(now, LEASE_SILENCE_BOOT);
    solo_listen(l, now);
    l->peer_term = 0;
    l->peer_fence = 0;
    for (int i = 0; i < l->claim_count; i++)
        l->claims[i].solo_end = MONO_ZERO; /* the gateway stood in for another peer */
}

void solo_new_set(struct leases *l, mono_t now, const struct voter_set *old)
{
    /* A newer set is heard again within B, unless all who knew it are gone. */
    l->newest_set = 0;
    /* A set grows by appending a voter, so the former two are the first two. One of them that has
     * not adopted the set yet must stop its solo leases, or the others would wait for it. */
    for (int i = 0; i < 2 && l->joint; i++)
        if (i != l->self_index)
            sign_of_life(l, l->set.voters[i]);
    if (l->joint && old->count == 2 && old->number + 1 == l->set.number)
        return; /* the rules of the two go on */
    begin_with_new_peer(l, now);
}

/* Rule 15: our own vote, and the gateway in the peer's place. Rule 20: a solo lease rests on one
 * vote, which a majority of three need not include, so the joint stage needs both. */
mono_t solo_lease_end(const struct leases *l, const struct claim *c, mono_t granted, bool *solo)
{
    bool joint = l->joint && c->mode == LEASE_SOLO;
    mono_t both = joint ? mono_min(c->grants[0], c->grants[1]) : granted;
    mono_t end = both;

    if (solo_set(l) && (joint || !l->joint))
        end = mono_max(end, mono_min(c->grants[l->self_index], c->solo_end));
    if (joint)
        end = mono_min(end, granted);
    assert(l->set.count == 2 || !mono_before(granted, end));
    *solo = mono_before(both, end);
    return end;
}

void solo_heartbeat(struct leases *l, mono_t now)
{
    if (!solo_candidate(l) || mono_before(now, speak_at(l)))
        return;
    solo_spoke(l, now, solo_peer(l), false);
    sign_of_life(l, solo_peer(l));
}

void solo_answer_laggard(struct leases *l, node_id from, const struct msg_lease *m)
{
    if (m->item_count == 0 && m->digest == 0 && m->set < l->set.number)
        sign_of_life(l, from);
}

void solo_met(struct leases *l, mono_t now, struct claim *c, node_id from, uint64_t session)
{
    if (c->state != LEASE_HELD || !c->solo || !solo_set(l) || !node_id_equal(from, solo_peer(l)))
        return;
    c->contested = true;
    if (c->session < session || (c->session == session && l->self.v < from.v))
        claim_lose(l, now, c, LEASE_WHY_CONFLICT);
    else
        lease_changed(l, now, c, LEASE_MET, LEASE_WHY_NONE);
}
