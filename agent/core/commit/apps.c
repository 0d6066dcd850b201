#include "agent/core/commit/apps.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/shorten.h"

#define KEY "standing/"
#define TROUBLE "held/"

/* ---- the records ---- */

static void merge(struct commits *commits, const char *name, const struct value_standing *value)
{
    uint8_t bytes[RECORD_VALUE_MAX];
    char key[RECORD_KEY_MAX];
    size_t len;
    int rc = value_standing_encode(value, bytes, sizeof bytes, &len);

    if (rc == ERR_NONE)
        rc = standings_merge(&commits->standings, name, value);
    if (rc == ERR_NOMEM)
        commits->outbox->no_memory = true;
    if (rc != ERR_NONE)
        return;
    snprintf(key, sizeof key, KEY "%.127s", name);
    flock_publish(commits->flock, key, bytes, len);
    commits->standing_dirty = true;
}

/* The standing of @app, or of its @workload unless that is NULL. */
static struct standing get(const struct commits *commits, const char *app, const char *workload)
{
    struct standing item = {0};
    const struct standing *known;

    snprintf(item.name, sizeof item.name, "%.63s%s%.63s", app, workload != NULL ? "/" : "",
             workload != NULL ? workload : "");
    known = standings_find(&commits->standings, item.name);
    return known != NULL ? *known : item;
}

/* Publishes @item, which comes from get and was changed. */
static void put(struct commits *commits, struct standing *item)
{
    item->value.number++;
    merge(commits, item->name, &item->value);
}

void apps_seen(struct commits *commits, const struct record_view *record)
{
    struct value_standing value;

    if (value_standing_decode(record->value, record->value_len, &value) == ERR_NONE)
        merge(commits, record->key + strlen(KEY), &value);
}

static bool has_failed(const struct standing *item)
{
    return item->value.failed[0].inputs != 0 && item->value.ended_at == 0;
}

/* Makes room for a new hold. A node that is behind may still rest on the one that has ended. */
static void retire_hold(struct value_standing *value)
{
    if (value->ended_at == 0)
        return;
    if (value->held_at[0] != '\0') {
        memcpy(value->former_at, value->held_at, COMMIT_TEXT);
        value->former_until = value->ended_at;
    }
    memset(value->failed, 0, sizeof value->failed);
    value->ended_at = value->held_place = 0;
}

bool apps_may_go_back(const struct desired *desired)
{
    return desired->sync.rollback && desired->sync.health_timeout_s > 0;
}

const char *apps_find_source(const struct commits *commits, const struct commit_row *row,
                             const char *app)
{
    const struct suspension *suspended = commits_suspended(commits, app);
    const struct standing *item = standings_find(&commits->standings, app);

    if (suspended != NULL)
        return suspended->value.commit;
    if (row == NULL || !held_apps_contain(&row->held, app))
        return row != NULL ? row->id : commits->own.commit;
    return row->place < item->value.former_until ? item->value.former_at : item->value.held_at;
}

/* ---- untried workloads ---- */

bool apps_is_untried(const struct commits *commits, const struct desired_workload *w)
{
    for (size_t i = 0; i < commits->standings.count; i++) {
        const struct standing *item = &commits->standings.items[i];
        const char *slash = item->value.untried == (w->digest | 1) ? strchr(item->name, '/') : NULL;

        if (slash != NULL && strcmp(slash + 1, w->name) == 0)
            return apps_may_go_back(commits->core->desired);
    }
    return false;
}

/* Lists @w as untried. Its version before is in the commit @source, and has worked unless it is
 * listed too. */
static void list_untried(struct commits *commits, const struct desired_workload *w,
                         const char *source)
{
    struct standing item = get(commits, w->app, w->name);

    if (w->cron || w->replicas == 0 || item.value.untried == (w->digest | 1))
        return;
    retire_hold(&item.value);
    if (item.value.untried == 0 && !has_failed(&item))
        snprintf(item.value.held_at, sizeof item.value.held_at, "%s", source);
    item.value.untried = w->digest | 1;
    put(commits, &item);
}

/* The commit from which @app was read before its hold or suspension ended; "": there was none. */
static const char *find_former_source(const struct commits *commits, const char *app)
{
    const struct suspension *suspension = suspend_find(&commits->suspensions, app);
    const struct standing *item = standings_find(&commits->standings, app);

    if (suspension != NULL && suspension->active)
        return "";
    if (item != NULL && has_failed(item) && item->value.held_at[0] != '\0')
        return item->value.held_at;
    return suspension != NULL ? suspension->value.commit : "";
}

bool apps_list_resumed(struct commits *commits, const struct commit_row *row)
{
    const struct desired *next = row->desired;
    bool is_resumed = false;

    for (size_t i = 0; apps_may_go_back(next) && i < next->workload_count; i++) {
        const struct desired_workload *w = &next->workloads[i];
        const char *source = find_former_source(commits, w->app);
        struct standing item = get(commits, w->app, w->name);

        if (source[0] != '\0' && standing_differs(commits->base, w) &&
            !held_apps_contain(&row->held, w->app) && !held_apps_contain(&row->held, item.name) &&
            !standing_holds(&item, next, row->place, false)) {
            list_untried(commits, w, source);
            is_resumed = true;
        }
    }
    return is_resumed;
}

/* What the items of @view say about @w. An instance on this node knows best. */
static enum evidence_why summarize(const struct commit_view *view, const struct desired_workload *w)
{
    enum evidence_why why = WHY_COUNT;

    for (const struct evidence *item = view->items; item < view->items + view->count; item++)
        if (item->workload == w &&
            (item->why == WHY_READY || why == WHY_COUNT || why == WHY_ELSEWHERE))
            why = item->why;
    return why;
}

void apps_pass(struct commits *commits, const struct commit_view *view)
{
    const struct commit_row *row = commits->choice.run, *before = commits->choice.good;
    const struct desired *desired = row->desired;
    bool is_mixed = !commits_all_current(commits), is_first = !row->proven || is_mixed;

    for (size_t i = 0; apps_may_go_back(desired) && i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        enum evidence_why why = summarize(view, w);
        struct standing item = get(commits, w->app, w->name);
        bool is_listed = item.value.untried == (w->digest | 1);

        if (!commits_changed(commits, w) || held_apps_contain(&row->held, item.name))
            continue;
        /* Only a node that runs a listed version takes it off the list. A node that is late
         * compares with too old a state, so it lists only what it alone can know. An older member
         * does neither. */
        if (why == WHY_READY ||
            (why == WHY_ELSEWHERE && (!is_listed || (is_mixed && before != row)))) {
            if (item.value.untried != 0 && (is_listed || is_first)) {
                item.value.untried = 0;
                put(commits, &item);
            }
        } else if (before != NULL && before != row && (is_first || why == WHY_SIGNALLED)) {
            list_untried(commits, w, apps_find_source(commits, before, w->app));
        }
    }
}

/* ---- failures ---- */

/* The last good commit may itself rest on an entry, however many failures follow. So a full list
 * loses its newest entry, and review frees the last one when a good commit has used the list. */
static void add_failure(struct commits *commits, struct standing *item,
                        const struct commit_row *row, const struct evidence *cause)
{
    struct value_failed *list = item->value.failed;
    struct value_failed failed = {.culprit = hash64_string(cause->workload->app),
                                  .place = row->place};
    size_t at = 0;

    failed.inputs = standing_hash(item, row->desired, failed.culprit);
    while (at < VALUE_FAILED_MAX && list[at].inputs != 0 && list[at].inputs != failed.inputs)
        at++;
    if (at < VALUE_FAILED_MAX && list[at].inputs != 0 && strchr(item->name, '/') == NULL)
        failed.place = list[at].place < row->place ? list[at].place : row->place;
    memmove(&list[1], &list[0], at % VALUE_FAILED_MAX * sizeof failed);
    list[0] = failed;
    item->value.failed_at = row->place;
    utf8_shorten(item->value.cause, sizeof item->value.cause, cause->text);
    put(commits, item);
}

/* Fails the apps of those workloads of @a that @b lacks, or has in another version. */
static void fail_differing(struct commits *commits, const struct commit_row *row,
                           const struct desired *a, const struct desired *b,
                           const struct evidence *cause)
{
    for (const struct desired_workload *w = a->workloads; w < a->workloads + a->workload_count;
         w++) {
        struct standing item = get(commits, w->app, NULL);

        if ((!standing_differs(b, w) && strcmp(w->app, cause->workload->app) != 0) ||
            (has_failed(&item) && item.value.failed_at == row->place))
            continue;
        retire_hold(&item.value);
        if (!has_failed(&item)) /* review sets it */
            item.value.held_at[0] = '\0';
        add_failure(commits, &item, row, cause);
    }
}

void apps_fail(struct commits *commits, const struct commit_row *row, const struct evidence *cause)
{
    const struct desired *old = row != commits->choice.run  ? commits->base
                                : commits->previous != NULL ? commits->previous
                                                            : commits->choice.good->desired;

    if (cause->workload == NULL || old == NULL || !apps_may_go_back(row->desired) ||
        !commits_all_current(commits))
        return;
    fail_differing(commits, row, row->desired, old, cause);
    fail_differing(commits, row, old, row->desired, cause);
}

bool apps_fail_late(struct commits *commits, const struct commit_row *row,
                    const struct evidence *cause)
{
    const struct desired_workload *w = cause->workload;
    struct standing item;

    if (w == NULL || !apps_is_untried(commits, w) || !commits_all_current(commits))
        return false;
    item = get(commits, w->app, w->name);
    outbox_event(commits->outbox, EFFECT_ERROR, "commit", "%.60s has failed at its first try: %s",
                 w->name, cause->text);
    retire_hold(&item.value);
    item.value.untried = 0;
    item.value.failed[VALUE_FAILED_MAX - 1] = (struct value_failed){0};
    add_failure(commits, &item, row, cause);
    return true;
}

/* Whether @row was loaded with the present suspensions and standings. */
static bool is_current(const struct commits *commits, const struct commit_row *row)
{
    return !commits->standing_dirty && !commits->suspend_dirty &&
           row->held.number == commits->holds_number;
}

bool apps_is_reloading(const struct commits *commits, const struct commit_row *row)
{
    const struct standings *all = &commits->standings;

    for (size_t i = 0; i < all->count; i++)
        if (!is_current(commits, row) && all->items[i].value.held_at[0] != '\0' &&
            standing_holds(&all->items[i], row->desired, row->place, false))
            return true;
    return false;
}

/* Compares a failure with the good commit @row, which runs. */
static void review(struct commits *commits, const struct commit_row *row, struct standing item)
{
    struct value_standing *value = &item.value;
    bool is_later = row->place > value->failed_at;
    char app[NODE_NAME_MAX + 1];
    bool of_app = standing_split(&item, app) == NULL;

    if (held_apps_contain(&row->held, item.name)) {
        if (!is_later || value->failed[VALUE_FAILED_MAX - 1].inputs == 0)
            return;
        value->failed[VALUE_FAILED_MAX - 1] = (struct value_failed){0};
        value->held_place = row->place; /* an earlier good commit may have rested on that entry */
    } else if (commits_suspended(commits, app) == NULL &&
               ((is_later && is_current(commits, row) && !held_apps_contain(&row->held, app)) ||
                (of_app && row->place >= value->failed_at &&
                 standing_holds(&item, row->desired, INT64_MAX, false)))) {
        /* Another version has passed, or this one has passed on another node. The entries stay
         * for a node that is behind, whose commit still rests on them. */
        value->ended_at = row->place;
    } else if (of_app && row->place < value->failed_at && row->place > value->held_place) {
        /* The node that found the failure may have missed good commits, so the newest counts. */
        snprintf(value->held_at, sizeof value->held_at, "%s", apps_find_source(commits, row, app));
        value->held_place = row->place;
    } else {
        return;
    }
    put(commits, &item);
}

/* ---- the end of a step ---- */

static void add_hold(struct holds *holds, struct standing item, bool applies)
{
    if (applies && item.value.held_at[0] != '\0' && holds->count < HOLDS_MAX)
        holds->items[holds->count++] = item;
}

static void send_holds(struct commits *commits)
{
    const struct standings *all = &commits->standings;
    int64_t good_place = commits->choice.good != NULL ? commits->choice.good->place : 0;
    struct commit_table *table = &commits->table;
    struct holds *holds = outbox_alloc(commits->outbox, sizeof *holds);

    if (holds == NULL)
        return;
    for (size_t i = 0; i < commits->suspensions.count; i++) {
        const struct suspension *item = &commits->suspensions.items[i];
        struct app_source *source = &holds->suspended[holds->suspended_count];

        if (!item->active)
            continue;
        memcpy(source->app, item->app, sizeof source->app);
        memcpy(source->commit, item->value.commit, sizeof source->commit);
        holds->suspended_count++;
    }
    for (size_t i = 0; i < all->count; i++)
        add_hold(holds, all->items[i], has_failed(&all->items[i]));
    /* Holds that have ended get the room that is left, if this node is behind their end. */
    for (size_t i = 0; i < all->count; i++) {
        const struct standing *item = &all->items[i];

        add_hold(holds, *item, item->value.ended_at > good_place);
        add_hold(holds, standing_at(item, good_place), item->value.former_until > good_place);
    }
    holds->number = holds_hash(holds, NULL, NULL, 0);
    /* A state that the change does not touch is not loaded again. */
    for (struct commit_row *row = table->rows; row < table->rows + table->count; row++)
        if (row->desired != NULL && row->held.number == commits->holds_number &&
            holds_hash(holds, row->desired, row->pushed, row->place) == row->held.recipe)
            row->asked = row->held.number = holds->number;
    commits->holds_number = holds->number;
    outbox_add(commits->outbox, EFFECT_HOLDS)->holds = holds;
}

void apps_create(struct commits *commits)
{
    const struct standings *stored = commits->core->config.standings;

    for (size_t i = 0; stored != NULL && i < stored->count; i++)
        merge(commits, stored->items[i].name, &stored->items[i].value);
    commits->standing_dirty = false;
    send_holds(commits);
}

void apps_show_holds(struct commits *commits, const struct commit_row *row)
{
    char subject[RECORD_KEY_MAX], what[VALUE_REASON_MAX];

    for (size_t i = 0; i < commits->standings.count; i++) {
        const struct standing *item = &commits->standings.items[i];
        const char *slash = strchr(item->name, '/');
        bool is_held = held_apps_contain(&row->held, item->name);

        snprintf(subject, sizeof subject, TROUBLE "%s", item->name);
        shorten_format(what, sizeof what, "%s is held back at %.10s, because %s",
                       slash != NULL ? slash + 1 : item->name,
                       standing_at(item, row->place).value.held_at, item->value.cause);
        flock_trouble(commits->flock, &(struct node_event_trouble){.subject = subject,
                                                                   .what = is_held ? what : NULL});
    }
}

void apps_update(struct commits *commits)
{
    const struct standings *all = &commits->standings;
    const struct commit_row *row = commits->choice.run;
    bool runs = row != NULL && row->desired != NULL && row->desired == commits->base;

    for (size_t i = 0; runs && row->state == ROW_GOOD && i < all->count; i++)
        if (has_failed(&all->items[i]))
            review(commits, row, all->items[i]);
    if (commits->standing_dirty)
        outbox_add(commits->outbox, EFFECT_STANDINGS)->standings = all;
    if (commits->suspend_dirty)
        outbox_add(commits->outbox, EFFECT_SUSPENDED)->suspensions = &commits->suspensions;
    if (commits->standing_dirty || commits->suspend_dirty)
        send_holds(commits);
    if (commits->standing_dirty && runs)
        apps_show_holds(commits, row);
    commits->standing_dirty = commits->suspend_dirty = false;
}
