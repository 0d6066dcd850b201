/* Canary rollout: if some nodes are to try a commit first, the others hold it back until those
 * report it ready.
 *
 * A canary counts even while it is absent. One that disappears during its probation has proved
 * nothing. One that was absent when the commit arrived may be behind a partition, where the commit
 * is failing. */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/commit/flux_note.h"
#include "agent/core/commit/unbuilt.h"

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

static bool is_named(const char *list, const char *name)
{
    char entry[NODE_NAME_MAX + 1];

    while (next_name(&list, entry))
        if (strcmp(entry, name) == 0)
            return true;
    return false;
}

static bool commit_names_canaries(const struct node_event_desired *event)
{
    return event->canary != NULL && event->canary[0] != '\0';
}

/* The canary nodes: those that the commit names, else those in cluster.yaml. "": none. */
static const char *get_canaries(const struct node_event_desired *event)
{
    const char *list = commit_names_canaries(event) ? event->canary : event->desired->sync.canary;

    return list != NULL ? list : "";
}

static bool reports_health(const struct peer *peer, const char *commit, uint8_t health)
{
    return strcmp(peer->commit.commit, commit) == 0 && peer->commit.health == health;
}

/* A node that has rolled back to a commit had found it good, but no longer reports that. */
static bool is_good_somewhere(const struct commits *commits, const char *commit)
{
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];
        if (reports_health(peer, commit, VALUE_HEALTH_GOOD) ||
            (reports_health(peer, commit, VALUE_HEALTH_BACK) &&
             strcmp(peer->commit.bad, commit) != 0))
            return true;
    }
    return false;
}

/* Writes to @name the first canary that has not yet reported the commit of @event ready. False:
 * there is nothing to wait for. A name that matches no member is ignored if it comes from
 * cluster.yaml, but blocks if the commit itself names it. A commit that replaces a failed one
 * waits for no canary. */
static bool find_awaited_canary(const struct commits *commits,
                                const struct node_event_desired *event,
                                char name[NODE_NAME_MAX + 1])
{
    const char *list = get_canaries(event);
    const char *commit = event->desired->commit;

    if (event->instead != NULL || is_named(list, commits->core->config.head.name) ||
        is_good_somewhere(commits, commit))
        return false;
    while (next_name(&list, name)) {
        const struct peer *peer = find_named(commits, name);
        if (peer == NULL ? commit_names_canaries(event)
                         : !reports_health(peer, commit, VALUE_HEALTH_READY))
            return true;
    }
    return false;
}

/* ---- marks ---- */

static void mark_passed(struct commits *commits, const char *commit)
{
    struct rollout_marks *marks = &commits->rollout.marks;

    if (strcmp(marks->passed, commit) == 0 && marks->before[0] == '\0')
        return;
    snprintf(marks->passed, sizeof marks->passed, "%s", commit);
    marks->before[0] = '\0';
    commits_persist(commits, "");
}

static void mark_before(struct commits *commits, const char *commit)
{
    struct rollout_marks *marks = &commits->rollout.marks;

    if (strcmp(marks->before, commit) == 0)
        return;
    snprintf(marks->before, sizeof marks->before, "%s", commit);
    commits_persist(commits, "");
}

/* Returns to the commit that ran before the held one; false: none is known. */
static bool resume_previous(struct commits *commits)
{
    const struct rollout_marks *marks = &commits->rollout.marks;
    const char *commit = marks->before[0] != '\0' ? marks->before : marks->good[0];

    if (commit[0] != '\0')
        commits_switch_to(commits, commit);
    return commit[0] != '\0';
}

void canary_drop(struct commits *commits)
{
    struct held_commit *held = &commits->held;

    if (held->event.desired == NULL)
        return;
    desired_free(held->dropped);
    held->dropped = held->event.desired;
    held->event.desired = NULL;
    held->unbuilt = held->early = false;
    held->number++;
}

/* Tracks the canary that the held commit waits for, and reports changes. */
static void track_canary(struct commits *commits, const char *canary)
{
    const struct peer *peer = find_named(commits, canary);
    bool here = peer != NULL && flock_present(peer);

    assert(commits->held.event.desired != NULL);
    if (strcmp(commits->held.waits_for, canary) != 0) {
        snprintf(commits->held.waits_for, sizeof commits->held.waits_for, "%s", canary);
        commits->held.missed = false;
        commits->held.missed_at = MONO_NEVER;
        outbox_event(commits->outbox, EFFECT_INFO, "commit",
                     "commit %.10s waits until it is ready on the canary %s",
                     commits->held.event.desired->commit, canary);
        commits_publish(commits);
    }
    if (here) {
        bool was_missed = commits->held.missed;
        commits->held.missed = false;
        commits->held.missed_at = MONO_NEVER;
        if (was_missed)
            commits_publish(commits);
    } else if (!commits->held.missed && commits->held.missed_at.ms == MONO_NEVER.ms) {
        commits->held.missed_at = mono_add(commits->core->now, MISSED_MS);
    } else if (mono_reached(commits->core->now, commits->held.missed_at)) {
        commits->held.missed = true;
        commits->held.missed_at = MONO_NEVER;
        outbox_event(commits->outbox, EFFECT_WARNING, "commit",
                     "commit %.10s is not applied here: its canary %s %s. To continue without it, "
                     "push with another canary (agentctl push --node)",
                     commits->held.event.desired->commit, canary,
                     peer != NULL ? "is not responding" : "is not a node of this cluster");
        commits_publish(commits);
    }
}

bool canary_hold(struct commits *commits, const struct node_event_desired *event)
{
    const struct rollout_marks *marks = &commits->rollout.marks;
    const char *commit = event->desired->commit;
    char canary[NODE_NAME_MAX + 1];
    bool first = commits->core->desired == NULL; /* since the agent started */
    bool unbuilt, has_canary;

    assert(event->desired != commits->held.event.desired); /* the held one may be freed below */
    if (strcmp(commit, marks->good[0]) == 0 || strcmp(commit, marks->before) == 0) {
        commits->held.early = commits->held.event.desired != NULL;
        return false; /* the held commit stays pending */
    }
    if (commits->held.event.desired == NULL ||
        strcmp(commits->held.event.desired->commit, commit) != 0)
        commits->held.waits_for[0] = '\0';
    canary_drop(commits); /* a newer commit replaces the held one */
    if (strcmp(commit, commits->own.commit) == 0 || strcmp(commit, marks->passed) == 0)
        return false;
    unbuilt = unbuilt_must_hold(commits, event);
    has_canary = find_awaited_canary(commits, event, canary);
    if (!unbuilt && !has_canary)
        return false;
    commits->held.number++;
    commits->held.missed_at = MONO_NEVER;
    commits->held.event = *event;
    commits->held.event.requested = false; /* its release answers no request */
    snprintf(commits->held.subject, sizeof commits->held.subject, "%s",
             event->subject != NULL ? event->subject : "");
    snprintf(commits->held.canary, sizeof commits->held.canary, "%s",
             event->canary != NULL ? event->canary : "");
    commits->held.event.subject = commits->held.subject;
    commits->held.event.canary = commits->held.canary;
    if (event->instead != NULL) {
        snprintf(commits->held.instead, sizeof commits->held.instead, "%s", event->instead);
        commits->held.event.instead = commits->held.instead;
    }
    if (first) /* the held commit is already stored, so go back to the one that ran before */
        commits->held.early = resume_previous(commits);
    else
        mark_before(commits, commits->own.commit);
    if (unbuilt)
        unbuilt_begin(commits);
    else
        track_canary(commits, canary);
    return true;
}

void canary_passed(struct commits *commits, const struct node_event_desired *event)
{
    if (get_canaries(event)[0] != '\0' &&
        !is_named(get_canaries(event), commits->core->config.head.name))
        mark_passed(commits, event->desired->commit);
    else if (commits->held.event.desired == NULL)
        mark_before(commits, "");
}

bool commits_release(struct commits *commits, struct node_event_desired *event)
{
    struct held_commit *held = &commits->held;
    char canary[NODE_NAME_MAX + 1];

    /* The previous commit is still stored as applied. This is asked for only once the released
     * commit runs, so that a newer commit can overtake the answer. */
    if (held->event.desired == NULL && held->early) {
        commits_switch_to(commits, commits->own.commit);
        held->early = false;
    }
    if (held->event.desired == NULL || held->unbuilt)
        return false;
    if (find_awaited_canary(commits, &held->event, canary)) {
        track_canary(commits, canary);
        return false;
    }
    *event = held->event;
    held->event.desired = NULL;
    held->number++;
    held->waits_for[0] = '\0';
    if (held->early && !mono_is_never(commits->apply_retry)) { /* replaces the unanswered request */
        commits_switch_to(commits, event->desired->commit);
        held->early = false;
    }
    return true;
}

void canary_fill(const struct commits *commits, struct value_commit *commit)
{
    commit->next[0] = '\0';
    if (commit->state == VALUE_COMMIT_APPLIED || commit->state == VALUE_COMMIT_NONE)
        snprintf(commit->reason, sizeof commit->reason, "%s",
                 commit->health == VALUE_HEALTH_BACK ? commits->undone : "");
    if (commit->state == VALUE_COMMIT_APPLIED)
        flux_note_append(commits->core->desired, commit);
    if (commits->held.event.desired == NULL)
        return;
    /* Builds leave the health alone, so that the applied commit can still pass its probation. */
    if (!commits->held.unbuilt)
        commit->health = VALUE_HEALTH_HELD;
    snprintf(commit->next, sizeof commit->next, "%s", commits->held.event.desired->commit);
    if (commit->state != VALUE_COMMIT_APPLIED && commit->state != VALUE_COMMIT_NONE)
        return;
    if (commits->held.unbuilt)
        snprintf(commit->reason, sizeof commit->reason, "%.10s is not applied yet: %.*s",
                 commit->next, UNBUILT_PROGRESS_MAX, commits->held.progress);
    else
        snprintf(commit->reason, sizeof commit->reason,
                 "%.10s waits until it is ready on the canary %s%s", commit->next,
                 commits->held.waits_for, commits->held.missed ? ", which is unavailable" : "");
}

bool canary_holds(const struct peer *peer, const char *commit)
{
    return peer->commit.health == VALUE_HEALTH_HELD && strcmp(peer->commit.next, commit) == 0;
}
