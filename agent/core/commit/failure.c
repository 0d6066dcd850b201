#include "agent/core/commit/failure.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/commit/app_releases.h"
#include "agent/core/commit/exchange.h"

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
    commits->releases.has_new_failure = true;
    failure_publish(commits);
    return true;
}

struct blame failure_describe(const struct group *group, const struct evidence *cause)
{
    struct blame found = {
        .code = app_releases_find_code(cause),
        .detail_at = cause->detail_at,
        .failure.since = cause->log_since > 0 ? cause->log_since : 0,
        .culprit = {.stage = cause->stage, .applied = group->phase != GROUP_AT_GATE}};

    memcpy(found.failure.commit, group->commit, COMMIT_TEXT);
    memcpy(found.failure.log, cause->log, sizeof cause->log);
    memcpy(found.failure.cause, cause->text, sizeof cause->text);
    memcpy(found.culprit.commit, group->commit, COMMIT_TEXT);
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
        marks_note_cause(commits, failure.commit, failure.cause);
}

/* ---- the verdict ---- */

/* The group of @commit as this node had it before the verdict, or NULL. */
static const struct group *find_group(const struct commits *commits, const char *commit)
{
    const struct group *group = commits->groups;

    while (group != NULL && strcmp(group->commit, commit) != 0)
        group = group->next;
    return group;
}

/* Puts the failure of @commit into the history and the events, once. */
static void announce(struct commits *commits, const char *commit, const char *cause)
{
    const struct value_failure *failure = &commits->marks.failure;
    const struct group *group = find_group(commits, commit);
    const char *passed = commits->revisions.summary.passed;
    bool is_described = strcmp(failure->commit, commit) == 0;
    bool knows_better =
        group != NULL && group->unready.failure.commit[0] != '\0' && !group->unready.failure.waited;

    /* The rest of a commit that has passed stays good, and a trouble names the app. */
    if (commit[0] == '\0' || commits_is_bad(commits, commit) || strcmp(commit, passed) == 0)
        return;
    if (is_described && failure->waited && knows_better)
        failure_offer(commits, group->unready); /* the peer may have waited for this instance */
    if (is_described)
        cause = failure->cause;
    marks_add_bad(commits, commit);
    marks_note_cause(commits, commit, cause);
    if (group == NULL || passed[0] == '\0')
        return;
    if (group->state == CANDIDATE_AWAITING_CANARY)
        memcpy(commits->failed_on_canary, commit, COMMIT_TEXT);
    else
        outbox_event(
            commits->outbox, EFFECT_ERROR, "commit",
            "commit %.10s failed: %s. %s. It is not retried: push a new commit", commit, cause,
            group->phase == GROUP_AT_GATE ? "It was not applied" : "Rolling back its changes");
}

/* A proven candidate was only taken along, and goes on by itself. */
static void fail_member(struct revisions *all, struct app *app, struct candidate *c,
                        struct fault fault)
{
    if (c->proven) {
        memcpy(c->commit, c->revision, COMMIT_TEXT);
        c->place = c->revision_place;
        all->number++;
    }
    (void)app_fail(all, app, c, fault);
}

/* It may be outside the group, as when cluster.yaml takes away a label that it needs. */
static uint64_t find_culprit(const struct evidence *cause)
{
    return cause->workload != NULL ? hash64_string(cause->workload->app) : 0;
}

void failure_reject(struct commits *commits, struct group *group, const struct evidence *cause)
{
    struct revisions *all = &commits->revisions;
    struct fault fault = {.culprit = find_culprit(cause), .cause = cause->text};
    struct blame blame = failure_describe(group, cause);

    assert(!group->proven);
    blame.failure.waited = group->unready.failure.waited;
    fault.inputs = revisions_hash_inputs(commits->head->desired, fault.culprit);
    for (struct app *app = all->apps; app < all->apps + all->count; app++)
        if (group_candidate(group, app) != NULL)
            fail_member(all, app, group_candidate(group, app), fault);
    app_releases_reject(commits, group, &blame);
    failure_offer(commits, blame);
    announce(commits, group->commit, cause->text);
}

/* The news of that record may be queued behind that of the verdict. */
static void read_cause(struct commits *commits, const struct peer *peer)
{
    struct record_view record;

    if (records_get(commits->flock->records, peer->id, KEY, &record) == ERR_NONE)
        failure_seen(commits, &record);
}

void failure_adopt(struct commits *commits, const struct peer *peer, const struct candidate *c,
                   const struct value_revision *app)
{
    struct revisions *all = &commits->revisions;
    struct fault fault = {app->culprit, app->inputs, app->cause};
    bool is_partial = peer->revisions.is_partial;

    /* The other apps of the group have records of their own, unless there are too many. */
    for (struct app *mate = all->apps; mate < all->apps + all->count; mate++) {
        struct candidate *own = app_find(mate, c->commit);

        if (own != NULL && own->group == c->group && (is_partial || own->proven))
            fail_member(all, mate, own, fault);
    }
    read_cause(commits, peer);
    announce(commits, c->commit, app->cause);
}

void failure_withdraw(struct commits *commits, const char *commit, const struct peer *peer)
{
    if (!commits_is_bad(commits, commit))
        return;
    outbox_event(commits->outbox, EFFECT_WARNING, "commit",
                 "commit %.10s has failed, but is good on %s, so it is not rolled back", commit,
                 peer->head.name);
    marks_remove_bad(commits, commit);
}
