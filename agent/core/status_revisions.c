/* What runs: each app's revision, its last good one, its candidates, and the pushes that have
 * brought those. What has become of them is read from the records of the releases. */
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
    commits_describe_undone(commits, out->undone);
}

/* A trial that only waits for a node that is off may last for days, and says nothing about a later
 * commit. */
static bool is_under_way(const struct commits *commits, const struct group *group)
{
    bool is_ready_here = rollout_health(&group->rollout, commits->core->now) == VALUE_HEALTH_READY;

    /* It has no app between a verdict and the next update of the groups. */
    if (group_first_app(commits, group) == NULL)
        return false;
    if (group->phase == GROUP_UNTRIED && !group_is_checked(group))
        return false;
    return !is_ready_here || group->place >= commits->place;
}

static const char *find_subject(const struct commits *commits, const struct group *group)
{
    if (group->gate.wanted != NULL)
        return group->gate.wanted->subject;
    return strcmp(group->commit, commits->own.commit) == 0 ? commits->own.subject : "";
}

static void fill_push(const struct commits *commits, const struct group *group, mono_t now,
                      int64_t wall, struct status_push *out)
{
    const struct app *app = group_first_app(commits, group);
    const struct release_view view =
        release_view_candidate(commits, app, group_candidate(group, app));
    mono_t rollback_at = rollout_estimate_rollback(&group->rollout, now);

    *out = (struct status_push){.commit = group->commit,
                                .place = group->place,
                                .subject = find_subject(commits, group),
                                .state = PUSH_CHECKING,
                                .since = wall - mono_diff(now, group->since) / 1000};
    if (group->phase == GROUP_AT_GATE) {
        out->state = PUSH_WAITING;
        memcpy(out->wait, view.wait.detail.cause, sizeof out->wait);
    } else if (view.state == RELEASE_STATE_UNHEALTHY) {
        out->state = PUSH_UNHEALTHY;
    }
    if (!mono_is_never(rollback_at))
        out->rollback_at = wall + mono_diff(rollback_at, now) / 1000;
}

static int compare_pushes(const void *a, const void *b)
{
    const struct status_push *x = a, *y = b;

    if (x->place != y->place)
        return x->place > y->place ? -1 : 1;
    return strcmp(x->commit, y->commit);
}

static int fill_pushes(const struct commits *commits, mono_t now, struct status *status)
{
    size_t count = 0;

    for (const struct group *group = commits->groups; group != NULL; group = group->next)
        count++;
    status->pushes = calloc(count + 1, sizeof *status->pushes);
    if (status->pushes == NULL)
        return ERR_NOMEM;
    for (const struct group *group = commits->groups; group != NULL; group = group->next)
        if (is_under_way(commits, group))
            fill_push(commits, group, now, status->now, &status->pushes[status->push_count++]);
    qsort(status->pushes, status->push_count, sizeof *status->pushes, compare_pushes);
    return ERR_NONE;
}

static void fill_app(const struct commits *commits, const struct app *app, const char *behind,
                     struct status_revision *out)
{
    *out = (struct status_revision){.app = app->name,
                                    .revision = app_choose(app),
                                    .good = app->value.good,
                                    .passed_with = app->passed_with,
                                    .behind = behind,
                                    .count = app->value.count};
    out->is_app = strcmp(app->name, PART_CLUSTER) != 0 && strcmp(app->name, PART_K3S) != 0 &&
                  strcmp(app->name, PART_OTHER) != 0;
    for (size_t i = 0; i < out->count; i++)
        fill_candidate(commits, app, &app->value.candidates[i], &out->candidates[i]);
}

int status_fill_revisions(const struct commits *commits, mono_t now, struct status *status)
{
    const struct revisions *all = &commits->revisions;

    if (fetch_is_under_way(commits))
        status->behind = status->self_name;
    if (commits->head == NULL)
        return ERR_NONE;
    status->revisions = calloc(all->count + 1, sizeof *status->revisions);
    if (status->revisions == NULL)
        return ERR_NOMEM;
    for (const struct app *app = all->apps; app < all->apps + all->count; app++) {
        const struct candidate *failed = app_failed(app);
        const char *behind = commits_find_behind(commits, app);
        /* Nothing runs in an older revision for a commit that deployed nothing. */
        bool is_past = strcmp(app->name, PART_OTHER) == 0 && failed != NULL &&
                       failed == app_newest(app) && failed->place <= commits->place;

        if (status->behind == NULL)
            status->behind = behind;
        if (!is_past && app_in_head(app)[0] != '\0')
            fill_app(commits, app, behind, &status->revisions[status->revision_count++]);
    }
    fill_failed_push(commits, &status->failed_push);
    return fill_pushes(commits, now, status);
}

const struct status_push *status_find_push(const struct status *status,
                                           enum status_push_state state)
{
    for (size_t i = 0; i < status->push_count; i++)
        if (status->pushes[i].state == state)
            return &status->pushes[i];
    return NULL;
}
