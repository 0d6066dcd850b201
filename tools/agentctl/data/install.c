/* Performs an operation that gives an instance a folder, and says what has become of the old one.
 */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/data/data.h"

/* A backup and a verification cannot be cancelled. */
int data_refuse_busy(const struct listing_item *item, struct err *err)
{
    const char *type = item->operation_type;

    if (strcmp(type, "backup") == 0 || strcmp(type, "verify") == 0)
        return err_set(err, ERR_BUSY, "%s: %s. Wait for it", item->name, item->note);
    return err_set(err, ERR_BUSY, "%s: %s. Wait for it, or: agentctl restore %s --cancel",
                   item->name, item->note, item->name);
}

int data_require_kept(const struct listing_item *item, struct err *err)
{
    if (item->workload[0] == '\0')
        return err_set(err, ERR_CONFLICT,
                       "no workload owns %s. To give its data to a workload: agentctl restore "
                       "WORKLOAD %s",
                       item->name, item->name);
    if (item->data != LISTING_KEEP)
        return err_set(err, ERR_CONFLICT,
                       "%s does not stay with its data. Add data: keep to the spec of %s and push, "
                       "then run this again. If it shares a folder, as the services of a Compose "
                       "file do, name the app instead",
                       item->name, item->workload);
    return ERR_NONE;
}

/* The epoch makes the agent refuse the request if the claim has changed since the list was made. */
json_t *data_make_request(const struct listing_item *item, const char *type, const char *node)
{
    return json_pack("{s:s, s:s, s:s, s:o*}", "type", type, "name", item->name, "node", node,
                     "epoch", item->claim.exists ? json_integer(item->claim.epoch) : NULL);
}

int data_back_up(const struct context *context, const struct listing_item *item, json_t **operation,
                 struct err *err)
{
    const char *node = item->dump_node != NULL ? item->dump_node : item->node;

    return data_perform(context, data_make_request(item, "backup", node), operation, err);
}

int data_report_installed(const struct context *context, const struct listing_item *item,
                          const json_t *operation, const char *outcome, struct err *err)
{
    const struct answer_operation state = answer_read_operation(operation);
    const char *node = state.node;

    if (!item->off && !context->quiet)
        fprintf(stderr, "Starting %s on %s\n", item->name, node);
    if (!item->off && data_wait_started(context, operation, err) != ERR_NONE)
        return err->code;
    if (context->json) {
        print_json(context, operation);
    } else if (!context->quiet) {
        printf("%s %s and %s %s.\n", item->name, outcome,
               item->off ? "is switched off. It will run on" : "is ready on", node);
        if (state.keeps_copy)
            printf("Its previous folder on %s is its current copy now.\n", item->node);
        else if (item->state == LISTING_IN_USE && !item->empty)
            printf("Its previous folder is kept on %s: agentctl data list %s\n", item->node,
                   item->name);
    }
    return ERR_NONE;
}

int data_install_and_wait(const struct context *context, const struct listing_item *item,
                          json_t *request, const char *outcome, struct err *err)
{
    json_t *operation;
    int rc = data_perform(context, request, &operation, err);

    if (rc == ERR_NONE)
        rc = data_report_installed(context, item, operation, outcome, err);
    json_decref(operation);
    return rc;
}

int data_move(const struct context *context, const struct listing_item *item, const char *node,
              struct err *err)
{
    bool needs_check = data_move_needs_check(context, item);
    int rc;

    if (data_require_kept(item, err) != ERR_NONE)
        return err->code;
    if (!item->claim.exists)
        return err_set(err, ERR_CONFLICT, "%s has no data to move yet", item->name);
    if (item->state != LISTING_IN_USE)
        return err_set(err, ERR_CONFLICT,
                       "the folder of %s on %s is not available. To use its newest copy: agentctl "
                       "restore %s --node %s",
                       item->name, item->node, item->name, node);
    if (strcmp(item->node, node) == 0) {
        if (context->json)
            print_member(context, "DataOperation", "node", node);
        else if (!context->quiet)
            printf("%s is on %s already.\n", item->name, node);
        return ERR_NONE;
    }
    if (choose_node(item, node, NULL, err) == NULL)
        return err->code;
    rc = data_install_and_wait(context, item, data_make_request(item, "move", node), "was moved",
                               err);
    return rc == ERR_NONE && needs_check ? data_check_moved(context, item, err) : rc;
}
