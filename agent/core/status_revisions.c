/* The record of what runs: each app's revision, its last good one, and its candidates. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/commits.h"
#include "agent/core/status_parts.h"

static const char *name_state(const struct app *app, const struct candidate *c)
{
    static const char *const names[] = {
        [CANDIDATE_WAITING] = "waiting", [CANDIDATE_BUILDING] = "building",
        [CANDIDATE_BUILT] = "building",  [CANDIDATE_AWAITING_CANARY] = "waiting",
        [CANDIDATE_STORING] = "waiting", [CANDIDATE_TRYING] = "checking",
        [CANDIDATE_READY] = "checking",  [CANDIDATE_UNHEALTHY] = "unhealthy",
        [CANDIDATE_UNTRIED] = "untried", [CANDIDATE_FAILED] = "failed"};

    return app->is_suspended && candidate_is_at_gate(c->state) ? "suspended" : names[c->state];
}

static void fill_candidate(const struct commits *commits, const struct app *app,
                           const struct candidate *c, struct status_candidate *out)
{
    const struct group *group = groups_find(commits, c);
    bool is_member = group != NULL && group_candidate(group, app) == c;

    *out = (struct status_candidate){
        .commit = c->commit, .revision = c->revision, .state = name_state(app, c)};
    out->is_open = c->state == CANDIDATE_TRYING || c->state == CANDIDATE_READY ||
                   (candidate_is_at_gate(c->state) && !app->is_suspended);
    out->has_failed = c->state == CANDIDATE_FAILED;
    if (is_member && group->gate.holdup.why != VALUE_HOLDUP_NONE)
        commits_describe_gate(group, out->cause);
    else if (is_member && c->state == CANDIDATE_UNHEALTHY)
        memcpy(out->cause, group->unready.failure.cause, sizeof out->cause);
}

static void fill_app(const struct commits *commits, const struct app *app,
                     struct status_revision *out)
{
    const char *cause = app->value.cause;

    *out = (struct status_revision){.app = app->name,
                                    .revision = app_choose(app),
                                    .good = app->value.good,
                                    .passed_with = app->passed_with,
                                    .behind = commits_find_behind(commits, app),
                                    .count = app->value.count};
    out->is_app = strcmp(app->name, PART_CLUSTER) != 0 && strcmp(app->name, PART_K3S) != 0 &&
                  strcmp(app->name, PART_OTHER) != 0;
    for (size_t i = 0; i < out->count; i++) {
        const struct candidate *c = &app->value.candidates[i];

        fill_candidate(commits, app, c, &out->candidates[i]);
        if (c->state != CANDIDATE_FAILED)
            continue;
        snprintf(out->candidates[i].cause, VALUE_REASON_MAX, "%s", cause);
        cause = "see agentctl history"; /* only the latest is kept */
    }
}

int status_fill_revisions(const struct commits *commits, struct status *status)
{
    const struct revisions *all = &commits->revisions;

    if (commits->head == NULL)
        return ERR_NONE;
    status->revisions = calloc(all->count + 1, sizeof *status->revisions);
    if (status->revisions == NULL)
        return ERR_NOMEM;
    for (const struct app *app = all->apps; app < all->apps + all->count; app++) {
        const struct candidate *failed = app_failed(app);
        /* Nothing runs in an older revision for a commit that deployed nothing. */
        bool is_past = strcmp(app->name, PART_OTHER) == 0 && failed != NULL &&
                       failed == app_newest(app) && failed->place <= commits->place;

        if (!is_past && app_in_head(app)[0] != '\0')
            fill_app(commits, app, &status->revisions[status->revision_count++]);
    }
    return ERR_NONE;
}
