/* Follows the table's choice: takes loaded commits through their gates, switches to the chosen one,
 * and derives from the table what is stored and published. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/apps.h"
#include "agent/core/commit/failure.h"
#include "agent/core/commit/gates.h"
#include "agent/desired/protection.h"

#define HOLDUP_KEY "holdup"
#define FLUX_NOTE "k3s was not rolled back: it keeps what Flux has applied"

void commits_keep(struct desired **kept, struct desired *desired)
{
    struct desired *old = *kept;

    *kept = desired_share(desired);
    desired_free(old);
}

struct commit_row *commits_running(const struct commits *commits)
{
    return rows_find(&commits->table, commits->own.commit);
}

bool commits_is_bad(const struct commits *commits, const char *commit)
{
    const struct commit_row *row = rows_find(&commits->table, commit);

    return row != NULL && row->state == ROW_FAILED;
}

bool commits_is_back(const struct commits *commits)
{
    return commits->rollout.state == ROLLOUT_GOOD && commits->choice.failed != NULL &&
           !commits->choice.failed->quiet;
}

/* ---- the marks ---- */

/* Returns the effect, so that the caller can add to the history; NULL: there is no memory. */
static struct effect_marks *emit_marks(struct commits *commits)
{
    struct effect_marks *effect = outbox_alloc(commits->outbox, sizeof *effect);

    rows_list_marks(&commits->table, &commits->marks);
    if (effect == NULL)
        return NULL;
    effect->marks = commits->marks;
    outbox_add(commits->outbox, EFFECT_MARKS)->marks = effect;
    return effect;
}

void commits_persist(struct commits *commits, const struct commit_row *failed, const char *reason)
{
    struct effect_marks *effect = emit_marks(commits);

    if (effect == NULL || failed == NULL || strcmp(failed->id, commits->marks.bad[0]) != 0)
        return;
    snprintf(effect->reason, sizeof effect->reason, "%s", reason);
    memcpy(effect->subject, failed->subject, sizeof effect->subject);
}

void commits_mark_good(struct commits *commits, struct commit_row *row, bool was_tried)
{
    struct effect_marks *effect;

    rows_set(&commits->table, row, ROW_GOOD);
    effect = emit_marks(commits);
    if (effect != NULL && was_tried)
        memcpy(effect->ready, row->id, sizeof effect->ready);
    commits->unproven = 0;
    commits_keep(&commits->previous, NULL);
}

static void set_mark(struct commits *commits, char mark[COMMIT_TEXT], const char *commit)
{
    if (strcmp(mark, commit) == 0)
        return;
    snprintf(mark, COMMIT_TEXT, "%s", commit);
    (void)emit_marks(commits);
}

/* ---- the switch ---- */

void commits_loaded(struct commits *commits, const struct node_event_desired *event)
{
    struct commit_row *row = rows_add(&commits->table, event->desired->commit, true);
    bool is_same = row->desired != NULL && row->held.number != event->held.number &&
                   row->held.recipe == event->held.recipe;
    bool has_run = row->state == ROW_TRYING || row == commits->choice.good;

    if (commits->store_failed)
        commits_keep(&commits->stored, NULL);
    commits->store_failed = false;
    if (!event->is_older)
        commits->table.head = row;
    row->place = event->place > 0 ? event->place : 1;
    row->held = event->held;
    row->asked = event->held.number;
    row->retry = MONO_NEVER;
    row->delay_ms = 0;
    if (is_same || (event->is_older && row->state == ROW_REPLACED)) {
        desired_free(event->desired);
        desired_free(event->pushed);
        return;
    }
    rows_unload(row);
    row->desired = event->desired;
    row->pushed = event->pushed;
    row->must_store = event->must_store;
    row->applied = event->applied;
    snprintf(row->parent, sizeof row->parent, "%s", event->parent != NULL ? event->parent : "");
    snprintf(row->subject, sizeof row->subject, "%s", event->subject != NULL ? event->subject : "");
    snprintf(row->canary, sizeof row->canary, "%s", event->canary != NULL ? event->canary : "");
    if (!has_run && row->state != ROW_FAILED && !(event->is_older && row->state == ROW_GOOD))
        gates_enter(commits, row);
}

/* Begins the trial of @row, unless it is good, or is proven and replaces a failed commit. */
static void begin_commit(struct commits *commits, struct commit_row *row)
{
    const struct desired_sync *sync = &row->desired->sync;
    bool is_good = row->state == ROW_GOOD || (row->proven && commits->choice.failed != NULL);
    struct effect_marks *effect;

    if (commits->rollout.state != ROLLOUT_NONE && commits->rollout.state != ROLLOUT_GOOD &&
        mono_is_never(commits->rollout.ready_since) &&
        !commits_is_bad(commits, commits->own.commit) && (effect = emit_marks(commits)) != NULL)
        memcpy(effect->unready, commits->own.commit, sizeof effect->unready);
    memcpy(commits->own.commit, row->id, sizeof commits->own.commit);
    snprintf(commits->own.subject, sizeof commits->own.subject, "%.150s", row->subject);
    commits->own.applied = row->applied != 0 ? row->applied : commits->core->wall;
    row->applied = 0;
    rollout_begin(&commits->rollout, commits->core->now,
                  is_good ? 0 : (int64_t)sync->health_timeout_s * 1000, sync->rollback);
    commits->undone[0] = '\0';
    if (commits_is_back(commits) && commits->base != NULL)
        commits_report_rollback(commits, commits->core->desired, row->desired);
    commits->unproven = commits->rollout.state == ROLLOUT_GOOD ? 0 : commits->unproven + 1;
    commits_keep(&commits->previous, commits->unproven > 0 ? commits->base : NULL);
    if (row->state == ROW_TRYING && canary_is_other(commits, row))
        set_mark(commits, commits->marks.passed, row->id);
    if (commits->rollout.state == ROLLOUT_GOOD && row->state != ROW_GOOD)
        commits_mark_good(commits, row, false);
}

/* Neither a hold nor a rollback takes off the passwords that the newest commit asks for. */
static struct desired *find_guard(const struct commit_choice *choice)
{
    if (choice->failed == NULL)
        return choice->run->pushed;
    return choice->failed->pushed != NULL ? choice->failed->pushed : choice->failed->desired;
}

/* The commit that runs now may have merged the one of another history, or may have been at a gate
 * when that was refused. Only Git can tell, so it is asked again. */
static void end_refusal(struct commits *commits)
{
    struct commit_row *row = rows_find(&commits->table, commits->refusal.commit);

    if (commits->refusal.state == VALUE_COMMIT_DIVERGED && row != NULL &&
        row->state == ROW_REFUSED) {
        rows_set(&commits->table, row, ROW_WANTED);
        row->retry = commits->core->now;
    }
    commits->refusal.state = 0;
}

static struct desired *switch_to(struct commits *commits, struct commit_row *row)
{
    struct desired *guard = find_guard(&commits->choice), *state;

    if (row->desired == commits->base
            ? guard == commits->guard
            : row == commits_running(commits) && apps_is_reloading(commits, row))
        return NULL;
    commits_keep(&commits->guard, guard);
    state = desired_copy(row->desired);
    if (state == NULL || (guard != NULL && protection_keep(state, desired_share(guard)) != 0))
        commits->outbox->no_memory = true;
    if (commits->outbox->no_memory || (row->desired == commits->base && state->failed == NULL &&
                                       commits->core->desired->failed == NULL)) {
        desired_free(state);
        return NULL;
    }
    if (strcmp(row->id, commits->own.commit) != 0) {
        begin_commit(commits, row);
    } else if (apps_list_resumed(commits, row) && !commits_on_trial(commits)) {
        commits_keep(&commits->previous, commits->base);
        commits_reopen(commits);
    }
    commits_keep(&commits->base, row->desired);
    end_refusal(commits);
    apps_show_holds(commits, row);
    return state;
}

struct desired *commits_choose(struct commits *commits)
{
    struct commit_table *table = &commits->table;
    struct commit_choice *choice = &commits->choice;

    *choice = rows_follow(table);
    gates_open(commits, choice->prepare);
    if (choice->prepare != NULL)
        *choice = rows_follow(table);
    if (choice->run == NULL || choice->run->desired == NULL)
        return NULL;
    assert(choice->run->state == ROW_TRYING || choice->run->state == ROW_GOOD);
    return switch_to(commits, choice->run);
}

/* ---- the end of a step ---- */

static void store(struct commits *commits)
{
    const struct commit_row *row = commits->choice.prepare;

    if (row == NULL || row->state != ROW_STORING)
        row = commits->choice.run;
    if (row == NULL || row->desired == NULL || row->desired == commits->stored)
        return;
    commits_keep(&commits->stored, row->desired);
    outbox_add(commits->outbox, EFFECT_STORE)->store =
        (struct effect_store){row->desired, row->parent, row->subject};
}

static void write_reason(const struct commits *commits, struct value_commit *value)
{
    const struct held_commit *held = &commits->held;
    bool flux = commits->base != NULL && commits->base->sync.applier == DESIRED_APPLIER_FLUX;

    if (commits->refusal.state != 0)
        memcpy(value->reason, commits->refusal.reason, sizeof value->reason);
    else if (held->waits_for[0] != '\0')
        snprintf(value->reason, sizeof value->reason,
                 "%.10s waits until it is ready on the canary %s%s", value->next, held->waits_for,
                 held->holdup.why == VALUE_HOLDUP_CANARY_AWAY ? ", which is unavailable" : "");
    else if (held->desired != NULL)
        snprintf(value->reason, sizeof value->reason, "%.10s is not applied yet: %.*s", value->next,
                 UNBUILT_PROGRESS_MAX, held->holdup.progress);
    else if (value->health == VALUE_HEALTH_BACK && flux)
        snprintf(value->reason, sizeof value->reason, "%.*s%s" FLUX_NOTE,
                 (int)(sizeof value->reason - sizeof ". " FLUX_NOTE), commits->undone,
                 commits->undone[0] != '\0' ? ". " : "");
    else if (value->health == VALUE_HEALTH_BACK)
        memcpy(value->reason, commits->undone, sizeof value->reason);
}

/* A hold for a canary takes the place of the health. One for builds does not, so that the running
 * commit can still pass its trial. */
static uint8_t find_health(const struct commits *commits)
{
    if (commits->held.waits_for[0] != '\0')
        return VALUE_HEALTH_HELD;
    if (commits_is_bad(commits, commits->own.commit))
        return commits->choice.run != NULL ? VALUE_HEALTH_BACK : VALUE_HEALTH_UNHEALTHY;
    return commits_is_back(commits) ? VALUE_HEALTH_BACK
                                    : rollout_health(&commits->rollout, commits->core->now);
}

bool commits_read_holdup(const struct commits *commits, const struct peer *peer,
                         struct value_holdup *holdup)
{
    return flock_read(commits->flock, peer->id, HOLDUP_KEY, &value_holdup_codec, holdup);
}

/* Says in a code what write_reason says in a sentence. */
static void publish_holdup(struct commits *commits)
{
    struct value_holdup refused = {.why = VALUE_HOLDUP_REFUSED};
    const struct value_holdup *value =
        commits->refusal.state != 0 ? &refused : &commits->held.holdup;

    memcpy(refused.commit, commits->refusal.commit, sizeof refused.commit);
    if (value->commit[0] == '\0' ||
        !flock_publish_value(commits->flock, HOLDUP_KEY, &value_holdup_codec, value))
        flock_unpublish(commits->flock, HOLDUP_KEY);
}

static void publish(struct commits *commits, bool always)
{
    struct value_commit *own = &commits->own, *shown = &flock_self(commits->flock)->commit;

    own->state = commits->refusal.state != 0 ? commits->refusal.state
                 : own->commit[0] != '\0'    ? VALUE_COMMIT_APPLIED
                                             : VALUE_COMMIT_NONE;
    own->health = find_health(commits);
    memcpy(own->bad, failure_announced(commits), sizeof own->bad);
    memcpy(own->next, commits->held.holdup.commit, sizeof own->next);
    own->reason[0] = '\0';
    write_reason(commits, own);
    if (!always && own->state == shown->state && own->health == shown->health &&
        strcmp(own->commit, shown->commit) == 0 && strcmp(own->bad, shown->bad) == 0 &&
        strcmp(own->next, shown->next) == 0 && strcmp(own->reason, shown->reason) == 0)
        return;
    *shown = *own;
    publish_holdup(commits);
    flock_publish_value(commits->flock, "commit", &value_commit_codec, own);
}

void commits_settle(struct commits *commits)
{
    apps_update(commits);
    commits_request(commits);
    if (commits->base != NULL)
        set_mark(commits, commits->marks.before,
                 commits->held.desired != NULL ? commits->own.commit : "");
    store(commits);
    publish(commits, false);
}

mono_t commits_deadline(const struct commits *commits)
{
    mono_t next = mono_min(commits->suspend_at, commits->listen_until);

    for (size_t i = 0; i < commits->table.count; i++)
        if (!mono_reached(commits->core->now, commits->table.rows[i].retry))
            next = mono_min(next, commits->table.rows[i].retry);
    next = mono_min(next, rollout_deadline(&commits->rollout, commits->core->now));
    return mono_min(next, gates_deadline(commits));
}

void commits_create(struct commits *commits, const struct core *core, struct outbox *outbox,
                    struct flock *flock)
{
    commits->core = core;
    commits->outbox = outbox;
    commits->flock = flock;
    commits->suspend_at = commits->listen_until = MONO_NEVER;
    if (core->config.marks != NULL)
        commits->marks = *core->config.marks;
    rows_restore(&commits->table, &commits->marks);
    rows_list_marks(&commits->table, &commits->marks);
    commits->choice = rows_choose(&commits->table);
    if (core->config.first_since_boot && commits->choice.good != NULL)
        commits->listen_until = mono_add(core->now, COMMITS_LISTEN_MS);
    failure_publish(commits);
    publish(commits, true);
    commits_suspend_create(commits);
    apps_create(commits);
}

void commits_free(struct commits *commits)
{
    struct desired *kept[] = {commits->held.desired, commits->held.dropped, commits->base,
                              commits->guard,        commits->previous,     commits->stored};

    for (size_t i = 0; i < sizeof kept / sizeof kept[0]; i++)
        desired_free(kept[i]);
    rows_free(&commits->table);
    standings_free(&commits->standings);
    suspend_free(&commits->suspensions);
}
