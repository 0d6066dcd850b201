/* What runs: each app's revision, its last good one, and its candidates. What has become of those
 * is read from the records of the releases. */
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/commits.h"
#include "agent/core/commit/release_view.h"
#include "agent/core/status_parts.h"

static void fill_candidate(const struct commits *commits, const struct app *app,
                           const struct candidate *c, struct status_candidate *out)
{
    const struct release_view view = release_view_candidate(commits, app, c);
    bool is_at_gate = candidate_is_at_gate(c->state);

    *out = (struct status_candidate){
        .commit = c->commit, .revision = c->revision, .state = release_state_name(view.state)};
    out->is_open = view.state >= RELEASE_STATE_CHECKING && view.state <= RELEASE_STATE_BUILDING;
    out->has_failed = view.state == RELEASE_STATE_FAILED;
    memcpy(out->cause, (is_at_gate ? view.wait : view.cause).detail.cause, sizeof out->cause);
}

static void fill_failed_push(const struct commits *commits, struct status_failed_push *out)
{
    const char *commit = commits_find_failed(commits);
    struct release_view view;

    if (commit == NULL)
        return;
    view = release_view_commit(commits, commit);
    *out = (struct status_failed_push){.commit = commit,
                                       .app = view.record != NULL ? view.record->value.app : "",
                                       .runs = view.runs,
                                       .cause = view.cause,
                                       .was_applied =
                                           view.record == NULL || view.record->value.was_applied};
}

static void fill_app(const struct commits *commits, const struct app *app,
                     struct status_revision *out)
{
    *out = (struct status_revision){.app = app->name,
                                    .revision = app_choose(app),
                                    .good = app->value.good,
                                    .passed_with = app->passed_with,
                                    .behind = commits_find_behind(commits, app),
                                    .count = app->value.count};
    out->is_app = strcmp(app->name, PART_CLUSTER) != 0 && strcmp(app->name, PART_K3S) != 0 &&
                  strcmp(app->name, PART_OTHER) != 0;
    for (size_t i = 0; i < out->count; i++)
        fill_candidate(commits, app, &app->value.candidates[i], &out->candidates[i]);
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
    fill_failed_push(commits, &status->failed_push);
    return ERR_NONE;
}
