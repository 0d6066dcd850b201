/* Fills the table: turns the peers' records into facts about rows, asks the executor for the rows
 * that lack their state, and takes its answers other than a loaded state. */
#include <stdio.h>
#include <string.h>

#include "agent/core/commit/failure.h"
#include "agent/core/commit/gates.h"
#include "agent/desired/versions.h"
#include "proto/base/backoff.h"

#define FETCH_RETRY_MS 2000
#define FETCH_RETRY_MAX_MS 60000
#define FETCH_AWAITED_MS 16000 /* with retries this far apart, workloads start without it */

/* ---- the peers ---- */

bool commits_all_current(const struct commits *commits)
{
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];

        if (peer->head.role != VALUE_ROLE_WITNESS &&
            flock_schema(commits->flock, peer) < SCHEMA_0_4)
            return false;
    }
    return true;
}

bool commits_peer_proven(const struct peer *peer)
{
    const struct value_commit *c = &peer->commit;

    return c->health == VALUE_HEALTH_GOOD ||
           (c->health == VALUE_HEALTH_BACK && strcmp(c->commit, c->bad) != 0);
}

/* Takes back a bad mark, because the commit has become good on @peer meanwhile. */
static void unmark(struct commits *commits, struct commit_row *row, const struct peer *peer)
{
    outbox_event(commits->outbox, EFFECT_WARNING, "commit",
                 "commit %.10s has failed, but is good on %s, so it is not rolled back", row->id,
                 peer->head.name);
    row->retry = commits->core->now;
    if (strcmp(row->id, commits->own.commit) == 0)
        rows_set(&commits->table, row, ROW_TRYING);
    else if (row->desired != NULL)
        gates_enter(commits, row);
    else
        rows_set(&commits->table, row, ROW_WANTED);
    commits_persist(commits, NULL, "");
}

static void read_peer(struct commits *commits, const struct peer *peer, const char *commit)
{
    struct commit_row *row = commit[0] != '\0' ? rows_add(&commits->table, commit, false) : NULL;
    bool runs = commit == peer->commit.commit, proven = runs && commits_peer_proven(peer);

    if (row == NULL)
        return;
    if (row->state == ROW_FAILED && proven && commits_all_current(commits))
        unmark(commits, row, peer);
    if (row->from.v == 0 || flock_present(peer))
        row->from = peer->id;
    row->supported = row->supported || flock_present(peer) || proven;
    row->runs_on_peer = row->runs_on_peer || (runs && flock_present(peer));
    row->proven = (row->proven || proven) && row->state != ROW_FAILED;
}

static void read_peers(struct commits *commits)
{
    struct commit_table *table = &commits->table;
    bool all_heard = table->head != NULL;

    for (struct commit_row *row = table->rows; row < table->rows + table->count; row++) {
        row->from = NODE_NONE;
        row->supported = row->runs_on_peer = false;
    }
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];

        if (peer->self || peer->head.role == VALUE_ROLE_WITNESS)
            continue;
        all_heard = all_heard && peer->commit.commit[0] != '\0';
        read_peer(commits, peer, peer->commit.commit);
        read_peer(commits, peer, peer->commit.next);
    }
    if (all_heard || mono_reached(commits->core->now, commits->listen_until))
        commits->listen_until = MONO_NEVER;
}

bool commits_survey(struct commits *commits)
{
    struct commit_table *table = &commits->table;
    const struct commit_row *was_ahead = commits->ahead;
    bool was_uninformed = commits->is_uninformed;
    bool awaits_canary = commits->held.waits_for[0] != '\0';
    struct commit_choice choice;

    read_peers(commits);
    failure_update(commits);
    commits->choice = choice = rows_follow(table);
    commits->is_uninformed = !mono_is_never(commits->listen_until);
    commits->ahead = NULL;
    for (struct commit_row *row = table->rows; row < table->rows + table->count; row++) {
        /* No effect of the last step points into these states any more. */
        if (row != choice.run && row != choice.prepare && row != choice.good &&
            row != choice.failed && strcmp(row->id, commits->own.commit) != 0)
            rows_unload(row);
        if (!row->runs_on_peer || row->state == ROW_FAILED || row == choice.run)
            continue;
        if (row->state == ROW_WANTED ? row->delay_ms < FETCH_AWAITED_MS
                                     : row == choice.prepare && row->state != ROW_BUILDING &&
                                           !awaits_canary && commits->refusal.state == 0)
            commits->is_uninformed = true;
        if (choice.prepare != NULL && !awaits_canary && row->place != 0 &&
            rows_is_newer(table, row, choice.run))
            commits->ahead = row;
    }
    return commits->ahead != was_ahead || commits->is_uninformed != was_uninformed;
}

/* ---- requests ---- */

static void request_row(struct commits *commits, struct commit_row *row)
{
    const struct commit_row *head = commits->table.head;
    const struct commit_choice *choice = &commits->choice;
    /* While the head is bad, all nodes end on the newest commit that any of them stays on. */
    bool is_fallback = head != NULL && head->state == ROW_FAILED && row->supported;
    bool in_use = row == choice->run || row == choice->prepare || row == choice->good;
    bool is_local = in_use && head != NULL;
    const struct commit_row *newest = choice->prepare != NULL ? choice->prepare : choice->run;
    struct effect *effect;

    if (row->state == ROW_REPLACED && is_fallback &&
        (row->place == 0 || rows_is_newer(&commits->table, row, newest))) {
        rows_set(&commits->table, row, ROW_WANTED);
        row->retry = commits->core->now;
    }
    if (in_use && (row->desired != NULL ? row->asked != commits->holds_number
                                        : row->place != 0 && row->delay_ms == 0)) {
        row->retry = commits->core->now;
        row->delay_ms = FETCH_RETRY_MS / 2;
    }
    if ((!in_use && row->state != ROW_WANTED) || !mono_reached(commits->core->now, row->retry) ||
        (!is_local && row->from.v == 0))
        return;
    effect = outbox_add(commits->outbox, EFFECT_LOAD);
    effect->load.from = is_local ? NODE_NONE : row->from;
    effect->load.even_older = is_fallback;
    memcpy(effect->load.commit, row->id, sizeof effect->load.commit);
    row->asked = commits->holds_number;
    row->retry = MONO_NEVER;
}

static void clear_refusal(struct commits *commits)
{
    outbox_event(commits->outbox, EFFECT_INFO, "commit", "commit %.10s was withdrawn",
                 commits->refusal.commit);
    commits->refusal.state = 0;
}

void commits_request(struct commits *commits)
{
    struct commit_table *table = &commits->table;

    for (struct commit_row *row = table->rows; row < table->rows + table->count; row++) {
        if ((row->state == ROW_WANTED || row->state == ROW_REFUSED) && row->from.v == 0 &&
            row != table->head) {
            if (commits->refusal.state != 0 && commits->refusal.source == REFUSED_PEER &&
                strcmp(commits->refusal.commit, row->id) == 0)
                clear_refusal(commits);
            rows_unload(row);
            rows_set(table, row, ROW_FREE);
        }
        request_row(commits, row);
    }
}

/* ---- answers ---- */

static void retry_later(struct commits *commits, struct commit_row *row)
{
    row->delay_ms = backoff_next(row->delay_ms, FETCH_RETRY_MS, FETCH_RETRY_MAX_MS);
    row->retry = mono_add(commits->core->now,
                          row->delay_ms / 2 + rng_range(commits->core->rng, 0, row->delay_ms / 2));
}

/* Emits one event per reason, however often the commit is retried. */
static void refuse(struct commits *commits, const struct node_event_commit *event, bool from_peer)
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

void commits_result(struct commits *commits, const struct node_event_commit *event)
{
    struct commit_row *row = rows_find(&commits->table, event->commit);
    bool wanted = row != NULL && row->state == ROW_WANTED;

    switch (event->result) {
    case NODE_COMMIT_STORED:
        if (row != NULL)
            row->must_store = false;
        if (commits->refusal.source == REFUSED_HERE &&
            strcmp(commits->refusal.commit, event->commit) == 0)
            commits->refusal.state = 0;
        return;
    case NODE_COMMIT_NOT_STORED: /* the executor loads the branch again, which repeats the store */
        commits->store_failed = true;
        refuse(commits, event, false);
        return;
    case NODE_COMMIT_OLDER:
    case NODE_COMMIT_SEEN:
        if (event->remote && commits->refusal.state != 0 &&
            commits->refusal.source == REFUSED_REMOTE &&
            strcmp(event->commit, commits->refusal.commit) != 0)
            clear_refusal(commits);
        if (wanted && !event->remote)
            rows_set(&commits->table, row, ROW_REPLACED);
        break;
    case NODE_COMMIT_FAILED:
    case NODE_COMMIT_DIVERGED:
        if (wanted)
            rows_set(&commits->table, row, ROW_REFUSED);
        /* fall through */
    case NODE_COMMIT_BLOCKED:
        /* Only a rollback needs a good commit that does not run. A bad one is never needed. */
        if (row == NULL || row == commits->choice.run ||
            (row->state != ROW_GOOD && row->state != ROW_FAILED))
            refuse(commits, event, row != NULL && row->from.v != 0);
        if (event->result != NODE_COMMIT_BLOCKED)
            return;
        break;
    case NODE_COMMIT_UNREACHABLE:
        break;
    }
    if (row != NULL && !event->remote)
        retry_later(commits, row);
}
