#include "agent/core/commit/groups.h"

#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/commits.h"

static enum group_phase phase_of(const struct candidate *c)
{
    if (candidate_is_at_gate(c->state))
        return GROUP_AT_GATE;
    return candidate_is_on_trial(c->state) ? GROUP_ON_TRIAL : GROUP_UNTRIED;
}

/* A suspension closes the gates, and does nothing else. */
static struct candidate *find_admitted(const struct app *app)
{
    return app->is_suspended ? NULL : app_at_gate(app);
}

static bool belongs_to(const struct group *group, const struct candidate *c)
{
    return c != NULL && c->state != CANDIDATE_FAILED && c->group == group->id &&
           phase_of(c) == group->phase;
}

struct candidate *group_candidate(const struct group *group, const struct app *app)
{
    struct candidate *c;

    if (app == NULL)
        return NULL;
    c = group->phase == GROUP_AT_GATE ? find_admitted(app) : app_running(app);
    return belongs_to(group, c) ? c : NULL;
}

bool group_has(const struct commits *commits, const struct group *group, const char *app)
{
    return group_candidate(group, revisions_find(&commits->revisions, app)) != NULL;
}

const struct app *group_first_app(const struct commits *commits, const struct group *group)
{
    const struct revisions *all = &commits->revisions;

    for (const struct app *app = all->apps; app < all->apps + all->count; app++)
        if (group_candidate(group, app) != NULL)
            return app;
    return NULL;
}

struct group *groups_find(const struct commits *commits, const struct candidate *c)
{
    struct group *group = commits->groups;

    while (group != NULL && !belongs_to(group, c))
        group = group->next;
    return group;
}

bool group_is_later(const struct group *a, const struct group *b)
{
    return b == NULL || revisions_is_later(a->commit, a->place, b->commit, b->place);
}

void group_set_state(struct commits *commits, struct group *group, uint8_t state)
{
    struct revisions *all = &commits->revisions;

    group->state = state;
    for (struct app *app = all->apps; app < all->apps + all->count; app++) {
        struct candidate *c = group_candidate(group, app);

        if (c != NULL)
            app_set_state(all, app, c, state);
    }
}

static void add_group(struct commits *commits, const struct candidate *c)
{
    struct group **link = &commits->groups;

    if (c == NULL || groups_find(commits, c) != NULL)
        return;
    while (*link != NULL)
        link = &(*link)->next;
    *link = calloc(1, sizeof **link);
    if (*link == NULL) {
        commits->outbox->no_memory = true;
        return;
    }
    (*link)->id = c->group;
    (*link)->phase = phase_of(c);
}

static void count_members(const struct revisions *all, struct group *group)
{
    group->size = group->place = 0;
    group->commit[0] = '\0';
    group->state = CANDIDATE_FAILED;
    group->proven = true;
    for (const struct app *app = all->apps; app < all->apps + all->count; app++) {
        const struct candidate *c = group_candidate(group, app);

        if (c == NULL)
            continue;
        group->size++;
        group->proven = group->proven && c->proven;
        if (c->state < group->state)
            group->state = c->state;
        if (revisions_is_later(c->commit, c->place, group->commit, group->place)) {
            memcpy(group->commit, c->commit, COMMIT_TEXT);
            group->place = c->place;
        }
    }
}

static void begin_anew(struct commits *commits, struct group *group)
{
    group->number = ++commits->group_number;
    group->since = commits->core->now;
    group->gate = (struct gate){.missed_at = MONO_NEVER};
    group->rollout = (struct rollout){0};
    if (group->phase == GROUP_AT_GATE)
        group_set_state(commits, group, CANDIDATE_WAITING);
    else if (group->phase == GROUP_ON_TRIAL)
        group_set_state(commits, group, CANDIDATE_TRYING);
}

/* For the history. A verdict ends the health check, so this one was replaced. */
static void note_end(struct commits *commits, const struct group *group, const char *commit)
{
    bool was_unready = group_is_checked(group) && mono_is_never(group->rollout.ready_since);

    if (group->phase == GROUP_ON_TRIAL && was_unready && !commits_is_bad(commits, commit))
        marks_note_unready(commits, commit);
}

void groups_update(struct commits *commits)
{
    const struct revisions *all = &commits->revisions;

    for (const struct app *app = all->apps; app < all->apps + all->count; app++) {
        add_group(commits, find_admitted(app));
        add_group(commits, app_running(app));
    }
    for (struct group **link = &commits->groups; *link != NULL;) {
        struct group *group = *link;
        size_t size = group->size;
        char commit[COMMIT_TEXT];
        bool has_other_commit;

        memcpy(commit, group->commit, sizeof commit);
        count_members(all, group);
        has_other_commit = strcmp(commit, group->commit) != 0;
        if (has_other_commit)
            note_end(commits, group, commit);
        if (group->size == 0) {
            commits->group_number++;
            *link = group->next;
            free(group);
            continue;
        }
        if (group->size > size || has_other_commit)
            begin_anew(commits, group);
        link = &group->next;
    }
}

void groups_free(struct commits *commits)
{
    while (commits->groups != NULL) {
        struct group *group = commits->groups;

        commits->groups = group->next;
        free(group);
    }
}
