/* Canary rollout: if some nodes are to try a commit first, the others hold it back until those
 * report it ready.
 *
 * A canary counts even while it is absent. One that disappears during its probation has proved
 * nothing. One that was absent when the commit arrived may be behind a partition, where the commit
 * is failing. */
#include <stdio.h>
#include <string.h>

#include "agent/core/commit/commits.h"

#define MISSED_MS 10000 /* report a canary's absence after this long, to allow for a restart */

static const struct peer *find_named(const struct commits *commits, const char *name)
{
    for (size_t i = 0; i < commits->flock->peer_count; i++)
        if (strcmp(commits->flock->peers[i].head.name, name) == 0)
            return &commits->flock->peers[i];
    return NULL;
}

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

const char *canary_list(const struct commits *commits, const struct commit_row *row)
{
    const char *list = row->canary[0] != '\0' ? row->canary : row->desired->sync.canary;
    char name[NODE_NAME_MAX + 1];

    for (const char *rest = list; rest != NULL && next_name(&rest, name);)
        if (strcmp(name, commits->core->config.head.name) == 0)
            return "";
    return list != NULL ? list : "";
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
        held->missed = false;
        held->missed_at = MONO_NEVER;
    }
    if (!here && !held->missed && mono_is_never(held->missed_at)) {
        held->missed_at = mono_add(commits->core->now, MISSED_MS);
    } else if (mono_reached(commits->core->now, held->missed_at)) {
        held->missed = true;
        held->missed_at = MONO_NEVER;
        outbox_event(commits->outbox, EFFECT_WARNING, "commit",
                     "commit %.10s is not applied here: its canary %s %s. To continue without it, "
                     "push with another canary (agentctl push --node)",
                     row->id, canary,
                     peer != NULL ? "is not responding" : "is not a node of this cluster");
    }
}

/* A name that matches no member is ignored if it comes from cluster.yaml, but blocks if the commit
 * itself names it. A commit that is proven, or replaces a failed one, waits for no canary. */
bool canary_is_awaited(struct commits *commits, const struct commit_row *row)
{
    const char *list = row->proven || row != commits->table.head ? "" : canary_list(commits, row);
    char name[NODE_NAME_MAX + 1];

    while (next_name(&list, name)) {
        const struct peer *peer = find_named(commits, name);

        if (peer == NULL ? row->canary[0] != '\0'
                         : strcmp(peer->commit.commit, row->id) != 0 ||
                               peer->commit.health != VALUE_HEALTH_READY) {
            track_canary(commits, row, name, peer);
            return true;
        }
    }
    commits->held.missed_at = MONO_NEVER;
    return false;
}

bool canary_holds(const struct peer *peer, const char *commit)
{
    return peer->commit.health == VALUE_HEALTH_HELD && strcmp(peer->commit.next, commit) == 0;
}
