/* Publishes and stores this node's revisions. */
#include <string.h>

#include "agent/core/commit/exchange.h"

/* ---- storing ---- */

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

void publish_to_store(struct commits *commits)
{
    struct revisions *all = &commits->revisions;
    uint64_t durable;

    if (commits->published.examined == all->number || all->summary.head[0] == '\0')
        return;
    commits->published.examined = all->number;
    durable = hash_durable(all);
    if (durable != commits->published.stored)
        outbox_add(commits->outbox, EFFECT_REVISIONS)->revisions = all;
    commits->published.stored = durable;
}

/* ---- the apps ---- */

/* The order in which apps get the room for records. Every group needs one app there, so that the
 * peers see its progress, and the trials need the records more than the failures do. */
enum rank { RANK_FIRST_OF_GROUP, RANK_OPEN, RANK_OTHER, RANK_COUNT };

static bool is_first_of_group(const struct commits *commits, const struct app *app,
                              const struct candidate *c)
{
    const struct group *group = groups_find(commits, c);

    return group != NULL && group_first_app(commits, group) == app;
}

static enum rank find_rank(const struct commits *commits, const struct app *app)
{
    const struct candidate *at_gate = app_at_gate(app), *on_trial = app_running(app);

    if (on_trial != NULL && !candidate_is_on_trial(on_trial->state))
        on_trial = NULL;
    if (at_gate == NULL && on_trial == NULL)
        return RANK_OTHER;
    if (is_first_of_group(commits, app, at_gate) || is_first_of_group(commits, app, on_trial))
        return RANK_FIRST_OF_GROUP;
    return RANK_OPEN;
}

/* Puts @app into @progress, or else into a record of its own. False: it is in neither. */
static bool publish_app(struct commits *commits, const struct app *app, bool has_room,
                        struct value_progress *progress)
{
    char key[RECORD_KEY_MAX] = VALUE_REVISION_KEY;
    bool is_due = app->value.count > 0 && has_room;
    bool is_added = is_due && value_progress_add(progress, app->name, &app->value);

    memcpy(key + strlen(VALUE_REVISION_KEY), app->name, sizeof app->name);
    if (is_due && !is_added &&
        flock_publish_value(commits->flock, key, &value_revision_codec, &app->value))
        return true;
    flock_unpublish(commits->flock, key);
    return is_added;
}

static void publish_apps(struct commits *commits, struct value_progress *progress)
{
    struct revisions *all = &commits->revisions;
    node_id self = commits->core->config.self;
    size_t unsettled = 0, published = 0;

    for (enum rank rank = 0; rank < RANK_COUNT; rank++)
        for (const struct app *app = all->apps; app < all->apps + all->count; app++) {
            if (find_rank(commits, app) != rank)
                continue;
            unsettled += app->value.count > 0;
            published += publish_app(commits, app, published < VALUE_UNSETTLED_MAX, progress);
        }
    /* A record that could not be published must not be taken for "good". */
    published = progress->count + records_count(commits->flock->records, self, VALUE_REVISION_KEY);
    all->summary.is_partial = unsettled > published;
    all->summary.digest = exchange_digest(commits, self);
    progress->revisions = all->summary;
}

/* ---- the node ---- */

static void publish_progress(struct flock *flock, const struct value_progress *progress)
{
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    if (value_progress_encode(progress, bytes, sizeof bytes, &len) == ERR_NONE)
        flock_publish(flock, VALUE_PROGRESS_KEY, bytes, len);
}

mono_t publish_deadline(const struct commits *commits)
{
    int64_t pace_ms = records_pace_ms(commits->flock->records);
    mono_t at = MONO_NEVER;

    for (const struct group *group = commits->groups; group != NULL; group = group->next)
        if (group->state == CANDIDATE_STORING)
            at = mono_min(at, mono_add(group->since, pace_ms));
    return mono_reached(commits->core->now, at) ? MONO_NEVER : at;
}

void publish_to_peers(struct commits *commits, bool has_new_commit)
{
    bool has_new_revisions = commits->published.number != commits->revisions.number &&
                             mono_is_never(publish_deadline(commits));
    struct value_progress progress;

    if (!has_new_commit && !has_new_revisions)
        return;
    commits->published.number = commits->revisions.number;
    progress = (struct value_progress){.commit = commits->own};
    /* After a start, the stored revisions say nothing until they have been applied to a head. */
    if (commits->head != NULL)
        publish_apps(commits, &progress);
    publish_progress(commits->flock, &progress);
}
