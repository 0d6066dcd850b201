#include "agent/core/commit/failure.h"

#include <stdio.h>
#include <string.h>

#include "agent/core/commit/apps.h"

#define KEY "failure"
#define CULPRIT_KEY "culprit"

/* ---- the cause ---- */

void failure_publish(struct commits *commits)
{
    flock_publish_value(commits->flock, KEY, &value_failure_codec, &commits->marks.failure);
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

struct blame failure_describe(const struct commit_row *row, const struct evidence *cause)
{
    struct blame found = {.failure.since = cause->log_since > 0 ? cause->log_since : 0,
                          .culprit = {.stage = cause->stage, .applied = row->state >= ROW_TRYING}};

    memcpy(found.failure.commit, row->id, COMMIT_TEXT);
    memcpy(found.failure.log, cause->log, sizeof cause->log);
    memcpy(found.failure.cause, cause->text, sizeof cause->text);
    memcpy(found.culprit.commit, row->id, COMMIT_TEXT);
    if (cause->workload != NULL)
        snprintf(found.culprit.workload, NODE_NAME_MAX + 1, "%s", cause->workload->name);
    return found;
}

bool failure_read_culprit(const struct commits *commits, struct value_culprit *culprit)
{
    const struct value_failure *failure = &commits->marks.failure;

    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];

        if (strcmp(peer->head.name, failure->node) == 0 &&
            flock_has_record(commits->flock, peer->id, CULPRIT_KEY))
            return flock_read(commits->flock, peer->id, CULPRIT_KEY, &value_culprit_codec,
                              culprit) &&
                   strcmp(culprit->commit, failure->commit) == 0;
    }
    return false;
}

void failure_offer(struct commits *commits, struct blame found)
{
    const struct value_failure *known = &commits->marks.failure;
    bool is_new = strcmp(known->commit, found.failure.commit) != 0;
    struct value_culprit last;

    found.failure.number = known->number + is_new;
    found.failure.until = commits->core->wall > 0 ? commits->core->wall : 0;
    memcpy(found.failure.node, commits->core->config.head.name, sizeof found.failure.node);
    if (failure_read_culprit(commits, &last) && last.workload[0] != '\0' &&
        strcmp(last.workload, found.culprit.workload) == 0)
        memcpy(found.culprit.before, is_new ? last.commit : last.before, COMMIT_TEXT);
    if (value_failure_outranks(&found.failure, known))
        flock_publish_value(commits->flock, CULPRIT_KEY, &value_culprit_codec, &found.culprit);
    (void)adopt(commits, &found.failure);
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
    const struct value_failure *unready = &commits->unready.failure;
    struct commit_row *row = rows_add(&commits->table, commit, true);
    bool is_in_use = row == commits->choice.prepare || row == commits->choice.run;
    char cause[VALUE_REASON_MAX];

    /* What is good on one node stays good, unless an older member would roll it back anyway. */
    if (row->state == ROW_FAILED ||
        ((row->state == ROW_GOOD || row->proven) && commits_all_current(commits)))
        return;
    row->quiet = row->state == ROW_AWAITING_CANARY;
    rows_set(&commits->table, row, ROW_FAILED);
    if (strcmp(failure->commit, row->id) == 0 && failure->waited && !unready->waited &&
        strcmp(unready->commit, row->id) == 0)
        failure_offer(commits, commits->unready); /* the peer may have waited for this instance */
    if (strcmp(failure->commit, row->id) == 0)
        memcpy(cause, failure->cause, sizeof cause);
    else
        snprintf(cause, sizeof cause, "%.64s rolled it back; see agentctl history there", node);
    commits_persist(commits, row, cause);
    if (is_in_use && !row->quiet && commits->marks.good[0][0] != '\0')
        outbox_event(commits->outbox, EFFECT_ERROR, "commit",
                     "commit %.10s failed: %s. %s %.10s. It is not retried: push a new commit",
                     row->id, cause, row == commits->choice.run ? "Rolling back to" : "Staying on",
                     row == commits->choice.run ? commits->marks.good[0] : commits->own.commit);
}

void failure_reject(struct commits *commits, const struct commit_row *row,
                    const struct evidence *cause)
{
    apps_fail(commits, row, cause);
    failure_offer(commits,
                  row == commits->choice.run ? commits->unready : failure_describe(row, cause));
    give_up(commits, row->id, commits->core->config.head.name);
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
        commits->choice.good == NULL || row->state < ROW_PLACING || row->state > ROW_TRYING)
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
