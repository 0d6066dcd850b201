#include "agent/core/commit/exchange.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/commit/failure.h"
#include "agent/core/commit/older.h"

#define SUMMARY_KEY "revisions"
#define APP_KEY "revision/"

/* ---- reading ---- */

struct value_revisions exchange_read_summary(const struct commits *commits, const struct peer *peer)
{
    struct value_revisions summary = {0};

    if (!older_is_peer(commits, peer))
        (void)flock_read(commits->flock, peer->id, SUMMARY_KEY, &value_revisions_codec, &summary);
    return summary;
}

struct app exchange_read_app(const struct commits *commits, const struct peer *peer,
                             const char *name)
{
    struct app app = {0};
    char key[RECORD_KEY_MAX] = APP_KEY;

    strncat(key, name, NODE_NAME_MAX);
    if (peer_applies_commits(peer))
        (void)flock_read(commits->flock, peer->id, key, &value_revision_codec, &app.value);
    return app;
}

static uint64_t hash_bytes(const struct record_view *record)
{
    return hash64(record->value, record->value_len);
}

/* Leaves out how far the open candidates are. No merge reads that, so the summary need not be sent
 * again with each step. */
static uint64_t hash_without_progress(const struct record_view *record)
{
    const struct fields fields = value_revision_codec.fields;
    struct value_revision app;
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    if (fields_decode(fields, NULL, record->value, record->value_len, &app, sizeof app) != ERR_NONE)
        return hash_bytes(record);
    for (size_t i = 0; i < app.count; i++)
        if (candidate_is_open(app.candidates[i].state))
            app.candidates[i].state = CANDIDATE_WAITING;
    if (fields_encode(fields, NULL, &app, bytes, sizeof bytes, &len) != ERR_NONE)
        return hash_bytes(record);
    return hash64(bytes, len);
}

static uint64_t digest_records(const struct commits *commits, node_id author,
                               uint64_t (*hash)(const struct record_view *record))
{
    struct records_walk walk = records_walk(commits->flock->records, author, APP_KEY);
    uint64_t digest = 0;

    while (records_next(&walk))
        digest += hash64_mix(hash64_string(walk.record.key), hash(&walk.record));
    return digest;
}

/* ---- merging ---- */

/* A new node may not have seen an app whose removal has failed long ago. */
static void add_unknown_apps(struct commits *commits, const struct peer *peer)
{
    struct records_walk walk = records_walk(commits->flock->records, peer->id, APP_KEY);

    while (records_next(&walk)) {
        const char *name = walk.record.key + strlen(APP_KEY);
        struct app theirs = exchange_read_app(commits, peer, name), *app;

        if (theirs.value.count == 0 || revisions_find(&commits->revisions, name) != NULL)
            continue;
        app = revisions_add(&commits->revisions, name);
        theirs.value.candidates[0].state = CANDIDATE_WAITING;
        if (app != NULL)
            app_push(&commits->revisions, app, theirs.value.candidates[0]);
    }
}

static void merge_app(struct commits *commits, const struct peer *peer,
                      const struct value_revisions *summary, struct app *app)
{
    const struct app theirs = exchange_read_app(commits, peer, app->name), before = *app;
    const struct candidate *failed, *was_failed = app_failed(&before), *now;

    if (theirs.value.count == 0 && summary->is_partial)
        return;
    failed = revisions_merge(&commits->revisions, app, summary, &theirs.value);
    if (failed != NULL)
        failure_adopt(commits, peer, failed, &theirs.value);
    now = was_failed != NULL ? app_find_revision(app, was_failed->revision) : NULL;
    if (now != NULL && now->proven)
        failure_withdraw(commits, was_failed->commit, peer);
}

static void merge_peer(struct commits *commits, const struct peer *peer,
                       const struct value_revisions *summary)
{
    struct revisions *all = &commits->revisions;

    if (all->summary.passed[0] == '\0' && strcmp(all->summary.head, summary->head) == 0)
        add_unknown_apps(commits, peer);
    for (struct app *app = all->apps; app < all->apps + all->count; app++)
        if (app->value.count > 0)
            merge_app(commits, peer, summary, app);
    revisions_merge_summary(all, summary);
}

/* Changes whenever another merge may have a result. */
static uint64_t hash_news(const struct commits *commits)
{
    uint64_t hash = commits->revisions.number;
    struct record_view record;

    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];

        if (!peer->self &&
            records_get(commits->flock->records, peer->id, SUMMARY_KEY, &record) == ERR_NONE)
            hash = hash64_mix(hash + older_is_peer(commits, peer) +
                                  digest_records(commits, peer->id, hash_bytes),
                              hash_bytes(&record));
    }
    return hash;
}

bool exchange_merge(struct commits *commits)
{
    uint64_t news = hash_news(commits);
    bool is_complete = true;

    if (news == commits->exchange.merged)
        return true;
    commits->exchange.merged = news;
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];
        struct value_revisions summary = exchange_read_summary(commits, peer);

        if (!peer_applies_commits(peer) || summary.head[0] == '\0')
            continue;
        /* A missing record means "good" only if it is meant to be missing. */
        if (digest_records(commits, peer->id, hash_without_progress) == summary.digest) {
            merge_peer(commits, peer, &summary);
        } else {
            commits->exchange.merged = 0;
            is_complete = is_complete && !flock_present(peer);
        }
    }
    return is_complete;
}

/* ---- questions about peers ---- */

struct peer_progress exchange_progress(const struct commits *commits, const struct peer *peer,
                                       const struct group *group)
{
    const struct revisions *all = &commits->revisions;
    struct peer_progress progress = {0};

    if (older_is_peer(commits, peer))
        return older_progress(commits, peer, group);
    for (const struct app *app = all->apps; app < all->apps + all->count; app++) {
        const struct candidate *own = group_candidate(group, app), *c;
        struct app theirs;

        if (own == NULL)
            continue;
        theirs = exchange_read_app(commits, peer, app->name);
        c = app_running(&theirs);
        if (c != NULL && strcmp(c->revision, own->revision) != 0)
            progress.tries_other = progress.tries_other || c->state == CANDIDATE_TRYING;
        c = app_find(&theirs, own->commit);
        if (c == NULL)
            c = app_find_revision(&theirs, own->revision);
        /* Some of the group's records may be older than others, so the least progress counts. */
        if (c != NULL && (progress.state == CANDIDATE_NONE || c->state < progress.state))
            progress.state = c->state;
        if (c == NULL && !own->proven && !exchange_read_summary(commits, peer).is_partial)
            return (struct peer_progress){.tries_other = progress.tries_other};
    }
    if (progress.state == CANDIDATE_NONE && group->proven &&
        exchange_read_summary(commits, peer).head_place >= group->place)
        progress.state = CANDIDATE_READY;
    return progress;
}

struct peer_progress exchange_cached_progress(const struct commits *commits,
                                              const struct peer *peer, struct progress_cache *cache)
{
    size_t i = (size_t)(peer - commits->flock->peers);

    assert(i < commits->flock->peer_count);
    if (i >= FLOCK_NODES_MAX) /* the list has this node too */
        return exchange_progress(commits, peer, cache->group);
    if (!cache->is_known[i]) {
        cache->of_peer[i] = exchange_progress(commits, peer, cache->group);
        cache->is_known[i] = true;
    }
    return cache->of_peer[i];
}

bool exchange_is_trying(const struct commits *commits, const struct peer *peer, const char *app)
{
    bool tries_any =
        peer->commit.health == VALUE_HEALTH_TRYING || peer->commit.health == VALUE_HEALTH_READY;
    const struct candidate *c;
    struct app theirs;

    if (older_is_peer(commits, peer))
        return tries_any;
    theirs = exchange_read_app(commits, peer, app);
    c = app_running(&theirs);
    return c != NULL && (c->state == CANDIDATE_TRYING || c->state == CANDIDATE_READY);
}

bool exchange_runs_elsewhere(const struct commits *commits, const struct app *app,
                             const struct candidate *c)
{
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        struct app theirs = exchange_read_app(commits, &commits->flock->peers[i], app->name);

        if (strcmp(app_choose(&theirs), c->revision) == 0)
            return true;
    }
    return c->proven;
}

uint64_t exchange_untried(const struct commits *commits, const struct app *app,
                          const struct candidate *c)
{
    uint64_t untried = 0;

    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        struct app theirs = exchange_read_app(commits, &commits->flock->peers[i], app->name);
        const struct candidate *same = app_find_revision(&theirs, c->revision);

        if (same != NULL)
            untried |= same->untried;
    }
    return untried;
}

bool exchange_is_behind(const struct commits *commits, const struct peer *peer,
                        const struct app *app)
{
    const struct candidate *untried = app_untried(app);
    uint32_t place = untried != NULL ? untried->revision_place : app->value.good_place;
    struct app theirs = exchange_read_app(commits, peer, app->name);

    if (older_is_peer(commits, peer))
        return strcmp(peer->commit.commit, commits->own.commit) != 0 || !older_has_proven(peer);
    for (size_t i = 0; i < theirs.value.count; i++) {
        const struct candidate *c = &theirs.value.candidates[i];
        const struct candidate *own = app_find(app, c->commit);
        bool has_failed_here = own != NULL && own->state == CANDIDATE_FAILED;

        if (candidate_is_open(c->state) && (has_failed_here || c->revision_place <= place))
            return true;
    }
    return exchange_read_summary(commits, peer).passed_place < place;
}

/* ---- publishing and storing ---- */

/* Leaves out the progress through the gates and the trial, which begin anew after a restart. */
static uint64_t hash_durable(const struct revisions *all)
{
    uint64_t hash =
        hash64_mix(hash64_string(all->summary.head), hash64_string(all->summary.passed));

    for (const struct app *app = all->apps; app < all->apps + all->count; app++) {
        hash = hash64_mix(hash, hash64_string(app->value.good));
        for (size_t i = 0; i < app->value.count; i++) {
            const struct candidate *c = &app->value.candidates[i];

            hash = hash64_mix(hash64_mix(hash, hash64_string(c->commit)), c->group);
            hash = hash64_mix(hash, candidate_runs(c->state));
            if (!candidate_is_open(c->state))
                hash = hash64_mix(hash64_mix(hash, c->state), c->untried);
        }
    }
    return hash;
}

static bool has_open_candidate(const struct app *app)
{
    const struct candidate *running = app_running(app);

    return app_at_gate(app) != NULL || (running != NULL && candidate_is_on_trial(running->state));
}

/* Returns the room that is left of @room. */
static size_t publish_apps(struct commits *commits, bool open, size_t room)
{
    struct revisions *all = &commits->revisions;

    for (const struct app *app = all->apps; app < all->apps + all->count; app++) {
        char key[RECORD_KEY_MAX] = APP_KEY;

        if (has_open_candidate(app) != open)
            continue;
        memcpy(key + strlen(APP_KEY), app->name, sizeof app->name);
        if (app->value.count > 0 && room > 0 &&
            flock_publish_value(commits->flock, key, &value_revision_codec, &app->value)) {
            room--;
            continue;
        }
        flock_unpublish(commits->flock, key);
    }
    return room;
}

static size_t count_unsettled(const struct revisions *all)
{
    size_t count = 0;

    for (size_t i = 0; i < all->count; i++)
        count += all->apps[i].value.count > 0;
    return count;
}

mono_t exchange_deadline(const struct commits *commits)
{
    int64_t pace_ms = records_pace_ms(commits->flock->records);
    mono_t at = MONO_NEVER;

    for (const struct group *group = commits->groups; group != NULL; group = group->next)
        if (group->state == CANDIDATE_STORING)
            at = mono_min(at, mono_add(group->since, pace_ms));
    return mono_reached(commits->core->now, at) ? MONO_NEVER : at;
}

static void publish_records(struct commits *commits)
{
    struct revisions *all = &commits->revisions;
    struct value_revisions *summary = &all->summary;

    commits->exchange.published = all->number;
    /* The trials need the records more than the failures do. */
    (void)publish_apps(commits, false, publish_apps(commits, true, VALUE_UNSETTLED_MAX));
    /* A record that could not be published must not be taken for "good". */
    summary->is_partial = count_unsettled(all) > records_count(commits->flock->records,
                                                               commits->core->config.self, APP_KEY);
    summary->digest = digest_records(commits, commits->core->config.self, hash_without_progress);
    flock_publish_value(commits->flock, SUMMARY_KEY, &value_revisions_codec, summary);
}

void exchange_publish(struct commits *commits)
{
    struct revisions *all = &commits->revisions;
    uint64_t durable;

    if (commits->exchange.published == all->number || all->summary.head[0] == '\0')
        return;
    if (mono_is_never(exchange_deadline(commits)))
        publish_records(commits);
    durable = hash_durable(all);
    if (durable != commits->exchange.stored)
        outbox_add(commits->outbox, EFFECT_REVISIONS)->revisions = all;
    commits->exchange.stored = durable;
}
