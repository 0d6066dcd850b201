#include "agent/core/commit/gates.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/commit/apps.h"
#include "agent/core/commit/failure.h"
#include "agent/desired/results.h"
#include "proto/base/earlier.h"
#include "proto/base/shorten.h"

#define KEY "built" /* the last held commit that need not wait for the author; a msgpack string */
#define VALUE_SIZE (2 + COMMIT_TEXT - 1)
#define MISSED_MS 10000 /* report a canary's absence after this long, to allow for a restart */

static void show(struct commits *commits, enum value_holdup_why why, const char *progress)
{
    commits->held.holdup.why = (uint8_t)why;
    utf8_shorten(commits->held.holdup.progress, UNBUILT_PROGRESS_MAX + 1, progress);
}

static void hold(struct commits *commits, struct desired *desired)
{
    struct held_commit *held = &commits->held;

    if (held->desired == desired)
        return;
    if (held->desired != NULL)
        commits_keep(&held->dropped, held->desired);
    commits_keep(&held->desired, desired);
    snprintf(held->holdup.commit, COMMIT_TEXT, "%s", desired != NULL ? desired->commit : "");
    held->number++;
    held->since = commits->core->now;
    held->waits_for[0] = '\0';
    held->missed_at = MONO_NEVER;
    show(commits, VALUE_HOLDUP_WAITING, "checking its builds and downloads");
}

static bool has_waited(const struct commits *commits, int64_t ms)
{
    return mono_diff(commits->core->now, commits->held.since) >= ms;
}

/* ---- the first gate: it fits ---- */

/* A node without a good commit has nothing to keep running. After a restart, only the mark says
 * that the commit was held. */
static void pass_first_gate(struct commits *commits, struct commit_row *row)
{
    bool builds = commits->marks.good[0][0] != '\0' &&
                  (commits->base != NULL || commits->marks.before[0] != '\0') &&
                  results_any_new(commits->core->desired, row->desired);

    rows_set(&commits->table, row, builds ? ROW_BUILDING : ROW_AWAITING_CANARY);
}

void gates_enter(struct commits *commits, struct commit_row *row)
{
    if (strcmp(row->id, commits->marks.passed) == 0)
        rows_set(&commits->table, row, ROW_STORING);
    else if (commits->base != NULL && apps_may_go_back(row->desired))
        rows_set(&commits->table, row, ROW_PLACING);
    else
        pass_first_gate(commits, row);
}

struct commit_row *gates_find_unplaced(struct commits *commits)
{
    struct commit_row *row = commits->choice.prepare;

    if (row != NULL && row->state == ROW_PLACING)
        return row;
    row = commits->choice.run; /* the end of a suspension loads the running commit again */
    return row != NULL && row->desired != NULL && row->desired != commits->base &&
                   row == commits_running(commits) && !apps_is_reloading(commits, row) &&
                   apps_list_resumed(commits, row)
               ? row
               : NULL;
}

void gates_place(struct commits *commits, struct commit_row *row, const struct evidence *misfit,
                 bool may_wait)
{
    if (row->state != ROW_PLACING) {
        if (misfit != NULL)
            (void)apps_fail_late(commits, row, misfit);
    } else if (misfit == NULL) {
        pass_first_gate(commits, row);
    } else {
        hold(commits, row->desired);
        show(commits, VALUE_HOLDUP_WAITING, misfit->text);
        if ((!may_wait || has_waited(commits, GATES_KNOWN_MS)) && !apps_is_reloading(commits, row))
            failure_reject(commits, row, misfit);
    }
}

/* ---- the second gate: builds, downloads and release steps ---- */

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

/* Whether @peer is a reason to hold @commit, provided that it has fetched it or will. */
static bool lacks_results(const struct commits *commits, const struct peer *peer,
                          const char *commit)
{
    uint8_t built[VALUE_SIZE];
    struct record_view record;

    if (peer->self || peer->head.role == VALUE_ROLE_WITNESS || !flock_present(peer) ||
        strcmp(peer->commit.commit, commit) == 0 || canary_holds(peer, commit))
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

    return lacks_results(commits, peer, commit) &&
           (strcmp(peer->commit.next, commit) == 0 || !has_waited(commits, UNBUILT_FETCH_MS));
}

/* Status shows one node's message, so this one repeats how far the peer is. */
static void show_awaited(struct commits *commits, const struct peer *peer)
{
    struct value_holdup holdup;
    const char *progress = commits_read_holdup(commits, peer, &holdup)
                               ? holdup.progress
                               : earlier_find_progress(peer->commit.reason);
    char text[2 * VALUE_REASON_MAX];

    if (strcmp(peer->commit.next, commits->held.desired->commit) != 0)
        progress = "";
    snprintf(text, sizeof text, "built here, but not on %s%s%s", peer->head.name,
             progress[0] != '\0' ? ": " : "", progress);
    show(commits, VALUE_HOLDUP_WAITING, text);
}

static void publish_built(struct commits *commits)
{
    uint8_t built[VALUE_SIZE];

    encode_built(commits->held.desired->commit, built);
    flock_publish(commits->flock, KEY, built, sizeof built);
}

/* A node that cannot make a result must not hold the others for ever. It gives the commit up, or
 * else lets them apply it and stays behind, as an absent node does. */
static void handle_failure(struct commits *commits, const struct unbuilt_progress *progress,
                           bool overdue)
{
    struct commit_row *row = commits->choice.prepare;
    bool blocked = progress->state == PREREQUISITE_BLOCKED;
    struct evidence item = {.why = WHY_BUILDING};
    char text[2 * VALUE_REASON_MAX];

    if (apps_is_reloading(commits, row) ||
        (!blocked && apps_fail_late(commits, row, &progress->item)))
        return;
    /* That is remembered, because the peer's record stops saying so at its next commit. */
    if (progress->runs_elsewhere || row->proven)
        commits->held.made_elsewhere = progress->key;
    if (commits->held.made_elsewhere == progress->key ||
        (blocked && flock_self(commits->flock)->facts.draining)) {
        publish_built(commits);
    } else if (!blocked) {
        failure_reject(commits, row, &progress->item);
    } else if (overdue) {
        shorten_format(item.text, sizeof item.text, "%s gave up after %d minutes: %s",
                       commits->core->config.head.name, UNBUILT_RETRY_MINUTES, progress->item.text);
        failure_reject(commits, row, &item);
    }
    snprintf(text, sizeof text, "%s%s", blocked ? "retrying: " : "", progress->item.text);
    show(commits, VALUE_HOLDUP_WAITING, text);
}

void unbuilt_update(struct commits *commits, const struct unbuilt_progress *progress, bool overdue)
{
    struct commit_row *row = commits->choice.prepare;

    assert(unbuilt_commit(commits) != NULL);
    if (progress->state == PREREQUISITE_FAILED || progress->state == PREREQUISITE_BLOCKED)
        handle_failure(commits, progress, overdue);
    else if (progress->state == PREREQUISITE_INSTALLING)
        show(commits, VALUE_HOLDUP_BUILDING, progress->item.text);
    if (progress->state != PREREQUISITE_MET)
        return;
    publish_built(commits);
    /* If the commit is proven, this node is late, and must not stay behind any longer. */
    for (size_t i = 0; !row->proven && i < commits->flock->peer_count; i++)
        if (unbuilt_awaits(commits, &commits->flock->peers[i])) {
            show_awaited(commits, &commits->flock->peers[i]);
            return;
        }
    commits->held.holdup.why = VALUE_HOLDUP_WAITING;
    rows_set(&commits->table, row, ROW_AWAITING_CANARY);
}

/* ---- the third gate: canaries ---- */

/* Reads the next name from *@list, such as "pi1, pi2"; false: there are no more. */
static bool next_name(const char **list, char name[NODE_NAME_MAX + 1])
{
    size_t len;

    *list += strspn(*list, ", ");
    len = strcspn(*list, ", ");
    snprintf(name, NODE_NAME_MAX + 1, "%.*s", (int)(len < NODE_NAME_MAX ? len : NODE_NAME_MAX),
             *list);
    *list += len;
    return len > 0;
}

static const char *list_canaries(const struct commit_row *row)
{
    const char *list = row->canary[0] != '\0' ? row->canary : row->desired->sync.canary;

    return list != NULL ? list : "";
}

bool canary_is_other(const struct commits *commits, const struct commit_row *row)
{
    char name[NODE_NAME_MAX + 1];

    for (const char *rest = list_canaries(row); next_name(&rest, name);)
        if (strcmp(name, commits->core->config.head.name) == 0)
            return false;
    return list_canaries(row)[0] != '\0';
}

bool canary_holds(const struct peer *peer, const char *commit)
{
    return peer->commit.health == VALUE_HEALTH_HELD && strcmp(peer->commit.next, commit) == 0;
}

/* Tracks the canary that @row waits for, and reports changes. @peer: that node, or NULL. */
static void track_canary(struct commits *commits, const struct commit_row *row, const char *canary,
                         const struct peer *peer)
{
    struct held_commit *held = &commits->held;
    bool is_new = strcmp(held->waits_for, canary) != 0, here = peer != NULL && flock_present(peer);

    if (is_new) {
        snprintf(held->waits_for, sizeof held->waits_for, "%s", canary);
        outbox_event(commits->outbox, EFFECT_INFO, "commit",
                     "commit %.10s waits until it is ready on the canary %s", row->id, canary);
    }
    if (is_new || here) {
        show(commits, VALUE_HOLDUP_WAITING, "");
        held->missed_at = MONO_NEVER;
    }
    if (!here && mono_is_never(held->missed_at))
        held->missed_at = mono_add(commits->core->now, MISSED_MS);
    if (!mono_reached(commits->core->now, held->missed_at) ||
        held->holdup.why == VALUE_HOLDUP_CANARY_AWAY)
        return;
    show(commits, VALUE_HOLDUP_CANARY_AWAY, "");
    outbox_event(commits->outbox, EFFECT_WARNING, "commit",
                 "commit %.10s is not applied here: its canary %s %s. To continue without it, push "
                 "with another canary (agentctl push --node)",
                 row->id, canary,
                 peer != NULL ? "is not responding" : "is not a node of this cluster");
}

/* A canary counts even while it is absent: it may be behind a partition, where the commit fails. A
 * name that matches no member is ignored if it comes from cluster.yaml, but blocks if the commit
 * itself names it. A commit that is proven, or replaces a failed one, waits for no canary. */
static bool awaits_canary(struct commits *commits, const struct commit_row *row)
{
    char name[NODE_NAME_MAX + 1];

    if (row->proven || row != commits->table.head || !canary_is_other(commits, row))
        return false;
    for (const char *rest = list_canaries(row); next_name(&rest, name);) {
        const struct peer *peer = NULL;

        for (size_t i = 0; peer == NULL && i < commits->flock->peer_count; i++)
            if (strcmp(commits->flock->peers[i].head.name, name) == 0)
                peer = &commits->flock->peers[i];
        if (peer == NULL ? row->canary[0] != '\0'
                         : strcmp(peer->commit.commit, row->id) != 0 ||
                               peer->commit.health != VALUE_HEALTH_READY) {
            track_canary(commits, row, name, peer);
            return true;
        }
    }
    return false;
}

/* ---- all gates ---- */

/* gates_place and unbuilt_update open the first two. A commit that passes all at once is never
 * held. */
void gates_open(struct commits *commits, struct commit_row *row)
{
    if (row == NULL || commits->held.desired != row->desired)
        hold(commits, row != NULL && row->state < ROW_STORING &&
                              (row->state < ROW_AWAITING_CANARY || canary_is_other(commits, row))
                          ? row->desired
                          : NULL);
    if (row != NULL && row->state == ROW_AWAITING_CANARY && !awaits_canary(commits, row))
        rows_set(&commits->table, row, ROW_STORING);
    if (row != NULL && row->state == ROW_STORING && !row->must_store) {
        rows_set(&commits->table, row, ROW_TRYING);
        hold(commits, NULL);
    }
}

mono_t gates_deadline(const struct commits *commits)
{
    const struct held_commit *held = &commits->held;
    const struct commit_row *row = commits->choice.prepare;
    mono_t at;

    if (row == NULL || row->state > ROW_AWAITING_CANARY)
        return MONO_NEVER;
    at = row->state == ROW_AWAITING_CANARY
             ? held->missed_at
             : mono_add(held->since, row->state == ROW_PLACING ? GATES_KNOWN_MS : UNBUILT_FETCH_MS);
    return mono_reached(commits->core->now, at) ? MONO_NEVER : at;
}
