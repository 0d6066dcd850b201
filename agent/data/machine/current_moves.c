/* Changes which node has an instance's folder and which its current copy: for a drain, and for a
 * failover. Both are ordinary operations (operation.h), which no user has started. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/node_troubles.h"
#include "agent/data/machine/current_task.h"
#include "proto/base/backoff.h"

#define MOVES_MAX 4             /* at a time; the heir has room for COPY_JOBS_MAX transfers */
#define ADDRESSES_WAIT_MS 15000 /* for the virtual IPs to leave first */
#define MOVE_RETRY_MS 2000      /* it doubles with each failure */
#define MOVE_RETRY_MAX_MS 1800000
#define MOVE_TRIES 3 /* after which a shutdown goes on without the move */
#define CHANGE_RETRY_MS 5000
#define QUERY_MAX (INSTANCE_MAX + 128)

/* ---- the node that drains ---- */

static void fail_move(struct current_task *task, const char *reason)
{
    struct data_machine *machine = task->machine;
    struct current_move *move = &task->move;

    move->operation[0] = '\0';
    move->retry_at = mono_add(data_now(machine),
                              backoff_after(MOVE_RETRY_MS, move->failures, MOVE_RETRY_MAX_MS));
    if (++move->failures != MOVE_TRIES)
        return;
    data_report(machine, EFFECT_WARNING, task->instance, "%s stays on %s with its data for now: %s",
                task->instance, machine->name, reason);
    task->watch.stays = true;
    current_publish_watch(task);
}

/* A move that succeeds changes the claim, and so ends the watch of its folder. */
static void on_answer(void *context, int code, uint8_t *data, size_t size, const char *reason)
{
    struct current_task *task = context;
    json_t *operation = code == ERR_NONE ? json_loadb((char *)data, size, 0, NULL) : NULL;
    const char *id = listing_text(operation, "id");

    free(data);
    task->work = CURRENT_IDLE;
    if (!*task->machine->stopping) {
        if (task->epoch != data_epoch(task->machine->node, task->instance))
            task->move.operation[0] = '\0';
        else if (strlen(id) != NODE_ID_TEXT - 1)
            fail_move(task, code != ERR_NONE ? reason : "the other node's answer is malformed");
        else if (strcmp(listing_text(operation, "step"), "done") == 0)
            fail_move(task, listing_text(operation, "error"));
        else
            memcpy(task->move.operation, id, sizeof task->move.operation);
        data_wake(task->machine, DATA_TICK_MS);
    }
    json_decref(operation);
}

static void ask_heir(struct current_task *task)
{
    struct data_machine *machine = task->machine;
    char line[QUERY_MAX];

    if (task->move.operation[0] != '\0')
        snprintf(line, sizeof line, "data {\"verb\":\"progress\",\"id\":\"%s\"}",
                 task->move.operation);
    else
        snprintf(line, sizeof line,
                 "data {\"verb\":\"start\",\"type\":\"move\",\"name\":\"%s\",\"epoch\":%u,"
                 "\"automatic\":true}",
                 task->instance, (unsigned)task->epoch);
    task->work = CURRENT_ASKING;
    task->began = data_now(machine);
    machine->io->ask(machine->context, task->move.heir, line, on_answer, task);
}

static size_t count_moves(const struct data_machine *machine)
{
    size_t count = 0;

    for (const struct current_task *task = machine->currents; task != NULL; task = task->next)
        count += task->work == CURRENT_ASKING || task->move.operation[0] != '\0';
    return count;
}

/* Requests wait in the reverse proxy of the node with the virtual IP. If that were this node, it
 * might give the address away or shut down under them. */
static bool may_begin(const struct current_task *task)
{
    const struct data_machine *machine = task->machine;
    mono_t now = data_now(machine);
    bool awaits_addresses = node_has_addresses(machine->node) &&
                            mono_diff(now, task->move.due_since) < ADDRESSES_WAIT_MS;

    if (!mono_reached(now, task->move.retry_at) || awaits_addresses)
        return false;
    return !node_is_folder_busy(machine->node, task->instance) && count_moves(machine) < MOVES_MAX;
}

bool current_leave(struct current_task *task)
{
    struct data_machine *machine = task->machine;
    struct current_move *move = &task->move;
    node_id heir = node_find_heir(machine->node, task->instance);
    mono_t now = data_now(machine);

    if (move->operation[0] != '\0') {
        if (mono_diff(now, task->began) >= DATA_TICK_MS)
            ask_heir(task);
        data_wake(machine, DATA_TICK_MS);
        return true;
    }
    if (node_id_none(heir)) {
        *move = (struct current_move){0};
        task->watch.stays = false;
        current_publish_watch(task);
        return false;
    }
    if (mono_is_zero(move->due_since))
        move->due_since = now;
    if (may_begin(task)) {
        move->heir = heir;
        ask_heir(task);
    }
    if (!task->watch.stays)
        data_wake(machine, DATA_TICK_MS);
    return !task->watch.stays || task->work != CURRENT_IDLE;
}

/* ---- after the claim has left ---- */

/* After a failure the folder is still there, and current_tidy finds that its copy was used. */
static void on_kept(void *context, int rc, const struct err *err)
{
    struct current_task *task = context;
    struct data_machine *machine = task->machine;

    task->is_keeping = false;
    if (*machine->stopping)
        return;
    if (rc != ERR_NONE && !node_yields(machine->node))
        data_report(machine, EFFECT_WARNING, task->instance,
                    "its previous folder could not become its current copy: %s", err->text);
    data_set_held(machine, task->instance, false);
}

int current_keep_folder(struct data_machine *machine, const char *instance, int64_t time,
                        struct err *err)
{
    const struct data_claim *claim = data_kept_claim(machine->node, instance);
    struct current_task *task = current_track(machine, instance);
    struct value_current copy = {.time = time};
    int rc;

    if (task == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (claim == NULL || node_id_equal(claim->node, machine->id) || task->is_keeping)
        return err_set(err, ERR_CONFLICT, "another operation has changed the folder meanwhile");
    copy.folder = claim->folder;
    copy.epoch = claim->epoch;
    copy.origin = claim->node;
    rc = machine->io->keep_current(machine->context, instance, &copy, on_kept, task, err);
    task->is_keeping = rc == ERR_NONE;
    if (task->is_keeping)
        data_set_held(machine, instance, true);
    return rc;
}

/* ---- copies and folders that are left over ---- */

static void on_changed(void *context, int rc, const struct err *err)
{
    struct current_task *task = context;

    task->work = CURRENT_IDLE;
    if (rc != ERR_NONE && !*task->machine->stopping && !task->has_warned) {
        task->has_warned = true;
        data_report(task->machine, EFFECT_WARNING, task->instance, "%s", err->text);
    }
}

static void drop_copy(struct current_task *task, enum data_fate fate)
{
    struct data_machine *machine = task->machine;
    const struct value_current copy = node_current_on(machine->node, machine->id, task->instance);
    struct err err;

    if (machine->io->drop_current(machine->context, task->instance, &copy, fate, on_changed, task,
                                  &err) != ERR_NONE)
        return;
    task->work = CURRENT_CHANGING;
    if (fate == DATA_IS_SET_ASIDE && !task->has_warned)
        data_report(machine, EFFECT_INFO, task->instance,
                    "%s has another folder now, so its current copy on %s is set aside",
                    task->instance, machine->name);
}

/* The copy that has become the folder of the instance on another node, while this node still has
 * the folder that it was made of; else all zero. */
static struct value_current find_successor(const struct current_task *task)
{
    const struct data_machine *machine = task->machine;
    const struct data_claim *claim = data_kept_claim(machine->node, task->instance);
    const struct data_folder folder = node_folder(machine->node, task->instance);
    const struct value_current none = {0};
    struct value_current copy;
    bool is_of_folder;

    if (claim == NULL || node_id_equal(claim->node, machine->id) || !folder.has_files)
        return none;
    if (!node_is_stopped(machine->node, task->instance) ||
        node_is_folder_busy(machine->node, task->instance))
        return none; /* the folder may still change */
    copy = node_current_on(machine->node, claim->node, task->instance);
    is_of_folder = copy.folder == folder.id && node_id_equal(copy.origin, machine->id);
    return copy.is_used && is_of_folder ? copy : none;
}

/* A folder with other writes stays where it is, so that the status reports it. */
static void on_compared(void *context, uint64_t fingerprint)
{
    struct current_task *task = context;
    struct data_machine *machine = task->machine;
    struct value_current successor;
    struct err err;

    task->work = CURRENT_IDLE;
    if (*machine->stopping)
        return;
    successor = find_successor(task);
    if (successor.folder == 0)
        return;
    assert(node_is_stopped(machine->node, task->instance)); /* it may be set aside */
    task->has_compared = true;
    if (fingerprint == 0 || fingerprint != successor.fingerprint)
        data_report(machine, EFFECT_WARNING, task->instance,
                    "%s was started from a copy, and its former folder on %s has writes that the "
                    "copy lacked. Both are kept: agentctl data list %s",
                    task->instance, machine->name, task->instance);
    else if (machine->io->set_aside(machine->context, task->instance, on_changed, task, &err) ==
             ERR_NONE)
        task->work = CURRENT_CHANGING;
}

static void on_stuck_scanned(void *context, uint64_t fingerprint)
{
    struct current_task *task = context;

    task->work = CURRENT_IDLE;
    if (*task->machine->stopping || find_successor(task).folder == 0)
        return;
    task->is_stuck = true;
    task->watch =
        (struct value_folder){.watched_since = data_wall(task->machine), .copied = fingerprint};
    current_publish_watch(task);
}

/* A read-only card cannot set a former folder aside. Its fingerprint lets the status say whether
 * the folder has writes that its successor lacks. */
static void scan_stuck_folder(struct current_task *task)
{
    struct data_machine *machine = task->machine;
    struct err err;

    if (task->is_stuck || find_successor(task).folder == 0)
        return;
    if (machine->io->scan(machine->context, task->instance, on_stuck_scanned, task, &err) ==
        ERR_NONE)
        task->work = CURRENT_SCANNING;
}

static void start_failover(struct current_task *task)
{
    struct data_machine *machine = task->machine;
    char folder[DATA_FOLDER_TEXT];
    json_t *request;
    struct err err;

    data_folder_format(node_claim(machine->node, task->instance)->folder, folder);
    request = json_pack("{s:s, s:s, s:s, s:I, s:s, s:s+, s:s, s:b}", "verb", "start", "type",
                        "restore", "name", task->instance, "epoch", (json_int_t)task->epoch,
                        "sourceNode", machine->name, "source", COPY_CURRENT_AREA "/",
                        task->instance, "folder", folder, "automatic", true);
    json_decref(data_machine_answer(machine, request, &err)); /* if refused, the status says how */
    json_decref(request);
}

void current_tidy(struct current_task *task)
{
    struct data_machine *machine = task->machine;
    bool has_copy = node_current_on(machine->node, machine->id, task->instance).folder != 0;
    enum data_fate fate = has_copy ? node_judge_current(machine->node, task->instance) : DATA_STAYS;
    struct err err;

    if (node_yields(machine->node) && node_disk_problem(machine->node) == PROBLEM_DISK_READ_ONLY)
        scan_stuck_folder(task);
    if (!mono_reached(data_now(machine), task->change_at) || node_yields(machine->node) ||
        node_is_folder_busy(machine->node, task->instance))
        return;
    if (fate != DATA_STAYS) {
        drop_copy(task, fate);
    } else if (node_failover_is_due(machine->node, task->instance)) {
        start_failover(task);
    } else if (!task->has_compared && find_successor(task).folder != 0) {
        if (machine->io->scan(machine->context, task->instance, on_compared, task, &err) ==
            ERR_NONE)
            task->work = CURRENT_SCANNING;
    } else {
        return;
    }
    task->change_at = mono_add(data_now(machine), CHANGE_RETRY_MS);
}
