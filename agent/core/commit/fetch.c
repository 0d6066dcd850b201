/* Publishes the applied commit and fetches the peers' commits. Git decides whether a commit is
 * newer, older or diverged; the executor reports that in NODE_COMMIT. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/apps.h"
#include "agent/core/commit/failure.h"
#include "proto/base/backoff.h"
#include "proto/record/value_codec.h"

#define FETCH_RETRY_MS 2000
#define FETCH_RETRY_MAX_MS 60000

void commits_publish(struct commits *commits)
{
    struct peer *self = flock_self(commits->flock);
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    commits->own.health = rollout_health(&commits->rollout, commits->core->now);
    snprintf(commits->own.bad, sizeof commits->own.bad, "%s", failure_announced(commits));
    canary_fill(commits, &commits->own);
    self->commit = commits->own;
    if (value_commit_encode(&commits->own, bytes, sizeof bytes, &len) == ERR_NONE)
        flock_publish(commits->flock, "commit", bytes, len);
}

static struct foreign_commit *find_commit(struct commits *commits, const char *commit)
{
    for (size_t i = 0; i < COMMITS_FOREIGN_MAX; i++)
        if (strcmp(commits->foreign[i].commit, commit) == 0)
            return &commits->foreign[i];
    return NULL;
}

/* Picks a peer that has the commit, preferably a present one; false: no peer has it any more. */
static bool find_source(const struct commits *commits, struct foreign_commit *known)
{
    const struct peer *source = NULL;

    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];
        if (peer->self || (strcmp(peer->commit.commit, known->commit) != 0 &&
                           strcmp(peer->commit.next, known->commit) != 0))
            continue;
        if (source == NULL || (flock_present(peer) && !flock_present(source)) ||
            (flock_present(peer) && node_id_equal(peer->id, known->from)))
            source = peer;
    }
    if (source != NULL)
        known->from = source->id;
    return source != NULL;
}

static void fetch_commit(struct commits *commits, struct foreign_commit *known)
{
    struct effect *effect = outbox_add(commits->outbox, EFFECT_FETCH);

    assert(known->commit[0] != '\0' && !node_id_equal(known->from, commits->core->config.self));
    effect->fetch.from = known->from;
    snprintf(effect->fetch.commit, sizeof effect->fetch.commit, "%s", known->commit);
    known->retry = MONO_NEVER;
}

static void fetch_if_unknown(struct commits *commits, const struct peer *peer, const char *commit)
{
    struct foreign_commit *known;

    if (commit[0] == '\0' || strcmp(commit, commits->own.commit) == 0 ||
        strcmp(commit, commits->own.next) == 0 || rollout_is_bad(&commits->rollout, commit))
        return;
    known = find_commit(commits, commit);
    if (known != NULL) {
        known->from = peer->id; /* the source for the next retry */
        return;
    }
    known = &commits->foreign[commits->foreign_next++ % COMMITS_FOREIGN_MAX];
    memset(known, 0, sizeof *known);
    snprintf(known->commit, sizeof known->commit, "%s", commit);
    known->from = peer->id;
    fetch_commit(commits, known);
}

static void fetch_from(struct commits *commits, const struct peer *peer)
{
    /* A rollback undoes the unproven commits before the bad one too. An absent peer's record may
     * still name one of them. */
    if (peer->self || (commits->rollout.state == ROLLOUT_BACK && !flock_present(peer) &&
                       !commits_peer_proven(peer)))
        return;
    fetch_if_unknown(commits, peer, peer->commit.commit);
    fetch_if_unknown(commits, peer, peer->commit.next);
}

void commits_seen(struct commits *commits, const struct peer *peer)
{
    if (peer->self)
        return;
    commits_follow_rollback(commits, peer);
    fetch_from(commits, peer);
}

void commits_fetch_all(struct commits *commits)
{
    for (size_t i = 0; i < commits->flock->peer_count; i++)
        fetch_from(commits, &commits->flock->peers[i]);
}

void commits_fetch_again(struct commits *commits)
{
    for (size_t i = 0; i < COMMITS_FOREIGN_MAX; i++)
        commits->foreign[i] = (struct foreign_commit){.retry = MONO_NEVER};
    commits_fetch_all(commits);
}

static void retry_later(struct commits *commits, struct foreign_commit *known)
{
    known->delay_ms = backoff_next(known->delay_ms, FETCH_RETRY_MS, FETCH_RETRY_MAX_MS);
    known->retry =
        mono_add(commits->core->now,
                 known->delay_ms / 2 + rng_range(commits->core->rng, 0, known->delay_ms / 2));
}

/* Records a refused commit. Emits one event per reason, however often the commit is retried. */
static void refuse_commit(struct commits *commits, const struct node_event_commit *event,
                          uint8_t state, const char *reason)
{
    const char *commit = event->commit;
    char text[VALUE_REASON_MAX];

    memcpy(commits->refused, commit, sizeof commits->refused);
    commits->refused_by = event->remote                          ? REFUSED_REMOTE
                          : find_commit(commits, commit) != NULL ? REFUSED_PEER
                                                                 : REFUSED_HERE;
    snprintf(text, sizeof text, "%.10s: %.140s", commit, reason);
    if (commits->own.state == state && strcmp(commits->own.reason, text) == 0)
        return;
    commits->own.state = state;
    snprintf(commits->own.reason, sizeof commits->own.reason, "%s", text);
    outbox_event(commits->outbox, EFFECT_ERROR, "commit",
                 state == VALUE_COMMIT_FAILED ? "commit %.10s is not applied: %.180s"
                                              : "commit %.10s has a diverged history: %.180s",
                 commit, reason);
    commits_publish(commits);
}

static bool is_refused(const struct commits *commits, enum refused_by by)
{
    return (commits->own.state == VALUE_COMMIT_FAILED ||
            commits->own.state == VALUE_COMMIT_DIVERGED) &&
           commits->refused_by == by;
}

/* Clears the refusal, because the commit's source has withdrawn it. */
static void clear_refusal(struct commits *commits)
{
    outbox_event(commits->outbox, EFFECT_INFO, "commit", "commit %.10s was withdrawn",
                 commits->refused);
    commits->own.state = commits->own.commit[0] != '\0' ? VALUE_COMMIT_APPLIED : VALUE_COMMIT_NONE;
    commits->own.reason[0] = '\0';
    commits_publish(commits);
}

void commits_clear_refusal(struct commits *commits)
{
    struct foreign_commit refused = {0};

    if (!is_refused(commits, REFUSED_PEER))
        return;
    memcpy(refused.commit, commits->refused, sizeof refused.commit);
    if (!find_source(commits, &refused))
        clear_refusal(commits);
}

void commits_result(struct commits *commits, const struct node_event_commit *event)
{
    struct foreign_commit *known = find_commit(commits, event->commit);
    const char *reason = event->reason != NULL ? event->reason : "";

    if (known != NULL &&
        (event->result == NODE_COMMIT_UNREACHABLE || event->result == NODE_COMMIT_BLOCKED))
        retry_later(commits, known);
    switch (event->result) {
    case NODE_COMMIT_UNREACHABLE:
        break;
    case NODE_COMMIT_OLDER:
    case NODE_COMMIT_SEEN:
        if (event->remote && is_refused(commits, REFUSED_REMOTE) &&
            strcmp(event->commit, commits->refused) != 0)
            clear_refusal(commits);
        break;
    case NODE_COMMIT_FAILED:
    case NODE_COMMIT_BLOCKED:
        refuse_commit(commits, event, VALUE_COMMIT_FAILED, reason);
        break;
    case NODE_COMMIT_DIVERGED:
        refuse_commit(commits, event, VALUE_COMMIT_DIVERGED, reason);
        break;
    }
}

void commits_applied(struct commits *commits, const struct node_event_desired *event,
                     const struct desired *old)
{
    struct value_commit *commit = &commits->own;

    assert(event->desired == commits->core->desired);
    if (old != NULL && strcmp(old->commit, event->desired->commit) != 0)
        commits_save_digests(commits, old, &commits->previous);
    memset(commit, 0, sizeof *commit);
    snprintf(commit->commit, sizeof commit->commit, "%s", event->desired->commit);
    snprintf(commit->subject, sizeof commit->subject, "%.150s",
             event->subject != NULL ? event->subject : "");
    commit->state = VALUE_COMMIT_APPLIED;
    commit->applied = event->applied;
    apps_applied(commits, event, old);
    if (commits->rollout.state == ROLLOUT_BACK && old != NULL)
        commits_report_rollback(commits, old);
    commits_publish(commits);
    if (old != NULL && strcmp(old->commit, commit->commit) != 0 &&
        rollout_was_good(&commits->rollout, commit->commit))
        commits_fetch_again(commits);
    /* A peer's commit that was waiting for this one may be of interest now. */
    for (size_t i = 0; i < commits->flock->peer_count; i++)
        commits_seen(commits, &commits->flock->peers[i]);
}

void commits_tick(struct commits *commits)
{
    desired_free(commits->held.dropped);
    commits->held.dropped = NULL;
    for (size_t i = 0; i < COMMITS_FOREIGN_MAX; i++)
        if (commits->foreign[i].commit[0] != '\0' &&
            mono_reached(commits->core->now, commits->foreign[i].retry)) {
            if (find_source(commits, &commits->foreign[i]))
                fetch_commit(commits, &commits->foreign[i]);
            else
                commits->foreign[i] = (struct foreign_commit){.retry = MONO_NEVER};
        }
}

mono_t commits_deadline(const struct commits *commits)
{
    mono_t next = mono_min(commits->apply_retry, commits->suspend_at);

    for (size_t i = 0; i < COMMITS_FOREIGN_MAX; i++)
        if (commits->foreign[i].commit[0] != '\0')
            next = mono_min(next, commits->foreign[i].retry);
    if (commits->core->desired != NULL)
        next = mono_min(next, rollout_deadline(&commits->rollout, commits->core->now));
    if (commits->held.unbuilt && commits->core->desired != NULL && !commits->core->left)
        next = mono_min(next, commits->held.fetch_until);
    return commits->held.event.desired != NULL ? mono_min(next, commits->held.missed_at) : next;
}

void commits_create(struct commits *commits, const struct core *core, struct outbox *outbox,
                    struct flock *flock)
{
    commits->core = core;
    commits->outbox = outbox;
    commits->flock = flock;
    commits->apply_retry = MONO_NEVER;
    commits->suspend_at = MONO_NEVER;
    rollout_init(&commits->rollout, core->config.marks);
    failure_publish(commits);
    commits_publish(commits);
    commits_suspend_create(commits);
    apps_create(commits);
}

void commits_free(struct commits *commits)
{
    canary_drop(commits);
    desired_free(commits->held.dropped);
    free(commits->baseline.pairs);
    free(commits->previous.pairs);
    standings_free(&commits->apps.standings);
    suspend_free(&commits->suspensions);
}
