/* The standby: it follows the primary, and takes over while it has the right to. */
#include "agent/core/machine/pair_inside.h"

#include <assert.h>

#include "proto/base/backoff.h"
#include "proto/lease/lease.h"

#define START_MS 500 /* back-off between runs that never pair; it doubles */
#define START_MAX_MS 60000
#define CLEAN_STARTS_MAX 3 /* such runs in a row, after which the folder is copied afresh */
#define CATCH_UP_MAX_MS 3600000
#define LEAVE_LEASE_MS 1500 /* longer than the primary's back-off between campaigns */

/* Whether the primary of this term is heard, and its message has all of @flags. */
static bool hears_primary(struct pair *m, const struct pair_step *s, uint8_t flags)
{
    bool is_primary = pair_peer_is(m, PAIR_ROLE_PRIMARY) || pair_peer_is(m, PAIR_ROLE_SOLE);
    bool is_own_primary = is_primary && node_id_equal(m->peer.node, m->mark.partner);

    return pair_hears(m, s) && is_own_primary && (m->peer.said.flags & flags) == flags;
}

/* R12: for how long the primary must have been silent. */
static int64_t silence_needed(const struct pair_view *view)
{
    int64_t silence = 2 * (int64_t)view->pause_ms;

    if (silence < PAIR_SILENT_MS)
        return PAIR_SILENT_MS;
    return silence < LEASE_PAUSE_MAX ? silence : LEASE_PAUSE_MAX;
}

/* R3. The lease and the right make it safe. The rest only avoids needless failovers. */
static void take_over(struct pair *m, const struct pair_step *s)
{
    struct pair_mark mark = m->mark;

    assert(mono_before(s->now, m->lease_end));
    assert(mono_before(s->now, m->right_until) || m->has_won);
    m->has_won = true; /* R12: the right now lasts until the primary is heard */
    if (hears_primary(m, s, MSG_PAIR_YIELDS) ||
        pair_is_due(m, s, mono_add(m->peer.frame, silence_needed(s->view)))) {
        mark.term++;
        mark.role = PAIR_ROLE_SOLE;
        mark.filled = true;
        pair_store(m, s, mark, false);
    } else if (mono_before(m->held_since, m->peer.echoed)) {
        m->lease_at = mono_add(s->now, LEAVE_LEASE_MS); /* the primary is back */
    }
}

/* A process that runs and does not pair has a folder that cannot follow. */
static void watch_progress(struct pair *m, const struct pair_step *s, bool has_right)
{
    enum pair_process process = s->view->process;
    bool runs = process == PAIR_PROCESS_UNREADY || process == PAIR_PROCESS_READY;

    if (m->unused && (runs || process == PAIR_PROCESS_STOPPING)) {
        m->unused = false;
        m->start_at = mono_add(s->now, backoff_after(START_MS, m->starts++, START_MAX_MS));
    }
    if (has_right)
        m->starts = m->copies = 0;
    if (has_right || !runs || !hears_primary(m, s, MSG_PAIR_READY | MSG_PAIR_CHOSEN))
        m->behind_at = MONO_NEVER;
    else if (mono_is_never(m->behind_at))
        m->behind_at = s->now;
    if (!m->must_copy &&
        pair_is_due(
            m, s,
            mono_add(m->behind_at, backoff_after(PAIR_CATCH_UP_MS, m->copies, CATCH_UP_MAX_MS)))) {
        m->must_copy = true;
        m->copies++;
    }
}

static void update_mark(struct pair *m, const struct pair_step *s)
{
    struct pair_mark mark = m->mark;
    bool has_run_ended = s->view->process == PAIR_PROCESS_NONE && !m->unused;
    /* A new id drops the right, which is needed if the primary is silent or gives way. */
    bool primary_stays = hears_primary(m, s, 0) && !hears_primary(m, s, MSG_PAIR_YIELDS);

    if (s->view->process == PAIR_PROCESS_READY && !(mark.filled && mark.clean)) {
        mark.filled = mark.clean = true;
        pair_store(m, s, mark, false);
    } else if (has_run_ended && primary_stays) {
        /* R7. The new id also tells the primary that the old one will never take over (R8). */
        mark.copy = pair_new_copy(s);
        mark.clean = mark.clean && !m->must_copy && m->starts < CLEAN_STARTS_MAX;
        pair_store(m, s, mark, false);
    }
}

/* What the standby's decisions in one step rest on. */
struct standing {
    bool has_right;   /* R2, or R12 */
    bool superseded;  /* R6 */
    bool may_take;    /* R3 lacks only the lease */
    bool is_promoted; /* by R3 or by the owner, and that mark is being stored */
};

/* Whether this node is no longer to have the standby. */
static bool must_retire(struct pair *m, const struct pair_step *s)
{
    const struct pair_view *view = s->view;
    bool is_unfit = view->leaves || view->cannot_store; /* R10 */
    bool is_passed_over = hears_primary(m, s, 0) && !hears_primary(m, s, MSG_PAIR_CHOSEN);

    return is_unfit || is_passed_over || view->setting != PAIR_ON;
}

static struct pair_wants choose_wants(struct pair *m, const struct pair_step *s,
                                      const struct standing *standing)
{
    const struct pair_view *view = s->view;
    bool retires = must_retire(m, s);
    bool follows = !retires && !standing->superseded;
    bool must_restart = view->outdated || m->must_copy;
    bool is_asked = hears_primary(m, s, MSG_PAIR_YIELDS);
    bool can_follow = follows && hears_primary(m, s, MSG_PAIR_READY | MSG_PAIR_CHOSEN);
    struct pair_wants wants = {.placed = !retires || view->process != PAIR_PROCESS_NONE};

    /* R3 promotes the running process, so every reason to stop it waits for the takeover. */
    if (view->process != PAIR_PROCESS_FOREIGN)
        wants.runs = standing->is_promoted || is_asked || (follows && !must_restart);
    /* R7: each run has a copy id of its own. */
    wants.may_start = m->unused && can_follow && pair_is_due(m, s, m->start_at);
    /* A lease that cannot lead to R3 would only break the primary's, which R4 needs. */
    if (standing->is_promoted)
        wants.lease = true;
    else if (standing->may_take)
        wants.lease = is_asked || pair_is_due(m, s, m->lease_at);
    return wants;
}

static enum pair_state choose_state(struct pair *m, const struct pair_step *s,
                                    const struct standing *standing)
{
    bool has_primary = pair_is_present(m, s) && pair_role_is_primary(m->peer.said.role);

    if (standing->is_promoted || standing->has_right || has_primary)
        return PAIR_STARTING;
    return PAIR_WAITING; /* nothing on its disk can say that this copy is current */
}

void pair_decide_standby(struct pair *m, struct pair_step *s)
{
    const struct pair_view *view = s->view;
    bool is_usable = view->folder_ok && !view->cannot_store;
    bool has_lease = !mono_is_never(m->held_since);
    struct standing standing = {0};

    assert(m->mark.role == PAIR_ROLE_STANDBY);
    standing.has_right = !pair_is_due(m, s, m->right_until) || m->has_won;
    standing.superseded = pair_is_superseded(m, s);
    standing.may_take = standing.has_right && !standing.superseded && is_usable;

    watch_progress(m, s, standing.has_right);
    /* In this order, because a new copy id would drop the right (R7). */
    if (!m->storing && standing.may_take && has_lease)
        take_over(m, s);
    if (!m->storing && !standing.superseded)
        update_mark(m, s);
    standing.is_promoted = m->storing && m->next.role == PAIR_ROLE_SOLE && !view->cannot_store;

    m->wants = choose_wants(m, s, &standing);
    if (view->cannot_store) /* R10 */
        assert(!m->wants.lease && !m->wants.may_start);
    if (view->process == PAIR_PROCESS_READY && m->wants.runs && !view->cannot_store)
        s->flags |= MSG_PAIR_READY;
    if (!standing.may_take || !pair_is_due(m, s, view->claims_from))
        s->flags |= MSG_PAIR_UNABLE;
    m->state = choose_state(m, s, &standing);
}
