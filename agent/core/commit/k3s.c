/* The k3s objects of a commit. agent-kube applies them on one node, which publishes their state. A
 * commit is good only when its objects are ready. */
#include <stdio.h>
#include <string.h>

#include "agent/core/commit/commits.h"

#define KEY "k3s"

void commits_k3s(struct commits *commits, const struct value_k3s *value)
{
    commits->k3s = *value;
    if (value->state == 0)
        flock_unpublish(commits->flock, KEY);
    else
        flock_publish_value(commits->flock, KEY, &value_k3s_codec, value);
}

void commits_object(struct commits *commits, const struct node_event_object *event)
{
    struct value_object value = event->value, before;
    char key[RECORD_KEY_MAX];

    snprintf(key, sizeof key, KEY "/%.130s", event->name);
    if (event->gone) {
        flock_unpublish(commits->flock, key);
        return;
    }
    value.since = commits->core->wall > 0 ? commits->core->wall : 0;
    if (flock_read(commits->flock, commits->core->config.self, key, &value_object_codec, &before) &&
        before.state == value.state)
        value.since = before.since;
    flock_publish_value(commits->flock, key, &value_object_codec, &value);
}

bool commits_peer_k3s(const struct flock *flock, const struct peer *peer, struct value_k3s *value)
{
    return flock_read(flock, peer->id, KEY, &value_k3s_codec, value);
}

const struct peer *commits_applier(const struct flock *flock)
{
    struct value_k3s k3s;

    for (size_t i = 0; i < flock->peer_count; i++)
        if (flock_present(&flock->peers[i]) && commits_peer_k3s(flock, &flock->peers[i], &k3s) &&
            k3s.state != VALUE_K3S_AWAY)
            return &flock->peers[i];
    return NULL;
}

/* Whether k3s is still starting @commit. Image pulls and databases are slow, so that is no timeout
 * while nothing fails. An unreachable k3s says nothing about the commit. */
static bool is_starting(const struct value_k3s *k3s, const char *commit)
{
    return k3s->state == VALUE_K3S_STARTING ||
           (k3s->state != VALUE_K3S_AWAY && k3s->state != 0 && strcmp(k3s->commit, commit) != 0);
}

void commits_view_k3s(const struct commits *commits, struct commit_view *view)
{
    const struct value_k3s *k3s = &commits->k3s;
    const char *commit = commits->core->desired->k3s_commit;
    struct evidence item = {.why = WHY_K3S_STARTING, .text = "it was not ready in time"};
    struct value_k3s theirs;
    bool concerns_k3s = group_has(commits, view->group, PART_K3S) ||
                        group_has(commits, view->group, PART_CLUSTER) ||
                        group_has(commits, view->group, PART_OTHER);

    if (!concerns_k3s)
        return;
    for (size_t i = 0; commits->flock->k3s_reported && i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];
        if (!peer->self && flock_present(peer) &&
            strcmp(peer->commit.commit, commits->own.commit) == 0 &&
            commits_peer_k3s(commits->flock, peer, &theirs) && is_starting(&theirs, commit))
            view->rollout.peers_wait = true;
    }
    if (is_starting(k3s, commit) || (k3s->state == 0 && commits->k3s_awaited)) {
        commits_add_evidence(commits, view, &item);
    } else if (k3s->state == VALUE_K3S_FAILED) {
        item.why = WHY_K3S_FAILED;
        snprintf(item.text, sizeof item.text, "%s", k3s->why);
        commits_add_evidence(commits, view, &item);
    }
}
