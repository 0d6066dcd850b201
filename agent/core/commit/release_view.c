#include "agent/core/commit/release_view.h"

#include <stdio.h>
#include <string.h>

#include "agent/core/commit/app_releases.h"
#include "agent/core/commit/exchange.h"
#include "proto/base/shorten.h"
#include "proto/base/text.h"

const char *release_state_name(enum release_state state)
{
    static const char *const names[] = {
        [RELEASE_STATE_UNKNOWN] = "unknown",   [RELEASE_STATE_READY] = "ready",
        [RELEASE_STATE_UNTRIED] = "untried",   [RELEASE_STATE_SUSPENDED] = "suspended",
        [RELEASE_STATE_DROPPED] = "dropped",   [RELEASE_STATE_REPLACED] = "replaced",
        [RELEASE_STATE_CHECKING] = "checking", [RELEASE_STATE_WAITING] = "waiting",
        [RELEASE_STATE_BUILDING] = "building", [RELEASE_STATE_BLOCKED] = "blocked",
        [RELEASE_STATE_DIVERGED] = "diverged", [RELEASE_STATE_UNHEALTHY] = "unhealthy",
        [RELEASE_STATE_FAILED] = "failed"};

    return names[state];
}

const char *release_cause_name(uint8_t code)
{
    static const char *const names[CAUSE_COUNT] = {[CAUSE_UNKNOWN] = "Unknown",
                                                   [CAUSE_NO_FIT] = "NoFit",
                                                   [CAUSE_BUILD] = "Build",
                                                   [CAUSE_RELEASE_STEP] = "ReleaseStep",
                                                   [CAUSE_START] = "Start",
                                                   [CAUSE_EXITED] = "Exited",
                                                   [CAUSE_NOT_READY] = "NotReady",
                                                   [CAUSE_DEPENDENCY] = "Dependency",
                                                   [CAUSE_PREPARING] = "Preparing",
                                                   [CAUSE_LOOPBACK] = "Loopback",
                                                   [CAUSE_REFUSED] = "Refused",
                                                   [CAUSE_REQUESTS] = "Requests",
                                                   [CAUSE_PROXY] = "Proxy",
                                                   [CAUSE_K3S] = "K3s",
                                                   [CAUSE_GATE] = "Gate",
                                                   [CAUSE_CANARY] = "Canary",
                                                   [CAUSE_CANARY_AWAY] = "CanaryAway",
                                                   [CAUSE_NODE] = "Node",
                                                   [CAUSE_NODE_AWAY] = "NodeAway"};

    return names[code < CAUSE_COUNT ? code : CAUSE_UNKNOWN];
}

const struct release_log *release_view_log(const struct commits *commits)
{
    return &commits->releases.log;
}

/* ---- one release ---- */

static struct release_cause wait_for_node(const char *name, bool is_present)
{
    struct release_cause wait = {.code = is_present ? CAUSE_NODE : CAUSE_NODE_AWAY};

    snprintf(wait.detail.node, sizeof wait.detail.node, "%s", name);
    snprintf(wait.detail.cause, sizeof wait.detail.cause, "it waits for %s%s", name,
             is_present ? "" : ", which is not responding");
    return wait;
}

static struct release_cause wait_for_peer(const struct commits *commits, const struct peer *peer)
{
    bool can_follow = peer_can_follow(commits->flock, peer);
    struct release_cause wait = wait_for_node(peer->head.name, can_follow);

    if (!can_follow && flock_present(peer))
        snprintf(wait.detail.cause, sizeof wait.detail.cause,
                 "it waits for %s, whose SD card has failed: see agentctl status", peer->head.name);
    return wait;
}

static void view_gate(const struct commits *commits, const struct group *group,
                      struct release_cause *wait)
{
    const struct gate *gate = &group->gate;

    if (gate->holdup.why == VALUE_HOLDUP_NONE)
        return;
    wait->code = gate->holdup.why == VALUE_HOLDUP_BUILDING ? CAUSE_BUILD : CAUSE_GATE;
    memcpy(wait->detail.node, commits->core->config.head.name, sizeof wait->detail.node);
    if (gate->canary[0] != '\0') {
        wait->code =
            gate->holdup.why == VALUE_HOLDUP_CANARY_AWAY ? CAUSE_CANARY_AWAY : CAUSE_CANARY;
        memcpy(wait->detail.node, gate->canary, sizeof wait->detail.node);
    }
    commits_describe_gate(group, wait->detail.cause);
}

static void view_trial(const struct commits *commits, const struct group *group,
                       struct release_view *view)
{
    bool is_reported = strcmp(commits->marks.failure.commit, group->commit) == 0;
    bool is_ready_here = group->state == CANDIDATE_READY;

    if (group->unready.failure.commit[0] != '\0')
        view->wait = app_releases_own_cause(commits, &group->unready);
    if (view->state == RELEASE_STATE_UNHEALTHY) {
        view->cause = view->wait;
        return;
    }
    if (group->unready.detail_at != 0) /* its text is written for the time when it fails */
        shorten_format(view->wait.detail.cause, sizeof view->wait.detail.cause,
                       "%s on %s is not ready yet%s", group->unready.culprit.workload,
                       commits->core->config.head.name,
                       group->unready.failure.cause + group->unready.detail_at);
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];
        struct peer_progress progress;

        if (!peer_applies_commits(peer))
            continue;
        progress = exchange_progress(commits, peer, group);
        if (progress.state == CANDIDATE_UNHEALTHY && is_reported &&
            peer_can_follow(commits->flock, peer)) {
            view->state = RELEASE_STATE_UNHEALTHY;
            view->cause = app_releases_latest_cause(commits);
        }
        /* An absent node is named only when the present ones have done their part. */
        if (is_ready_here && view->wait.code != CAUSE_NODE &&
            (!peer_can_follow(commits->flock, peer) || !peer_has_tried(progress)))
            view->wait = wait_for_peer(commits, peer);
    }
}

static enum release_state find_candidate_state(const struct app *app, const struct candidate *c)
{
    static const enum release_state of_candidate[] = {
        [CANDIDATE_WAITING] = RELEASE_STATE_WAITING,
        [CANDIDATE_BUILDING] = RELEASE_STATE_BUILDING,
        [CANDIDATE_BUILT] = RELEASE_STATE_BUILDING,
        [CANDIDATE_AWAITING_CANARY] = RELEASE_STATE_WAITING,
        [CANDIDATE_STORING] = RELEASE_STATE_WAITING,
        [CANDIDATE_TRYING] = RELEASE_STATE_CHECKING,
        [CANDIDATE_READY] = RELEASE_STATE_CHECKING,
        [CANDIDATE_UNHEALTHY] = RELEASE_STATE_UNHEALTHY,
        [CANDIDATE_UNTRIED] = RELEASE_STATE_UNTRIED,
        [CANDIDATE_FAILED] = RELEASE_STATE_FAILED};

    if (app->is_suspended && candidate_is_at_gate(c->state))
        return RELEASE_STATE_SUSPENDED;
    return of_candidate[c->state];
}

static enum release_state find_state(const struct app_release *release, const struct app *app)
{
    static const enum release_state of_result[] = {[APP_RELEASE_DROPPED] = RELEASE_STATE_DROPPED,
                                                   [APP_RELEASE_REPLACED] = RELEASE_STATE_REPLACED,
                                                   [APP_RELEASE_FAILED] = RELEASE_STATE_FAILED,
                                                   [APP_RELEASE_READY] = RELEASE_STATE_READY};
    const struct candidate *c = release_find_candidate(release, app);

    return app != NULL && c != NULL ? find_candidate_state(app, c)
                                    : of_result[release->value.result];
}

struct release_view release_view_make(const struct commits *commits, size_t at)
{
    const struct app_release *release = commits->releases.log.items[at];
    const struct app *app = revisions_find(&commits->revisions, release->value.app);
    const struct candidate *c = release_find_candidate(release, app);
    const struct group *group = groups_find(commits, c);
    struct release_view view = {.record = release,
                                .at = at,
                                .state = find_state(release, app),
                                .runs = app != NULL ? app_choose(app) : "",
                                .cause = release->value.cause};

    if (c == NULL || !candidate_is_open(c->state)) {
        const char *behind =
            release->is_current && app != NULL ? commits_find_behind(commits, app) : NULL;

        if (behind == NULL && release_questions_is_due(commits, release))
            behind = commits->core->config.head.name;
        if (behind != NULL)
            view.wait = wait_for_node(behind, true);
    } else if (group != NULL && group_candidate(group, app) == c) {
        if (group->phase == GROUP_AT_GATE)
            view_gate(commits, group, &view.wait);
        else
            view_trial(commits, group, &view);
    }
    return view;
}

struct release_view release_view_candidate(const struct commits *commits, const struct app *app,
                                           const struct candidate *c)
{
    const struct release_log *log = &commits->releases.log;
    struct release_view view = {.state = find_candidate_state(app, c), .runs = app_choose(app)};

    for (size_t at = release_log_first(log, app->name); release_log_at(log, app->name, at) != NULL;
         at++)
        if (strcmp(log->items[at]->value.commit, c->commit) == 0)
            return release_view_make(commits, at);
    /* It has arrived in this turn of the loop, or comes from a store of 0.4 and names no commit. */
    if (c == app_failed(app))
        memcpy(view.cause.detail.cause, app->value.cause, sizeof app->value.cause);
    return view;
}

/* ---- one commit ---- */

static bool has_refused(const struct commits *commits, const struct peer *peer, const char *prefix)
{
    struct value_holdup holdup;

    if (peer->commit.state != VALUE_COMMIT_FAILED && peer->commit.state != VALUE_COMMIT_DIVERGED)
        return false;
    return commits_read_holdup(commits, peer, &holdup) && holdup.why == VALUE_HOLDUP_REFUSED &&
           text_starts_with(holdup.commit, prefix);
}

static void view_refusals(const struct commits *commits, const char *prefix,
                          struct release_view *view)
{
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];

        if (!peer_can_follow(commits->flock, peer) ||
            text_starts_with(peer->commit.commit, prefix) || !has_refused(commits, peer, prefix))
            continue;
        view->state = peer->commit.state == VALUE_COMMIT_DIVERGED ? RELEASE_STATE_DIVERGED
                                                                  : RELEASE_STATE_BLOCKED;
        view->cause = wait_for_node(peer->head.name, true);
        memcpy(view->cause.detail.cause, peer->commit.reason, sizeof peer->commit.reason);
        return;
    }
}

/* The commit is from before the records, or an earlier commit has brought all of it through. */
static void view_marks(const struct commits *commits, const char *prefix, struct release_view *view)
{
    if (text_starts_with(commits->marks.bad[0], prefix)) {
        view->state = RELEASE_STATE_FAILED;
        if (text_starts_with(commits->marks.failure.commit, prefix))
            view->cause = app_releases_latest_cause(commits);
    } else if (text_starts_with(commits->revisions.summary.passed, prefix)) {
        view->state = RELEASE_STATE_READY;
    }
}

/* Of releases in the same state, that of the app at fault says most, and that of no app least. */
static int rank_release(const struct app_release *release, const struct app *app)
{
    bool is_culprit = app != NULL && release->value.result == APP_RELEASE_FAILED &&
                      app->value.culprit == hash64_string(app->name);

    return 4 * (int)find_state(release, app) + 2 * is_culprit + name_valid(release->value.app);
}

static bool has_passed(const struct release_view *view)
{
    return view->state >= RELEASE_STATE_READY && view->state <= RELEASE_STATE_SUSPENDED &&
           view->wait.code == CAUSE_UNKNOWN;
}

struct release_view release_view_commit(const struct commits *commits, const char *prefix)
{
    const struct release_log *log = &commits->releases.log;
    /* Before its head is loaded, the node does not know which of its records are current. */
    size_t count = commits->head != NULL ? log->count : 0, decisive = count;
    struct release_view view = {.runs = ""};
    int best = -1;

    for (size_t at = 0; at < count; at++) {
        const struct app_release *release = log->items[at];
        int rank = -1;

        if (text_starts_with(release->value.commit, prefix))
            rank = rank_release(release, revisions_find(&commits->revisions, release->value.app));
        if (rank > best) {
            best = rank;
            decisive = at;
        }
    }
    if (decisive < count)
        view = release_view_make(commits, decisive);
    else if (commits->head != NULL)
        view_marks(commits, prefix, &view);
    for (size_t at = 0; at < count && has_passed(&view); at++)
        if (text_starts_with(log->items[at]->value.commit, prefix))
            view.wait = release_view_make(commits, at).wait;
    if (!has_passed(&view) && view.state < RELEASE_STATE_BLOCKED)
        view_refusals(commits, prefix, &view);
    return view;
}
