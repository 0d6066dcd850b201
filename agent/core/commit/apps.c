#include "agent/core/commit/apps.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/failure.h"
#include "agent/desired/versions.h"
#include "proto/base/shorten.h"

#define KEY "standing/"
#define TROUBLE "held/"

/* ---- the records ---- */

static void merge(struct commits *commits, const char *app, const struct value_standing *value)
{
    uint8_t bytes[RECORD_VALUE_MAX];
    const struct standing *known = standings_find(&commits->apps.standings, app);
    bool is_news = known != NULL && strcmp(known->value.failed_in, value->failed_in) != 0;
    char key[RECORD_KEY_MAX];
    size_t len;
    int rc = value_standing_encode(value, bytes, sizeof bytes, &len);

    if (rc == ERR_NONE)
        rc = name_valid(app) ? standings_merge(&commits->apps.standings, app, value) : ERR_INVALID;
    if (rc == ERR_NOMEM)
        commits->outbox->no_memory = true;
    if (rc != ERR_NONE)
        return;
    snprintf(key, sizeof key, KEY "%.63s", app);
    flock_publish(commits->flock, key, bytes, len);
    commits->apps.unsent = commits->apps.unshown = true;
    if (value->failed[0].inputs != 0 && !value->late && (is_news || value->held_at[0] == '\0'))
        commits->apps.unsettled = true;
}

static struct value_standing get(const struct commits *commits, const char *app)
{
    const struct standing *known = standings_find(&commits->apps.standings, app);

    return known != NULL ? known->value : (struct value_standing){0};
}

/* Publishes @value, which comes from get, if it was changed. */
static void put(struct commits *commits, const char *app, struct value_standing *value)
{
    struct value_standing known = get(commits, app);

    if (known.number == 0 ? value->failed[0].inputs == 0 && value->untried[0] == 0
                          : value_standing_compare(value, &known) == 0)
        return;
    value->number = known.number + 1;
    merge(commits, app, value);
}

void apps_create(struct commits *commits)
{
    const struct standings *stored = commits->core->config.standings;

    for (size_t i = 0; stored != NULL && i < stored->count; i++)
        merge(commits, stored->items[i].app, &stored->items[i].value);
}

void apps_seen(struct commits *commits, const struct record_view *record)
{
    struct value_standing value;

    if (value_standing_decode(record->value, record->value_len, &value) == ERR_NONE)
        merge(commits, record->key + strlen(KEY), &value);
}

/* Whether an app of @desired may go back by itself. An older member would not follow. */
static bool may_go_back(const struct commits *commits, const struct desired *desired)
{
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];

        if (!peer->self && peer->head.role != VALUE_ROLE_WITNESS &&
            flock_schema(commits->flock, peer) < SCHEMA_0_4)
            return false;
    }
    return desired->sync.rollback && desired->sync.health_timeout_s > 0;
}

/* ---- untried workloads ---- */

static uint64_t hash_version(const struct desired_workload *w)
{
    return hash64_mix(hash64_string(w->name), w->digest) | 1;
}

static bool is_listed(const struct value_standing *value, const struct desired_workload *w)
{
    for (size_t i = 0; i < VALUE_UNTRIED_MAX && value->untried[i] != 0; i++)
        if (value->untried[i] == hash_version(w))
            return true;
    return false;
}

static void add_untried(struct value_standing *value, const struct desired_workload *w)
{
    size_t at = 0;

    while (at < VALUE_UNTRIED_MAX && value->untried[at] != 0)
        at++;
    if (at < VALUE_UNTRIED_MAX && !is_listed(value, w))
        value->untried[at] = hash_version(w);
}

bool apps_is_untried(const struct commits *commits, const struct desired_workload *w)
{
    const struct standing *known = standings_find(&commits->apps.standings, w->app);

    return known != NULL && is_listed(&known->value, w) &&
           may_go_back(commits, commits->core->desired);
}

/* The commit with the version of an app that last worked, if @latest was its last good commit. */
static const char *find_proven(const struct value_standing *value, const char *latest)
{
    if (value->untried[0] != 0)
        return value->proven;
    return value->failed[0].inputs != 0 && value->held_at[0] != '\0' ? value->held_at : latest;
}

/* The end of a suspension or of a hold brings changes into a commit that has had its trial.
 * @was_held: in the state @old, which is of the same commit. */
static void list_resumed(struct commits *commits, const struct desired *old,
                         const struct held_apps *was_held)
{
    const struct desired *desired = commits->core->desired;

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        const struct desired_workload *before = desired_workload(old, w->name);
        const struct suspension *ended = suspend_find(&commits->suspensions, w->app);
        struct value_standing value = get(commits, w->app);
        const char *source = held_apps_contain(was_held, w->app) ? value.held_at
                             : ended != NULL                     ? ended->value.commit
                                                                 : "";

        if (source[0] == '\0' || w->cron || (before != NULL && before->digest == w->digest) ||
            commits_suspended(commits, w->app) != NULL ||
            held_apps_contain(&commits->apps.held, w->app))
            continue;
        if (value.untried[0] == 0)
            memcpy(value.proven, source, sizeof value.proven);
        add_untried(&value, w);
        put(commits, w->app, &value);
    }
}

/* ---- failures ---- */

/* The last good commit may itself rest on an entry, however many failures follow. So a full list
 * loses its newest entry, and keep_newest is called when a good commit begins to use that one. */
static void add_failure(struct value_standing *value, const struct desired *desired,
                        const char *app, const struct desired_workload *culprit, const char *cause)
{
    struct value_failed failed = standing_describe(desired, app, hash64_string(culprit->app));
    size_t at = 0;

    while (at < VALUE_FAILED_MAX && value->failed[at].inputs != 0 &&
           value->failed[at].inputs != failed.inputs)
        at++;
    at %= VALUE_FAILED_MAX;
    memmove(&value->failed[1], &value->failed[0], at * sizeof failed);
    value->failed[0] = failed;
    memcpy(value->failed_in, desired->commit, sizeof value->failed_in);
    utf8_shorten(value->cause, sizeof value->cause, cause);
}

static void keep_newest(struct value_standing *value)
{
    value->failed[VALUE_FAILED_MAX - 1] = (struct value_failed){0};
}

static void add_app(struct app_list *list, const char *app)
{
    for (size_t i = 0; i < list->count && i < HOLDS_MAX; i++)
        if (strcmp(list->names[i], app) == 0)
            return;
    if (list->count < HOLDS_MAX)
        snprintf(list->names[list->count], sizeof list->names[0], "%s", app);
    list->count++;
}

/* Adds the apps of those workloads of @a that @b lacks, or has in another version. */
static void add_differing(struct app_list *list, const struct desired *a, const struct desired *b)
{
    for (size_t i = 0; i < a->workload_count; i++) {
        const struct desired_workload *w = &a->workloads[i];
        const struct desired_workload *other = desired_workload(b, w->name);

        if (other == NULL || other->digest != w->digest || strcmp(other->app, w->app) != 0)
            add_app(list, w->app);
    }
}

static void list_changed(struct app_list *list, const struct desired *old,
                         const struct desired *next)
{
    list->count = 0;
    list->known = old != NULL;
    if (old == NULL)
        return;
    add_differing(list, old, next);
    add_differing(list, next, old);
}

void apps_fail(struct commits *commits, const struct desired *failed,
               const struct desired_workload *culprit, const char *cause)
{
    struct app_list list = commits->apps.changed;

    if (failed != commits->core->desired)
        list_changed(&list, commits->core->desired, failed);
    add_app(&list, culprit->app);
    /* One push may change a server and its client, so all of it is held back or nothing. */
    if (!list.known || list.count > HOLDS_MAX || !may_go_back(commits, failed))
        return;
    for (size_t i = 0; i < list.count; i++) {
        struct value_standing value = get(commits, list.names[i]);

        if (value.failed[0].inputs == 0)
            value.held_at[0] = '\0'; /* see settle_holds */
        value.late = false;
        add_failure(&value, failed, list.names[i], culprit, cause);
        put(commits, list.names[i], &value);
    }
}

void apps_fail_late(struct commits *commits, const struct desired *desired,
                    const struct desired_workload *culprit, const char *cause)
{
    struct value_standing value = get(commits, culprit->app);

    outbox_event(commits->outbox, EFFECT_ERROR, "commit", "%.60s has failed at its first try: %s",
                 culprit->name, cause);
    memcpy(value.held_at, value.proven, sizeof value.held_at);
    memset(value.untried, 0, sizeof value.untried);
    value.late = true;
    add_failure(&value, desired, culprit->app, culprit, cause);
    keep_newest(&value);
    put(commits, culprit->app, &value);
}

/* The node that found a failure may have missed good commits. So the commit at which an app is held
 * is the one that all present nodes run after the rollback. */
static void settle_holds(struct commits *commits)
{
    const struct standings *all = &commits->apps.standings;

    if (!commits->apps.unsettled || commits->rollout.state != ROLLOUT_BACK ||
        strcmp(commits->own.commit, commits->rollout.marks.good[0]) != 0)
        return;
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];

        if (!peer->self && flock_present(peer) && peer->head.role != VALUE_ROLE_WITNESS &&
            strcmp(peer->commit.commit, commits->own.commit) != 0)
            return;
    }
    for (size_t i = 0; i < all->count; i++) {
        struct standing item = all->items[i];
        const char *source = apps_find_source(commits, item.app);

        if (item.value.failed[0].inputs == 0 || strcmp(item.value.held_at, source) == 0 ||
            standing_has_failed(&item, commits->core->desired))
            continue;
        memcpy(item.value.held_at, source, sizeof item.value.held_at);
        put(commits, item.app, &item.value);
    }
    commits->apps.unsettled = false;
}

/* ---- a good commit ---- */

/* What the items of @view say about @w. An instance on this node knows best. */
static enum evidence_why summarize(const struct commit_view *view, const struct desired_workload *w)
{
    enum evidence_why why = WHY_NODE_AWAY;
    bool found = false;

    for (size_t i = 0; i < view->count; i++) {
        const struct evidence *item = &view->items[i];

        if (item->workload != w)
            continue;
        if (item->why == WHY_READY)
            return WHY_READY;
        if (!found || why == WHY_ELSEWHERE)
            why = item->why;
        found = true;
    }
    return why;
}

/* Rebuilds the list of the untried workloads of @app. */
static void list_untried(const struct commits *commits, const struct commit_view *view,
                         const char *app, const char *before, struct value_standing *value)
{
    const struct desired *desired = commits->core->desired;
    const struct value_standing known = *value;
    bool is_new = before[0] != '\0' && strcmp(before, desired->commit) != 0;
    bool is_first = is_new && !commits_is_proven_by_peer(commits, desired->commit);
    bool added = false, passed = false;
    const char *proven;

    memset(value->untried, 0, sizeof value->untried);
    for (const struct desired_workload *w = desired->workloads;
         w < desired->workloads + desired->workload_count; w++) {
        enum evidence_why why;

        if (strcmp(w->app, app) != 0 || w->replicas == 0 || !commits_changed(commits, w))
            continue;
        why = summarize(view, w);
        if (is_listed(&known, w)) {
            if (why != WHY_READY) /* only the node that runs it takes it off the list */
                add_untried(value, w);
        } else if (why == WHY_READY || why == WHY_ELSEWHERE) {
            passed = passed || is_first;
        } else if (is_first || (is_new && why == WHY_SIGNALLED)) {
            add_untried(value, w); /* a node that is late compares with too old a state */
            added = true;
        }
    }
    /* An app goes back as a whole, but never past a later push whose change to it has passed. */
    if (passed && known.untried[0] != 0)
        proven = added ? before : desired->commit;
    else
        proven = find_proven(&known, before);
    snprintf(value->proven, sizeof value->proven, "%s", value->untried[0] != 0 ? proven : "");
}

/* Whether the running state has a version of the app that would be held if it were loaded now. */
static bool is_outdated(const struct standing *item, const struct desired *desired,
                        const struct held_apps *held, uint64_t number)
{
    return held->number != number && item->value.held_at[0] != '\0' &&
           standing_holds(item, desired, false);
}

/* A version that has passed, or that nobody checks, ends the hold on its app. After a rollback the
 * failed version is still the newest. */
static bool ends_hold(const struct commits *commits, const struct standing *item)
{
    const struct apps *apps = &commits->apps;

    return commits->rollout.state != ROLLOUT_BACK && !held_apps_contain(&apps->held, item->app) &&
           commits_suspended(commits, item->app) == NULL &&
           strcmp(item->value.failed_in, commits->own.commit) != 0 &&
           strcmp(item->value.held_at, commits->own.commit) != 0 && /* this node is late */
           !is_outdated(item, commits->core->desired, &apps->held, apps->number);
}

static void pass_app(struct commits *commits, const struct commit_view *view, const char *app,
                     const char *before)
{
    struct standing item = {.value = get(commits, app)};

    snprintf(item.app, sizeof item.app, "%s", app);
    if (may_go_back(commits, commits->core->desired))
        list_untried(commits, view, item.app, before, &item.value);
    else
        memset(item.value.untried, 0, sizeof item.value.untried);
    if (ends_hold(commits, &item))
        memset(item.value.failed, 0, sizeof item.value.failed);
    else if (commits->rollout.state == ROLLOUT_GOOD &&
             held_apps_contain(&commits->apps.held, item.app))
        keep_newest(&item.value);
    put(commits, item.app, &item.value);
}

void apps_pass(struct commits *commits, const struct commit_view *view, const char *before)
{
    const struct desired *desired = commits->core->desired;
    const struct standings *all = &commits->apps.standings;

    commits->apps.unsettled = commits->rollout.state == ROLLOUT_BACK;
    for (size_t i = 0; i < all->count; i++)
        pass_app(commits, view, all->items[i].app, before);
    for (size_t i = 0; i < desired->workload_count; i++)
        if (standings_find(all, desired->workloads[i].app) == NULL &&
            commits_changed(commits, &desired->workloads[i]))
            pass_app(commits, view, desired->workloads[i].app, before);
}

/* ---- the loaded state ---- */

void apps_applied(struct commits *commits, const struct node_event_desired *event,
                  const struct desired *old)
{
    const struct desired *desired = event->desired;
    const struct held_apps was_held = commits->apps.held;

    commits->apps.held = event->held;
    commits->apps.reloaded = 0; /* this state may have been read before the last request */
    commits->apps.unshown = true;
    if (old != NULL && strcmp(old->commit, desired->commit) == 0) {
        if (may_go_back(commits, desired))
            list_resumed(commits, old, &was_held);
        return;
    }
    list_changed(&commits->apps.changed, old, desired);
    if (old != NULL && desired->sync.health_timeout_s == 0)
        apps_pass(commits, &(struct commit_view){0}, "");
}

const char *apps_find_source(const struct commits *commits, const char *app)
{
    const struct suspension *suspended = commits_suspended(commits, app);
    const struct standing *known = standings_find(&commits->apps.standings, app);

    if (suspended != NULL)
        return suspended->value.commit;
    return known != NULL && held_apps_contain(&commits->apps.held, app) ? known->value.held_at
                                                                        : commits->own.commit;
}

static void show_hold(struct commits *commits, const struct standing *item)
{
    char subject[RECORD_KEY_MAX], text[2 * VALUE_REASON_MAX], what[VALUE_REASON_MAX];
    bool is_held = held_apps_contain(&commits->apps.held, item->app);

    snprintf(subject, sizeof subject, TROUBLE "%s", item->app);
    snprintf(text, sizeof text, "%s is held back at %.10s, because %s", item->app,
             item->value.held_at, item->value.cause);
    utf8_shorten(what, sizeof what, text);
    flock_trouble(commits->flock,
                  &(struct node_event_trouble){.subject = subject, .what = is_held ? what : NULL});
}

static bool lacks_hold(const struct apps *apps, const struct desired *desired,
                       const struct held_apps *held)
{
    for (size_t i = 0; i < apps->standings.count; i++)
        if (is_outdated(&apps->standings.items[i], desired, held, apps->number))
            return true;
    return false;
}

bool apps_is_reloading(const struct commits *commits)
{
    return commits->held.event.desired == NULL &&
           lacks_hold(&commits->apps, commits->core->desired, &commits->apps.held);
}

/* Whether the commit that was loaded last must be loaded again, because of a newer hold. */
static bool needs_reload(const struct commits *commits)
{
    const struct apps *apps = &commits->apps;
    const struct node_event_desired *waiting = &commits->held.event;
    const struct desired *desired =
        waiting->desired != NULL ? waiting->desired : commits->core->desired;

    return desired != NULL && apps->reloaded != apps->number &&
           !rollout_is_bad(&commits->rollout, desired->commit) &&
           lacks_hold(apps, desired, waiting->desired != NULL ? &waiting->held : &apps->held);
}

void apps_update(struct commits *commits)
{
    struct apps *apps = &commits->apps;
    struct holds holds;
    bool reload;

    settle_holds(commits);
    if (apps->unsent) {
        standings_list_holds(&apps->standings, &holds);
        apps->number = holds.number;
    }
    reload = needs_reload(commits);
    if (reload)
        apps->reloaded = apps->number;
    if (apps->unsent || reload)
        outbox_add(commits->outbox, EFFECT_STANDINGS)->standings =
            (struct effect_standings){&apps->standings, reload};
    for (size_t i = 0; apps->unshown && i < apps->standings.count; i++)
        show_hold(commits, &apps->standings.items[i]);
    apps->unsent = apps->unshown = false;
}
