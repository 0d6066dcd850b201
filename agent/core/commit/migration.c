#include "agent/core/commit/migration.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/commits.h"

/* ---- the records of 0.4 ---- */

int standings_merge(struct standings *all, const char *name, const struct value_standing *value)
{
    struct standing *grown;

    for (size_t i = 0; i < all->count; i++) {
        if (strcmp(all->items[i].name, name) != 0)
            continue;
        if (value_standing_compare(value, &all->items[i].value) <= 0)
            return ERR_EXISTS;
        all->items[i].value = *value;
        return ERR_NONE;
    }
    if (all->count >= STANDINGS_MAX)
        return ERR_FULL;
    grown = realloc(all->items, (all->count + 1) * sizeof *grown);
    if (grown == NULL)
        return ERR_NOMEM;
    all->items = grown;
    grown += all->count++;
    *grown = (struct standing){.value = *value};
    snprintf(grown->name, sizeof grown->name, "%s", name);
    return ERR_NONE;
}

void standings_free(struct standings *all)
{
    free(all->items);
    *all = (struct standings){0};
}

void migration_create(struct commits *commits)
{
    const struct standings *stored = commits->core->config.standings;

    for (size_t i = 0; stored != NULL && i < stored->count; i++)
        if (standings_merge(&commits->standings, stored->items[i].name, &stored->items[i].value) ==
            ERR_NOMEM)
            commits->outbox->no_memory = true;
}

/* ---- what 0.4 makes of them ---- */

struct subject {
    char app[NODE_NAME_MAX + 1];
    const char *workload; /* NULL: the whole app */
};

static struct subject split_name(const struct standing *item)
{
    size_t len = strcspn(item->name, "/");
    struct subject subject = {.workload = item->name[len] != '\0' ? item->name + len + 1 : NULL};

    memcpy(subject.app, item->name, len < NODE_NAME_MAX ? len : NODE_NAME_MAX);
    return subject;
}

static uint64_t add_workload(uint64_t hash, const struct desired_workload *w)
{
    return w != NULL ? hash64_mix(hash64_mix(hash, hash64_string(w->name)), w->digest) : hash;
}

/* The .inputs of struct value_failed. */
static uint64_t hash_version(struct subject subject, const struct desired *head, uint64_t culprit)
{
    uint64_t hash = revisions_hash_settings(head);

    for (size_t i = 0; i < head->workload_count; i++) {
        const struct desired_workload *w = &head->workloads[i];
        bool is_of_subject = subject.workload == NULL && strcmp(w->app, subject.app) == 0;
        bool is_culprit = subject.workload != NULL ? strcmp(w->name, subject.workload) == 0
                                                   : hash64_string(w->app) == culprit;

        if (is_culprit || is_of_subject)
            hash = add_workload(hash, w);
        for (size_t k = 0; is_culprit && w->depends_on != NULL && w->depends_on[k] != NULL; k++)
            hash = add_workload(hash, desired_workload(head, w->depends_on[k]));
    }
    return hash | 1;
}

static bool is_in_force(const struct value_standing *value, int64_t place)
{
    bool has_ended = value->ended_at != 0 && place >= value->ended_at;

    return value->failed[0].inputs != 0 && value->held_at[0] != '\0' && !has_ended;
}

/* The failure of the version that @head has, or NULL. */
static const struct value_failed *
find_failure(const struct commits *commits, const struct standing *item, const struct desired *head)
{
    int64_t place = commits->revisions.summary.head_place;

    for (size_t i = 0; is_in_force(&item->value, place) && i < VALUE_FAILED_MAX; i++) {
        const struct value_failed *failed = &item->value.failed[i];
        bool is_retried = commits->head_is_empty && place > failed->place;

        if (!is_retried && hash_version(split_name(item), head, failed->culprit) == failed->inputs)
            return failed;
    }
    return NULL;
}

/* ---- revisions from them ---- */

/* A candidate for the files of the app in the last good commit. */
static struct candidate make_candidate(const struct revisions *all, const struct app *app,
                                       uint8_t state)
{
    struct candidate c = {.revision_place = all->summary.passed_place,
                          .place = all->summary.passed_place,
                          .group = hash64_string(app->name),
                          .state = state};

    memcpy(c.revision, all->summary.passed, COMMIT_TEXT);
    memcpy(c.commit, all->summary.passed, COMMIT_TEXT);
    return c;
}

static void set_good(struct app *app, const char *commit, uint32_t place)
{
    snprintf(app->value.good, sizeof app->value.good, "%s", commit);
    app->value.good_place = place;
}

/* 0.4 could hold back a single workload. Now its whole app goes back. */
static void hold_back(struct revisions *all, struct app *app, const struct standing *item)
{
    struct candidate c = make_candidate(all, app, CANDIDATE_FAILED);

    if (app->value.count > 0)
        c = *app_newest(app);
    c.commit[0] = '\0'; /* the commit itself may pass */
    c.place = 0;
    c.group = (uint64_t)item->value.failed_at;
    c.state = CANDIDATE_FAILED;
    c.proven = c.is_retry = false;
    set_good(app, item->value.held_at, 0);
    app->value.count = 0;
    app_push(all, app, c);
}

static void note_fault(struct app *app, const struct standing *item, uint64_t culprit,
                       const struct desired *head)
{
    app->value.culprit = culprit;
    app->value.inputs = revisions_hash_inputs(head, culprit);
    memcpy(app->value.cause, item->value.cause, sizeof app->value.cause);
}

/* Fails the apps that 0.4 holds back in @head. */
static void fail_held_apps(struct commits *commits, const struct desired *head)
{
    struct revisions *all = &commits->revisions;

    for (size_t i = 0; i < commits->standings.count; i++) {
        const struct standing *item = &commits->standings.items[i];
        const struct value_failed *failed = find_failure(commits, item, head);
        struct subject subject = split_name(item);
        struct app *app = failed != NULL ? revisions_add(all, subject.app) : NULL;

        if (app == NULL || (app->value.count == 0 && all->summary.passed[0] == '\0'))
            continue;
        /* The commit in which an app fails is rolled back as a whole, by its bad mark. */
        if (subject.workload != NULL || all->summary.head_place > failed->place)
            hold_back(all, app, item);
        note_fault(app, item, failed->culprit, head);
        all->number++;
    }
}

static bool is_changed(const struct changes *changes, const char *app)
{
    for (size_t i = 0; i < changes->count; i++)
        if (app_names_contain(&changes->items[i].apps, app))
            return true;
    return false;
}

/* Takes the apps back that did not run as the last good commit has them, or were untried in it. */
static void take_standing(struct commits *commits, const struct standing *item,
                          const struct desired *head, const struct changes *changes)
{
    struct revisions *all = &commits->revisions;
    const struct value_standing *value = &item->value;
    struct subject subject = split_name(item);
    const struct desired_workload *w =
        subject.workload != NULL ? desired_workload(head, subject.workload) : NULL;
    bool is_untried = w != NULL && value->untried == (w->digest | 1) && value->held_at[0] != '\0';
    /* A record may have outlasted its repair, if no member of 0.4 was there to end it. */
    bool is_repaired =
        find_failure(commits, item, head) == NULL && !is_changed(changes, subject.app);
    bool is_held = !is_untried && !is_repaired && is_in_force(value, all->summary.passed_place);
    struct app *app = is_held || is_untried ? revisions_add(all, subject.app) : NULL;

    if (app == NULL)
        return;
    if (is_held) {
        hold_back(all, app, item);
        note_fault(app, item, value->failed[0].culprit, head);
        return;
    }
    if (app->value.count == 0) {
        set_good(app, value->held_at, 0);
        app_push(all, app, make_candidate(all, app, CANDIDATE_UNTRIED));
    }
    if (app_untried(app) != NULL)
        app_untried(app)->untried |= revisions_workload_bit(subject.workload);
}

static void take_suspension(struct revisions *all, const struct suspension *item)
{
    struct app *app = item->active ? revisions_add(all, item->app) : NULL;

    if (app == NULL)
        return;
    app->is_suspended = true;
    if (app_failed(app) != NULL || item->value.commit[0] == '\0')
        return;
    set_good(app, item->value.commit, 0);
    app->value.count = 0;
    app_push(all, app, make_candidate(all, app, CANDIDATE_WAITING));
}

static void add_good(struct revisions *all, const char *name)
{
    struct app *app = revisions_add(all, name);

    if (app != NULL)
        set_good(app, all->summary.passed, all->summary.passed_place);
}

static void take_good_commit(struct commits *commits, const struct desired *head,
                             const struct changes *changes)
{
    struct revisions *all = &commits->revisions;

    revisions_raise_passed(all, commits->marks.good[0], changes->since_place);
    add_good(all, PART_CLUSTER);
    add_good(all, PART_K3S);
    for (size_t i = 0; i < head->folder_count; i++)
        add_good(all, head->folders[i].app);
    for (size_t i = 0; i < changes->count; i++)
        for (size_t k = 0; k < changes->items[i].apps.count; k++)
            add_good(all, changes->items[i].apps.names[k]);
    for (size_t i = 0; i < commits->standings.count; i++)
        take_standing(commits, &commits->standings.items[i], head, changes);
    for (size_t i = 0; i < commits->suspensions.count; i++)
        take_suspension(all, &commits->suspensions.items[i]);
}

static void take_marks(struct commits *commits, const char *commit, bool has_run,
                       const struct desired *head)
{
    struct revisions *all = &commits->revisions;
    const struct value_failure *failure = &commits->marks.failure;
    struct fault fault = {.inputs = revisions_hash_inputs(head, 0), .cause = failure->cause};

    if (strcmp(failure->commit, commit) != 0)
        fault.cause = "its commit has failed; see agentctl history";
    for (struct app *app = all->apps; app < all->apps + all->count; app++) {
        struct candidate *c = app_find(app, commit);

        if (c == NULL || app->is_suspended)
            continue;
        if (commits_is_bad(commits, commit))
            (void)app_fail(all, app, c, fault);
        else if (has_run)
            app_set_state(all, app, c, CANDIDATE_TRYING);
    }
}

void migration_run(struct commits *commits, const struct node_event_desired *event,
                   const struct changes *changes)
{
    const struct desired *head = event->desired;
    const char *applied = event->applied != 0 ? head->commit : commits->marks.before;

    if (commits->marks.good[0][0] != '\0')
        take_good_commit(commits, head, changes);
    for (const struct change *c = changes->items; c < changes->items + changes->count; c++) {
        revisions_follow(&commits->revisions, c, head, true);
        take_marks(commits, c->commit, strcmp(c->commit, applied) == 0, head);
    }
    fail_held_apps(commits, head);
}
