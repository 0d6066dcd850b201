/* The primary: it pairs with a standby, vouches for it, goes on alone, or gives way to it. */
#include "agent/core/machine/pair_inside.h"

#include <assert.h>

#include "proto/base/backoff.h"

#define ALONE_RETRY_MS 250
#define PAIR_RETRY_MS 1000 /* doubles */
#define PAIR_RETRY_MAX_MS 60000
#define CHECK_SOON_MS 250 /* between runs of keepsUp while a ready standby is not paired */
#define CHECKS_SOON_MAX 20
#define BEHIND_MAX 2          /* keepsUp says no this often in a row: the primary stops vouching */
#define UNWELL_MAX 3          /* it cannot tell this often: the primary gives way */
#define UPDATE_WAIT_MS 300000 /* an outdated primary waits this long for its standby to return */

/* Whether the peer is heard as a standby of this term, and its message has all of @flags. */
static bool hears_standby(struct pair *m, const struct pair_step *s, uint8_t flags)
{
    return pair_hears(m, s) && pair_peer_is(m, PAIR_ROLE_STANDBY) &&
           (m->peer.said.flags & flags) == flags;
}

/* The same by its last message, which may be older than this side's mark. */
static bool is_standby_present(struct pair *m, const struct pair_step *s)
{
    return pair_is_present(m, s) && pair_peer_is(m, PAIR_ROLE_STANDBY);
}

/* ---- hooks ---- */

void pair_kill_hook(struct pair *m, const struct pair_step *s)
{
    if (m->hook.running == PAIR_HOOK_NONE || m->hook.killed)
        return;
    m->hook.killed = s->out->kill_hook = true;
}

static void run_hook(struct pair *m, const struct pair_step *s, enum pair_hook hook)
{
    assert(m->hook.running == PAIR_HOOK_NONE);
    assert(s->view->process == PAIR_PROCESS_READY);
    assert(hook != PAIR_HOOK_PAIR || m->mark.role == PAIR_ROLE_SOLE); /* R5 */
    m->hook.running = s->out->hook = hook;
    m->hook.killed = false;
    m->hook.node = m->peer.node;
    m->hook.copy = hook != PAIR_HOOK_ALONE ? m->peer.said.copy : 0;
    if (hook == PAIR_HOOK_PAIR) /* even if it fails, commits may wait until "alone" has run */
        m->alone = false;
}

static void take_check(struct pair *m, const struct pair_step *s, int code)
{
    bool is_eager = m->failures == 0 && m->behind < CHECKS_SOON_MAX;
    bool soon = m->mark.role == PAIR_ROLE_SOLE && is_eager && hears_standby(m, s, MSG_PAIR_READY);

    m->current_copy = code == 0 ? m->hook.copy : 0;
    m->behind = code == 1 && hears_standby(m, s, MSG_PAIR_READY) ? m->behind + 1 : 0;
    m->unwell = code != 0 && code != 1 ? m->unwell + 1 : 0;
    m->check_at = mono_add(s->now, soon ? CHECK_SOON_MS : PAIR_CHECK_MS);
}

void pair_take_hook_result(struct pair *m, const struct pair_step *s, int code)
{
    enum pair_hook hook = m->hook.running;
    bool succeeded = code == 0 && !m->hook.killed;
    bool may_pair = !m->storing && s->view->setting == PAIR_ON;
    struct pair_mark mark = m->mark;

    m->hook.running = PAIR_HOOK_NONE;
    if (hook == PAIR_HOOK_KEEPS_UP && !m->hook.killed) {
        take_check(m, s, code);
    } else if (hook == PAIR_HOOK_ALONE) {
        m->alone = succeeded;
        m->open = m->open || succeeded;
        m->alone_at = mono_add(s->now, succeeded ? 0 : ALONE_RETRY_MS);
    } else if (hook == PAIR_HOOK_PAIR && succeeded && may_pair) {
        /* R5. The mark names the copy that the hook was run for, which the peer may have left. */
        mark.role = PAIR_ROLE_PRIMARY;
        mark.partner = m->hook.node;
        mark.partner_copy = m->hook.copy;
        m->failures = 0;
        pair_store(m, s, mark, false);
    } else if (hook == PAIR_HOOK_PAIR) {
        m->current_copy = 0;
        m->pair_at =
            mono_add(s->now, backoff_after(PAIR_RETRY_MS, m->failures++, PAIR_RETRY_MAX_MS));
    }
}

/* One hook at a time, and only on a ready process whose mark is on the disk. */
static void run_hooks(struct pair *m, const struct pair_step *s)
{
    const struct pair_view *view = s->view;
    bool sole = m->mark.role == PAIR_ROLE_SOLE;
    bool usable = view->process == PAIR_PROCESS_READY && view->has_hooks && m->wants.runs;
    bool has_standby = view->setting == PAIR_ON && hears_standby(m, s, 0);
    bool is_ready = has_standby && hears_standby(m, s, MSG_PAIR_READY);
    bool needs_alone = sole && !m->alone;
    bool is_check_in_way = m->hook.running == PAIR_HOOK_KEEPS_UP && needs_alone;
    bool is_pairing_void =
        m->hook.running == PAIR_HOOK_PAIR && (!is_ready || m->peer.said.copy != m->hook.copy);
    bool keeps_up = is_ready && m->current_copy == m->peer.said.copy;

    if (!usable || is_check_in_way || is_pairing_void)
        pair_kill_hook(m, s);
    if (!usable || m->storing || m->hook.running != PAIR_HOOK_NONE)
        return;
    if (is_ready && m->ready_copy != m->peer.said.copy) { /* it has just become ready */
        m->ready_copy = m->peer.said.copy;
        m->check_at = s->now;
    }
    if (needs_alone) {
        if (pair_is_due(m, s, m->alone_at))
            run_hook(m, s, PAIR_HOOK_ALONE);
    } else if (sole && keeps_up && pair_is_due(m, s, m->pair_at)) {
        run_hook(m, s, PAIR_HOOK_PAIR);
    } else if (has_standby && pair_is_due(m, s, m->check_at)) {
        run_hook(m, s, PAIR_HOOK_KEEPS_UP);
    }
}

/* ---- a primary that is alone ---- */

/* The claim follows the primary. One epoch more ends the pair. */
static void update_claim(struct pair *m, const struct pair_step *s)
{
    const struct pair_view *view = s->view;
    bool ends_pair = view->setting == PAIR_SINGLE && view->claim.epoch == m->mark.term;
    /* Once the mark is gone no hook runs, and commits might wait for a standby for ever. */
    bool awaits_alone = !m->alone && view->has_hooks && view->process == PAIR_PROCESS_READY;

    assert(m->mark.role == PAIR_ROLE_SOLE && !m->storing);
    if (view->claim.epoch < m->mark.term)
        s->out->claim = m->mark.term;
    else if (ends_pair &&
             (!awaits_alone || pair_is_due(m, s, mono_add(m->marked_at, PAIR_OFFER_MS))))
        s->out->claim = m->mark.term + 1;
}

static void decide_sole(struct pair *m, struct pair_step *s)
{
    const struct pair_view *view = s->view;
    bool split = !pair_is_due(m, s, m->split_until);
    bool superseded = pair_is_superseded(m, s);
    bool stops = split || superseded || view->is_in_doubt; /* R6, R13 */
    bool knows_claim = !node_id_none(view->claim.node);
    /* The standby tries a changed document first, and then takes over. */
    bool waits = !mono_is_zero(m->paired_at) && is_standby_present(m, s) &&
                 !pair_is_due(m, s, mono_add(m->paired_at, UPDATE_WAIT_MS));
    bool restarts = view->setting == PAIR_ON && view->outdated && !waits;
    bool has_folder = view->folder_ok && knows_claim;

    m->wants = (struct pair_wants){.lease = !stops};
    m->wants.placed = !superseded || view->process != PAIR_PROCESS_NONE;
    m->wants.runs = !stops && !restarts && view->process != PAIR_PROCESS_FOREIGN;
    m->wants.may_start = !stops && view->setting == PAIR_ON && has_folder;
    m->wants.serves = !stops && m->open && view->process == PAIR_PROCESS_READY;
    if (!stops && !m->storing && knows_claim)
        update_claim(m, s);
    if (stops)
        m->state = split ? PAIR_SPLIT : PAIR_WAITING;
    else if (!m->wants.serves)
        m->state = PAIR_STARTING;
    else
        m->state = is_standby_present(m, s) ? PAIR_COPYING : PAIR_ALONE;
}

/* ---- a primary whose commits wait for the standby ---- */

/* R1: such a process is never started again. If it fails, the standby takes over. */
static void update_yield(struct pair *m, const struct pair_step *s, bool is_ready)
{
    const struct pair_view *view = s->view;
    bool failed = view->process != PAIR_PROCESS_READY || m->unwell >= UNWELL_MAX;
    bool is_current = is_ready && m->current_copy == m->mark.partner_copy;
    bool can_switch = !failed && is_current && !mono_is_never(m->held_since);
    /* The standby tries a changed document first. */
    bool is_update_due = view->outdated && m->peer.said.document == view->document;
    bool must_give_way = view->cannot_store && is_ready && view->setting == PAIR_ON;
    bool can_fail_over = is_ready && m->behind < BEHIND_MAX;

    /* R10: an orderly stop and R4 both need the disk, so the standby is the only way on. */
    if (must_give_way && m->yield != PAIR_YIELD_OFFERED) {
        m->planned = false;
        m->yield = PAIR_YIELD_STOPPING;
    }
    if (m->yield == PAIR_YIELD_NONE && view->setting == PAIR_ON) {
        bool wants_switch = m->planned || view->leaves || is_update_due;

        m->planned = can_switch && wants_switch;
        if (m->planned || (failed && can_fail_over))
            m->yield = PAIR_YIELD_STOPPING;
    }
    if (m->yield == PAIR_YIELD_STOPPING && (!m->planned || view->process == PAIR_PROCESS_NONE)) {
        m->yield = PAIR_YIELD_OFFERED;
        m->offered_at = s->now;
    }
    if (m->yield == PAIR_YIELD_OFFERED && pair_is_due(m, s, mono_add(m->offered_at, PAIR_OFFER_MS)))
        m->yield = PAIR_YIELD_FAILED;
}

/* R4: the standby has not had the lease since it last answered, so it was not promoted. */
static bool is_lease_unbroken(const struct pair *m)
{
    return mono_before(m->held_since, m->answered_at);
}

/* R2: whether to renew the right of the partner's copy, which is heard. */
static bool should_vouch(const struct pair *m, const struct pair_step *s, bool is_ready)
{
    if (m->yield == PAIR_YIELD_STOPPING || m->yield == PAIR_YIELD_OFFERED)
        return true; /* it needs the right for R3 */
    if (m->yield == PAIR_YIELD_FAILED)
        return false; /* so that R4 can follow */
    return is_ready && m->behind < BEHIND_MAX && s->view->setting == PAIR_ON;
}

/* R4, for a primary that no longer vouches. */
static bool has_outwaited_right(struct pair *m, const struct pair_step *s)
{
    return is_lease_unbroken(m) &&
           pair_is_due(m, s, mono_add(m->vouched_at, PAIR_RIGHT_MS + PAIR_DRIFT_MS));
}

static void become_sole(struct pair *m, const struct pair_step *s)
{
    struct pair_mark mark = m->mark;

    mark.role = PAIR_ROLE_SOLE;
    mark.partner_copy = 0;
    pair_store(m, s, mark, false);
}

/* @hears: the partner's node is heard as the standby. */
static struct pair_wants choose_paired_wants(const struct pair *m, const struct pair_view *view,
                                             bool superseded, bool hears)
{
    /* A lease that is won while the standby is silent cannot count for R4. */
    bool needs_lease = hears || m->storing || !mono_is_never(m->held_since);
    /* Until the standby has answered the offer, R4 may be the only way on. */
    bool is_offer_answered =
        m->yield == PAIR_YIELD_OFFERED && !mono_before(m->answered_at, m->offered_at);
    struct pair_wants wants = {.may_start = false}; /* R1 */

    wants.placed = !superseded || view->process != PAIR_PROCESS_NONE;
    wants.runs =
        !superseded && m->yield == PAIR_YIELD_NONE && view->process != PAIR_PROCESS_FOREIGN;
    wants.serves = wants.runs && view->process == PAIR_PROCESS_READY;
    wants.lease = !superseded && needs_lease && !is_offer_answered;
    return wants;
}

static void update_paired_state(struct pair *m, const struct pair_step *s, bool vouches)
{
    bool unbroken = is_lease_unbroken(m);
    bool is_role_changing = m->storing || m->yield == PAIR_YIELD_OFFERED;

    if (vouches && m->wants.serves && unbroken) {
        m->state = hears_standby(m, s, MSG_PAIR_UNABLE) ? PAIR_STARTING : PAIR_PAIRED;
        m->paired_at = s->now;
    } else if (is_standby_present(m, s) || unbroken || is_role_changing) {
        m->state = PAIR_STARTING;
    } else {
        m->state = PAIR_WAITING; /* the standby may have been promoted */
    }
}

static void decide_paired(struct pair *m, struct pair_step *s)
{
    bool superseded = pair_is_superseded(m, s);
    bool hears =
        !superseded && node_id_equal(m->peer.node, m->mark.partner) && hears_standby(m, s, 0);
    bool is_partner = hears && m->peer.said.copy == m->mark.partner_copy;
    bool is_ready = is_partner && hears_standby(m, s, MSG_PAIR_READY);
    bool consents = hears && !is_partner; /* R8: it has given up the copy that could take over */
    bool vouches;

    assert(m->mark.role == PAIR_ROLE_PRIMARY);
    update_yield(m, s, is_ready);
    vouches = is_partner && should_vouch(m, s, is_ready);
    if (!m->storing && !superseded && !vouches) {
        if (consents || has_outwaited_right(m, s))
            become_sole(m, s);
    }
    m->open = m->open || s->view->process == PAIR_PROCESS_READY;
    m->wants = choose_paired_wants(m, s->view, superseded, hears);
    if (vouches)
        s->flags |= MSG_PAIR_VOUCHES;
    if (m->yield == PAIR_YIELD_OFFERED) {
        assert(!m->wants.serves); /* R3 may happen at any moment */
        s->flags |= MSG_PAIR_YIELDS;
    }
    update_paired_state(m, s, vouches);
}

void pair_decide_primary(struct pair *m, struct pair_step *s)
{
    if (m->mark.role == PAIR_ROLE_SOLE)
        decide_sole(m, s);
    else
        decide_paired(m, s);
    run_hooks(m, s);
    if (m->wants.serves)
        s->flags |= MSG_PAIR_READY;
    if (s->view->setting == PAIR_ON && m->state != PAIR_SPLIT)
        s->flags |= MSG_PAIR_CHOSEN;
}
