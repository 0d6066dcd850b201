/* The primary: it pairs with a standby, vouches for it, goes on alone, or gives way to it. */
#include "agent/core/machine/pair_inside.h"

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
    m->hook.running = s->out->hook = hook;
    m->hook.killed = false;
    m->hook.node = m->peer.node;
    m->hook.copy = hook != PAIR_HOOK_ALONE ? m->peer.said.copy : 0;
    if (hook == PAIR_HOOK_PAIR)
        m->alone = false;
}

static void take_check(struct pair *m, const struct pair_step *s, int code)
{
    bool soon = m->mark.role == PAIR_ROLE_SOLE && m->failures == 0 && m->behind < CHECKS_SOON_MAX &&
                hears_standby(m, s, MSG_PAIR_READY);

    m->current_copy = code == 0 ? m->hook.copy : 0;
    m->behind = code == 1 && hears_standby(m, s, MSG_PAIR_READY) ? m->behind + 1 : 0;
    m->unwell = code != 0 && code != 1 ? m->unwell + 1 : 0;
    m->check_at = mono_add(s->now, soon ? CHECK_SOON_MS : PAIR_CHECK_MS);
}

void pair_take_hook_result(struct pair *m, const struct pair_step *s, int code)
{
    enum pair_hook hook = m->hook.running;
    bool succeeded = code == 0 && !m->hook.killed;
    struct pair_mark mark = m->mark;

    m->hook.running = PAIR_HOOK_NONE;
    if (hook == PAIR_HOOK_KEEPS_UP && !m->hook.killed) {
        take_check(m, s, code);
    } else if (hook == PAIR_HOOK_ALONE) {
        m->alone = succeeded;
        m->open = m->open || succeeded;
        m->alone_at = mono_add(s->now, succeeded ? 0 : ALONE_RETRY_MS);
    } else if (hook == PAIR_HOOK_PAIR && succeeded && !m->storing && s->view->setting == PAIR_ON) {
        /* R5 */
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

    if (!usable || (m->hook.running == PAIR_HOOK_KEEPS_UP && sole && !m->alone) ||
        (m->hook.running == PAIR_HOOK_PAIR && (!is_ready || m->peer.said.copy != m->hook.copy)))
        pair_kill_hook(m, s);
    if (!usable || m->storing || m->hook.running != PAIR_HOOK_NONE)
        return;
    if (is_ready && m->ready_copy != m->peer.said.copy) { /* it has just become ready */
        m->ready_copy = m->peer.said.copy;
        m->check_at = s->now;
    }
    if (sole && !m->alone) {
        if (pair_is_due(m, s, m->alone_at))
            run_hook(m, s, PAIR_HOOK_ALONE);
    } else if (sole && is_ready && m->current_copy == m->peer.said.copy &&
               pair_is_due(m, s, m->pair_at)) {
        run_hook(m, s, PAIR_HOOK_PAIR);
    } else if (has_standby && pair_is_due(m, s, m->check_at)) {
        run_hook(m, s, PAIR_HOOK_KEEPS_UP);
    }
}

/* ---- a primary that is alone ---- */

static void decide_sole(struct pair *m, struct pair_step *s)
{
    const struct pair_view *view = s->view;
    bool split = !pair_is_due(m, s, m->split_until);
    bool superseded = pair_is_superseded(m, s);
    bool stops = split || superseded;
    /* The standby tries a changed document first, and then takes over. */
    bool waits = !mono_is_zero(m->paired_at) && is_standby_present(m, s) &&
                 !pair_is_due(m, s, mono_add(m->paired_at, UPDATE_WAIT_MS));
    bool restarts = view->setting == PAIR_ON && view->outdated && !waits;

    m->wants =
        (struct pair_wants){.placed = !superseded || view->process != PAIR_PROCESS_NONE,
                            .runs = !stops && !restarts && view->process != PAIR_PROCESS_FOREIGN,
                            .may_start = !stops && view->setting == PAIR_ON && view->folder_ok &&
                                         !node_id_none(view->claim.node),
                            .serves = !stops && m->open && view->process == PAIR_PROCESS_READY,
                            .lease = !stops};
    if (!stops && !m->storing && !node_id_none(view->claim.node)) {
        /* The claim follows the primary. One epoch more ends the pair. */
        if (view->claim.epoch < m->mark.term)
            s->out->claim = m->mark.term;
        else if (view->setting == PAIR_SINGLE && view->claim.epoch == m->mark.term &&
                 (m->alone || !view->has_hooks || view->process != PAIR_PROCESS_READY ||
                  pair_is_due(m, s, mono_add(m->marked_at, PAIR_OFFER_MS))))
            s->out->claim = m->mark.term + 1;
    }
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

    /* R10: an orderly stop and R4 both need the disk, so the standby is the only way on. */
    if (view->cannot_store && is_ready && view->setting == PAIR_ON &&
        m->yield != PAIR_YIELD_OFFERED) {
        m->planned = false;
        m->yield = PAIR_YIELD_STOPPING;
    }
    if (m->yield == PAIR_YIELD_NONE && view->setting == PAIR_ON) {
        m->planned = !failed && is_current && !mono_is_never(m->held_since) &&
                     (m->planned || view->leaves ||
                      (view->outdated && m->peer.said.document == view->document));
        if (m->planned || (failed && is_ready && m->behind < BEHIND_MAX))
            m->yield = PAIR_YIELD_STOPPING;
    }
    if (m->yield == PAIR_YIELD_STOPPING && (!m->planned || view->process == PAIR_PROCESS_NONE)) {
        m->yield = PAIR_YIELD_OFFERED;
        m->offered_at = s->now;
    }
    if (m->yield == PAIR_YIELD_OFFERED && pair_is_due(m, s, mono_add(m->offered_at, PAIR_OFFER_MS)))
        m->yield = PAIR_YIELD_FAILED;
}

static void decide_paired(struct pair *m, struct pair_step *s)
{
    const struct pair_view *view = s->view;
    bool superseded = pair_is_superseded(m, s);
    bool hears =
        !superseded && node_id_equal(m->peer.node, m->mark.partner) && hears_standby(m, s, 0);
    bool is_partner = hears && m->peer.said.copy == m->mark.partner_copy;
    bool is_ready = is_partner && hears_standby(m, s, MSG_PAIR_READY);
    bool unbroken = mono_before(m->held_since, m->answered_at);
    bool yields, vouches;

    update_yield(m, s, is_ready);
    yields = m->yield == PAIR_YIELD_STOPPING || m->yield == PAIR_YIELD_OFFERED;
    vouches = is_partner && (yields || (m->yield == PAIR_YIELD_NONE && is_ready &&
                                        m->behind < BEHIND_MAX && view->setting == PAIR_ON));
    /* R8: the standby has given up the copy that could take over. R4: its right has ended, and it
     * has not had the lease since it last answered. */
    if (!m->storing && !superseded &&
        ((hears && !is_partner) ||
         (!vouches && unbroken &&
          pair_is_due(m, s, mono_add(m->vouched_at, PAIR_RIGHT_MS + PAIR_DRIFT_MS))))) {
        struct pair_mark mark = m->mark;

        mark.role = PAIR_ROLE_SOLE;
        mark.partner_copy = 0;
        pair_store(m, s, mark, false);
    }
    m->open = m->open || view->process == PAIR_PROCESS_READY;
    m->wants = (struct pair_wants){
        .placed = !superseded || view->process != PAIR_PROCESS_NONE,
        .runs = !superseded && m->yield == PAIR_YIELD_NONE && view->process != PAIR_PROCESS_FOREIGN,
        .lease = !superseded && (hears || m->storing || !mono_is_never(m->held_since))};
    m->wants.serves = m->wants.runs && view->process == PAIR_PROCESS_READY;
    if (m->yield == PAIR_YIELD_OFFERED && !mono_before(m->answered_at, m->offered_at))
        m->wants.lease = false;
    s->flags |=
        (vouches ? MSG_PAIR_VOUCHES : 0) | (m->yield == PAIR_YIELD_OFFERED ? MSG_PAIR_YIELDS : 0);
    if (vouches && m->wants.serves && unbroken) {
        m->state = hears_standby(m, s, MSG_PAIR_UNABLE) ? PAIR_STARTING : PAIR_PAIRED;
        m->paired_at = s->now;
    } else {
        m->state =
            is_standby_present(m, s) || unbroken || m->storing || m->yield == PAIR_YIELD_OFFERED
                ? PAIR_STARTING
                : PAIR_WAITING;
    }
}

void pair_decide_primary(struct pair *m, struct pair_step *s)
{
    if (m->mark.role == PAIR_ROLE_SOLE)
        decide_sole(m, s);
    else
        decide_paired(m, s);
    run_hooks(m, s);
    s->flags |= (m->wants.serves ? MSG_PAIR_READY : 0) |
                (s->view->setting == PAIR_ON && m->state != PAIR_SPLIT ? MSG_PAIR_CHOSEN : 0);
}
