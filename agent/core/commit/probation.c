/* Probation of the applied commit: waits for what it changed to be ready, or else rolls back. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/apps.h"
#include "agent/core/commit/failure.h"

#define APPLY_RETRY_MS 5000

/* ---- what the commit changed ---- */

static uint64_t find_digest(const struct digests *digests, const char *name)
{
    uint64_t key = hash64_string(name);

    for (size_t i = 0; i < digests->count; i++)
        if (digests->pairs[2 * i] == key)
            return digests->pairs[2 * i + 1];
    return 0;
}

void commits_save_digests(struct commits *commits, const struct desired *desired,
                          struct digests *digests)
{
    size_t count = desired->workload_count;
    uint64_t *pairs = malloc((2 * count + 1) * sizeof *pairs);

    if (pairs == NULL) {
        commits->outbox->no_memory = true;
        return;
    }
    for (size_t i = 0; i < count; i++) {
        pairs[2 * i] = hash64_string(desired->workloads[i].name);
        pairs[2 * i + 1] = desired->workloads[i].digest;
    }
    free(digests->pairs);
    *digests = (struct digests){.pairs = pairs, .count = count};
}

/* Saves the current good state as the baseline that the next commit is compared with. */
static void save_baseline(struct commits *commits)
{
    commits_save_digests(commits, commits->core->desired, &commits->baseline);
}

bool commits_changed(const struct commits *commits, const struct desired_workload *w)
{
    return !w->cron &&
           (find_digest(&commits->baseline, w->name) != w->digest || apps_is_untried(commits, w));
}

bool commits_had(const struct commits *commits, const struct desired_workload *w)
{
    return find_digest(&commits->baseline, w->name) != 0;
}

bool commits_just_changed(const struct commits *commits, const struct desired_workload *w)
{
    return find_digest(&commits->previous, w->name) != w->digest;
}

bool commits_peer_proven(const struct peer *peer)
{
    const struct value_commit *c = &peer->commit;

    return c->health == VALUE_HEALTH_GOOD ||
           (c->health == VALUE_HEALTH_BACK && strcmp(c->commit, c->bad) != 0);
}

bool commits_is_proven_by_peer(const struct commits *commits, const char *commit)
{
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];
        if (!peer->self && commits_peer_proven(peer) && strcmp(peer->commit.commit, commit) == 0)
            return true;
    }
    return false;
}

static bool is_proven(const struct commits *commits, const char *commit)
{
    return commits_is_proven_by_peer(commits, commit) ||
           strcmp(commits->rollout.marks.good[0], commit) == 0;
}

static void view_peers(const struct commits *commits, struct rollout_view *view)
{
    const char *commit = commits->rollout.commit;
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
    view->peers_good = commits_is_proven_by_peer(commits, commit);
    /* Avoid a deadlock: work here may depend on a node that waits for this canary. */
    view->ready = view->ready || (view->blocked && held);
}

/* ---- marks ---- */

static void emit_marks(struct commits *commits, const char *reason, const char *unready,
                       const char *ready)
{
    struct effect_marks *marks = calloc(1, sizeof *marks);

    if (marks == NULL) {
        commits->outbox->no_memory = true;
        return;
    }
    marks->marks = commits->rollout.marks;
    snprintf(marks->reason, sizeof marks->reason, "%s", reason);
    snprintf(marks->unready, sizeof marks->unready, "%s", unready);
    snprintf(marks->ready, sizeof marks->ready, "%s", ready);
    outbox_add(commits->outbox, EFFECT_MARKS)->marks = marks;
    outbox_defer_free(commits->outbox, marks);
}

void commits_persist(struct commits *commits, const char *reason)
{
    emit_marks(commits, reason, "", "");
}

void commits_switch_to(struct commits *commits, const char *commit)
{
    struct effect *effect = outbox_add(commits->outbox, EFFECT_APPLY);

    assert(commit[0] != '\0');
    snprintf(effect->apply.commit, sizeof effect->apply.commit, "%s", commit);
    /* A retry passes apply_commit itself, which snprintf must not read and write at once. */
    snprintf(commits->apply_commit, sizeof commits->apply_commit, "%s", effect->apply.commit);
    commits->apply_retry = mono_add(commits->core->now, APPLY_RETRY_MS);
}

void commits_reopen(struct commits *commits)
{
    const struct desired *desired = commits->core->desired;

    rollout_reopen(&commits->rollout, commits->core->now, desired->commit,
                   (int64_t)desired->sync.health_timeout_s * 1000);
    commits_publish(commits);
}

static void give_verdict(struct commits *commits, struct commit_view *view)
{
    struct rollout *r = &commits->rollout;
    const struct desired_workload *culprit = view->cause != NULL ? view->cause->workload : NULL;
    bool is_late = culprit != NULL && apps_is_untried(commits, culprit);
    char before[COMMIT_TEXT];
    const char *why = view->cause != NULL ? view->cause->text : "";

    memcpy(before, r->marks.good[0], sizeof before);
    /* An untried version came with a commit that is good, so the running one is not at fault. */
    view->rollout.peers_good = view->rollout.peers_good || (is_late && !view->rollout.ready);
    switch (rollout_look(r, commits->core->now, &view->rollout)) {
    case ROLLOUT_NO_CHANGE:
        return;
    case ROLLOUT_BECOMES_GOOD:
        assert(view->rollout.ready &&
               mono_diff(commits->core->now, r->ready_since) >= ROLLOUT_STABLE_MS);
        outbox_event(commits->outbox, EFFECT_INFO, "commit", "commit %.10s is ready",
                     r->marks.good[0]);
        emit_marks(commits, "", "", r->marks.good[0]);
        apps_pass(commits, view, before);
        save_baseline(commits);
        commits->unproven = 0;
        break;
    case ROLLOUT_BECOMES_BAD:
        /* If other nodes report the commit good, the fault is on this node. */
        assert(r->roll_back && !view->rollout.ready && !view->rollout.peers_good);
        outbox_event(commits->outbox, EFFECT_ERROR, "commit",
                     "commit %.10s failed: %s. Rolling back to %.10s. It is not retried: push a "
                     "new commit",
                     r->commit, why, r->marks.good[0]);
        failure_report(commits, view);
        if (culprit != NULL)
            apps_fail(commits, commits->core->desired, culprit, why);
        commits_persist(commits, r->marks.failure.cause);
        commits_switch_to(commits, commits->rollout.marks.good[0]);
        break;
    case ROLLOUT_BECOMES_UNHEALTHY:
        if (is_late) {
            apps_fail_late(commits, commits->core->desired, culprit, why);
            commits_reopen(commits); /* for the version that comes back */
            break;
        }
        outbox_event(commits->outbox, EFFECT_ERROR, "commit",
                     "commit %.10s is not healthy: %s. It stays applied: %s", r->commit, why,
                     view->rollout.peers_good ? "it is good on other nodes"
                     : r->roll_back           ? "there is no commit to roll back to"
                                              : "sync.rollback is false");
        if (!view->rollout.peers_good)
            failure_report(commits, view);
        break;
    default:
        break;
    }
    commits_publish(commits);
}

/* ---- interface ---- */

/* commits_update rebuilds it in the same step. */
static void drop_baseline(struct commits *commits)
{
    free(commits->baseline.pairs);
    commits->baseline = (struct digests){0};
}

static void begin_probation(struct commits *commits, const struct node_event_desired *event)
{
    const struct desired_sync *sync = &event->desired->sync;
    struct rollout *r = &commits->rollout;
    bool is_new = r->state == ROLLOUT_NONE || strcmp(r->commit, event->desired->commit) != 0;

    assert(!rollout_is_bad(r, event->desired->commit)); /* nothing makes a node apply it again */
    commits->apply_retry = MONO_NEVER;
    if (event->instead != NULL && is_proven(commits, event->desired->commit)) {
        rollout_return(r, event->desired->commit, event->instead);
        drop_baseline(commits);
        return;
    }
    if (is_new && (r->state == ROLLOUT_WAITING || r->state == ROLLOUT_UNHEALTHY) &&
        mono_is_never(r->ready_since))
        emit_marks(commits, "", r->commit, "");
    rollout_applied(&commits->rollout, commits->core->now, event->desired->commit,
                    (int64_t)sync->health_timeout_s * 1000, sync->rollback);
    commits->unproven += is_new && r->state == ROLLOUT_WAITING;
    if (event->instead != NULL)
        snprintf(r->instead, sizeof r->instead, "%s", event->instead);
    if (r->state == ROLLOUT_GOOD || r->state == ROLLOUT_BACK)
        drop_baseline(commits);
    if (r->state == ROLLOUT_GOOD)
        commits->unproven = 0;
}

/* Whether @event answers an EFFECT_APPLY that a newer commit has overtaken, as when a fix arrives
 * during a rollback. A request that was retried may be answered twice. */
static bool is_overtaken(const struct commits *commits, const struct node_event_desired *event)
{
    const char *commit = event->desired->commit, *running = commits->own.commit;

    return event->requested && mono_is_never(commits->apply_retry) &&
           strcmp(commit, commits->apply_commit) == 0 && strcmp(commit, running) != 0 &&
           running[0] != '\0' && !rollout_is_bad(&commits->rollout, running);
}

bool commits_accept(struct commits *commits, const struct node_event_desired *event)
{
    if (rollout_is_bad(&commits->rollout, event->desired->commit)) {
        desired_free(event->desired);
        if (commits->rollout.marks.good[0][0] != '\0') /* store the good commit as applied again */
            commits_switch_to(commits, commits->rollout.marks.good[0]);
        return false;
    }
    if (event->requested && strcmp(event->desired->commit, commits->apply_commit) != 0) {
        desired_free(event->desired); /* a later request has replaced this one */
        return false;
    }
    if (is_overtaken(commits, event)) {
        desired_free(event->desired);
        commits_switch_to(commits, commits->own.commit); /* store it as applied again */
        return false;
    }
    if (canary_hold(commits, event))
        return false;
    canary_passed(commits, event);
    begin_probation(commits, event);
    return true;
}

bool commits_update(struct commits *commits)
{
    struct rollout *r = &commits->rollout;

    commits_clear_refusal(commits);
    failure_update(commits);
    if (mono_reached(commits->core->now, commits->apply_retry))
        commits_switch_to(commits, commits->apply_commit);
    if (commits->core->desired == NULL)
        return false;
    if (commits->baseline.pairs == NULL &&
        (r->state == ROLLOUT_GOOD ||
         (r->state == ROLLOUT_BACK && strcmp(commits->own.commit, r->marks.good[0]) == 0))) {
        save_baseline(commits);
        commits_persist(commits, "");
    }
    return r->state == ROLLOUT_WAITING || r->state == ROLLOUT_UNHEALTHY;
}

void commits_door(struct commits *commits, const struct node_event_door *door)
{
    commits->door_reloading = door->reloading;
    if (!door->reloading && (door->refused || door->open))
        snprintf(commits->door_refused, sizeof commits->door_refused, "%s",
                 door->refused ? commits->rollout.commit : "");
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
    struct rollout *r = &commits->rollout;

    assert(r->state == ROLLOUT_WAITING || r->state == ROLLOUT_UNHEALTHY);
    if (strcmp(commits->door_refused, r->commit) == 0)
        commits_add_evidence(commits, view, &refused);
    commits_view_k3s(commits, view);
    view->cause = judge_evidence(view->items, view->count, &view->rollout);
    view_peers(commits, &view->rollout);
    failure_prepare(commits, view);
    if (!commits->outbox->no_memory && !apps_is_reloading(commits) && !commits->door_reloading)
        give_verdict(commits, view);
    free(view->items);
    /* A hold for a canary takes the place of the health in the record. One for builds does not. */
    if ((commits->held.event.desired == NULL || commits->held.unbuilt) &&
        rollout_health(r, commits->core->now) != commits->own.health)
        commits_publish(commits);
}
