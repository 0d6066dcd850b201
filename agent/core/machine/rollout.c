#include "agent/core/machine/rollout.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

static bool same(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

/* Puts @commit first; what was last falls out. */
static void push(char (*list)[COMMIT_TEXT], size_t max, const char *commit)
{
    memmove(list[1], list[0], (max - 1) * sizeof list[0]);
    snprintf(list[0], sizeof list[0], "%s", commit);
}

/* Takes @commit out. */
static void drop(char (*list)[COMMIT_TEXT], size_t max, const char *commit)
{
    size_t kept = 0;

    for (size_t i = 0; i < max; i++)
        if (!same(list[i], commit))
            memmove(list[kept++], list[i], sizeof list[0]);
    for (; kept < max; kept++)
        list[kept][0] = '\0';
}

void rollout_init(struct rollout *r, const struct rollout_marks *marks)
{
    *r = (struct rollout){.deadline = MONO_NEVER, .limit = MONO_NEVER, .ready_since = MONO_NEVER};
    if (marks != NULL)
        r->marks = *marks;
    for (size_t i = 0; i < ROLLOUT_BAD_MAX; i++) /* bad overrides good, whatever was stored */
        drop(r->marks.good, ROLLOUT_GOOD_MAX, r->marks.bad[i]);
}

bool rollout_is_bad(const struct rollout *r, const char *commit)
{
    for (size_t i = 0; i < ROLLOUT_BAD_MAX && r->marks.bad[i][0] != '\0'; i++)
        if (same(r->marks.bad[i], commit))
            return true;
    return false;
}

bool rollout_was_good(const struct rollout *r, const char *commit)
{
    for (size_t i = 0; i < ROLLOUT_GOOD_MAX; i++)
        if (same(r->marks.good[i], commit))
            return true;
    return false;
}

/* The rules of docs/design/commits.md that hold between any two calls. */
static void check_rules(const struct rollout *r)
{
    /* Bad overrides good, so no rollback leads to a bad commit. */
    for (size_t i = 0; i < ROLLOUT_GOOD_MAX; i++)
        assert(!rollout_is_bad(r, r->marks.good[i]));
    /* A bad commit is not tried again, and every health check has a timeout. */
    assert(r->state != ROLLOUT_WAITING || !rollout_is_bad(r, r->commit));
    assert((r->state == ROLLOUT_WAITING) == !mono_is_never(r->deadline));
    assert(r->extensions <= ROLLOUT_EXTENSIONS);
    /* The next rollback returns to the commit that is good now. */
    assert(r->state != ROLLOUT_GOOD || same(r->marks.good[0], r->commit));
}

static void mark_good(struct rollout *r, const char *commit)
{
    r->deadline = r->limit = MONO_NEVER;
    if (same(r->marks.good[0], commit))
        return;
    drop(r->marks.good, ROLLOUT_GOOD_MAX, commit);
    push(r->marks.good, ROLLOUT_GOOD_MAX, commit);
}

void rollout_return(struct rollout *r, const char *commit, const char *bad)
{
    assert(!rollout_is_bad(r, commit));
    mark_good(r, commit);
    r->state = ROLLOUT_BACK;
    snprintf(r->commit, sizeof r->commit, "%s", bad);
}

static void become_good(struct rollout *r)
{
    mark_good(r, r->commit);
    r->state = ROLLOUT_GOOD;
    if (r->instead[0] != '\0') /* what was pushed last still does not run */
        rollout_return(r, r->marks.good[0], r->instead);
    check_rules(r);
}

static mono_t stable_from(const struct rollout *r)
{
    return mono_max(mono_add(r->ready_since, ROLLOUT_STABLE_MS), r->stable_at);
}

static void begin_trial(struct rollout *r, mono_t now, int64_t timeout_ms)
{
    r->state = ROLLOUT_WAITING;
    r->timeout_ms = timeout_ms;
    r->deadline = mono_add(now, timeout_ms);
    r->limit = mono_add(now, 2 * timeout_ms);
    r->ready_since = MONO_NEVER;
    r->stable_at = r->fails_at = (mono_t){0};
    r->waits = false;
    r->peers_timed = 0;
    r->extensions = 0;
    check_rules(r);
}

void rollout_reopen(struct rollout *r, mono_t now, const char *commit, int64_t timeout_ms)
{
    if (r->state == ROLLOUT_BACK)
        memcpy(r->instead, r->commit, sizeof r->instead);
    snprintf(r->commit, sizeof r->commit, "%s", commit);
    begin_trial(r, now, timeout_ms);
}

void rollout_applied(struct rollout *r, mono_t now, const char *commit, int64_t timeout_ms,
                     bool roll_back)
{
    bool back = r->state == ROLLOUT_BACK && same(r->marks.good[0], commit);

    if (back) /* it arrived where it was sent; the record goes on naming what was given up */
        return;
    if (r->state != ROLLOUT_NONE && same(r->commit, commit)) /* the same again */
        return;
    snprintf(r->commit, sizeof r->commit, "%s", commit);
    r->roll_back = roll_back;
    r->instead[0] = '\0';
    begin_trial(r, now, timeout_ms);
    if (timeout_ms == 0 || same(r->marks.good[0], commit))
        become_good(r);
}

static void give_up(struct rollout *r, const char *commit)
{
    push(r->marks.bad, ROLLOUT_BAD_MAX, commit);
    drop(r->marks.good, ROLLOUT_GOOD_MAX, commit);
}

bool rollout_given_up(struct rollout *r, const char *commit, bool *go_back)
{
    bool running = r->state != ROLLOUT_NONE && r->state != ROLLOUT_BACK && same(r->commit, commit);

    *go_back = false;
    if (commit[0] == '\0' || rollout_is_bad(r, commit))
        return false;
    give_up(r, commit);
    if (running) {
        *go_back = r->marks.good[0][0] != '\0';
        r->state = *go_back ? ROLLOUT_BACK : ROLLOUT_UNHEALTHY;
        r->deadline = r->limit = MONO_NEVER;
    }
    check_rules(r);
    return true;
}

/* A commit that is tried a second time is the only good one left if a peer gives up the other. */
static bool can_roll_back(const struct rollout *r)
{
    return r->roll_back && r->marks.good[0][0] != '\0' && !same(r->marks.good[0], r->commit);
}

static enum rollout_verdict out_of_time(struct rollout *r, mono_t now,
                                        const struct rollout_view *view)
{
    /* What it waits for may be on a node that is away: not the commit's fault. */
    if (view->blocked && view->peers_away && r->extensions < ROLLOUT_EXTENSIONS) {
        r->extensions++;
        r->deadline = mono_add(now, r->timeout_ms);
        r->limit = mono_add(now, 2 * r->timeout_ms);
        return ROLLOUT_NO_CHANGE;
    }
    r->deadline = r->limit = MONO_NEVER;
    /* Where the others call it good it is this node that is ill. */
    if (!can_roll_back(r) || view->peers_good) {
        r->state = ROLLOUT_UNHEALTHY;
        return ROLLOUT_BECOMES_UNHEALTHY;
    }
    give_up(r, r->commit);
    assert(r->marks.good[0][0] != '\0'); /* there is somewhere to go back to */
    r->state = ROLLOUT_BACK;
    check_rules(r);
    return ROLLOUT_BECOMES_BAD;
}

/* Whether a node that is away, or has yet to fetch the commit, may still find that it fails. Once
 * the commit is good, that node could no longer roll it back. A new node has no commit to roll back
 * to, but during a drain its peers would take its verdict on a commit that nobody has run. */
static bool awaits_absent_node(const struct rollout *r, const struct rollout_view *view)
{
    return view->ready && view->untried && view->peers_missed && !view->peers_good &&
           (can_roll_back(r) || (r->roll_back && view->drained));
}

enum rollout_verdict rollout_look(struct rollout *r, mono_t now, const struct rollout_view *view)
{
    bool was_ready = !mono_is_never(r->ready_since);
    bool stable;

    check_rules(r);
    if (r->state != ROLLOUT_WAITING && r->state != ROLLOUT_UNHEALTHY)
        return ROLLOUT_NO_CHANGE;
    if (view->ready != was_ready)
        r->ready_since = view->ready ? now : MONO_NEVER;
    /* Of replicas that are replaced one after the other each has the whole time for itself. */
    if ((view->waits || awaits_absent_node(r, view)) && r->state == ROLLOUT_WAITING) {
        r->deadline = mono_add(now, r->timeout_ms);
        r->limit = mono_add(now, 2 * r->timeout_ms);
    }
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
    if ((view->peers_timed & ~r->peers_timed) != 0)
        r->peers_deadline = mono_add(now, r->timeout_ms);
    r->peers_timed = view->peers_timed;
    stable = view->ready && mono_reached(now, stable_from(r));
    if (r->state == ROLLOUT_UNHEALTHY) { /* it may recover, if nobody gave it up */
        if (!stable || rollout_is_bad(r, r->commit) || awaits_absent_node(r, view))
            return ROLLOUT_NO_CHANGE;
        become_good(r);
        return ROLLOUT_BECOMES_GOOD;
    }
    if (stable && !awaits_absent_node(r, view) &&
        (view->peers_ready || (mono_reached(now, r->taken_over) &&
                               ((mono_reached(now, r->deadline) && !view->peers_trying) ||
                                mono_reached(now, r->limit))))) {
        become_good(r);
        return ROLLOUT_BECOMES_GOOD;
    }
    if (!view->ready && (mono_reached(now, r->deadline) ||
                         (view->fails_at.ms != 0 && mono_reached(now, view->fails_at))))
        return out_of_time(r, now, view);
    if (view->ready != was_ready)
        return view->ready ? ROLLOUT_BECOMES_READY : ROLLOUT_BECOMES_UNREADY;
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

    if (r->state != ROLLOUT_WAITING || !can_roll_back(r))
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
    case ROLLOUT_BACK:
        return VALUE_HEALTH_BACK;
    default:
        return VALUE_HEALTH_NONE;
    }
}
