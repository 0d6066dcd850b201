/* Reports the commit that runs, the one that waits, and the apps that run something older than Git
 * has. The verdict on one whole commit (.health and .bad) is published only for Covey 0.7. */
#include <stdio.h>
#include <string.h>

#include "agent/core/commit/exchange.h"
#include "agent/core/commit/gates/gates.h"
#include "proto/base/shorten.h"

#define HOLDUP_KEY "holdup"
#define TROUBLE "held/"
#define FLUX_NOTE "k3s was not rolled back: it keeps what Flux has applied"

/* The newest failed candidate of a later commit than the one that runs, or NULL. */
static const struct candidate *find_rolled_back(const struct commits *commits)
{
    const struct revisions *all = &commits->revisions;
    const struct candidate *newest = NULL;

    for (const struct app *app = all->apps; app < all->apps + all->count; app++) {
        const struct candidate *c = app_failed(app);

        if (c != NULL && c->place > (newest != NULL ? newest->place : commits->place))
            newest = c;
    }
    return newest;
}

/* Whether a candidate of the commit that runs has failed, and an earlier commit is to run. */
static bool is_going_back(const struct commits *commits)
{
    const struct revisions *all = &commits->revisions;

    if (all->summary.passed[0] == '\0' || strcmp(all->summary.passed, commits->own.commit) == 0)
        return false;
    for (const struct app *app = all->apps; app < all->apps + all->count; app++) {
        const struct candidate *c = app_failed(app);

        if (c != NULL && c->commit[0] != '\0' && strcmp(c->commit, commits->own.commit) == 0)
            return true;
    }
    return false;
}

const char *commits_find_failed(const struct commits *commits)
{
    const struct candidate *c = find_rolled_back(commits);

    if (is_going_back(commits))
        return commits->own.commit;
    return c != NULL ? c->commit : NULL;
}

static bool is_back(const struct commits *commits)
{
    const struct candidate *c = find_rolled_back(commits);

    return c != NULL && strcmp(c->commit, commits->failed_on_canary) != 0;
}

const char *commits_find_behind(const struct commits *commits, const struct app *app)
{
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];

        if (peer->self ? commits_is_switching(commits)
                       : peer_applies_commits(peer) && peer_can_follow(commits->flock, peer) &&
                             exchange_is_behind(commits, peer, app))
            return peer->head.name;
    }
    return NULL;
}

void commits_find_unhealthy(const struct commits *commits, const struct peer *peer,
                            char commit[COMMIT_TEXT])
{
    if (!peer->self) {
        exchange_find_unhealthy(commits, peer, commit);
        return;
    }
    for (const struct group *group = commits->groups; group != NULL; group = group->next)
        if (group->rollout.state == ROLLOUT_UNHEALTHY)
            memcpy(commit, group->commit, COMMIT_TEXT);
}

const struct group *commits_next(const struct commits *commits)
{
    const struct group *next = NULL;

    for (const struct group *group = commits->groups; group != NULL; group = group->next)
        if (group->gate.holdup.why != VALUE_HOLDUP_NONE && group_is_later(group, next))
            next = group;
    return next;
}

void commits_describe_gate(const struct group *group, char text[VALUE_REASON_MAX])
{
    const struct gate *gate = &group->gate;

    if (gate->canary[0] != '\0')
        snprintf(text, VALUE_REASON_MAX, "%.10s waits until it is ready on the canary %s%s",
                 group->commit, gate->canary,
                 gate->holdup.why == VALUE_HOLDUP_CANARY_AWAY ? ", which is unavailable" : "");
    else
        snprintf(text, VALUE_REASON_MAX, "%.10s is not applied yet: %.*s", group->commit,
                 UNBUILT_PROGRESS_MAX, gate->holdup.progress);
}

void commits_describe_undone(const struct commits *commits, char text[VALUE_REASON_MAX])
{
    const struct desired *desired = commits->core->desired;

    if (desired != NULL && desired->sync.applier == DESIRED_APPLIER_FLUX)
        snprintf(text, VALUE_REASON_MAX, "%.*s%s" FLUX_NOTE,
                 (int)(VALUE_REASON_MAX - sizeof ". " FLUX_NOTE), commits->undone,
                 commits->undone[0] != '\0' ? ". " : "");
    else
        memcpy(text, commits->undone, VALUE_REASON_MAX);
}

static void write_reason(const struct commits *commits, const struct group *next,
                         struct value_commit *value)
{
    value->reason[0] = '\0';
    if (commits->refusal.state != 0)
        memcpy(value->reason, commits->refusal.reason, sizeof value->reason);
    else if (next != NULL)
        commits_describe_gate(next, value->reason);
    else if (value->health == VALUE_HEALTH_BACK)
        commits_describe_undone(commits, value->reason);
}

/* The least healthy of the trials; VALUE_HEALTH_NONE: there is none. */
static uint8_t find_trial_health(const struct commits *commits)
{
    uint8_t health = VALUE_HEALTH_NONE;

    for (const struct group *group = commits->groups; group != NULL; group = group->next) {
        uint8_t one = rollout_health(&group->rollout, commits->core->now);
        /* It may wait for days for a node that is off, which says nothing about a later commit. */
        bool is_overtaken = group->place < commits->place;

        if (one == VALUE_HEALTH_TRYING)
            return one;
        if (one == VALUE_HEALTH_UNHEALTHY ||
            (one == VALUE_HEALTH_READY && health == VALUE_HEALTH_NONE && !is_overtaken))
            health = one;
    }
    return health;
}

/* A wait for a canary takes the place of the health. One for builds does not, so that a peer
 * sees the running commit pass its trial. */
static uint8_t find_health(const struct commits *commits, const struct group *next)
{
    const char *commit = commits->own.commit, *passed = commits->revisions.summary.passed;
    uint8_t health = find_trial_health(commits);

    if (next != NULL && next->gate.canary[0] != '\0')
        return VALUE_HEALTH_HELD;
    if (commit[0] == '\0')
        return VALUE_HEALTH_NONE;
    if (commits_is_bad(commits, commit) && health == VALUE_HEALTH_NONE)
        return passed[0] != '\0' ? VALUE_HEALTH_BACK : VALUE_HEALTH_UNHEALTHY;
    if (health != VALUE_HEALTH_NONE)
        return health;
    if (commits_is_switching(commits) || strcmp(commit, passed) != 0)
        return VALUE_HEALTH_TRYING;
    return is_back(commits) ? VALUE_HEALTH_BACK : VALUE_HEALTH_GOOD;
}

static const char *find_bad(const struct commits *commits)
{
    const struct candidate *rolled_back = find_rolled_back(commits);

    if (commits_is_bad(commits, commits->own.commit))
        return commits->own.commit; /* else a peer would take it as proven */
    return rolled_back != NULL ? rolled_back->commit : commits->marks.bad[0];
}

bool commits_read_holdup(const struct commits *commits, const struct peer *peer,
                         struct value_holdup *holdup)
{
    return flock_read(commits->flock, peer->id, HOLDUP_KEY, &value_holdup_codec, holdup);
}

/* Says in a code what write_reason says in a sentence. */
static void publish_holdup(struct commits *commits, const struct group *next)
{
    struct value_holdup value = {.why = VALUE_HOLDUP_REFUSED};

    if (commits->refusal.state != 0)
        memcpy(value.commit, commits->refusal.commit, sizeof value.commit);
    else if (next != NULL)
        value = next->gate.holdup;
    if (value.commit[0] == '\0' ||
        !flock_publish_value(commits->flock, HOLDUP_KEY, &value_holdup_codec, &value))
        flock_unpublish(commits->flock, HOLDUP_KEY);
}

static bool says_the_same(const struct value_commit *a, const struct value_commit *b)
{
    bool same_commits = strcmp(a->commit, b->commit) == 0 && strcmp(a->bad, b->bad) == 0 &&
                        strcmp(a->next, b->next) == 0;

    return same_commits && a->state == b->state && a->health == b->health &&
           strcmp(a->reason, b->reason) == 0;
}

bool report_commit(struct commits *commits)
{
    struct value_commit *own = &commits->own, *shown = &flock_self(commits->flock)->commit;
    const struct group *next = commits_next(commits);

    own->state = own->commit[0] != '\0' ? VALUE_COMMIT_APPLIED : VALUE_COMMIT_NONE;
    if (commits->refusal.state != 0)
        own->state = commits->refusal.state;
    own->health = find_health(commits, next);
    memcpy(own->bad, find_bad(commits), sizeof own->bad);
    memset(own->next, 0, sizeof own->next);
    if (next != NULL)
        memcpy(own->next, next->commit, sizeof own->next);
    write_reason(commits, next, own);
    if (says_the_same(own, shown))
        return false;
    *shown = *own;
    publish_holdup(commits, next);
    return true;
}

/* The record "commit" reports the latest failure until a later commit runs. Troubles do the rest.
 */
static bool is_held_back(const struct commits *commits, const struct app *app)
{
    const struct candidate *failed = app_failed(app), *latest;

    if (failed == NULL || strcmp(app->name, PART_OTHER) == 0)
        return false;
    latest = find_rolled_back(commits);
    return latest == NULL || strcmp(latest->commit, failed->commit) != 0;
}

void report_failed_apps(struct commits *commits)
{
    const struct revisions *all = &commits->revisions;
    char subject[RECORD_KEY_MAX], what[VALUE_REASON_MAX];

    if (commits->reported == all->number || commits_is_switching(commits))
        return;
    commits->reported = all->number;
    for (struct app *app = all->apps; app < all->apps + all->count; app++) {
        bool is_held = is_held_back(commits, app);

        if (!is_held && !app->is_reported)
            continue;
        app->is_reported = is_held;
        snprintf(subject, sizeof subject, TROUBLE "%s", app->name);
        if (app_choose(app)[0] != '\0')
            shorten_format(what, sizeof what, "%s is held back at %.10s, because %s", app->name,
                           app_choose(app), app->value.cause);
        else
            shorten_format(what, sizeof what, "%s is held back and does not run, because %s",
                           app->name, app->value.cause);
        flock_trouble(commits->flock, &(struct node_event_trouble){.subject = subject,
                                                                   .what = is_held ? what : NULL});
    }
}
