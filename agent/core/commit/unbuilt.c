#include "agent/core/commit/unbuilt.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/commit/apps.h"
#include "agent/core/commit/failure.h"
#include "agent/desired/results.h"
#include "proto/base/shorten.h"

#define KEY "built" /* the last held commit that need not wait for the author; a msgpack string */
#define VALUE_SIZE (2 + COMMIT_TEXT - 1)

bool unbuilt_must_hold(const struct commits *commits, const struct desired *desired)
{
    /* A node without a good commit has nothing to keep running. After a restart, only the mark
     * says that the commit was held. */
    return commits->marks.good[0][0] != '\0' &&
           (commits->core->desired != NULL || commits->marks.before[0] != '\0') &&
           results_any_new(commits->core->desired, desired);
}

const struct desired *unbuilt_commit(const struct commits *commits)
{
    const struct commit_row *row = commits->choice.prepare;

    return row != NULL && row->state == ROW_BUILDING ? commits->held.desired : NULL;
}

static void encode_built(const char *commit, uint8_t value[VALUE_SIZE])
{
    memset(value, 0, VALUE_SIZE);
    value[0] = 0xd9; /* str 8 */
    value[1] = COMMIT_TEXT - 1;
    memcpy(value + 2, commit, strnlen(commit, COMMIT_TEXT - 1));
}

static bool is_applied_by(const struct peer *peer, const char *commit)
{
    return strcmp(peer->commit.commit, commit) == 0;
}

/* Whether @peer is a reason to hold @commit, provided that it has fetched it or will. */
static bool lacks_results(const struct commits *commits, const struct peer *peer,
                          const char *commit)
{
    uint8_t built[VALUE_SIZE];
    struct record_view record;

    if (peer->self || peer->head.role == VALUE_ROLE_WITNESS || !flock_present(peer) ||
        is_applied_by(peer, commit) || canary_holds(peer, commit))
        return false;
    encode_built(commit, built);
    return records_get(commits->flock->records, peer->id, KEY, &record) != ERR_NONE ||
           record.value_len != sizeof built || memcmp(record.value, built, sizeof built) != 0;
}

bool unbuilt_peer_builds(const struct commits *commits, const char *commit)
{
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];

        if (strcmp(peer->commit.next, commit) == 0 && lacks_results(commits, peer, commit))
            return true;
    }
    return false;
}

/* A peer that has not fetched the commit counts only for a while, because it may never do so. */
bool unbuilt_awaits(const struct commits *commits, const struct peer *peer)
{
    const char *commit = commits->held.desired->commit;
    mono_t until = commits->held.fetch_until;

    return lacks_results(commits, peer, commit) &&
           (strcmp(peer->commit.next, commit) == 0 ||
            (!mono_is_never(until) && !mono_reached(commits->core->now, until)));
}

/* The first present peer that does not have the results yet, or NULL. */
static const struct peer *find_awaited_peer(const struct commits *commits)
{
    if (commits->choice.prepare->proven)
        return NULL; /* this node is late, and must not stay behind any longer */
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];

        if (unbuilt_awaits(commits, peer))
            return peer;
    }
    return NULL;
}

static void show_progress(struct commits *commits, const char *text)
{
    utf8_shorten(commits->held.progress, UNBUILT_PROGRESS_MAX + 1, text);
}

/* Status shows one node's message, so this one repeats how far the peer is. */
static void show_awaited(struct commits *commits, const struct peer *peer, const char *commit)
{
    const char *progress =
        strcmp(peer->commit.next, commit) == 0 ? strchr(peer->commit.reason, ':') : NULL;
    char text[2 * VALUE_REASON_MAX];

    snprintf(text, sizeof text, "built here, but not on %s%s", peer->head.name,
             progress != NULL ? progress : "");
    show_progress(commits, text);
}

static void publish_built(struct commits *commits, const char *commit)
{
    uint8_t built[VALUE_SIZE];

    encode_built(commit, built);
    flock_publish(commits->flock, KEY, built, sizeof built);
}

/* Whether the result of @progress has been made elsewhere, so that only this node is at fault. That
 * is remembered, because the peer's record stops saying so when it tries the next commit. */
static bool is_made_elsewhere(struct commits *commits, const struct unbuilt_progress *progress)
{
    if (progress->runs_elsewhere || commits->choice.prepare->proven)
        commits->held.made_elsewhere = progress->key;
    return commits->held.made_elsewhere == progress->key;
}

/* A node that cannot make a result must not hold the others for ever. It gives the commit up, or
 * else lets them apply it and stays behind, as an absent node does. */
static void handle_failure(struct commits *commits, const struct unbuilt_progress *progress,
                           bool overdue)
{
    const char *commit = commits->held.desired->commit;
    bool blocked = progress->state == PREREQUISITE_BLOCKED;
    char text[2 * VALUE_REASON_MAX], cause[VALUE_REASON_MAX];

    if (apps_is_reloading(commits, commits->choice.prepare) ||
        (!blocked && apps_is_untried(commits, progress->workload) &&
         apps_fail_late(commits, commits->choice.prepare, progress->workload, progress->reason)))
        return;
    if (is_made_elsewhere(commits, progress) ||
        (blocked && flock_self(commits->flock)->facts.draining)) {
        publish_built(commits, commit);
    } else if (!blocked) {
        apps_fail(commits, commits->choice.prepare, progress->workload, progress->reason);
        commits_fail(commits, commit, progress->reason, progress->log, progress->log_since);
        return;
    } else if (overdue) {
        snprintf(text, sizeof text, "%s gave up after %d minutes: %s",
                 commits->core->config.head.name, UNBUILT_RETRY_MINUTES, progress->reason);
        utf8_shorten(cause, sizeof cause, text);
        commits_fail(commits, commit, cause, "", 0);
        return;
    }
    snprintf(text, sizeof text, "%s%s", blocked ? "retrying: " : "", progress->reason);
    show_progress(commits, text);
}

void unbuilt_update(struct commits *commits, const struct unbuilt_progress *progress, bool overdue)
{
    enum prerequisite_state state = progress->state;
    struct held_commit *held = &commits->held;
    const char *commit = held->desired->commit;
    const struct peer *awaited;

    assert(unbuilt_commit(commits) != NULL);
    if (mono_reached(commits->core->now, held->fetch_until))
        held->fetch_until = MONO_NEVER;
    held->is_building = state == PREREQUISITE_INSTALLING;
    if (state == PREREQUISITE_FAILED || state == PREREQUISITE_BLOCKED)
        handle_failure(commits, progress, overdue);
    else if (state == PREREQUISITE_INSTALLING)
        show_progress(commits, progress->reason);
    if (state != PREREQUISITE_MET)
        return;
    publish_built(commits, commit);
    awaited = find_awaited_peer(commits);
    if (awaited != NULL) {
        show_awaited(commits, awaited, commit);
        return;
    }
    rows_set(&commits->table, commits->choice.prepare, ROW_AWAITING_CANARY);
}
