#include "agent/core/machine/rollout.h"

#include <assert.h>

static void restart_timeout(struct rollout *r, mono_t now)
{
    r->deadline = mono_add(now, r->timeout_ms);
    r->limit = mono_add(now, 2 * r->timeout_ms);
}

static enum rollout_verdict end_trial(struct rollout *r, enum rollout_verdict verdict)
{
    r->state = verdict == ROLLOUT_BECOMES_GOOD ? ROLLOUT_GOOD : ROLLOUT_UNHEALTHY;
    r->deadline = r->limit = MONO_NEVER;
    return verdict;
}

void rollout_begin(struct rollout *r, mono_t now, int64_t timeout_ms, bool roll_back)
{
    *r = (struct rollout){.state = ROLLOUT_WAITING,
                          .timeout_ms = timeout_ms,
                          .roll_back = roll_back,
                          .ready_since = MONO_NEVER};
    restart_timeout(r, now);
    if (timeout_ms == 0)
        (void)end_trial(r, ROLLOUT_BECOMES_GOOD);
}

static mono_t stable_from(const struct rollout *r)
{
    return mono_max(mono_add(r->ready_since, ROLLOUT_STABLE_MS), r->stable_at);
}

static enum rollout_verdict out_of_time(struct rollout *r, mono_t now,
                                        const struct rollout_view *view)
{
    bool is_peer_late = r->was_peer_away || view->peers_at_gate;

    /* What it waits for may be on a node that has not had its time: not the commit's fault. */
    if (view->blocked && is_peer_late && r->extensions < ROLLOUT_EXTENSIONS) {
        r->extensions++;
        r->was_peer_away = view->peers_away;
        restart_timeout(r, now);
        return ROLLOUT_NO_CHANGE;
    }
    /* Where the others call it good it is this node that is ill. */
    return end_trial(r, r->can_roll_back && !view->peers_good ? ROLLOUT_BECOMES_BAD
                                                              : ROLLOUT_BECOMES_UNHEALTHY);
}

/* Whether a node that is away, or has yet to fetch the commit, may still find that it fails. Once
 * the commit is good, that node could no longer roll it back. A new node has no commit to roll back
 * to, but during a drain its peers would take its verdict on a commit that nobody has run. */
static bool awaits_absent_node(const struct rollout *r, const struct rollout_view *view)
{
    return view->ready && view->untried && view->peers_missed && !view->peers_good &&
           (r->can_roll_back || (r->roll_back && view->drained));
}

enum rollout_verdict rollout_look(struct rollout *r, mono_t now, const struct rollout_view *view)
{
    bool was_ready = !mono_is_never(r->ready_since);
    bool stable;

    assert(r->state != ROLLOUT_WAITING || !mono_is_never(r->deadline));
    if (r->state != ROLLOUT_WAITING && r->state != ROLLOUT_UNHEALTHY)
        return ROLLOUT_NO_CHANGE;
    r->can_roll_back = r->roll_back && view->has_way_back;
    if (view->ready != was_ready)
        r->ready_since = view->ready ? now : MONO_NEVER;
    /* Of replicas that are replaced one after the other each has the whole time for itself. */
    if ((view->waits || awaits_absent_node(r, view)) && r->state == ROLLOUT_WAITING)
        restart_timeout(r, now);
    /* Who is ready does not call good what others have yet to try. */
    if (view->peers_wait && r->state == ROLLOUT_WAITING)
        r->limit = mono_add(now, 2 * r->timeout_ms);
    /* What has moved here late, from a node that died, has not had its time. */
    if (!view->ready && r->state == ROLLOUT_WAITING)
        r->deadline =
            mono_max(r->deadline, mono_min(mono_add(view->since, r->timeout_ms), r->limit));
    /* Alone, this node is ready with little to do: what the others had is still on its way here. */
    r->taken_over =
        view->peers_left.ms != 0 ? mono_add(view->peers_left, 2 * r->timeout_ms) : (mono_t){0};
    r->stable_at = view->stable_at;
    r->fails_at = view->fails_at;
    r->waits = view->waits;
    r->was_peer_away = r->was_peer_away || view->peers_away;
    if ((view->peers_timed & ~r->peers_timed) != 0)
        r->peers_deadline = mono_add(now, r->timeout_ms);
    r->peers_timed = view->peers_timed;
    stable = view->ready && mono_reached(now, stable_from(r)) && !awaits_absent_node(r, view);
    if (r->state == ROLLOUT_UNHEALTHY) /* it may recover */
        return stable ? end_trial(r, ROLLOUT_BECOMES_GOOD) : ROLLOUT_NO_CHANGE;
    if (stable && (view->peers_ready || (mono_reached(now, r->taken_over) &&
                                         ((mono_reached(now, r->deadline) && !view->peers_trying) ||
                                          mono_reached(now, r->limit)))))
        return end_trial(r, ROLLOUT_BECOMES_GOOD);
    if (!view->ready && (mono_reached(now, r->deadline) ||
                         (view->fails_at.ms != 0 && mono_reached(now, view->fails_at))))
        return out_of_time(r, now, view);
    return ROLLOUT_NO_CHANGE;
}

mono_t rollout_deadline(const struct rollout *r, mono_t now)
{
    const mono_t times[] = {stable_from(r), r->deadline, r->limit, r->taken_over, r->fails_at};
    mono_t next = MONO_NEVER;

    if (r->state != ROLLOUT_WAITING && r->state != ROLLOUT_UNHEALTHY)
        return next;
    for (size_t i = 0; i < sizeof times / sizeof times[0]; i++)
        if (!mono_reached(now, times[i])) /* what has passed was looked at */
            next = mono_min(next, times[i]);
    return next;
}

mono_t rollout_estimate_rollback(const struct rollout *r, mono_t now)
{
    mono_t at = r->peers_timed != 0 ? r->peers_deadline : MONO_NEVER;

    if (r->state != ROLLOUT_WAITING || !r->can_roll_back)
        return MONO_NEVER;
    if (!r->waits && rollout_health(r, now) == VALUE_HEALTH_TRYING)
        at = mono_min(at, r->deadline);
    return r->fails_at.ms != 0 ? mono_min(at, r->fails_at) : at;
}

uint8_t rollout_health(const struct rollout *r, mono_t now)
{
    bool stable = !mono_is_never(r->ready_since) && mono_reached(now, stable_from(r));

    switch (r->state) {
    case ROLLOUT_WAITING:
        return stable ? VALUE_HEALTH_READY : VALUE_HEALTH_TRYING;
    case ROLLOUT_GOOD:
        return VALUE_HEALTH_GOOD;
    case ROLLOUT_UNHEALTHY:
        return VALUE_HEALTH_UNHEALTHY;
    default:
        return VALUE_HEALTH_NONE;
    }
}
