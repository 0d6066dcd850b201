/* Asks the executor for the commits that the peers have, and takes its answers. */
#include <stdio.h>
#include <string.h>

#include "agent/core/commit/exchange.h"
#include "agent/core/commit/merger.h"
#include "proto/base/backoff.h"

#define FETCH_RETRY_MS 2000
#define FETCH_RETRY_MAX_MS 60000
#define FETCH_AWAITED_MS 16000 /* with retries this far apart, workloads start without it */

static struct fetch *find_fetch(const struct commits *commits, const char *commit)
{
    for (size_t i = 0; i < commits->fetch_count; i++)
        if (strcmp(commits->fetches[i].id, commit) == 0)
            return (struct fetch *)&commits->fetches[i];
    return NULL;
}

static void remove_fetch(struct commits *commits, size_t at)
{
    commits->fetch_count--;
    memmove(&commits->fetches[at], &commits->fetches[at + 1],
            (commits->fetch_count - at) * sizeof *commits->fetches);
}

/* NULL: the table is full of commits that are still wanted. */
static struct fetch *add_fetch(struct commits *commits, const char *commit)
{
    struct fetch *fetch = find_fetch(commits, commit);

    if (fetch != NULL)
        return fetch;
    for (size_t i = 0; commits->fetch_count == FETCHES_MAX && i < FETCHES_MAX; i++)
        if (commits->fetches[i].state == FETCH_DONE && commits->fetches[i].from.v == 0)
            remove_fetch(commits, i);
    if (commits->fetch_count == FETCHES_MAX)
        return NULL;
    fetch = &commits->fetches[commits->fetch_count++];
    *fetch = (struct fetch){.state = FETCH_WANTED};
    snprintf(fetch->id, sizeof fetch->id, "%s", commit);
    return fetch;
}

static void want_again(struct commits *commits, struct fetch *fetch)
{
    fetch->state = FETCH_WANTED;
    fetch->retry = commits->core->now;
}

/* ---- the peers ---- */

static void note_commit(struct commits *commits, const struct peer *peer, const char *commit)
{
    struct fetch *fetch = commit[0] != '\0' ? add_fetch(commits, commit) : NULL;

    if (fetch == NULL)
        return;
    if (fetch->from.v == 0 || flock_present(peer))
        fetch->from = peer->id;
    fetch->is_present = fetch->is_present || flock_present(peer);
}

/* Returns whether @peer has said which commits it has. */
static bool read_peer(struct commits *commits, const struct peer *peer)
{
    note_commit(commits, peer, peer->revisions.head);
    return peer->revisions.head[0] != '\0';
}

void fetch_survey(struct commits *commits)
{
    bool all_heard = commits->head != NULL;

    for (size_t i = 0; i < commits->fetch_count; i++) {
        commits->fetches[i].from = NODE_NONE;
        commits->fetches[i].is_present = false;
    }
    for (size_t i = 0; i < commits->flock->peer_count; i++)
        if (peer_applies_commits(&commits->flock->peers[i]))
            all_heard = read_peer(commits, &commits->flock->peers[i]) && all_heard;
    if (all_heard || mono_reached(commits->core->now, commits->listen_until))
        commits->listen_until = MONO_NEVER;
}

static bool is_fetching(const struct commits *commits, int64_t below_ms)
{
    for (const struct fetch *f = commits->fetches; f < commits->fetches + commits->fetch_count; f++)
        if (f->state == FETCH_WANTED && f->is_present && f->delay_ms < below_ms)
            return true;
    return !mono_is_never(commits->listen_until);
}

bool fetch_is_under_way(const struct commits *commits)
{
    return is_fetching(commits, 1);
}

bool fetch_is_awaited(const struct commits *commits)
{
    return is_fetching(commits, FETCH_AWAITED_MS);
}

/* ---- requests ---- */

static void request(struct commits *commits, struct fetch *fetch)
{
    struct effect *effect = outbox_add(commits->outbox, EFFECT_LOAD);

    effect->load.from = fetch->from;
    merger_plan(commits, fetch->delay_ms, &effect->load);
    memcpy(effect->load.commit, fetch->id, sizeof effect->load.commit);
    fetch->retry = MONO_NEVER;
}

static void clear_refusal(struct commits *commits)
{
    outbox_event(commits->outbox, EFFECT_INFO, "commit", "commit %.10s was withdrawn",
                 commits->refusal.commit);
    commits->refusal.state = 0;
}

void fetch_request(struct commits *commits)
{
    const struct refusal *refusal = &commits->refusal;

    for (size_t i = commits->fetch_count; i-- > 0;) {
        struct fetch *fetch = &commits->fetches[i];

        if (fetch->state != FETCH_DONE && fetch->from.v == 0) {
            if (refusal->state != 0 && refusal->source == REFUSED_PEER &&
                strcmp(refusal->commit, fetch->id) == 0)
                clear_refusal(commits);
            remove_fetch(commits, i);
        } else if (fetch->state == FETCH_WANTED && mono_reached(commits->core->now, fetch->retry)) {
            request(commits, fetch);
        }
    }
}

mono_t fetch_deadline(const struct commits *commits)
{
    mono_t next = commits->listen_until;

    for (const struct fetch *f = commits->fetches; f < commits->fetches + commits->fetch_count; f++)
        if (f->state == FETCH_WANTED && !mono_reached(commits->core->now, f->retry))
            next = mono_min(next, f->retry);
    return next;
}

/* ---- answers ---- */

static void retry_later(struct commits *commits, struct fetch *fetch)
{
    fetch->delay_ms = backoff_next(fetch->delay_ms, FETCH_RETRY_MS, FETCH_RETRY_MAX_MS);
    fetch->retry =
        mono_add(commits->core->now,
                 fetch->delay_ms / 2 + rng_range(commits->core->rng, 0, fetch->delay_ms / 2));
}

/* Emits one event per reason, however often the commit is retried. */
void fetch_refuse(struct commits *commits, const struct node_event_commit *event, bool from_peer)
{
    const char *reason = event->reason != NULL ? event->reason : "";
    bool diverged = event->result == NODE_COMMIT_DIVERGED;
    struct refusal refusal = {.state = diverged ? VALUE_COMMIT_DIVERGED : VALUE_COMMIT_FAILED,
                              .source = event->remote ? REFUSED_REMOTE
                                        : from_peer   ? REFUSED_PEER
                                                      : REFUSED_HERE};

    memcpy(refusal.commit, event->commit, sizeof refusal.commit);
    snprintf(refusal.reason, sizeof refusal.reason, "%.10s: %.140s", event->commit, reason);
    if (commits->refusal.state != refusal.state ||
        strcmp(commits->refusal.reason, refusal.reason) != 0)
        outbox_event(commits->outbox, EFFECT_ERROR, "commit",
                     diverged ? "commit %.10s has a diverged history: %.180s"
                              : "commit %.10s is not applied: %.180s",
                     event->commit, reason);
    commits->refusal = refusal;
}

/* The head may have merged the commit of another history. Only Git can tell, so it is asked again.
 */
void fetch_end_refusal(struct commits *commits)
{
    struct fetch *fetch = find_fetch(commits, commits->refusal.commit);

    if (commits->refusal.state == VALUE_COMMIT_DIVERGED && fetch != NULL &&
        fetch->state == FETCH_REFUSED)
        want_again(commits, fetch);
    commits->refusal.state = 0;
}

void fetch_end_own_refusal(struct commits *commits, const char *commit)
{
    if (commits->refusal.source == REFUSED_HERE && strcmp(commits->refusal.commit, commit) == 0)
        commits->refusal.state = 0;
}

void fetch_loaded(struct commits *commits, const char *commit, uint32_t place)
{
    struct fetch *fetch = add_fetch(commits, commit);

    if (place > commits->revisions.summary.head_place)
        fetch_end_refusal(commits);
    if (fetch != NULL)
        fetch->state = FETCH_DONE;
}

static void take_failed_mixture(struct commits *commits, const struct node_event_commit *event)
{
    struct fetch *head = find_fetch(commits, commits->revisions.summary.head);

    states_failed(&commits->states, event, commits->core->now);
    if (event->result == NODE_COMMIT_FAILED)
        return;
    fetch_refuse(commits, event, false);
    if (head != NULL && head->state == FETCH_DONE) /* a repair may have emptied the repository */
        want_again(commits, head);
}

void commits_result(struct commits *commits, const struct node_event_commit *event)
{
    struct fetch *fetch = find_fetch(commits, event->commit);
    const struct refusal *refusal = &commits->refusal;
    bool is_wanted = fetch != NULL && fetch->state == FETCH_WANTED;
    bool is_remote_refused = refusal->state != 0 && refusal->source == REFUSED_REMOTE;

    if (event->recipe != 0) {
        take_failed_mixture(commits, event);
        return;
    }
    switch (event->result) {
    case NODE_COMMIT_STORED:
        memcpy(commits->store.has, event->commit, COMMIT_TEXT);
        commits->store.applied = 0;
        fetch_end_own_refusal(commits, event->commit);
        return;
    case NODE_COMMIT_NOT_STORED: /* the executor loads the branch again, which repeats the store */
        commits->store.has_failed = true;
        fetch_refuse(commits, event, false);
        return;
    case NODE_COMMIT_OLDER:
    case NODE_COMMIT_SEEN:
        if (event->remote && is_remote_refused && strcmp(event->commit, refusal->commit) != 0)
            clear_refusal(commits);
        if (is_wanted && !event->remote)
            fetch->state = FETCH_DONE;
        return;
    case NODE_COMMIT_FAILED:
    case NODE_COMMIT_DIVERGED:
        if (is_wanted)
            fetch->state = FETCH_REFUSED;
        /* fall through */
    case NODE_COMMIT_BLOCKED:
        fetch_refuse(commits, event, fetch != NULL && fetch->from.v != 0);
        break;
    case NODE_COMMIT_UNREACHABLE:
        break;
    }
    if (fetch != NULL && fetch->state == FETCH_WANTED && !event->remote)
        retry_later(commits, fetch);
}
