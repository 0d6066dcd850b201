/* Keeps the current copies of this node's folders current: it looks at each folder, and starts a
 * round if that differs from its copy. docs/design/current-copies.md has the rules. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/node_troubles.h"
#include "agent/data/machine/current_task.h"
#include "proto/base/list.h"

#define ROUNDS_MAX 3 /* at a time, so that a large folder delays no small one */

/* ---- the list ---- */

struct current_task *current_track(struct data_machine *machine, const char *instance)
{
    struct current_task *task = machine->currents;

    while (task != NULL && strcmp(task->instance, instance) != 0)
        task = task->next;
    if (task != NULL)
        return task;
    task = calloc(1, sizeof *task);
    if (task == NULL)
        return NULL;
    *task = (struct current_task){.next = machine->currents, .machine = machine};
    snprintf(task->instance, sizeof task->instance, "%s", instance);
    machine->currents = task;
    return task;
}

static size_t count_tasks(const struct data_machine *machine, enum current_work work)
{
    size_t count = 0;

    for (const struct current_task *task = machine->currents; task != NULL; task = task->next)
        count += task->work == work;
    return count;
}

static bool is_writing(const struct current_task *task)
{
    return task->work == CURRENT_COPYING || task->work == CURRENT_CHANGING || task->is_keeping;
}

static bool is_leaving(const struct current_task *task)
{
    return !mono_is_zero(task->move.due_since) && !task->watch.stays;
}

bool data_machine_is_copying(const struct data_machine *machine)
{
    for (const struct current_task *task = machine->currents; task != NULL; task = task->next)
        if (is_writing(task) || is_leaving(task))
            return true;
    return false;
}

/* ---- what this node says about its folder ---- */

static bool is_same_watch(const struct value_folder *a, const struct value_folder *b)
{
    return a->watched_since == b->watched_since && a->interval_s == b->interval_s &&
           a->copied == b->copied && a->copied_until == b->copied_until &&
           a->backed_up == b->backed_up && a->backed_up_until == b->backed_up_until &&
           a->stays == b->stays;
}

void current_publish_watch(struct current_task *task)
{
    struct node_event event = {.type = NODE_WATCHED, .current.folder = task->watch};

    if (is_same_watch(&task->watch, &task->published))
        return;
    task->published = task->watch;
    memcpy(event.current.instance, task->instance, sizeof task->instance);
    task->machine->io->submit(task->machine->context, &event);
}

static void end_failures(struct current_task *task)
{
    if (task->pace.failures > 0)
        current_end_report(task);
    task->pace.failures = task->pace.overflows = 0;
}

/* Nothing is known to be unchanged after the last look that found it so. */
static void end_equality(int64_t *until, const struct current_task *task)
{
    if (*until == VALUE_STILL)
        *until = task->scanned_at;
}

static void note_look(struct current_task *task, uint64_t fingerprint, bool is_copied)
{
    struct value_folder *watch = &task->watch;
    int64_t backed_up = backups_last_begun(task->machine, task->instance);

    if (fingerprint != task->fingerprint) {
        end_equality(&watch->copied_until, task);
        end_equality(&watch->backed_up_until, task);
        task->fingerprint = fingerprint;
        task->changed_at = data_wall(task->machine);
    }
    if (node_folder(task->machine->node, task->instance).is_sole) /* see current_choose_holder */
        end_equality(&watch->copied_until, task);
    /* A file may have been written just after the look had passed it. */
    task->scanned_at =
        data_wall(task->machine) - mono_diff(data_now(task->machine), task->began) / 1000;
    if (is_copied) {
        current_note_complete(task, task->began);
        watch->copied = fingerprint;
        watch->copied_until = VALUE_STILL;
    }
    if (fingerprint != 0 && backed_up > task->changed_at) {
        watch->backed_up = backed_up;
        watch->backed_up_until = VALUE_STILL;
    }
    current_publish_watch(task);
}

/* ---- rounds ---- */

static void on_progress(void *context, uint64_t bytes, uint64_t total)
{
    struct current_task *task = context;

    (void)bytes;
    (void)total;
    task->is_accepted = true;
}

static enum round_end judge_round(const struct current_task *task, const struct copy_result *result)
{
    if (result->err.code == ERR_NONE)
        return ROUND_COPIED;
    return result->err.code == ERR_NOSPACE && task->is_accepted ? ROUND_OVERFLOWED : ROUND_FAILED;
}

static void on_copied(void *context, const struct copy_result *result)
{
    struct current_task *task = context;
    enum round_end end = judge_round(task, result);

    task->work = CURRENT_IDLE;
    task->transfer = NULL;
    if (end == ROUND_COPIED) {
        end_failures(task);
        current_note_complete(task, task->began);
    }
    pace_end_round(&task->pace, data_now(task->machine), task->began, end);
    if (end != ROUND_COPIED && (pace_is_failing(&task->pace) || task->lag.is_reported))
        current_report_failure(task, result->err.text);
    data_wake(task->machine, 0); /* for the next folder, or for a move */
}

static void start_round(struct current_task *task, node_id holder)
{
    struct data_machine *machine = task->machine;
    const struct data_claim *claim = node_claim(machine->node, task->instance);
    const struct copy_watcher watcher = {
        .progress = on_progress, .done = on_copied, .context = task};
    struct copy_request request = {
        .kind = COPY_CURRENT,
        .live = true,
        .epoch = claim->epoch,
        .origin = machine->id,
        .max_rate = node_workload_of(machine->node, task->instance)->backup.max_rate};
    struct copy_result failure = {0};

    assert(node_id_equal(claim->node, machine->id) && !node_id_equal(holder, machine->id));
    /* With that mark this node starts without waiting, so no copy may become new enough. */
    assert(!node_folder(machine->node, task->instance).is_sole);
    snprintf(request.source, sizeof request.source, "instances/%s", task->instance);
    memcpy(request.name, task->instance, sizeof task->instance);
    data_folder_format(claim->folder, request.folder);
    task->work = CURRENT_COPYING;
    task->is_accepted = false;
    task->obstacles = node_obstacles(machine->node);
    task->began = data_now(machine);
    if (machine->io->copy(machine->context, machine->id, holder, &request, &watcher,
                          &task->transfer, &failure.err) != ERR_NONE)
        on_copied(task, &failure);
}

static bool has_folder(const struct data_machine *machine, const char *instance)
{
    const struct data_claim *claim = node_claim(machine->node, instance);

    return node_wants_current(machine->node, instance) && node_id_equal(claim->node, machine->id) &&
           node_folder(machine->node, instance).id == claim->folder;
}

static bool has_copy(const struct current_task *task, node_id holder, uint64_t fingerprint)
{
    const struct value_current copy = node_current_on(task->machine->node, holder, task->instance);
    bool is_of_claim = copy.epoch == task->epoch && !copy.is_used;

    return is_of_claim && fingerprint != 0 && copy.fingerprint == fingerprint;
}

static void on_scanned(void *context, uint64_t fingerprint, bool was_scan)
{
    struct current_task *task = context;
    struct data_machine *machine = task->machine;
    mono_t now = data_now(machine);
    int64_t scan_ms = mono_diff(now, task->began);
    /* A look at changes takes as long as they are many, so it tells nothing about the next one. */
    int64_t usual_ms = was_scan ? scan_ms : 0;
    int64_t interval_ms = pace_scan_interval(usual_ms, task->last_scan_ms);
    node_id holder;
    bool is_copied;

    task->work = CURRENT_IDLE;
    task->last_scan_ms = usual_ms;
    if (*machine->stopping)
        return;
    data_wake(machine, 0); /* for a move that has waited, or to plan the next look */
    if (task->epoch != data_epoch(machine->node, task->instance))
        return; /* the look may have been at a folder that was replaced */
    is_copied = has_copy(task, node_choose_holder(machine->node, task->instance), fingerprint);
    task->scan_at = mono_add(task->began, interval_ms);
    task->watch.interval_s = (uint32_t)((interval_ms + DATA_CHECK_MS + scan_ms) / 1000);
    note_look(task, fingerprint, is_copied);
    if (is_copied)
        end_failures(task);
    holder = node_choose_holder(machine->node, task->instance);
    if (is_copied || node_id_none(holder))
        return;
    /* A rival claim of the same epoch may have won during the look. */
    if (!has_folder(machine, task->instance))
        return;
    /* Until then, a further look could only show again that the folder differs from its copy. */
    if (!mono_reached(now, task->pace.next_at))
        task->scan_at = task->pace.next_at;
    else if (count_tasks(machine, CURRENT_COPYING) < ROUNDS_MAX)
        start_round(task, holder);
    else
        task->scan_at = mono_add(now, DATA_CHECK_MS);
    if (task->work == CURRENT_IDLE) {
        task->is_look_urgent = true;
        end_equality(&task->watch.backed_up_until, task);
        end_equality(&task->watch.copied_until, task);
        current_publish_watch(task);
    }
}

/* A folder that is known to differ from its copy needs no look before its next round. */
static void on_folder_changed(void *context)
{
    struct current_task *task = context;

    if (task->watch.copied_until != VALUE_STILL)
        return;
    task->scan_at = mono_min(task->scan_at, mono_add(task->began, PACE_CHANGE_MS));
    task->is_look_urgent = true;
    data_wake(task->machine, 0);
}

static void scan_if_due(struct current_task *task)
{
    struct data_machine *machine = task->machine;
    const struct look_watcher watcher = {on_scanned, on_folder_changed, task};
    int64_t wait_ms = mono_diff(task->scan_at, data_now(machine));
    struct err err;

    /* Any other look waits for the machine's next check. */
    if (wait_ms > 0 && wait_ms < DATA_CHECK_MS && task->is_look_urgent)
        data_wake(machine, wait_ms);
    if (wait_ms > 0 || node_is_folder_busy(machine->node, task->instance))
        return;
    task->began = data_now(machine);
    task->is_look_urgent = false;
    if (machine->io->look(machine->context, task->instance, &watcher, &err) == ERR_NONE)
        task->work = CURRENT_SCANNING;
}

static void hurry(struct current_task *task)
{
    task->scan_at = task->pace.next_at = MONO_ZERO;
}

/* Without a holder no round could end the failures, and the status names why there is none. */
static void review_failures(struct current_task *task)
{
    const struct node *node = task->machine->node;
    unsigned obstacles = node_obstacles(node);

    if (node_id_none(node_choose_holder(node, task->instance))) {
        end_failures(task);
        hurry(task);
    } else if (obstacles < task->obstacles) {
        task->obstacles = obstacles;
        hurry(task);
    }
}

void currents_note_backup(struct data_machine *machine, const char *instance, bool was_requested)
{
    for (struct current_task *task = machine->currents; task != NULL; task = task->next)
        if (strcmp(task->instance, instance) == 0 &&
            (was_requested || !pace_is_overflowing(&task->pace)))
            hurry(task);
}

/* ---- all tasks ---- */

/* Begins to watch the folder anew, or with @is_own false ends that. */
static void restart_watch(struct current_task *task, bool is_own)
{
    task->machine->io->end_looks(task->machine->context, task->instance);
    end_failures(task);
    current_end_report(task);
    task->lag = (struct current_lag){0};
    task->epoch = data_epoch(task->machine->node, task->instance);
    task->watch = (struct value_folder){.watched_since = is_own ? data_wall(task->machine) : 0};
    task->move = (struct current_move){0};
    task->fingerprint = 0;
    task->last_scan_ms = 0;
    hurry(task);
    task->has_compared = task->has_warned = task->is_stuck = false;
    current_publish_watch(task);
}

/* A disk that hangs, or a busy folder, keeps the looks from coming. */
static void expire_watch(struct current_task *task)
{
    int64_t unseen_s = data_wall(task->machine) - task->scanned_at;

    if (unseen_s <= task->watch.interval_s)
        return;
    end_equality(&task->watch.copied_until, task);
    if (unseen_s > 2 * (int64_t)task->watch.interval_s) /* this may cost a needless backup */
        end_equality(&task->watch.backed_up_until, task);
    current_publish_watch(task);
}

static void advance(struct current_task *task)
{
    const struct node *node = task->machine->node;
    bool is_own = has_folder(task->machine, task->instance);
    bool is_watched = task->watch.watched_since != 0 && !task->is_stuck;
    bool has_card_recovered = task->is_stuck && !node_yields(node);
    bool is_outdated = is_own != is_watched || has_card_recovered ||
                       task->epoch != data_epoch(node, task->instance);

    if (is_outdated && task->transfer != NULL)
        task->machine->io->cancel(task->transfer);
    expire_watch(task);
    if (is_own && !is_outdated)
        current_review_lag(task);
    if (task->work != CURRENT_IDLE ||
        data_check_root(task->machine, task->instance, NULL) != ERR_NONE)
        return;
    if (is_outdated)
        restart_watch(task, is_own);
    if (task->pace.failures > 0 && !node_is_folder_busy(node, task->instance))
        review_failures(task);
    if (is_own && current_leave(task))
        return;
    current_tidy(task);
    if (is_own && task->work == CURRENT_IDLE)
        scan_if_due(task);
}

static bool is_needed(const struct data_machine *machine, const char *instance)
{
    return node_current_on(machine->node, machine->id, instance).folder != 0 ||
           (node_wants_current(machine->node, instance) &&
            node_folder(machine->node, instance).exists);
}

void currents_check(struct data_machine *machine)
{
    char instance[DATA_INSTANCE_MAX] = "";
    const struct data_claim *claims;
    size_t count;

    if (node_desired(machine->node) == NULL)
        return;
    claims = node_claims(machine->node, &count);
    for (size_t i = 0; i < count; i++)
        if (is_needed(machine, claims[i].instance))
            (void)current_track(machine, claims[i].instance);
    while (node_next_current(machine->node, instance))
        (void)current_track(machine, instance);
    for (struct current_task *task = machine->currents; task != NULL; task = task->next)
        advance(task);
    for (struct current_task *task = machine->currents, *next; task != NULL; task = next) {
        bool awaits_callback = task->work != CURRENT_IDLE || task->is_keeping;

        next = task->next;
        if (awaits_callback || task->watch.watched_since != 0 || is_needed(machine, task->instance))
            continue;
        list_unlink((void *)&machine->currents, task, offsetof(struct current_task, next));
        free(task);
    }
}

void currents_free(struct data_machine *machine)
{
    list_free((void *)&machine->currents, offsetof(struct current_task, next));
}
