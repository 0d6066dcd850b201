/* The third gate: a group is ready on its canaries before the other nodes run it. */
#include <stdio.h>
#include <string.h>

#include "agent/core/commit/gates/inside.h"

#define MISSED_MS 10000 /* report a canary's absence after this long, to allow for a restart */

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

static const char *list_canaries(const struct commits *commits, const struct group *group)
{
    const char *list = group->gate.plan->canary;

    if (list[0] == '\0')
        list = commits->head->desired->sync.canary;
    return list != NULL ? list : "";
}

static bool is_canary(const struct commits *commits, const struct group *group)
{
    char name[NODE_NAME_MAX + 1];

    for (const char *rest = list_canaries(commits, group); next_name(&rest, name);)
        if (strcmp(name, commits->core->config.head.name) == 0)
            return true;
    return false;
}

bool canary_delays(const struct commits *commits, const struct peer *peer,
                   const struct desired_workload *w)
{
    const struct group *group = commits_find_group(commits, w);

    return group != NULL && peer_applies_commits(peer) &&
           exchange_app_progress(commits, peer, group, w->app).state == CANDIDATE_AWAITING_CANARY;
}

/* Tracks the canary that @group waits for, and reports changes. @peer: that node, or NULL. */
static void track_canary(struct commits *commits, struct group *group, const char *canary,
                         const struct peer *peer)
{
    struct gate *gate = &group->gate;
    bool is_new = strcmp(gate->canary, canary) != 0, here = peer != NULL && flock_present(peer);

    if (is_new) {
        snprintf(gate->canary, sizeof gate->canary, "%s", canary);
        outbox_event(commits->outbox, EFFECT_INFO, "commit",
                     "commit %.10s waits until it is ready on the canary %s", group->commit,
                     canary);
    }
    if (is_new || here) {
        gates_show(group, VALUE_HOLDUP_WAITING, "");
        gate->missed_at = MONO_NEVER;
    }
    if (!here && mono_is_never(gate->missed_at))
        gate->missed_at = mono_add(commits->core->now, MISSED_MS);
    if (!mono_reached(commits->core->now, gate->missed_at) ||
        gate->holdup.why == VALUE_HOLDUP_CANARY_AWAY)
        return;
    gates_show(group, VALUE_HOLDUP_CANARY_AWAY, "");
    outbox_event(commits->outbox, EFFECT_WARNING, "commit",
                 "commit %.10s is not applied here: its canary %s %s. To continue without it, push "
                 "with another canary (agentctl push --node)",
                 group->commit, canary,
                 peer != NULL ? "is not responding" : "is not a node of this cluster");
}

/* A canary counts even while it is absent: it may be behind a partition, where the group fails. A
 * name that matches no member is ignored if it comes from cluster.yaml, but blocks if the commit
 * itself names it. */
bool gates_awaits_canary(struct commits *commits, struct group *group)
{
    bool is_named_by_commit = group->gate.plan->canary[0] != '\0';
    char name[NODE_NAME_MAX + 1];

    if (group->proven || is_canary(commits, group))
        return false;
    for (const char *rest = list_canaries(commits, group); next_name(&rest, name);) {
        const struct peer *peer = NULL;

        for (size_t i = 0; peer == NULL && i < commits->flock->peer_count; i++)
            if (strcmp(commits->flock->peers[i].head.name, name) == 0)
                peer = &commits->flock->peers[i];
        if (peer == NULL ? is_named_by_commit
                         : !peer_has_tried(exchange_progress(commits, peer, group))) {
            track_canary(commits, group, name, peer);
            return true;
        }
    }
    return false;
}
