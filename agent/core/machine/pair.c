/* What both roles share: marks, messages, the lease, and the changes that the claim causes. */
#include <assert.h>

#include "agent/core/machine/pair_inside.h"

#define STAMP_TIME_BITS 40 /* 34 years of milliseconds */
#define STAMP_TIME_MASK ((UINT64_C(1) << STAMP_TIME_BITS) - 1)
#define STORE_RETRY_MS 1000
#define ASK_AGAIN_MS 250 /* after a question without an answer */
#define SPLIT_MS 10000   /* a primary stays stopped this long after it has heard another */

const char *pair_state_name(enum pair_state state)
{
    static const char *const names[PAIR_STATES] = {
        [PAIR_PAIRED] = "paired",     [PAIR_ALONE] = "alone",     [PAIR_COPYING] = "copying",
        [PAIR_STARTING] = "starting", [PAIR_WAITING] = "waiting", [PAIR_SPLIT] = "split"};

    return names[state];
}

void pair_init(struct pair *m, mono_t now, node_id self, const struct pair_mark *mark,
               struct rng *rng)
{
    *m = (struct pair){.self = self,
                       .life = (rng_next(rng) | (STAMP_TIME_MASK + 1)) & ~STAMP_TIME_MASK,
                       .state = PAIR_STARTING,
                       .wake_at = MONO_NEVER,
                       .mark = *mark,
                       .marked_at = now,
                       .store_at = MONO_NEVER,
                       .held_since = MONO_NEVER,
                       .behind_at = MONO_NEVER,
                       .vouched_at = now}; /* R4: an earlier agent may have vouched until now */
    m->wants.placed = m->wants.runs = true;
}

bool pair_is_due(struct pair *m, const struct pair_step *s, mono_t time)
{
    if (mono_reached(s->now, time))
        return true;
    m->wake_at = mono_min(m->wake_at, time);
    return false;
}

/* ---- marks ---- */

uint64_t pair_new_copy(const struct pair_step *s)
{
    return rng_next(s->rng) | 1U;
}

static bool is_same_identity(const struct pair_mark *a, const struct pair_mark *b)
{
    return a->role == b->role && a->copy == b->copy && a->term == b->term;
}

/* While the role or the copy changes, this side does not speak, since either mark may count. */
static bool is_changing(const struct pair *m)
{
    return m->storing && !is_same_identity(&m->next, &m->mark);
}

void pair_store(struct pair *m, const struct pair_step *s, struct pair_mark mark, bool set_aside)
{
    /* R11 allows for two marks that may be on the disk, so only a retry finds one under way. */
    assert(!m->storing || is_same_identity(&mark, &m->next));
    if (s->view->cannot_store && !m->storing) /* R10 */
        return;
    m->next = mark;
    m->storing = s->out->store = true;
    m->setting_aside = s->out->set_aside = set_aside;
    if (is_changing(m)) { /* R2, R7: a right is that of one copy id, in one term */
        m->right_until = MONO_ZERO;
        m->has_won = false;
    }
}

static void take_stored(struct pair *m, const struct pair_step *s, int code)
{
    if (!m->storing)
        return;
    if (code != 0) {
        m->store_at = mono_add(s->now, STORE_RETRY_MS);
        return;
    }
    if (is_changing(m)) {
        m->unused = m->next.role == PAIR_ROLE_STANDBY;
        m->marked_at = s->now;
        m->answered_at = m->split_until = m->alone_at = MONO_ZERO;
        m->behind_at = MONO_NEVER;
        m->behind = m->unwell = 0;
        m->alone = m->planned = m->must_copy = false;
        m->yield = PAIR_YIELD_NONE;
    }
    m->mark = m->next;
    m->storing = false;
}

/* ---- the peer ---- */

static bool is_claimed_elsewhere(const struct pair *m, const struct pair_view *view)
{
    return !node_id_none(view->claim.node) && !node_id_equal(view->claim.node, m->self);
}

static node_id choose_peer(const struct pair *m, const struct pair_view *view)
{
    if (is_claimed_elsewhere(m, view) &&
        (m->mark.role < PAIR_ROLE_STANDBY || view->claim.epoch >= m->mark.term))
        return view->claim.node;
    return m->mark.role == PAIR_ROLE_SOLE ? view->candidate : m->mark.partner;
}

void pair_heard(struct pair *m, mono_t now, node_id from)
{
    if (node_id_equal(from, m->peer.node))
        m->peer.frame = now;
    if (node_id_equal(from, m->mark.partner))
        m->has_won = false; /* R12: an answer to this may allow R4 */
}

bool pair_is_present(struct pair *m, const struct pair_step *s)
{
    return !mono_is_zero(m->peer.received) &&
           !pair_is_due(m, s, mono_add(m->peer.received, PAIR_HEARD_MS));
}

bool pair_hears(struct pair *m, const struct pair_step *s)
{
    return pair_is_present(m, s) && !mono_before(m->peer.echoed, m->marked_at);
}

bool pair_peer_is(const struct pair *m, enum pair_role role)
{
    return m->peer.said.role == role && m->peer.said.term == m->mark.term &&
           m->peer.said.origin == m->mark.origin;
}

static bool hears_newer_primary(struct pair *m, const struct pair_step *s)
{
    const struct msg_pair *said = &m->peer.said;
    bool has_no_term = m->mark.role < PAIR_ROLE_STANDBY;
    /* Terms compare only within one origin: the owner's choice outranks any promotion. */
    bool is_later = said->origin > m->mark.origin ||
                    (said->origin == m->mark.origin && said->term > m->mark.term);

    return pair_hears(m, s) && pair_role_is_primary(said->role) && (has_no_term || is_later);
}

bool pair_is_superseded(struct pair *m, const struct pair_step *s)
{
    /* A standby's own primary has the claim of its term. */
    uint32_t first = m->mark.term + (m->mark.role == PAIR_ROLE_STANDBY);

    return hears_newer_primary(m, s) ||
           (is_claimed_elsewhere(m, s->view) && s->view->claim.epoch >= first);
}

/* ---- messages ---- */

/* When this agent sent the stamp @echo; MONO_ZERO: it did not. */
static mono_t read_echo(const struct pair *m, mono_t now, uint64_t echo)
{
    mono_t sent = {(int64_t)(echo & STAMP_TIME_MASK)};

    return (echo & ~STAMP_TIME_MASK) == m->life && !mono_before(now, sent) ? sent : MONO_ZERO;
}

/* R6: whether @msg is of a second primary, and was sent after this copy became sole. */
static bool shows_split(const struct pair *m, const struct msg_pair *msg, mono_t echoed)
{
    bool is_rival = msg->role == PAIR_ROLE_SOLE ||
                    (msg->role == PAIR_ROLE_PRIMARY && msg->term >= m->mark.term);

    if (m->mark.role != PAIR_ROLE_SOLE || mono_before(echoed, m->marked_at))
        return false;
    return is_rival && msg->origin == m->mark.origin;
}

/* Stamps can be compared only within one life of the peer's agent. */
static bool is_overtaken(const struct pair *m, const struct msg_pair *msg)
{
    bool is_same_life = (msg->stamp ^ m->peer.said.stamp) <= STAMP_TIME_MASK;

    return is_same_life && msg->stamp < m->peer.said.stamp;
}

static void take_message(struct pair *m, const struct pair_step *s, node_id from,
                         const struct msg_pair *msg)
{
    mono_t echoed = read_echo(m, s->now, msg->echo);
    bool from_partner = node_id_equal(from, m->mark.partner);
    bool vouches_for_copy = (msg->flags & MSG_PAIR_VOUCHES) != 0 && msg->copy == m->mark.copy;

    pair_heard(m, s->now, from);
    if (shows_split(m, msg, echoed))
        m->split_until = mono_add(s->now, SPLIT_MS);
    if (!node_id_equal(from, m->peer.node) || is_overtaken(m, msg))
        return;
    m->peer.said = *msg;
    m->peer.received = s->now;
    m->peer.echoed = echoed;
    if (!from_partner || mono_is_zero(echoed) || is_changing(m))
        return;
    /* R2. The right counts from the request, so no delay of the answer can lengthen it. */
    if (m->mark.role == PAIR_ROLE_STANDBY && pair_peer_is(m, PAIR_ROLE_PRIMARY) && vouches_for_copy)
        m->right_until = mono_max(m->right_until, mono_add(echoed, PAIR_RIGHT_MS));
    if (m->mark.role == PAIR_ROLE_PRIMARY && pair_peer_is(m, PAIR_ROLE_STANDBY))
        m->answered_at = mono_max(m->answered_at, echoed);
}

static struct msg_pair describe_self(const struct pair *m, const struct pair_step *s)
{
    return (struct msg_pair){.origin = m->mark.origin,
                             .term = m->mark.term,
                             .role = m->mark.role,
                             .flags = s->flags,
                             .copy = m->mark.role == PAIR_ROLE_STANDBY ? m->mark.copy
                                                                       : m->mark.partner_copy,
                             .document = s->view->document,
                             .port = s->view->port,
                             .stamp = m->life | ((uint64_t)s->now.ms & STAMP_TIME_MASK)};
}

static void send_message(const struct pair_step *s, node_id to, struct msg_pair msg)
{
    assert(s->out->send_count < sizeof s->out->sends / sizeof s->out->sends[0]);
    s->out->sends[s->out->send_count].to = to;
    s->out->sends[s->out->send_count++].msg = msg;
}

static bool is_news(const struct msg_pair *msg, const struct msg_pair *told)
{
    bool is_other_copy =
        msg->role != told->role || msg->term != told->term || msg->copy != told->copy;

    return is_other_copy || msg->flags != told->flags || msg->document != told->document;
}

/* A standby asks at a steady pace, and a primary when it is not asked. A node without a copy only
 * answers. */
static bool must_ask(struct pair *m, const struct pair_step *s, const struct msg_pair *msg)
{
    bool answered = !mono_before(m->peer.echoed, m->asked_at);
    /* Pauses make the lease longer, so the standby needs more of its right to win it. */
    bool needs_fresh_right =
        m->mark.role == PAIR_ROLE_STANDBY && s->view->pause_ms > PAIR_LEASE_MS / 2;
    mono_t due = mono_add(m->asked_at, needs_fresh_right ? ASK_AGAIN_MS : PAIR_ASK_MS);

    if (m->mark.role == PAIR_ROLE_NONE)
        return false;
    if (is_news(msg, &m->told))
        return true;
    if (!answered && mono_diff(s->now, m->peer.received) < PAIR_RIGHT_MS)
        due = mono_add(m->asked_at, ASK_AGAIN_MS);
    else if (m->mark.role != PAIR_ROLE_STANDBY)
        due = mono_max(due, mono_add(m->peer.received, PAIR_ASK_MS + ASK_AGAIN_MS));
    /* R4 needs an answer to a message that was sent under the present lease. */
    if (m->mark.role == PAIR_ROLE_PRIMARY && !mono_before(m->held_since, m->asked_at))
        due = mono_min(due, mono_add(m->held_since, 1));
    return pair_is_due(m, s, due);
}

static void speak(struct pair *m, const struct pair_step *s, const struct pair_event *event)
{
    struct msg_pair msg = describe_self(m, s);
    bool asked = event->type == PAIR_MESSAGE && (event->msg->flags & MSG_PAIR_ASKS) != 0;
    bool lacks_echo = mono_before(m->peer.echoed, m->marked_at);
    bool has_just_asked = mono_diff(s->now, m->asked_at) < ASK_AGAIN_MS;
    bool asks;

    assert(!is_changing(m)); /* R11 */
    if (asked && !node_id_equal(event->from, m->peer.node)) {
        struct msg_pair other = msg;

        other.flags = 0; /* R2: only the partner may be vouched for */
        other.echo = event->msg->stamp;
        send_message(s, event->from, other);
        asked = false;
    }
    if (node_id_none(m->peer.node))
        return;
    /* Its messages count only with an echo from after the mark, so it is asked in return. */
    asks = must_ask(m, s, &msg) || (asked && lacks_echo && !has_just_asked);
    if (!asked && !asks)
        return;
    m->told = msg;
    msg.echo = m->peer.said.stamp;
    if (asks) {
        msg.flags |= MSG_PAIR_ASKS;
        m->asked_at = s->now;
        (void)pair_is_due(m, s, mono_add(s->now, ASK_AGAIN_MS));
    }
    /* R4: the right that this gives ends G after the echoed stamp, which was sent before then. */
    if ((msg.flags & MSG_PAIR_VOUCHES) != 0)
        m->vouched_at = mono_max(m->vouched_at, m->peer.received);
    send_message(s, m->peer.node, msg);
}

/* ---- the view ---- */

/* A lease that was extended only after its end has had a break. */
static void watch_lease(struct pair *m, const struct pair_step *s)
{
    const struct pair_view *view = s->view;

    if (view->lease_epoch == 0 || mono_reached(s->now, view->lease_end))
        m->held_since = MONO_NEVER;
    else if (mono_is_never(m->held_since) || view->lease_epoch != m->lease_epoch ||
             mono_reached(s->now, m->lease_end))
        m->held_since = s->now;
    m->lease_epoch = view->lease_epoch;
    m->lease_end = view->lease_end;
}

static void watch_view(struct pair *m, const struct pair_step *s)
{
    node_id peer = choose_peer(m, s->view);

    watch_lease(m, s);
    if (s->view->run != m->run || s->view->process == PAIR_PROCESS_NONE) {
        m->open = m->alone = false;
        m->current_copy = 0;
        pair_kill_hook(m, s);
    }
    m->run = s->view->run;
    if (!node_id_equal(peer, m->peer.node)) {
        m->peer.node = peer;
        m->peer.said = m->told = (struct msg_pair){0};
        m->peer.received = m->peer.echoed = MONO_ZERO;
        m->peer.frame = s->now;
    }
}

/* ---- changes of role that the claim or a newer primary causes ---- */

/* R6 and R7: becomes the standby of the peer, once the process has stopped. */
static void follow_peer(struct pair *m, const struct pair_step *s)
{
    const struct msg_pair *said = &m->peer.said;
    const struct pair_view *view = s->view;
    struct pair_mark mark = {.folder = m->mark.folder,
                             .copy = pair_new_copy(s),
                             .partner = m->peer.node,
                             .term = said->term,
                             .origin = said->origin,
                             .role = PAIR_ROLE_STANDBY};
    bool is_chosen = said->role == PAIR_ROLE_SOLE && (said->flags & MSG_PAIR_CHOSEN) != 0;
    bool has_stored_claim =
        is_claimed_elsewhere(m, view) && view->claim.stored && view->claim.epoch >= said->origin;

    if (m->mark.role >= PAIR_ROLE_STANDBY && said->origin == m->mark.origin) {
        mark.filled = m->mark.filled;
        mark.clean = m->planned && view->exited_ok && said->term == m->mark.term + 1;
        if (m->mark.role != PAIR_ROLE_SOLE) /* R6: it may have commits that no other copy has */
            pair_store(m, s, mark, false);
        return;
    }
    /* The folder may have what the primary lacks, so it is set aside. A card without a mark must
     * not answer as the standby of a paired primary: its former card may have been promoted. The
     * claim is stored first, so that a crash cannot leave an empty folder with an own claim. */
    mark.folder = view->claim.folder;
    if (is_chosen && has_stored_claim)
        pair_store(m, s, mark, true);
}

static void follow_claim(struct pair *m, const struct pair_step *s)
{
    const struct pair_view *view = s->view;
    bool is_later = !node_id_none(view->claim.node) &&
                    (m->mark.role == PAIR_ROLE_NONE || view->claim.epoch > m->mark.term);

    if (view->setting == PAIR_SINGLE) { /* the pair has ended, and the claim alone decides again */
        if (is_later && view->claim.stored && m->mark.role != PAIR_ROLE_NONE)
            pair_store(m, s, (struct pair_mark){0}, false);
    } else if (is_later && node_id_equal(view->claim.node, m->self) && view->folder_ok) {
        /* The first primary, or the folder that the operator has chosen. */
        pair_store(m, s,
                   (struct pair_mark){.folder = view->claim.folder,
                                      .copy = m->mark.copy != 0 ? m->mark.copy : pair_new_copy(s),
                                      .partner = m->mark.partner,
                                      .term = view->claim.epoch + 1,
                                      .origin = view->claim.epoch + 1,
                                      .role = PAIR_ROLE_SOLE,
                                      .filled = true},
                   false);
    } else if (view->process == PAIR_PROCESS_NONE && hears_newer_primary(m, s)) {
        follow_peer(m, s);
    }
}

static void decide(struct pair *m, struct pair_step *s)
{
    if (m->storing && s->view->cannot_store && s->view->is_unwritten) { /* R11 */
        m->storing = false;
        m->store_at = MONO_NEVER;
    }
    if (m->storing && pair_is_due(m, s, m->store_at)) {
        m->store_at = MONO_NEVER;
        pair_store(m, s, m->next, m->setting_aside);
    } else if (!m->storing) {
        follow_claim(m, s);
    }
    if (pair_role_is_primary(m->mark.role)) {
        pair_decide_primary(m, s);
    } else if (m->mark.role == PAIR_ROLE_STANDBY) {
        pair_decide_standby(m, s);
    } else {
        /* The process of a single workload runs on until its node has become the primary. */
        m->wants = (struct pair_wants){.placed = true, .runs = m->mark.role == PAIR_ROLE_NONE};
        m->state = m->mark.role == PAIR_ROLE_NONE ? PAIR_STARTING : PAIR_WAITING;
    }
    if (m->storing || s->view->process != PAIR_PROCESS_NONE)
        m->wants.may_start = false;
}

/* The rules for a mark that this step begins to store. The owner's claim overrides them. */
static void assert_new_mark(const struct pair *m, const struct pair_step *s, bool had_right)
{
    bool is_owners =
        node_id_equal(s->view->claim.node, m->self) && s->view->claim.epoch > m->mark.term;
    bool becomes_sole = m->next.role == PAIR_ROLE_SOLE && !is_owners;

    if (becomes_sole && m->mark.role == PAIR_ROLE_STANDBY) /* R3 */
        assert(had_right && mono_before(s->now, m->lease_end));
    if (becomes_sole && m->mark.role == PAIR_ROLE_PRIMARY) /* R4, or R8 */
        assert((mono_diff(s->now, m->vouched_at) > PAIR_RIGHT_MS &&
                mono_before(m->held_since, m->answered_at)) ||
               m->peer.said.copy != m->mark.partner_copy);
    if (m->next.role == PAIR_ROLE_STANDBY && m->mark.role == PAIR_ROLE_SOLE) /* R6 */
        assert(m->setting_aside);
    if (m->next.role == PAIR_ROLE_STANDBY && m->next.copy != m->mark.copy) /* R7 */
        assert(s->view->process == PAIR_PROCESS_NONE && mono_is_zero(m->right_until));
}

/* The rules for what this step wants and says. */
static void assert_decisions(const struct pair *m, const struct pair_step *s)
{
    uint8_t role = m->mark.role;

    assert(!m->wants.serves || pair_role_is_primary(role));
    assert(!m->wants.may_start || role == PAIR_ROLE_SOLE ||
           (role == PAIR_ROLE_STANDBY && m->unused));                        /* R1, R7 */
    assert((s->flags & MSG_PAIR_VOUCHES) == 0 || role == PAIR_ROLE_PRIMARY); /* R2, R5 */
    assert(s->out->hook != PAIR_HOOK_ALONE || role == PAIR_ROLE_SOLE);       /* R3, R4 */
    assert(s->out->hook == PAIR_HOOK_NONE || !m->storing);
}

void pair_step(struct pair *m, mono_t now, const struct pair_view *view,
               const struct pair_event *event, struct rng *rng, struct pair_out *out)
{
    struct pair_step s = {.now = now, .view = view, .rng = rng, .out = out};
    bool had_right, was_storing;

    *out = (struct pair_out){0};
    m->wake_at = MONO_NEVER;
    watch_view(m, &s);
    if (event->type == PAIR_MESSAGE) {
        take_message(m, &s, event->from, event->msg);
    } else if (event->type == PAIR_STORED) {
        take_stored(m, &s, event->code);
        watch_view(m, &s); /* the peer depends on the mark */
    } else if (event->type == PAIR_HOOK_ENDED) {
        pair_take_hook_result(m, &s, event->code);
    } else if (event->type == PAIR_SWITCH && m->state == PAIR_PAIRED) {
        m->planned = true;
    }
    if (view->setting == PAIR_OFF) {
        pair_kill_hook(m, &s);
        m->has_won = false;
        m->wants = (struct pair_wants){.placed = true, .runs = true};
        m->state = PAIR_STARTING;
        return;
    }
    had_right = mono_before(now, m->right_until) || m->has_won;
    was_storing = m->storing;
    decide(m, &s);
    if (m->storing && !was_storing)
        assert_new_mark(m, &s, had_right);
    assert_decisions(m, &s);
    if (!is_changing(m))
        speak(m, &s, event);
}
