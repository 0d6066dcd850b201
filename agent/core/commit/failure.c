#include "agent/core/commit/failure.h"

#include <stdio.h>
#include <string.h>

#define KEY "failure"

static bool is_held(const struct commits *commits, const char *commit)
{
    const struct desired *held = commits->held.event.desired;

    return held != NULL && strcmp(held->commit, commit) == 0;
}

/* ---- the cause ---- */

void failure_publish(struct commits *commits)
{
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    if (value_failure_encode(&commits->rollout.marks.failure, bytes, sizeof bytes, &len) ==
        ERR_NONE)
        flock_publish(commits->flock, KEY, bytes, len);
}

/* Keeps @failure if it outranks the known one. False: it does not. */
static bool adopt(struct commits *commits, const struct value_failure *failure)
{
    if (!value_failure_outranks(failure, &commits->rollout.marks.failure))
        return false;
    commits->rollout.marks.failure = *failure;
    failure_publish(commits);
    return true;
}

/* Offers @failure as what this node has found now. */
static void offer(struct commits *commits, struct value_failure failure)
{
    const struct value_failure *known = &commits->rollout.marks.failure;

    failure.number = known->number + (strcmp(known->commit, failure.commit) != 0);
    failure.until = commits->core->wall > 0 ? commits->core->wall : 0;
    snprintf(failure.node, sizeof failure.node, "%s", commits->core->config.head.name);
    (void)adopt(commits, &failure);
}

void failure_prepare(struct commits *commits, const struct commit_view *view)
{
    struct value_failure *unready = &commits->rollout.unready;

    unready->commit[0] = '\0';
    if (view->rollout.ready)
        return;
    unready->waited = view->rollout.blocked;
    unready->since = view->cause->log_since > 0 ? view->cause->log_since : 0;
    memcpy(unready->commit, commits->rollout.commit, sizeof unready->commit);
    memcpy(unready->log, view->cause->log, sizeof unready->log);
    memcpy(unready->cause, view->cause->text, sizeof unready->cause);
}

void failure_report(struct commits *commits, const struct commit_view *view)
{
    failure_prepare(commits, view);
    offer(commits, commits->rollout.unready);
}

void failure_seen(struct commits *commits, const struct record_view *record)
{
    struct value_failure failure;

    if (value_failure_decode(record->value, record->value_len, &failure) == ERR_NONE &&
        adopt(commits, &failure))
        commits_persist(commits, strcmp(failure.commit, commits->rollout.marks.bad[0]) == 0
                                     ? failure.cause
                                     : "");
}

const struct value_failure *failure_current(const struct commits *commits)
{
    const struct value_failure *failure = &commits->rollout.marks.failure;

    if (failure->number > 0 && strcmp(commits->rollout.instead, failure->commit) == 0 &&
        (commits->rollout.state == ROLLOUT_WAITING || commits->rollout.state == ROLLOUT_UNHEALTHY))
        return failure;
    for (size_t i = 0; failure->number > 0 && i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];
        const struct value_commit *c = &peer->commit;
        if (flock_present(peer) &&
            ((c->health == VALUE_HEALTH_BACK && strcmp(c->bad, failure->commit) == 0) ||
             (c->health == VALUE_HEALTH_UNHEALTHY && strcmp(c->commit, failure->commit) == 0)))
            return failure;
    }
    return NULL;
}

/* ---- the marks ---- */

/* Marks @commit as bad, and leaves it if it runs or is held here. @node has found that it fails. */
static void give_up(struct commits *commits, const char *commit, const char *node)
{
    struct rollout *r = &commits->rollout;
    const struct value_failure *failure = &r->marks.failure;
    bool held = is_held(commits, commit);
    /* A node that waited for a canary is left alone: the canary shows the rollback. */
    bool returns =
        held && (commits->held.unbuilt || strcmp(node, commits->core->config.head.name) == 0);
    char bad[COMMIT_TEXT], cause[VALUE_REASON_MAX];
    bool back;

    snprintf(bad, sizeof bad, "%s", commit); /* @commit may be freed or replaced below */
    if (held)
        canary_drop(commits);
    if (!rollout_given_up(r, bad, &back))
        return;
    if (returns && (r->state == ROLLOUT_WAITING || r->state == ROLLOUT_UNHEALTHY)) {
        /* The applied commit keeps its probation. As "rolled back", peers would take it as good. */
        memcpy(r->instead, bad, sizeof r->instead);
        commits_switch_to(commits, commits->own.commit); /* store it as applied again */
    } else if (returns && r->marks.good[0][0] != '\0') {
        rollout_return(r, r->marks.good[0], bad);
        back = true;
    }
    if (strcmp(failure->commit, bad) == 0 && failure->waited && !r->unready.waited &&
        strcmp(r->unready.commit, bad) == 0)
        offer(commits, r->unready); /* the peer may have waited for this instance */
    if (strcmp(failure->commit, bad) == 0)
        memcpy(cause, failure->cause, sizeof cause);
    else
        snprintf(cause, sizeof cause, "%.64s rolled it back; see agentctl history there", node);
    commits_persist(commits, cause);
    if (back) {
        outbox_event(commits->outbox, EFFECT_ERROR, "commit",
                     "commit %.10s failed: %s. Rolling back to %.10s", bad, cause,
                     r->marks.good[0]);
        commits_switch_to(commits, r->marks.good[0]);
    }
    commits_publish(commits);
    commits_fetch_again(commits);
}

void commits_fail(struct commits *commits, const char *commit, const char *cause, const char *log,
                  int64_t since)
{
    struct value_failure failure = {.since = since > 0 ? since : 0};

    snprintf(failure.log, sizeof failure.log, "%s", log);
    snprintf(failure.commit, sizeof failure.commit, "%s", commit);
    snprintf(failure.cause, sizeof failure.cause, "%s", cause);
    if (!rollout_is_bad(&commits->rollout, commit))
        offer(commits, failure);
    give_up(commits, commit, commits->core->config.head.name);
}

void commits_follow_rollback(struct commits *commits, const struct peer *peer)
{
    struct record_view record;

    if (records_get(commits->flock->records, peer->id, KEY, &record) == ERR_NONE)
        failure_seen(commits, &record); /* its news may be queued behind that of the mark */
    if (peer->commit.bad[0] != '\0')
        give_up(commits, peer->commit.bad, peer->head.name);
}

/* A node that has just joined has no good commit, so it cannot mark another one as bad. */
static const struct peer *find_stuck_peer(const struct commits *commits, const char *commit)
{
    const struct peer *stuck = NULL;

    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];
        if (peer->self || !flock_present(peer) || strcmp(peer->commit.commit, commit) != 0)
            continue;
        if (commits_peer_proven(peer))
            return NULL;
        if (peer->commit.health == VALUE_HEALTH_UNHEALTHY)
            stuck = peer;
    }
    return stuck;
}

void failure_update(struct commits *commits)
{
    const struct rollout *r = &commits->rollout;
    const char *commit = r->marks.failure.commit;
    bool may_roll_back = is_held(commits, commit) ? commits->held.event.desired->sync.rollback
                                                  : r->state == ROLLOUT_WAITING && r->roll_back &&
                                                        strcmp(r->commit, commit) == 0;
    const struct peer *stuck =
        may_roll_back && r->marks.good[0][0] != '\0' ? find_stuck_peer(commits, commit) : NULL;

    if (stuck != NULL)
        give_up(commits, commit, stuck->head.name);
    if (r->state == ROLLOUT_BACK) /* a peer that returns may publish nothing new */
        commits_fetch_all(commits);
    if (strcmp(failure_announced(commits), commits->own.bad) != 0)
        commits_publish(commits);
}

const char *failure_announced(const struct commits *commits)
{
    const struct rollout *r = &commits->rollout;

    for (size_t i = 0; r->marks.bad[1][0] != '\0' && i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];
        const struct value_commit *c = &peer->commit;
        if (peer->self || !flock_present(peer) || strcmp(c->commit, c->bad) == 0)
            continue;
        if (strcmp(c->commit, commits->own.commit) != 0 && rollout_is_bad(r, c->commit))
            return c->commit;
        if (c->next[0] != '\0' && rollout_is_bad(r, c->next))
            return c->next;
    }
    return r->marks.bad[0];
}
