/* The trial of the running commit: collects the evidence, and records the verdict in the table. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/apps.h"
#include "agent/core/commit/failure.h"
#include "agent/core/commit/gates.h"

/* ---- what the commit changed ---- */

static const struct desired *find_baseline(const struct commits *commits)
{
    return commits->choice.good != NULL ? commits->choice.good->desired : NULL;
}

bool commits_changed(const struct commits *commits, const struct desired_workload *w)
{
    return !w->cron && (standing_differs(find_baseline(commits), w) || apps_is_untried(commits, w));
}

const struct desired *commits_find_before(const struct commits *commits,
                                          const struct commit_row *row,
                                          const struct desired_workload *w)
{
    if (row->state != ROW_GOOD)
        return row->proven ? NULL : find_baseline(commits);
    if (!apps_is_untried(commits, w)) /* only the end of a suspension is new */
        return NULL;
    return row->desired == commits->base ? commits->previous : commits->base;
}

bool commits_just_changed(const struct commits *commits, const struct desired_workload *w)
{
    return standing_differs(commits->previous, w);
}

/* ---- the verdict ---- */

static void view_peers(const struct commits *commits, struct rollout_view *view)
{
    const char *commit = commits->own.commit;
    bool held = false;

    view->peers_ready = true;
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];
        uint8_t health = peer->commit.health;
        bool has_it = strcmp(peer->commit.commit, commit) == 0;
        bool has_tried = health == VALUE_HEALTH_READY || commits_peer_proven(peer);
        view->drained = view->drained || peer->facts.draining;
        view->peers_missed = view->peers_missed || view->drained;
        if (peer->self || peer->head.role == VALUE_ROLE_WITNESS)
            continue;
        view->peers_missed = view->peers_missed || !has_it || (!has_tried && !flock_present(peer));
        if (!flock_present(peer)) {
            /* After a restart, an absent peer's commit is unknown: this one may have crashed it. */
            bool unknown = peer->commit.commit[0] == '\0' && commits->core->desired_number == 1;
            view->peers_away = true;
            /* If a peer vanished during probation, wait and see how its work fares elsewhere. */
            view->peers_ready = view->peers_ready && !unknown && (!has_it || has_tried);
            if (has_it && !has_tried)
                view->peers_left = mono_max(view->peers_left, peer->since);
            continue;
        }
        /* A peer that still holds the commit back has not tried it. */
        view->peers_ready = view->peers_ready && has_it && has_tried;
        held = held || canary_holds(peer, commit);
        /* An agent that has just started publishes no commit until it has read its branch. */
        view->peers_trying = view->peers_trying || peer->commit.commit[0] == '\0' ||
                             (has_it && health == VALUE_HEALTH_TRYING);
    }
    /* A node that is behind must not fail what the others have long passed. */
    view->peers_good = commits_running(commits)->proven ||
                       (commits->choice.prepare != NULL && commits->choice.prepare->proven);
    /* Avoid a deadlock: work here may depend on a node that waits for this canary. */
    view->ready = view->ready || (view->blocked && held);
}

bool commits_on_trial(const struct commits *commits)
{
    return (commits->rollout.state == ROLLOUT_WAITING ||
            commits->rollout.state == ROLLOUT_UNHEALTHY) &&
           commits->choice.run != NULL && strcmp(commits->choice.run->id, commits->own.commit) == 0;
}

void commits_reopen(struct commits *commits)
{
    const struct desired_sync *sync = &commits->core->desired->sync;

    rollout_begin(&commits->rollout, commits->core->now, (int64_t)sync->health_timeout_s * 1000,
                  sync->rollback);
}

static void give_verdict(struct commits *commits, struct commit_view *view)
{
    struct commit_row *row = commits->choice.run;
    const struct desired_workload *culprit = view->cause != NULL ? view->cause->workload : NULL;
    bool is_late = culprit != NULL && apps_is_untried(commits, culprit);

    /* An untried version came with a commit that is good, so the running one is not at fault. */
    view->rollout.has_way_back = commits->choice.good != NULL && row->state != ROW_GOOD && !is_late;
    switch (rollout_look(&commits->rollout, commits->core->now, &view->rollout)) {
    case ROLLOUT_NO_CHANGE:
        break;
    case ROLLOUT_BECOMES_GOOD:
        outbox_event(commits->outbox, EFFECT_INFO, "commit", "commit %.10s is ready", row->id);
        apps_pass(commits, view);
        commits_mark_good(commits, row, true);
        break;
    case ROLLOUT_BECOMES_BAD:
        assert(!view->rollout.ready && !row->proven);
        failure_reject(commits, row, view->cause);
        break;
    case ROLLOUT_BECOMES_UNHEALTHY:
        if (apps_fail_late(commits, row, view->cause)) {
            commits_reopen(commits); /* for the version that comes back */
            break;
        }
        outbox_event(commits->outbox, EFFECT_ERROR, "commit",
                     "commit %.10s is not healthy: %s. It stays applied: %s", row->id,
                     view->cause->text,
                     view->rollout.peers_good     ? "it is good on other nodes"
                     : commits->rollout.roll_back ? "there is no commit to roll back to"
                                                  : "sync.rollback is false");
        if (!view->rollout.peers_good && !is_late)
            failure_offer(commits, commits->unready);
        break;
    }
}

void commits_door(struct commits *commits, const struct node_event_door *door)
{
    commits->door_reloading = door->reloading;
    if (!door->reloading && (door->refused || door->open))
        snprintf(commits->door_refused, sizeof commits->door_refused, "%s",
                 door->refused ? commits->own.commit : "");
}

void commits_add_evidence(const struct commits *commits, struct commit_view *view,
                          const struct evidence *item)
{
    struct evidence *grown = realloc(view->items, (view->count + 1) * sizeof *grown);

    if (grown == NULL) {
        commits->outbox->no_memory = true;
        return;
    }
    view->items = grown;
    view->items[view->count++] = *item;
}

void commits_evaluate(struct commits *commits, struct commit_view *view)
{
    static const struct evidence refused = {
        .why = WHY_PROXY, .text = "HAProxy rejects its reverse proxy configuration"};

    assert(commits_on_trial(commits));
    if (strcmp(commits->door_refused, commits->own.commit) == 0)
        commits_add_evidence(commits, view, &refused);
    commits_view_k3s(commits, view);
    view->cause = judge_evidence(view->items, view->count, &view->rollout);
    view_peers(commits, &view->rollout);
    commits->unready = view->rollout.ready ? (struct blame){0}
                                           : failure_describe(commits->choice.run, view->cause);
    commits->unready.failure.waited = view->rollout.blocked;
    if (!commits->outbox->no_memory && !apps_is_reloading(commits, commits->choice.run) &&
        !commits->door_reloading)
        give_verdict(commits, view);
    free(view->items);
}
