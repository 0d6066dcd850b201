/* The trial of each group that runs: which workloads count for it, and its verdict. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/exchange.h"
#include "agent/core/commit/failure.h"
#include "agent/desired/results.h"
#include "proto/base/text.h"

/* ---- what a group has changed ---- */

static unsigned count_page_ports(const struct desired_workload *w)
{
    return w->page != NULL ? w->page->port_count : 0;
}

/* These follow from the Routes of a workload, and so are not in its digest. */
static bool has_same_visitors(const struct desired_workload *a, const struct desired_workload *b)
{
    const struct desired_probe *x = desired_visitor_probe(a), *y = desired_visitor_probe(b);

    return x->hides_client == y->hides_client && text_equals(x->origin, y->origin) &&
           count_page_ports(a) == count_page_ports(b);
}

bool commits_differs(const struct desired *desired, const struct desired_workload *w)
{
    const struct desired_workload *other = desired_workload(desired, w->name);

    return other == NULL || other->digest != w->digest || !has_same_visitors(other, w);
}

bool commits_may_go_back(const struct desired *desired)
{
    return desired->sync.rollback && desired->sync.health_timeout_s > 0;
}

bool commits_is_untried(const struct commits *commits, const struct desired_workload *w)
{
    const struct app *app = revisions_find(&commits->revisions, w->app);
    const struct candidate *c = app != NULL ? app_untried(app) : NULL;

    return c != NULL && (c->untried & revisions_workload_bit(w->name)) != 0 &&
           !commits_differs(state_desired(commits->baseline), w);
}

static struct group *find_running_group(const struct commits *commits, const char *name)
{
    const struct app *app = revisions_find(&commits->revisions, name);

    return app != NULL ? groups_find(commits, app_running(app)) : NULL;
}

/* Whether @group has a secret, a build or the settings that @w uses. */
static bool has_input(const struct commits *commits, const struct group *group,
                      const struct desired_workload *w)
{
    for (size_t i = 0; w->secrets != NULL && w->secrets[i] != NULL; i++) {
        const struct desired_secret *secret = desired_secret(commits->core->desired, w->secrets[i]);

        if (secret != NULL && group_has(commits, group, secret->app))
            return true;
    }
    for (size_t i = 0; i < w->result_count; i++)
        if (w->results[i].app != NULL && group_has(commits, group, w->results[i].app))
            return true;
    return group_has(commits, group, PART_CLUSTER);
}

/* The group that has changed @w from outside its app; if in doubt, the newest. */
static struct group *find_outside_group(const struct commits *commits,
                                        const struct desired_workload *w)
{
    struct group *newest = NULL;

    for (struct group *group = commits->groups; group != NULL; group = group->next) {
        if (group->phase != GROUP_ON_TRIAL)
            continue;
        if (has_input(commits, group, w))
            return group;
        if (group_is_later(group, newest))
            newest = group;
    }
    return commits->baseline == commits->fallback ? newest : NULL;
}

struct group *commits_find_group(const struct commits *commits, const struct desired_workload *w)
{
    struct group *own;

    if (commits->groups == NULL)
        return NULL;
    own = find_running_group(commits, w->app);
    if (!commits_differs(state_desired(commits->baseline), w))
        return commits_is_untried(commits, w) ? own : NULL;
    return own != NULL && own->phase == GROUP_ON_TRIAL ? own : find_outside_group(commits, w);
}

struct group *commits_find_trial(const struct commits *commits, const struct desired_workload *w)
{
    struct group *group = w->cron ? NULL : commits_find_group(commits, w);

    return group != NULL && group_is_checked(group) ? group : NULL;
}

bool commits_may_undo(const struct commits *commits, const struct desired_workload *w)
{
    const struct group *own = find_running_group(commits, w->app);
    const struct group *trial = commits_find_trial(commits, w);

    return commits_is_switching(commits) ||
           (own != NULL && own->rollout.state == ROLLOUT_WAITING) ||
           (trial != NULL && trial->rollout.state == ROLLOUT_WAITING);
}

bool commits_on_trial(const struct commits *commits)
{
    for (const struct group *group = commits->groups; group != NULL; group = group->next)
        if (group->phase == GROUP_ON_TRIAL || group_is_checked(group))
            return true;
    return commits_is_switching(commits);
}

bool commits_awaits_verdict(const struct commits *commits)
{
    for (const struct group *group = commits->groups; group != NULL; group = group->next)
        if (group->rollout.state == ROLLOUT_WAITING)
            return true;
    return commits_is_switching(commits);
}

/* ---- passing ---- */

/* What the items of @view say about @w. An instance on this node knows best. */
static enum evidence_why summarize(const struct commit_view *view, const struct desired_workload *w)
{
    enum evidence_why why = WHY_COUNT;

    for (const struct evidence *item = view->items; item < view->items + view->count; item++)
        if (item->workload == w &&
            (item->why == WHY_READY || why == WHY_COUNT || why == WHY_ELSEWHERE))
            why = item->why;
    return why;
}

/* The workloads of @app, as bits, of which @view says something from @first to @last. */
static uint64_t collect(const struct commit_view *view, const struct app *app,
                        enum evidence_why first, enum evidence_why last)
{
    uint64_t bits = 0;

    for (size_t i = 0; i < view->count; i++) {
        const struct desired_workload *w = view->items[i].workload;

        if (w != NULL && strcmp(w->app, app->name) == 0 && summarize(view, w) >= first &&
            summarize(view, w) <= last)
            bits |= revisions_workload_bit(w->name);
    }
    return bits;
}

static uint64_t find_untried(const struct commits *commits, const struct commit_view *view,
                             const struct app *app, const struct candidate *c)
{
    uint64_t elsewhere = collect(view, app, WHY_ELSEWHERE, WHY_ELSEWHERE);
    uint64_t nowhere = collect(view, app, WHY_SIGNALLED, WHY_NODE_AWAITED);

    if (c->proven || !commits_may_go_back(commits->running->desired))
        return 0;
    /* Only a node that runs an untried workload takes it off the list. */
    if (c->state == CANDIDATE_UNTRIED)
        return c->untried & ~collect(view, app, WHY_READY, WHY_READY);
    return nowhere | (elsewhere & exchange_untried(commits, app, c));
}

static void pass(struct commits *commits, const struct commit_view *view)
{
    struct revisions *all = &commits->revisions;

    for (struct app *app = all->apps; app < all->apps + all->count; app++) {
        struct candidate *c = group_candidate(view->group, app);

        if (c != NULL)
            app_pass(all, app, c, find_untried(commits, view, app, c));
    }
    view->group->rollout = (struct rollout){0};
}

void commits_begin_trial(struct commits *commits, struct group *group)
{
    const struct desired_sync *sync = &commits->running->desired->sync;

    group->number = ++commits->group_number;
    group->since = commits->core->now;
    rollout_begin(&group->rollout, commits->core->now, (int64_t)sync->health_timeout_s * 1000,
                  sync->rollback);
    if (group->rollout.state == ROLLOUT_GOOD)
        pass(commits, &(struct commit_view){.group = group});
}

void commits_begin_trials(struct commits *commits)
{
    const struct desired_sync *sync = &commits->running->desired->sync;

    for (struct group *group = commits->groups; group != NULL; group = group->next) {
        const struct rollout *rollout = &group->rollout;
        bool has_other_settings = rollout->timeout_ms != (int64_t)sync->health_timeout_s * 1000 ||
                                  rollout->roll_back != sync->rollback;

        if (group_is_checked(group) ? has_other_settings : group->phase == GROUP_ON_TRIAL)
            commits_begin_trial(commits, group);
    }
}

/* ---- the verdict ---- */

static void view_absent_peer(const struct commits *commits, const struct peer *peer,
                             struct peer_progress progress, struct rollout_view *view)
{
    /* After a restart, an absent peer's progress is unknown: this group may have crashed it. */
    bool is_unknown = peer->commit.commit[0] == '\0' && commits->core->desired_number == 1;
    /* If it vanished during the trial, wait and see how its work fares elsewhere. */
    bool has_vanished = candidate_runs(progress.state) && !peer_has_tried(progress);

    view->peers_away = true;
    view->peers_missed = view->peers_missed || !peer_has_tried(progress);
    view->peers_ready = view->peers_ready && !is_unknown && !has_vanished;
    if (has_vanished)
        view->peers_left = mono_max(view->peers_left, peer->since);
}

static void view_peers(const struct commits *commits, const struct group *group,
                       struct rollout_view *view)
{
    bool is_awaited_canary = false;

    view->peers_ready = true;
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];
        struct peer_progress progress;

        view->drained = view->drained || peer->facts.draining;
        if (!peer_applies_commits(peer))
            continue;
        progress = exchange_progress(commits, peer, group);
        if (!peer_can_follow(commits->flock, peer)) {
            view_absent_peer(commits, peer, progress, view);
            continue;
        }
        view->peers_missed = view->peers_missed || !candidate_runs(progress.state);
        view->peers_ready = view->peers_ready && peer_has_tried(progress);
        view->peers_at_gate = view->peers_at_gate || candidate_is_at_gate(progress.state);
        is_awaited_canary = is_awaited_canary || progress.state == CANDIDATE_AWAITING_CANARY;
        /* An agent that has just started publishes no commit until it has read its branch. */
        view->peers_trying = view->peers_trying || peer->commit.commit[0] == '\0' ||
                             progress.state == CANDIDATE_TRYING;
    }
    view->peers_missed = view->peers_missed || view->drained;
    /* Avoid a deadlock: work here may depend on a node that waits for this canary. */
    view->ready = view->ready || (view->blocked && is_awaited_canary);
}

/* A node that is behind must not fail what the others have long passed. */
static bool is_own_fault(const struct commits *commits, const struct commit_view *view)
{
    const struct desired_workload *w = view->cause != NULL ? view->cause->workload : NULL;
    const struct app *app = w != NULL ? revisions_find(&commits->revisions, w->app) : NULL;
    bool is_member = app != NULL && group_candidate(view->group, app) != NULL;

    for (size_t i = 0; is_member && i < app->value.count; i++)
        if (app->value.candidates[i].proven)
            return true;
    return view->group->proven;
}

static void report_unhealthy(struct commits *commits, const struct commit_view *view)
{
    const struct group *group = view->group;
    const char *why =
        group->rollout.roll_back ? "there is no commit to roll back to" : "sync.rollback is false";

    if (view->rollout.peers_good)
        why = "it is good on other nodes";
    outbox_event(commits->outbox, EFFECT_ERROR, "commit",
                 "commit %.10s is not healthy: %s. It stays applied: %s", group->commit,
                 view->cause->text, why);
    if (!view->rollout.peers_good)
        failure_offer(commits, group->unready);
}

/* Tells the peers how the trial stands, and which workloads only got a signal here. */
static void show_progress(struct commits *commits, const struct commit_view *view)
{
    struct revisions *all = &commits->revisions;
    uint8_t health = rollout_health(&view->group->rollout, commits->core->now);
    uint8_t state = health == VALUE_HEALTH_READY ? CANDIDATE_READY : CANDIDATE_TRYING;

    if (health == VALUE_HEALTH_UNHEALTHY)
        state = CANDIDATE_UNHEALTHY;
    if (view->group->phase != GROUP_ON_TRIAL || state == view->group->state)
        return;
    for (struct app *app = all->apps; app < all->apps + all->count; app++) {
        struct candidate *c = group_candidate(view->group, app);

        if (c != NULL)
            c->untried = collect(view, app, WHY_SIGNALLED, WHY_SIGNALLED);
    }
    group_set_state(commits, view->group, state);
}

static void give_verdict(struct commits *commits, struct commit_view *view)
{
    struct group *group = view->group;

    view->rollout.peers_good = is_own_fault(commits, view);
    view->rollout.has_way_back = state_desired(commits->fallback) != NULL;
    switch (rollout_look(&group->rollout, commits->core->now, &view->rollout)) {
    case ROLLOUT_BECOMES_GOOD:
        outbox_event(commits->outbox, EFFECT_INFO, "commit", "commit %.10s is ready",
                     group->commit);
        marks_note_ready(commits, group->commit);
        pass(commits, view);
        return;
    case ROLLOUT_BECOMES_BAD:
        assert(!view->rollout.ready && !group->proven);
        failure_reject(commits, group, view->cause);
        return;
    case ROLLOUT_BECOMES_UNHEALTHY:
        report_unhealthy(commits, view);
        break;
    case ROLLOUT_NO_CHANGE:
        break;
    }
    show_progress(commits, view);
}

/* HAProxy took the configuration before the last group began to run, so that one is at fault. */
void commits_proxy(struct commits *commits, const struct node_event_proxy *proxy)
{
    struct group *last = NULL;

    commits->proxy_reloading = proxy->reloading;
    if (proxy->reloading || (!proxy->refused && !proxy->open))
        return;
    for (struct group *group = commits->groups; group != NULL; group = group->next) {
        if (proxy->refused && group->proxy_refused)
            return;
        group->proxy_refused = false;
        if (group_is_checked(group) && (last == NULL || group->number > last->number))
            last = group;
    }
    if (last != NULL)
        last->proxy_refused = proxy->refused;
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

bool commits_can_judge(const struct commits *commits)
{
    return commits->running != NULL && commits->running == commits->chosen &&
           !commits_are_stale(commits) && !state_is_loading(commits->fallback);
}

void commits_evaluate(struct commits *commits, struct commit_view *view)
{
    static const struct evidence refused = {
        .why = WHY_PROXY, .text = "HAProxy rejects its reverse proxy configuration"};
    struct group *group = view->group;

    assert(commits_can_judge(commits) && group_is_checked(group));
    if (group->proxy_refused)
        commits_add_evidence(commits, view, &refused);
    commits_view_k3s(commits, view);
    view->cause = judge_evidence(view->items, view->count, &view->rollout);
    view_peers(commits, group, &view->rollout);
    group->unready = view->rollout.ready ? (struct blame){0} : failure_describe(group, view->cause);
    group->unready.failure.waited = view->rollout.blocked;
    if (!commits->outbox->no_memory && !commits->proxy_reloading && !commits->lacks_records)
        give_verdict(commits, view);
    free(view->items);
}
