/* The list of apps, the choice among an app's revisions, and verdicts: rules 5 to 7. */
#include "agent/core/revision/revisions.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/shorten.h"

/* ---- the list ---- */

static int compare_name(const void *name, const void *app)
{
    return strcmp(name, ((const struct app *)app)->name);
}

struct app *revisions_find(const struct revisions *all, const char *name)
{
    if (all->count == 0)
        return NULL;
    return bsearch(name, all->apps, all->count, sizeof *all->apps, compare_name);
}

static bool is_part(const char *name)
{
    return strcmp(name, PART_CLUSTER) == 0 || strcmp(name, PART_K3S) == 0 ||
           strcmp(name, PART_OTHER) == 0;
}

struct app *revisions_add(struct revisions *all, const char *name)
{
    struct app *apps, *known = revisions_find(all, name);
    size_t at = 0;

    if (known != NULL || !(name_valid(name) || is_part(name)))
        return known;
    apps = realloc(all->apps, (all->count + 1) * sizeof *apps);
    if (apps == NULL) {
        all->no_memory = true;
        return NULL;
    }
    while (at < all->count && strcmp(apps[at].name, name) < 0)
        at++;
    memmove(&apps[at + 1], &apps[at], (all->count - at) * sizeof *apps);
    memset(&apps[at], 0, sizeof *apps);
    snprintf(apps[at].name, sizeof apps[at].name, "%s", name);
    all->apps = apps;
    all->count++;
    return &apps[at];
}

void revisions_free(struct revisions *all)
{
    free(all->apps);
    *all = (struct revisions){.number = all->number + 1};
}

bool revisions_is_later(const char *a, uint32_t a_place, const char *b, uint32_t b_place)
{
    return a_place != b_place ? a_place > b_place : strcmp(a, b) > 0;
}

void revisions_raise_passed(struct revisions *all, const char *commit, uint32_t place)
{
    struct value_revisions *summary = &all->summary;

    if (!revisions_is_later(commit, place, summary->passed, summary->passed_place))
        return;
    snprintf(summary->passed, sizeof summary->passed, "%s", commit);
    summary->passed_place = place;
    all->number++;
}

void revisions_settle_head(struct revisions *all)
{
    for (size_t i = 0; i < all->count; i++)
        if (app_find(&all->apps[i], all->summary.head) != NULL)
            return;
    if (all->summary.passed[0] != '\0')
        revisions_raise_passed(all, all->summary.head, all->summary.head_place);
}

/* ---- the choice ---- */

static struct candidate *find_in_states(const struct app *app, uint8_t first, uint8_t last)
{
    for (size_t i = 0; i < app->value.count; i++) {
        const struct candidate *c = &app->value.candidates[i];

        if (c->state >= first && c->state <= last)
            return (struct candidate *)c;
    }
    return NULL;
}

struct candidate *app_newest(const struct app *app)
{
    return find_in_states(app, CANDIDATE_WAITING, CANDIDATE_FAILED);
}

struct candidate *app_at_gate(const struct app *app)
{
    return find_in_states(app, CANDIDATE_WAITING, CANDIDATE_STORING);
}

struct candidate *app_running(const struct app *app)
{
    return find_in_states(app, CANDIDATE_TRYING, CANDIDATE_UNTRIED);
}

struct candidate *app_untried(const struct app *app)
{
    return find_in_states(app, CANDIDATE_UNTRIED, CANDIDATE_UNTRIED);
}

struct candidate *app_failed(const struct app *app)
{
    struct candidate *c = find_in_states(app, CANDIDATE_TRYING, CANDIDATE_FAILED);

    return c != NULL && c->state == CANDIDATE_FAILED ? c : NULL;
}

struct candidate *app_find(const struct app *app, const char *commit)
{
    for (size_t i = 0; i < app->value.count; i++)
        if (strcmp(app->value.candidates[i].commit, commit) == 0)
            return (struct candidate *)&app->value.candidates[i];
    return NULL;
}

struct candidate *app_find_revision(const struct app *app, const char *revision)
{
    for (size_t i = 0; i < app->value.count; i++)
        if (strcmp(app->value.candidates[i].revision, revision) == 0)
            return (struct candidate *)&app->value.candidates[i];
    return NULL;
}

static const char *revision_or_good(const struct app *app, const struct candidate *c)
{
    return c != NULL ? c->revision : app->value.good;
}

const char *app_choose(const struct app *app)
{
    return revision_or_good(app, app_running(app));
}

const char *app_fallback(const struct app *app)
{
    return revision_or_good(app, app_untried(app));
}

const char *app_in_head(const struct app *app)
{
    return revision_or_good(app, app_newest(app));
}

/* ---- candidates come and go ---- */

static void remove_at(struct value_revision *value, size_t at)
{
    value->count--;
    memmove(&value->candidates[at], &value->candidates[at + 1],
            (value->count - at) * sizeof *value->candidates);
}

static bool is_newer_than_good(const struct value_revision *value, const struct candidate *c)
{
    return c->revision_place >= value->good_place && strcmp(c->revision, value->good) != 0;
}

static void make_good(struct revisions *all, struct app *app, const struct candidate *c)
{
    assert(is_newer_than_good(&app->value, c)); /* the good revision never goes back */
    memcpy(app->value.good, c->revision, COMMIT_TEXT);
    memcpy(app->passed_with, c->commit, COMMIT_TEXT);
    app->value.good_place = c->revision_place;
    revisions_raise_passed(all, c->revision, c->revision_place);
}

/* Rule 6. A failed candidate stays, so that a node that is behind learns of the failure. */
static bool gives_way(const struct candidate *c, const struct candidate *newer)
{
    if (candidate_is_at_gate(c->state) && c->proven) /* it is the way back, but not yet built */
        return candidate_runs(newer->state) || newer->proven;
    if (candidate_is_at_gate(c->state))
        return newer->state != CANDIDATE_FAILED;
    if (candidate_is_on_trial(c->state))
        return candidate_runs(newer->state);
    return c->state == CANDIDATE_UNTRIED && newer->state == CANDIDATE_UNTRIED;
}

static bool is_replaced(const struct value_revision *value, size_t at)
{
    for (size_t i = 0; i < at; i++)
        if (gives_way(&value->candidates[at], &value->candidates[i]))
            return true;
    return false;
}

void app_tidy(struct revisions *all, struct app *app)
{
    struct value_revision *value = &app->value;

    for (size_t i = value->count; i-- > 0;) {
        const struct candidate *c = &value->candidates[i];
        const struct candidate *running = app_running(app);
        bool needs_no_trial = (running != NULL && running < c) || c->state == CANDIDATE_UNTRIED;

        assert(!c->proven || c->state != CANDIDATE_FAILED); /* rule 9 */
        if (c->proven && needs_no_trial && is_newer_than_good(value, c))
            make_good(all, app, c);
        if (is_replaced(value, i) || !is_newer_than_good(value, c))
            remove_at(value, i);
    }
    /* A candidate that has just become good ends the earlier ones too. */
    while (value->count > 0 && !is_newer_than_good(value, &value->candidates[value->count - 1]))
        value->count--;
    if (value->count == 0) {
        value->culprit = value->inputs = 0;
        value->cause[0] = '\0';
    }
    all->number++;
}

/* Without a failed candidate, the newest is at a gate and is being replaced. Returns its index. */
static size_t forget_oldest_failure(struct value_revision *value)
{
    size_t at = value->count - 1U;

    while (at > 0 && value->candidates[at].state != CANDIDATE_FAILED)
        at--;
    remove_at(value, at);
    return at;
}

static void insert_at(struct revisions *all, struct app *app, size_t at, struct candidate c)
{
    struct value_revision *value = &app->value;

    if (value->count == VALUE_CANDIDATES_MAX && forget_oldest_failure(value) < at)
        at--;
    memmove(&value->candidates[at + 1], &value->candidates[at], (value->count - at) * sizeof c);
    value->candidates[at] = c;
    value->count++;
    app_tidy(all, app);
}

void app_push(struct revisions *all, struct app *app, struct candidate newest)
{
    insert_at(all, app, 0, newest);
}

void app_insert(struct revisions *all, struct app *app, struct candidate earlier)
{
    struct value_revision *value = &app->value;
    bool has_room = value->count < VALUE_CANDIDATES_MAX;
    bool is_needless = value->count == 0 || !is_newer_than_good(value, &earlier);
    size_t at = 0;

    for (size_t i = 0; i < value->count; i++) {
        const struct candidate *c = &value->candidates[i];

        /* The newest candidate stands for the head, so it never makes room. */
        has_room = has_room || (i > 0 && c->state == CANDIDATE_FAILED);
        if (i > 0 && c->revision_place < earlier.revision_place)
            continue;
        at = i + 1;
        is_needless = is_needless || (gives_way(&earlier, c) && !earlier.proven);
    }
    if (has_room && !is_needless)
        insert_at(all, app, at, earlier);
}

/* ---- verdicts ---- */

void app_set_state(struct revisions *all, struct app *app, struct candidate *c, uint8_t state)
{
    assert(candidate_is_open(c->state) && candidate_is_open(state)); /* a verdict is final */
    if (c->state == state)
        return;
    c->state = state;
    app_tidy(all, app);
}

void app_pass(struct revisions *all, struct app *app, struct candidate *c, uint64_t untried)
{
    assert(candidate_runs(c->state));
    revisions_raise_passed(all, c->commit, c->place);
    c->state = CANDIDATE_UNTRIED;
    c->untried = untried;
    if (untried == 0) /* rule 7 */
        make_good(all, app, c);
    app_tidy(all, app);
}

bool app_fail(struct revisions *all, struct app *app, struct candidate *c, struct fault fault)
{
    const struct candidate *newest = &app->value.candidates[0];
    bool was_taken_along = strcmp(newest->revision, c->revision) == 0 && !newest->is_retry;
    bool is_culprit = fault.culprit == hash64_string(app->name);

    if (c->proven || c->state == CANDIDATE_FAILED)
        return false;
    /* Had the verdict come sooner, rule 3 would have left the app at fault behind. */
    if (was_taken_along && is_culprit && !newest->proven && newest != c) {
        remove_at(&app->value, 0);
        c--;
    }
    c->state = CANDIDATE_FAILED;
    if (c == find_in_states(app, CANDIDATE_FAILED, CANDIDATE_FAILED)) {
        app->value.culprit = fault.culprit;
        app->value.inputs = fault.inputs;
        utf8_shorten(app->value.cause, sizeof app->value.cause, fault.cause);
    }
    app_tidy(all, app);
    return true;
}
