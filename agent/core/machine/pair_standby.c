/* The standby: it follows the primary, and takes over while it has the right to. */
#include "agent/core/machine/pair_inside.h"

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
    return pair_hears(m, s) && node_id_equal(m->peer.node, m->mark.partner) &&
           (pair_peer_is(m, PAIR_ROLE_PRIMARY) || pair_peer_is(m, PAIR_ROLE_SOLE)) &&
           (m->peer.said.flags & flags) == flags;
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

    m->has_won = true;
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

    if (s->view->process == PAIR_PROCESS_READY && !(mark.filled && mark.clean)) {
        mark.filled = mark.clean = true;
        pair_store(m, s, mark, false);
    } else if (s->view->process == PAIR_PROCESS_NONE && !m->unused && hears_primary(m, s, 0) &&
               !hears_primary(m, s, MSG_PAIR_YIELDS)) {
        /* R7. The new id also tells the primary that the old one will never take over (R8). */
        mark.copy = pair_new_copy(s);
        mark.clean = mark.clean && !m->must_copy && m->starts < CLEAN_STARTS_MAX;
        pair_store(m, s, mark, false);
    }
}

void pair_decide_standby(struct pair *m, struct pair_step *s)
{
    const struct pair_view *view = s->view;
    bool has_right = !pair_is_due(m, s, m->right_until) || m->has_won;
    bool superseded = pair_is_superseded(m, s);
    bool retires = view->leaves || view->cannot_store || view->setting != PAIR_ON ||
                   (hears_primary(m, s, 0) && !hears_primary(m, s, MSG_PAIR_CHOSEN));
    bool may_take = has_right && !superseded && view->folder_ok && !view->cannot_store;
    bool promoted;

    watch_progress(m, s, has_right);
    if (!m->storing && may_take && !mono_is_never(m->held_since))
        take_over(m, s);
    if (!m->storing && !superseded)
        update_mark(m, s);
    promoted = m->storing && m->next.role == PAIR_ROLE_SOLE && !view->cannot_store;
    m->wants = (struct pair_wants){
        .placed = !retires || view->process != PAIR_PROCESS_NONE,
        .runs = view->process != PAIR_PROCESS_FOREIGN &&
                (promoted || hears_primary(m, s, MSG_PAIR_YIELDS) ||
                 !(retires || superseded || view->outdated || m->must_copy)),
        .may_start = m->unused && !retires && !superseded &&
                     hears_primary(m, s, MSG_PAIR_READY | MSG_PAIR_CHOSEN) &&
                     pair_is_due(m, s, m->start_at),
        .lease = promoted || (may_take && (hears_primary(m, s, MSG_PAIR_YIELDS) ||
                                           pair_is_due(m, s, m->lease_at)))};
    if (view->process == PAIR_PROCESS_READY && m->wants.runs && !view->cannot_store)
        s->flags |= MSG_PAIR_READY;
    if (!may_take || !pair_is_due(m, s, view->claims_from))
        s->flags |= MSG_PAIR_UNABLE;
    m->state =
        promoted || has_right || (pair_is_present(m, s) && pair_role_is_primary(m->peer.said.role))
            ? PAIR_STARTING
            : PAIR_WAITING;
}
