/* The switchover and the promotion of a pair, on the node whose copy they concern. */
#include <stdio.h>
#include <string.h>

#include "agent/data/machine/inside.h"

/* Asks the pair's machine on this node for @type, if @check finds that it may. */
static json_t *submit_request(struct data_machine *machine, const json_t *request,
                              enum node_pair_type type,
                              int (*check)(const struct status_pair *, const struct value_pair *,
                                           const char *, struct err *),
                              struct err *err)
{
    struct node_event event = {.type = NODE_PAIR, .pair.type = type};
    struct status *status = data_status(machine);
    const char *name = listing_text(request, "name");
    struct value_pair own = node_pair_copy(machine->node, name);
    const struct status_pair *pair = NULL;
    int rc = ERR_NONE;

    if (status == NULL)
        return NULL;
    for (size_t i = 0; i < status->pair_count; i++)
        if (strcmp(status->pairs[i].name, name) == 0)
            pair = &status->pairs[i];
    if (pair == NULL)
        rc = err_set(err, ERR_NOTFOUND, "%.64s is not a pair. agentctl status lists the pairs",
                     name);
    else
        rc = check(pair, &own, machine->name, err);
    status_free(status);
    if (rc != ERR_NONE)
        return NULL;
    snprintf(event.pair.instance, sizeof event.pair.instance, "%.*s.0", NODE_NAME_MAX, name);
    data_report(machine, EFFECT_WARNING, event.pair.instance, "%s",
                type == NODE_PAIR_SWITCH ? "the owner has asked for a switchover"
                                         : "the owner has chosen this node's copy");
    machine->io->submit(machine->context, &event);
    return json_pack("{s:b}", "done", true);
}

static int check_switchover(const struct status_pair *pair, const struct value_pair *own,
                            const char *node, struct err *err)
{
    if (pair->state != PAIR_PAIRED)
        return err_set(err, ERR_CONFLICT, "there is no current standby to take over: %.300s",
                       pair->text);
    if (own->state != PAIR_PAIRED)
        return err_set(err, ERR_CONFLICT, "%s does not have the primary of %s", node, pair->name);
    return ERR_NONE;
}

static int check_promote(const struct status_pair *pair, const struct value_pair *own,
                         const char *node, struct err *err)
{
    if (pair->serves && pair->state != PAIR_WAITING)
        return err_set(err, ERR_CONFLICT,
                       "%s has a working primary on %s. To change roles without a loss: agentctl "
                       "data move %s %s",
                       pair->name, pair->primary, pair->name,
                       pair->standby[0] != '\0' ? pair->standby : "NODE");
    if (!own->filled)
        return err_set(err, ERR_CONFLICT,
                       "the standby's folder on %s is not a complete copy of %s. To see the "
                       "other folders, those that were set aside, and the backups: agentctl data "
                       "list %s",
                       node, pair->name, pair->name);
    return ERR_NONE;
}

json_t *data_verb_switchover(struct data_machine *machine, const json_t *request, struct err *err)
{
    return submit_request(machine, request, NODE_PAIR_SWITCH, check_switchover, err);
}

/* The owner says that the node which may have taken @instance over is off for good. */
static json_t *confirm_folder(struct data_machine *machine, const char *instance, struct err *err)
{
    if (machine->io->assign(machine->context, instance, machine->id,
                            node_claim(machine->node, instance)->folder, data_report_failure,
                            machine, err) != ERR_NONE)
        return NULL;
    data_report(machine, EFFECT_WARNING, instance, "the owner has chosen this node's folder");
    return json_pack("{s:b, s:s}", "done", true, "node", machine->name);
}

json_t *data_verb_promote(struct data_machine *machine, const json_t *request, struct err *err)
{
    const char *name = listing_text(request, "name");
    const struct desired_workload *workload;
    char instance[DATA_INSTANCE_MAX];
    bool is_pair;

    snprintf(instance, sizeof instance, "%s%s", name, strchr(name, '.') == NULL ? ".0" : "");
    workload = node_workload_of(machine->node, instance);
    is_pair = workload != NULL && workload->pair != NULL &&
              node_pair_copy(machine->node, workload->name).role != PAIR_ROLE_NONE;
    if (!is_pair && node_may_be_replaced(machine->node, instance))
        return confirm_folder(machine, instance, err);
    return submit_request(machine, request, NODE_PAIR_PROMOTE, check_promote, err);
}
