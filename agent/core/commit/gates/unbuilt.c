/* The second gate: every present node has the builds, downloads and release steps of a group. */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/commit/exchange.h"
#include "agent/core/commit/failure.h"
#include "agent/core/commit/gates/inside.h"
#include "proto/base/shorten.h"

bool unbuilt_is_waiting(const struct group *group)
{
    return group->state == CANDIDATE_BUILDING || group->state == CANDIDATE_BUILT;
}

/* A peer that cannot follow or applies no commits counts as having all results. */
static uint8_t find_peer_state(const struct commits *commits, const struct group *group,
                               const struct peer *peer)
{
    if (!peer_applies_commits(peer) || !peer_can_follow(commits->flock, peer))
        return CANDIDATE_BUILT;
    return exchange_progress(commits, peer, group).state;
}

bool unbuilt_peer_builds(const struct commits *commits, const struct group *group)
{
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        uint8_t state = find_peer_state(commits, group, &commits->flock->peers[i]);

        if (state == CANDIDATE_BUILDING)
            return true;
    }
    return false;
}

/* A peer that has not begun counts only for a while, because it may never do so. */
bool unbuilt_awaits(const struct commits *commits, const struct group *group,
                    const struct peer *peer)
{
    uint8_t state = find_peer_state(commits, group, peer);

    if (state == CANDIDATE_NONE)
        return !gates_has_waited(commits, group, UNBUILT_FETCH_MS);
    return state < CANDIDATE_BUILT;
}

/* Status shows one node's message, so this one repeats how far the peer is. */
static void show_awaited(struct commits *commits, struct group *group, const struct peer *peer)
{
    struct value_holdup holdup;
    bool is_for_group =
        commits_read_holdup(commits, peer, &holdup) && strcmp(holdup.commit, group->commit) == 0;
    const char *progress = is_for_group ? holdup.progress : "";
    char text[2 * VALUE_REASON_MAX];

    snprintf(text, sizeof text, "built here, but not on %s%s%s", peer->head.name,
             progress[0] != '\0' ? ": " : "", progress);
    gates_show(group, VALUE_HOLDUP_WAITING, text);
}

/* A node that cannot make a result must not delay the others for ever. It fails the group, or else
 * lets them run it and stays behind, as an absent node does. */
static void handle_failure(struct commits *commits, struct group *group,
                           const struct unbuilt_progress *progress, bool overdue)
{
    bool blocked = progress->state == PREREQUISITE_BLOCKED;
    bool is_drained = flock_self(commits->flock)->facts.draining;
    struct evidence item = {.why = WHY_BUILDING};
    char text[2 * VALUE_REASON_MAX];

    /* That is remembered, because a later revision may need the same result. */
    if (progress->runs_elsewhere || group->proven)
        commits->made_elsewhere = progress->key;
    if (commits->made_elsewhere == progress->key || (blocked && is_drained)) {
        group_set_state(commits, group, CANDIDATE_BUILT);
    } else if (!blocked) {
        failure_reject(commits, group, &progress->item);
    } else if (overdue) {
        shorten_format(item.text, sizeof item.text, "%s gave up after %d minutes: %s",
                       commits->core->config.head.name, UNBUILT_RETRY_MINUTES, progress->item.text);
        failure_reject(commits, group, &item);
    }
    snprintf(text, sizeof text, "%s%s", blocked ? "retrying: " : "", progress->item.text);
    gates_show(group, VALUE_HOLDUP_WAITING, text);
}

void unbuilt_update(struct commits *commits, struct group *group,
                    const struct unbuilt_progress *progress, bool overdue)
{
    assert(unbuilt_is_waiting(group));
    if (progress->state == PREREQUISITE_FAILED || progress->state == PREREQUISITE_BLOCKED)
        handle_failure(commits, group, progress, overdue);
    else if (progress->state == PREREQUISITE_INSTALLING)
        gates_show(group, VALUE_HOLDUP_BUILDING, progress->item.text);
    if (progress->state != PREREQUISITE_MET)
        return;
    group_set_state(commits, group, CANDIDATE_BUILT);
    /* If the group is proven, this node is late, and must not stay behind any longer. */
    for (size_t i = 0; !group->proven && i < commits->flock->peer_count; i++)
        if (unbuilt_awaits(commits, group, &commits->flock->peers[i])) {
            show_awaited(commits, group, &commits->flock->peers[i]);
            return;
        }
    group->gate.holdup.why = VALUE_HOLDUP_WAITING;
    group_set_state(commits, group, CANDIDATE_AWAITING_CANARY);
}
