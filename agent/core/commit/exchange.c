#include "agent/core/commit/exchange.h"

#include <string.h>

#include "agent/core/commit/failure.h"

/* ---- reading ---- */

struct app exchange_read_app(const struct commits *commits, const struct peer *peer,
                             const char *name)
{
    const struct open_app *open = open_app_find(peer->open_apps, peer->open_count, name);
    struct app app = {0};
    char key[RECORD_KEY_MAX] = VALUE_REVISION_KEY;

    if (!peer_applies_commits(peer))
        return app;
    strncat(key, name, NODE_NAME_MAX);
    if (open != NULL)
        app.value = open_app_expand(open);
    else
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

uint64_t exchange_digest(const struct commits *commits, node_id author)
{
    struct records_walk walk = records_walk(commits->flock->records, author, VALUE_REVISION_KEY);
    uint64_t digest = 0;

    while (records_next(&walk))
        digest += hash64_mix(hash64_string(walk.record.key), hash_without_progress(&walk.record));
    return digest;
}

/* ---- merging ---- */

static void add_unknown_app(struct commits *commits, const struct peer *peer, const char *name)
{
    struct app theirs = exchange_read_app(commits, peer, name), *app;

    if (theirs.value.count == 0 || revisions_find(&commits->revisions, name) != NULL)
        return;
    app = revisions_add(&commits->revisions, name);
    theirs.value.candidates[0].state = CANDIDATE_WAITING;
    if (app != NULL)
        app_push(&commits->revisions, app, theirs.value.candidates[0]);
}

/* A new node may not have seen an app whose removal has failed long ago. */
static void add_unknown_apps(struct commits *commits, const struct peer *peer)
{
    struct records_walk walk = records_walk(commits->flock->records, peer->id, VALUE_REVISION_KEY);

    for (size_t i = 0; i < peer->open_count; i++)
        add_unknown_app(commits, peer, peer->open_apps[i].name);
    while (records_next(&walk))
        add_unknown_app(commits, peer, walk.record.key + strlen(VALUE_REVISION_KEY));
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
    return hash64_mix(commits->revisions.number, commits->flock->progress_number);
}

bool exchange_merge(struct commits *commits)
{
    uint64_t news = hash_news(commits);
    bool is_complete = true;

    if (news == commits->merged)
        return true;
    commits->merged = news;
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];
        struct value_revisions summary = peer->revisions;

        if (!peer_applies_commits(peer) || summary.head[0] == '\0')
            continue;
        /* A missing record means "good" only if it is meant to be missing. */
        if (exchange_digest(commits, peer->id) == summary.digest) {
            merge_peer(commits, peer, &summary);
        } else {
            commits->merged = 0;
            is_complete = is_complete && !flock_present(peer);
        }
    }
    return is_complete;
}

/* ---- questions about peers ---- */

/* How far @peer is with @own, this node's candidate of @app. */
static struct peer_progress find_progress(const struct commits *commits, const struct peer *peer,
                                          const struct app *app, const struct candidate *own)
{
    const struct app theirs = exchange_read_app(commits, peer, app->name);
    const struct candidate *running = app_running(&theirs), *same = app_find(&theirs, own->commit);
    struct peer_progress progress = {0};

    if (same == NULL)
        same = app_find_revision(&theirs, own->revision);
    if (same != NULL)
        progress.state = same->state;
    if (running != NULL && strcmp(running->revision, own->revision) != 0)
        progress.tries_other = running->state == CANDIDATE_TRYING;
    return progress;
}

struct peer_progress exchange_progress(const struct commits *commits, const struct peer *peer,
                                       const struct group *group)
{
    const struct revisions *all = &commits->revisions;
    struct peer_progress progress = {0};

    for (const struct app *app = all->apps; app < all->apps + all->count; app++) {
        const struct candidate *own = group_candidate(group, app);
        struct peer_progress one;

        if (own == NULL)
            continue;
        one = find_progress(commits, peer, app, own);
        progress.tries_other = progress.tries_other || one.tries_other;
        if (one.state == CANDIDATE_NONE) {
            if (!own->proven && !peer->revisions.is_partial)
                return (struct peer_progress){.tries_other = progress.tries_other};
        } else if (progress.state == CANDIDATE_NONE || one.state < progress.state) {
            /* Some records may be older than others, so the least progress counts. */
            progress.state = one.state;
        }
    }
    if (progress.state == CANDIDATE_NONE && group->proven &&
        peer->revisions.head_place >= group->place)
        progress.state = CANDIDATE_READY;
    return progress;
}

struct peer_progress exchange_app_progress(const struct commits *commits, const struct peer *peer,
                                           const struct group *group, const char *name)
{
    const struct app *app = revisions_find(&commits->revisions, name);
    const struct candidate *own;
    struct peer_progress progress;

    /* A peer that leaves apps out publishes the first one of each group. */
    if (group_candidate(group, app) == NULL || peer->revisions.is_partial)
        app = group_first_app(commits, group);
    own = group_candidate(group, app);
    if (own == NULL)
        return (struct peer_progress){0};
    progress = find_progress(commits, peer, app, own);
    if (progress.state == CANDIDATE_NONE && own->proven &&
        peer->revisions.head_place >= group->place)
        progress.state = CANDIDATE_READY;
    return progress;
}

bool exchange_is_trying(const struct commits *commits, const struct peer *peer, const char *app)
{
    const struct app theirs = exchange_read_app(commits, peer, app);
    const struct candidate *c = app_running(&theirs);

    return c != NULL && (c->state == CANDIDATE_TRYING || c->state == CANDIDATE_READY);
}

static void view_part(const struct commits *commits, const struct peer *peer, const char *name,
                      struct peer_release *view)
{
    const struct app theirs = exchange_read_app(commits, peer, name);
    const struct app *own = revisions_find(&commits->revisions, name);
    const struct candidate *running = app_running(&theirs), *failed = app_failed(&theirs);
    const struct candidate *at_gate = app_at_gate(&theirs);
    const struct value_revisions *summary = &peer->revisions;

    if (running != NULL) {
        const struct candidate *same = own != NULL ? app_find(own, running->commit) : NULL;
        /* A trial may wait for days for a node that is off, while later commits pass. */
        bool is_latest = running->place >= summary->passed_place;

        view->is_on_trial |= running->state == CANDIDATE_TRYING ||
                             (running->state == CANDIDATE_READY && is_latest) ||
                             (same != NULL && same->state == CANDIDATE_FAILED);
    }
    if (failed != NULL && failed->place >= summary->passed_place) {
        view->has_failed = true;
        view->is_going_back |= failed->place > summary->passed_place &&
                               strcmp(failed->commit, peer->commit.commit) == 0;
    }
    if (at_gate != NULL && own != NULL)
        view->is_at_gate |= strcmp(at_gate->revision, app_choose(own)) == 0;
}

struct peer_release exchange_view_workload(const struct commits *commits, const struct peer *peer,
                                           const struct desired_workload *w)
{
    struct peer_release view = {0};

    view_part(commits, peer, w->app, &view);
    view_part(commits, peer, PART_CLUSTER, &view);
    for (size_t i = 0; w->secrets != NULL && w->secrets[i] != NULL; i++) {
        const struct desired_secret *secret = desired_secret(commits->core->desired, w->secrets[i]);

        if (secret != NULL && strcmp(secret->app, w->app) != 0)
            view_part(commits, peer, secret->app, &view);
    }
    return view;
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

static bool find_in_app(const struct commits *commits, const struct peer *peer, const char *name,
                        uint8_t state, char commit[COMMIT_TEXT])
{
    const struct app theirs = exchange_read_app(commits, peer, name);
    const struct candidate *c =
        candidate_is_at_gate(state) ? app_at_gate(&theirs) : app_running(&theirs);

    if (c == NULL || c->state != state)
        return false;
    memcpy(commit, c->commit, COMMIT_TEXT);
    return true;
}

/* Sets @commit if a candidate of @peer is in @state. */
static bool find_in_state(const struct commits *commits, const struct peer *peer, uint8_t state,
                          char commit[COMMIT_TEXT])
{
    struct records_walk walk = records_walk(commits->flock->records, peer->id, VALUE_REVISION_KEY);

    for (size_t i = 0; i < peer->open_count; i++)
        if (find_in_app(commits, peer, peer->open_apps[i].name, state, commit))
            return true;
    while (records_next(&walk))
        if (find_in_app(commits, peer, walk.record.key + strlen(VALUE_REVISION_KEY), state, commit))
            return true;
    return false;
}

bool exchange_has_state(const struct commits *commits, const struct peer *peer, uint8_t state)
{
    char commit[COMMIT_TEXT];

    return find_in_state(commits, peer, state, commit);
}

void exchange_find_unhealthy(const struct commits *commits, const struct peer *peer,
                             char commit[COMMIT_TEXT])
{
    (void)find_in_state(commits, peer, CANDIDATE_UNHEALTHY, commit);
}

bool exchange_is_behind(const struct commits *commits, const struct peer *peer,
                        const struct app *app)
{
    const struct candidate *untried = app_untried(app);
    uint32_t place = untried != NULL ? untried->revision_place : app->value.good_place;
    struct app theirs = exchange_read_app(commits, peer, app->name);

    for (size_t i = 0; i < theirs.value.count; i++) {
        const struct candidate *c = &theirs.value.candidates[i];
        const struct candidate *own = app_find(app, c->commit);
        bool has_failed_here = own != NULL && own->state == CANDIDATE_FAILED;

        if (candidate_is_open(c->state) && (has_failed_here || c->revision_place <= place))
            return true;
    }
    /* A new node takes the head for the good revision of a part of which no peer has a record,
     * also if that commit has failed. No peer will pass it. */
    return peer->revisions.passed_place < place &&
           peer->revisions.passed_place < commits->revisions.summary.passed_place;
}
