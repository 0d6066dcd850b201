/* The part of an operation that the instance's node performs: it stops the instance, and changes
 * the claim only if the instance has not run since. Its hold is not stored, so after a restart of
 * this agent the instance runs here again and the operation fails. */
#include <stdio.h>
#include <string.h>

#include "agent/data/machine/inside.h"

static json_t *answer_done(bool done)
{
    return json_pack("{s:b}", "done", done);
}

static bool is_instance(const char *name, struct err *err)
{
    if (data_instance_valid(name))
        return true;
    err_set(err, ERR_INVALID, "\"%.100s\" is not the name of an instance", name);
    return false;
}

static bool is_ending(const struct data_hold *hold)
{
    return hold->id[0] == '\0' && hold->export != EXPORT_NONE;
}

static struct data_hold *find_own(const struct data_machine *machine, const json_t *request,
                                  struct err *err)
{
    struct data_hold *hold = hold_find(machine, listing_text(request, "name"), false);

    if (hold != NULL && !is_ending(hold) && strcmp(hold->id, listing_text(request, "id")) == 0)
        return hold;
    err_set(err, ERR_CONFLICT,
            "the instance was started again, because the agent was restarted or heard nothing of "
            "the operation for %d s",
            DATA_HOLD_MS / 1000);
    return NULL;
}

static struct data_hold *add_hold(struct data_machine *machine, const json_t *request,
                                  struct err *err)
{
    const char *name = listing_text(request, "name");
    struct data_hold wanted = {.epoch = data_epoch(machine->node, name)};

    if (!is_instance(name, err) || data_check_root(machine, name, err) != ERR_NONE)
        return NULL;
    if (listing_text(request, "id")[0] == '\0') { /* which marks a hold that has ended */
        err_set(err, ERR_INVALID, "a hold needs the id of its operation");
        return NULL;
    }
    if (hold_find(machine, name, false) != NULL ||
        json_integer_value(json_object_get(request, "epoch")) != wanted.epoch) {
        err_set(err, ERR_CONFLICT, "another operation is changing the folder. Retry in %d s",
                DATA_HOLD_MS / 1000);
        return NULL;
    }
    snprintf(wanted.name, sizeof wanted.name, "%s", name);
    snprintf(wanted.id, sizeof wanted.id, "%s", listing_text(request, "id"));
    data_wake(machine, DATA_TICK_MS);
    return hold_add(machine, &wanted, err);
}

/* An export has the folder open, so its hold lasts until it has stopped. No request finds it. */
static void end_hold(struct data_hold *hold)
{
    bool is_exporting = hold->export == EXPORT_RUNNING;

    hold->id[0] = '\0';
    if (hold->export != EXPORT_NONE)
        hold->machine->io->end_export(hold->machine->context, hold->name);
    if (!is_exporting)
        hold_remove(hold);
}

json_t *data_verb_hold(struct data_machine *machine, const json_t *request, struct err *err)
{
    struct data_hold *hold = json_is_true(json_object_get(request, "renew"))
                                 ? find_own(machine, request, err)
                                 : add_hold(machine, request, err);

    if (hold == NULL)
        return NULL;
    hold->renewed_ms = data_now(machine).ms;
    return answer_done(node_is_stopped(machine->node, hold->name));
}

json_t *data_verb_release(struct data_machine *machine, const json_t *request, struct err *err)
{
    struct data_hold *hold = find_own(machine, request, err);

    if (hold != NULL && hold->state != HOLD_SWITCHING)
        end_hold(hold);
    return answer_done(true);
}

bool data_holds_expire(struct data_machine *machine)
{
    bool has_any = false;

    for (struct data_hold *hold = machine->holds, *next; hold != NULL; hold = next) {
        next = hold->next;
        if (hold->is_stored)
            continue;
        has_any = true;
        if (is_ending(hold) && hold->export == EXPORT_ENDED) {
            end_hold(hold);
            continue;
        }
        if (is_ending(hold) || hold->state == HOLD_SWITCHING ||
            data_now(machine).ms - hold->renewed_ms < DATA_HOLD_MS)
            continue;
        if (hold->state == HOLD_STOPPING)
            data_report(machine, EFFECT_WARNING, hold->name,
                        "a move or restore was interrupted, so it keeps its folder on %s",
                        machine->name);
        end_hold(hold);
    }
    return has_any;
}

/* ---- exporting the folder ---- */

static void on_exported(void *context, const struct copy_result *result)
{
    struct data_hold *hold = context;

    hold->export = EXPORT_ENDED;
    hold->export_result = result->err;
}

/* A standby that takes over from the stopped primary would accept writes that the export lacks. */
static int start_export(struct data_hold *hold, struct err *err)
{
    const struct data_machine *machine = hold->machine;
    const struct desired_workload *workload = data_owning_workload(machine->node, hold->name);
    const struct copy_watcher watcher = {.done = on_exported, .context = hold};
    bool has_standby = workload != NULL && workload->pair != NULL &&
                       node_pair_copy(machine->node, workload->name).role != PAIR_ROLE_SOLE;
    int rc;

    if (has_standby || !node_is_stopped(machine->node, hold->name) ||
        data_epoch(machine->node, hold->name) != hold->epoch)
        return err_set(err, ERR_CONFLICT, "its folder or its standby has changed meanwhile");
    hold->export = EXPORT_RUNNING;
    rc = machine->io->run_hook(machine->context, COPY_HOOK_EXPORT, hold->name, &watcher, err);
    if (rc != ERR_NONE)
        hold->export = EXPORT_NONE;
    return rc;
}

json_t *data_verb_export(struct data_machine *machine, const json_t *request, struct err *err)
{
    struct data_hold *hold = find_own(machine, request, err);

    if (hold == NULL || (hold->export == EXPORT_NONE && start_export(hold, err) != ERR_NONE))
        return NULL;
    hold->renewed_ms = data_now(machine).ms;
    if (hold->export_result.code == ERR_NONE)
        return answer_done(hold->export == EXPORT_ENDED);
    *err = hold->export_result;
    return NULL;
}

/* ---- changing the claim ---- */

/* A folder that cannot be set aside stays where it is, and is listed as not in use. */
static void on_set_aside(void *context, int rc, const struct err *err)
{
    struct data_hold *hold = context;

    if (rc != ERR_NONE && !*hold->machine->stopping)
        data_report(hold->machine, EFFECT_WARNING, hold->name,
                    "its previous folder could not be set aside: %s", err->text);
    if (rc == ERR_NONE && !*hold->machine->stopping)
        hold->aside_time = node_folder(hold->machine->node, hold->name).aside_time;
    hold->state = HOLD_SWITCHED;
}

/* No instance may start on a folder whose claim has left, so it becomes the current copy, or else
 * is set aside. True: on_set_aside follows. */
static bool put_folder_away(struct data_hold *hold)
{
    struct data_machine *machine = hold->machine;
    struct err ignored;

    if (hold->copy_time > 0 &&
        current_keep_folder(machine, hold->name, hold->copy_time, &ignored) == ERR_NONE)
        return false; /* that has a hold of its own */
    return machine->io->set_aside(machine->context, hold->name, on_set_aside, hold, &ignored) ==
           ERR_NONE;
}

static void on_assigned(void *context, int rc, const struct err *err)
{
    struct data_hold *hold = context;

    (void)err;
    if (rc != ERR_NONE)
        hold->state = HOLD_STOPPING;
    else if (!hold->leaves || !put_folder_away(hold))
        hold->state = HOLD_SWITCHED;
}

json_t *data_verb_switch(struct data_machine *machine, const json_t *request, struct err *err)
{
    const struct data_claim *claim = data_kept_claim(machine->node, listing_text(request, "name"));
    struct data_hold *hold = find_own(machine, request, err);
    node_id node, folder;

    if (node_id_parse(listing_text(request, "nodeId"), &node) != ERR_NONE || node_id_none(node) ||
        node_id_parse(listing_text(request, "folder"), &folder) != ERR_NONE) {
        err_set(err, ERR_INVALID, "expected the ids of a node and a folder");
        return NULL;
    }
    if (hold == NULL) /* perhaps the answer to an earlier request was lost */
        return claim != NULL && node_id_equal(claim->node, node) && claim->folder == folder.v
                   ? answer_done(true)
                   : NULL;
    hold->renewed_ms = data_now(machine).ms;
    if (hold->state != HOLD_STOPPING)
        return json_pack("{s:b, s:I}", "done", hold->state == HOLD_SWITCHED, "asideTime",
                         (json_int_t)hold->aside_time);
    /* Rule 9 of docs/design/data.md. The hold has lasted since the stop, so the other node has all
     * that the instance has written, unless the folder itself was replaced. */
    if (data_epoch(machine->node, hold->name) != hold->epoch || hold->export == EXPORT_RUNNING ||
        !node_is_stopped(machine->node, hold->name)) {
        err_set(err, ERR_CONFLICT, "another operation has changed the folder meanwhile");
        return NULL;
    }
    hold->leaves = !node_id_equal(node, machine->id);
    hold->copy_time = json_integer_value(json_object_get(request, "copyTime"));
    if (machine->io->assign(machine->context, hold->name, node, folder.v, on_assigned, hold, err) !=
        0)
        return NULL;
    hold->state = HOLD_SWITCHING;
    return answer_done(false);
}

/* ---- folders and claims that are no longer needed ---- */

void data_report_failure(void *context, int rc, const struct err *err)
{
    const struct data_machine *machine = context;

    if (rc != ERR_NONE && !*machine->stopping)
        data_report(machine, EFFECT_WARNING, "data", "%s", err->text);
}

json_t *data_verb_confirm(struct data_machine *machine, const json_t *request, struct err *err)
{
    const char *name = listing_text(request, "name");

    if (hold_find(machine, name, false) == NULL &&
        data_epoch(machine->node, name) <= json_integer_value(json_object_get(request, "epoch")))
        return answer_done(true);
    err_set(err, ERR_CONFLICT, "a move or restore may still choose that folder. Retry in %d s",
            DATA_HOLD_MS / 1000);
    return NULL;
}

json_t *data_verb_forget(struct data_machine *machine, const json_t *request, struct err *err)
{
    const char *name = listing_text(request, "name");
    const struct data_claim *claim = node_claim(machine->node, name);

    if (data_owning_workload(machine->node, name) != NULL) {
        err_set(err, ERR_CONFLICT, "%s belongs to a workload", name);
        return NULL;
    }
    if (claim != NULL && claim->state != DATA_RELEASED &&
        machine->io->assign(machine->context, name, NODE_NONE, claim->folder, data_report_failure,
                            machine, err) != ERR_NONE)
        return NULL;
    return answer_done(true);
}

json_t *data_verb_retire(struct data_machine *machine, const json_t *request, struct err *err)
{
    const char *name = listing_text(request, "name");
    const struct data_claim *claim = data_kept_claim(machine->node, name);
    bool claimed_here = claim != NULL && node_id_equal(claim->node, machine->id);

    if (!is_instance(name, err))
        return NULL;
    if (claimed_here && data_owning_workload(machine->node, name) != NULL)
        return answer_done(true); /* it is in use */
    if (machine->io->set_aside(machine->context, name, data_report_failure, machine, err) !=
        ERR_NONE)
        return NULL;
    return claimed_here ? data_verb_forget(machine, request, err) : answer_done(true);
}
