#include "agent/core/revision/release_log.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- the list ---- */

void release_log_free(struct release_log *log)
{
    for (size_t i = 0; i < log->count; i++)
        free(log->items[i]);
    free((void *)log->items);
    *log = (struct release_log){0};
}

size_t release_log_first(const struct release_log *log, const char *app)
{
    size_t low = 0, high = log->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (strcmp(log->items[middle]->value.app, app) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct app_release *release_log_at(const struct release_log *log, const char *app, size_t at)
{
    return at < log->count && strcmp(log->items[at]->value.app, app) == 0 ? log->items[at] : NULL;
}

struct app_release *release_log_find(const struct release_log *log, const char *app,
                                     const char *commit)
{
    for (size_t at = release_log_first(log, app); release_log_at(log, app, at) != NULL; at++)
        if (strcmp(log->items[at]->value.commit, commit) == 0)
            return log->items[at];
    return NULL;
}

static bool is_newer(const struct app_release *release, const struct value_app_release *other)
{
    return release != NULL && revisions_is_later(release->value.commit, release->value.place,
                                                 other->commit, other->place);
}

struct app_release *release_log_add(struct release_log *log, const struct value_app_release *value)
{
    struct app_release **items, *release = release_log_find(log, value->app, value->commit);
    size_t at;

    if (release != NULL)
        return release;
    items = (struct app_release **)realloc((void *)log->items,
                                           (log->count + 1) * sizeof(struct app_release *));
    if (items != NULL) {
        log->items = items;
        release = calloc(1, sizeof *release);
    }
    if (release == NULL) {
        log->no_memory = true;
        return NULL;
    }
    release->value = *value;
    at = release_log_first(log, value->app);
    while (is_newer(release_log_at(log, value->app, at), value))
        at++;
    for (size_t i = log->count++; i > at; i--)
        items[i] = items[i - 1];
    items[at] = release;
    return release;
}

void release_log_touch(struct release_log *log, struct app_release *release)
{
    release->is_dirty = true;
    log->number++;
}

/* Returns the new record, which is open; NULL: none was added. */
static struct app_release *add_missing(struct release_log *log, const char *app, const char *commit,
                                       const char *revision, uint32_t place)
{
    struct value_app_release value;

    if (commit[0] == '\0' || release_log_find(log, app, commit) != NULL)
        return NULL;
    value = (struct value_app_release){.place = place};
    snprintf(value.app, sizeof value.app, "%s", app);
    snprintf(value.commit, sizeof value.commit, "%s", commit);
    snprintf(value.revision, sizeof value.revision, "%s", revision);
    return release_log_add(log, &value);
}

static void set_result(struct release_log *log, struct app_release *release, uint8_t result)
{
    struct value_app_release *value = &release->value;

    if (value->result == result)
        return;
    value->result = result;
    value->is_agreed = result == APP_RELEASE_READY; /* no answer could change that */
    value->was_applied = value->was_applied || result == APP_RELEASE_READY;
    value->cause = (struct release_cause){0};
    value->folders[0] = '\0';
    value->has_more_folders = false;
    release->asked = 0;
    release_log_touch(log, release);
}

void release_log_add_past(struct release_log *log, const struct change *change)
{
    for (size_t i = 0; i < change->apps.count; i++) {
        struct app_release *release =
            add_missing(log, change->apps.names[i], change->commit, change->commit, change->place);

        if (release != NULL)
            set_result(log, release, APP_RELEASE_UNKNOWN);
    }
}

/* ---- rules 1 to 3 ---- */

const struct candidate *release_find_candidate(const struct app_release *release,
                                               const struct app *app)
{
    const struct candidate *c = app != NULL ? app_find(app, release->value.commit) : NULL;

    if (c != NULL || app == NULL)
        return c;
    /* A proven candidate no longer says which commit has asked for it. */
    c = app_find_revision(app, release->value.revision);
    return c != NULL && c->proven ? c : NULL;
}

static void follow_candidate(struct release_log *log, struct app_release *release,
                             const struct app *app, const struct candidate *c)
{
    struct value_app_release *value = &release->value;

    release->group = c->group;
    value->was_applied = value->was_applied || candidate_runs(c->state);
    if (c->state != CANDIDATE_FAILED) {
        if (value->result != APP_RELEASE_READY)
            set_result(log, release, APP_RELEASE_OPEN);
    } else if (value->result < APP_RELEASE_FAILED) {
        set_result(log, release, APP_RELEASE_FAILED);
        release->has_just_failed = true;
        if (c == app_failed(app)) /* the app has only the cause of its latest failure */
            memcpy(value->cause.detail.cause, app->value.cause, sizeof app->value.cause);
    }
}

static void follow_release(struct release_log *log, size_t at, const struct app *app)
{
    struct app_release *release = log->items[at];
    const struct value_app_release *value = &release->value;
    const struct candidate *c = release_find_candidate(release, app);
    bool is_good = app != NULL && strcmp(app->value.good, value->revision) == 0;
    bool is_newest = at == 0 || release_log_at(log, value->app, at - 1) == NULL;

    release->is_current = is_good || c != NULL;
    if (is_good)
        set_result(log, release, APP_RELEASE_READY);
    else if (c != NULL)
        follow_candidate(log, release, app, c);
    else if (value->result == APP_RELEASE_OPEN && is_newest)
        release->is_withdrawn = true;
    else if (value->result == APP_RELEASE_OPEN)
        set_result(log, release, value->was_applied ? APP_RELEASE_REPLACED : APP_RELEASE_DROPPED);
}

void release_log_follow(struct release_log *log, const struct revisions *all)
{
    for (const struct app *app = all->apps; app < all->apps + all->count; app++) {
        const struct value_revision *value = &app->value;

        (void)add_missing(log, app->name, value->good, value->good, value->good_place);
        for (const struct candidate *c = value->candidates; c < value->candidates + value->count;
             c++)
            (void)add_missing(log, app->name, c->commit, c->revision, c->place);
    }
    for (size_t at = 0; at < log->count; at++)
        follow_release(log, at, revisions_find(all, log->items[at]->value.app));
}

/* ---- rule 4 ---- */

static bool explains_more(const struct release_cause *a, const struct release_cause *b)
{
    bool a_has_node = a->detail.node[0] != '\0', b_has_node = b->detail.node[0] != '\0';

    if (a_has_node != b_has_node)
        return a_has_node;
    if (!a_has_node)
        return strcmp(a->detail.cause, b->detail.cause) > 0; /* any order will do */
    if (value_failure_outranks(&b->detail, &a->detail))
        return false;
    if (value_failure_outranks(&a->detail, &b->detail))
        return true;
    /* Only the node that has found a failure has all of its codes. */
    return a->code != b->code ? a->code > b->code : strcmp(a->workload, b->workload) > 0;
}

void release_log_offer_cause(struct release_log *log, struct app_release *release,
                             const struct release_cause *cause)
{
    struct release_cause offered = *cause;

    offered.detail.number = 0;
    offered.detail.commit[0] = '\0';
    if (!explains_more(&offered, &release->value.cause))
        return;
    release->value.cause = offered;
    release_log_touch(log, release);
}

bool release_next_folder(const char **list, char name[INSTANCE_MAX])
{
    size_t length = strcspn(*list, " ");

    snprintf(name, INSTANCE_MAX, "%.*s", (int)length, *list);
    *list += length + strspn(*list + length, " ");
    return length > 0;
}

/* The names are sorted, so that all nodes have the same text. */
void release_log_add_folder(struct release_log *log, struct app_release *release, const char *name)
{
    char *folders = release->value.folders, other[INSTANCE_MAX];
    size_t at = 0, length = strlen(name), used = strlen(folders);

    for (const char *rest = folders; release_next_folder(&rest, other) && strcmp(other, name) < 0;)
        at = (size_t)(rest - folders);
    if (strcmp(other, name) == 0)
        return;
    if (used + length + 1 < APP_RELEASE_FOLDERS_MAX) {
        memmove(folders + at + length + 1, folders + at, used - at + 1);
        memcpy(folders + at, name, length + 1);
        folders[at + length] = ' ';
    } else {
        release->value.has_more_folders = true;
    }
    release_log_touch(log, release);
}

void release_log_merge(struct release_log *log, struct app_release *release,
                       const struct value_app_release *theirs)
{
    struct value_app_release *own = &release->value;
    bool was_agreed_before = own->result == APP_RELEASE_UNKNOWN && theirs->is_agreed;
    char name[INSTANCE_MAX];

    /* The result of a current release follows the revisions, which have their own exchange. */
    if (!release->is_current && (theirs->result > own->result || was_agreed_before))
        set_result(log, release, theirs->result);
    own->was_applied = own->was_applied || theirs->was_applied;
    release_log_touch(log, release);
    if (own->result != APP_RELEASE_FAILED || theirs->result != APP_RELEASE_FAILED)
        return;
    release_log_offer_cause(log, release, &theirs->cause);
    for (const char *rest = theirs->folders; release_next_folder(&rest, name);)
        release_log_add_folder(log, release, name);
    own->has_more_folders = own->has_more_folders || theirs->has_more_folders;
}

/* ---- rule 5 ---- */

/* The app with the most records loses its oldest. Returns log->count if all may stay. */
static size_t find_excess(const struct release_log *log)
{
    size_t oldest = log->count, oldest_rank = 0, rank = 0, past = 0;

    for (size_t at = 0; at < log->count; at++) {
        const struct app_release *release = log->items[at];
        bool is_newest = at == 0 || release_log_at(log, release->value.app, at - 1) == NULL;

        rank = is_newest ? 1 : rank + 1;
        if (release->is_withdrawn)
            return at;
        if (release->is_current)
            continue;
        past++;
        if (rank > oldest_rank ||
            (rank == oldest_rank && is_newer(log->items[oldest], &release->value))) {
            oldest = at;
            oldest_rank = rank;
        }
    }
    return oldest_rank > RELEASES_PER_APP_MAX || past > RELEASES_PAST_MAX ? oldest : log->count;
}

struct app_release *release_log_take_excess(struct release_log *log)
{
    size_t at = find_excess(log);
    struct app_release *release;

    if (at == log->count)
        return NULL;
    release = log->items[at];
    for (log->count--; at < log->count; at++)
        log->items[at] = log->items[at + 1];
    return release;
}
