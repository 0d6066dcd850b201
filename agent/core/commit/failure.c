#include "agent/core/commit/failure.h"

#include <stdio.h>
#include <string.h>

#define KEY "failure"

/* ---- the cause ---- */

void failure_publish(struct commits *commits)
{
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    if (value_failure_encode(&commits->marks.failure, bytes, sizeof bytes, &len) == ERR_NONE)
        flock_publish(commits->flock, KEY, bytes, len);
}

/* Keeps @failure if it outranks the known one. False: it does not. */
static bool adopt(struct commits *commits, const struct value_failure *failure)
{
    if (!value_failure_outranks(failure, &commits->marks.failure))
        return false;
    commits->marks.failure = *failure;
    failure_publish(commits);
    return true;
}

/* Offers @failure as what this node has found now. */
static void offer(struct commits *commits, struct value_failure failure)
{
    const struct value_failure *known = &commits->marks.failure;

    failure.number = known->number + (strcmp(known->commit, failure.commit) != 0);
    failure.until = commits->core->wall > 0 ? commits->core->wall : 0;
    snprintf(failure.node, sizeof failure.node, "%s", commits->core->config.head.name);
    (void)adopt(commits, &failure);
}

void failure_prepare(struct commits *commits, const struct commit_view *view)
{
    struct value_failure *unready = &commits->unready;

    unready->commit[0] = '\0';
    if (view->rollout.ready)
        return;
    unready->waited = view->rollout.blocked;
    unready->since = view->cause->log_since > 0 ? view->cause->log_since : 0;
    memcpy(unready->commit, commits->own.commit, sizeof unready->commit);
    memcpy(unready->log, view->cause->log, sizeof unready->log);
    memcpy(unready->cause, view->cause->text, sizeof unready->cause);
}

void failure_seen(struct commits *commits, const struct record_view *record)
{
    struct value_failure failure;

    if (value_failure_decode(record->value, record->value_len, &failure) == ERR_NONE &&
        adopt(commits, &failure))
        commits_persist(commits, rows_find(&commits->table, failure.commit), failure.cause);
}

const struct value_failure *failure_current(const struct commits *commits)
{
    const struct value_failure *failure = &commits->marks.failure;

    if (commits->choice.failed != NULL && commits_on_trial(commits) &&
        strcmp(commits->choice.failed->id, failure->commit) == 0)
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

/* Marks @commit as bad; the next choice leaves it. @node has found that it fails. */
static void give_up(struct commits *commits, const char *commit, const char *node)
{
    const struct value_failure *failure = &commits->marks.failure;
    struct commit_row *row = rows_add(&commits->table, commit, true);
    bool is_in_use = row == commits->choice.prepare || row == commits->choice.run;
    char cause[VALUE_REASON_MAX];

    /* What is good on one node stays good, unless an older member would roll it back anyway. */
    if (row->state == ROW_FAILED ||
        ((row->state == ROW_GOOD || row->proven) && commits_all_current(commits)))
        return;
    row->quiet = row->state == ROW_AWAITING_CANARY;
    rows_set(&commits->table, row, ROW_FAILED);
    if (strcmp(failure->commit, row->id) == 0 && failure->waited && !commits->unready.waited &&
        strcmp(commits->unready.commit, row->id) == 0)
        offer(commits, commits->unready); /* the peer may have waited for this instance */
    if (strcmp(failure->commit, row->id) == 0)
        memcpy(cause, failure->cause, sizeof cause);
    else
        snprintf(cause, sizeof cause, "%.64s rolled it back; see agentctl history there", node);
    commits_persist(commits, row, cause);
    if (is_in_use && !row->quiet && commits->marks.good[0][0] != '\0')
        outbox_event(commits->outbox, EFFECT_ERROR, "commit",
                     "commit %.10s failed: %s. Rolling back to %.10s. It is not retried: push a "
                     "new commit",
                     row->id, cause,
                     row == commits->choice.run ? commits->marks.good[0] : commits->own.commit);
}

void failure_report(struct commits *commits, bool gives_up)
{
    offer(commits, commits->unready);
    if (gives_up)
        give_up(commits, commits->own.commit, commits->core->config.head.name);
}

void commits_fail(struct commits *commits, const char *commit, const char *cause, const char *log,
                  int64_t since)
{
    struct value_failure failure = {.since = since > 0 ? since : 0};

    snprintf(failure.log, sizeof failure.log, "%s", log);
    snprintf(failure.commit, sizeof failure.commit, "%s", commit);
    snprintf(failure.cause, sizeof failure.cause, "%s", cause);
    offer(commits, failure);
    give_up(commits, commit, commits->core->config.head.name);
}

void failure_follow(struct commits *commits, const struct peer *peer)
{
    struct record_view record;

    if (peer->self)
        return;
    if (records_get(commits->flock->records, peer->id, KEY, &record) == ERR_NONE)
        failure_seen(commits, &record); /* its news may be queued behind that of the mark */
    if (peer->commit.bad[0] != '\0')
        give_up(commits, peer->commit.bad, peer->head.name);
}

/* A node that has just joined has no good commit, so it cannot mark another one as bad. */
void failure_update(struct commits *commits)
{
    const struct commit_row *row = rows_find(&commits->table, commits->marks.failure.commit);

    if (row == NULL || row->desired == NULL || !row->desired->sync.rollback || row->proven ||
        commits->choice.good == NULL || row->state < ROW_BUILDING || row->state > ROW_TRYING)
        return;
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];

        if (!peer->self && flock_present(peer) && peer->commit.health == VALUE_HEALTH_UNHEALTHY &&
            strcmp(peer->commit.commit, row->id) == 0)
            give_up(commits, row->id, peer->head.name);
    }
}

const char *failure_announced(const struct commits *commits)
{
    if (commits_is_bad(commits, commits->own.commit))
        return commits->own.commit; /* else the peers would take it as proven */
    for (size_t i = 0; commits->marks.bad[1][0] != '\0' && i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];
        const struct value_commit *c = &peer->commit;
        if (peer->self || !flock_present(peer) || strcmp(c->commit, c->bad) == 0)
            continue;
        if (commits_is_bad(commits, c->commit))
            return c->commit;
        if (commits_is_bad(commits, c->next))
            return c->next;
    }
    return commits->marks.bad[0];
}
