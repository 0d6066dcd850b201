/* agentctl data restore, from a current copy: of one workload, or of all that wait. */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/data/data.h"

#define SOURCE_MAX (sizeof "data/current/" + INSTANCE_MAX)

/* The node that has the copy only renames it, so that one is preferred even to a new card. */
static const char *choose_target(const struct context *context, const struct listing_item *item,
                                 struct err *err)
{
    const char *wanted = option_value(context, "--node");

    if (wanted == NULL && listing_has_name(item->nodes, item->current.node))
        return item->current.node;
    return choose_node(item, wanted, NULL, err);
}

/* *@operation is as in data_perform. */
static int install_copy(const struct context *context, const struct listing_item *item,
                        json_t **operation, struct err *err)
{
    const char *node = choose_target(context, item, err);
    char path[SOURCE_MAX];
    const struct listing_entry copy = {.kind = LISTING_FILES,
                                       .name = item->name,
                                       .node = item->current.node,
                                       .path = path,
                                       .folder = item->folder};

    *operation = NULL;
    snprintf(path, sizeof path, "data/current/%s", item->name);
    if (node == NULL)
        return err->code;
    return data_perform(context, data_make_restore_request(item, &copy, node), operation, err);
}

static void print_outcome(const struct listing_item *item, const char *source, const char *state,
                          const char *node)
{
    char behind[LISTING_BEHIND_TEXT];

    printf("%s was restored from %s and %s %s. ", item->name, source,
           item->off ? "is switched off. It will run on" : state, node);
    if (item->current.behind_s == 0)
        puts("That copy was up to date.");
    else
        printf("What it wrote on %s in the last %s may be missing.\n", item->node,
               listing_format_behind(item->current.behind_s, behind));
    fflush(stdout);
}

static int report_start(const struct context *context, const struct listing_item *item,
                        const char *source, bool waits, json_t *operation, struct err *err)
{
    const char *node = member_string(operation, "node");
    int rc = waits && !item->off ? data_wait_ready(context, item->name, node, err) : ERR_NONE;

    json_object_set_new(operation, "missingSeconds", json_integer(item->current.behind_s));
    if (!context->json && !context->quiet)
        print_outcome(item, source, waits && rc == ERR_NONE ? "is ready on" : "is to start on",
                      node);
    return rc;
}

int data_restore_current(const struct context *context, const struct listing_item *item,
                         struct err *err)
{
    json_t *operation;
    int rc = install_copy(context, item, &operation, err);

    if (rc == ERR_NONE)
        rc = report_start(context, item, "its current copy", true, operation, err);
    if (rc == ERR_NONE && context->json)
        print_json(context, operation);
    json_decref(operation);
    return rc;
}

/* ---- all that wait ---- */

/* Returns the exit status for @item, which waits without a current copy. */
static int report_left(const struct listing_item *item)
{
    char line[2 * ERR_TEXT_MAX];

    snprintf(line, sizeof line, "%s has no current copy, so it was left as it is: %s", item->name,
             item->note);
    fprintf(stderr, "%s\n", harmless(line));
    return err_exit_status(ERR_DEGRADED);
}

/* A backup may be newer than the current copy. *@operation is as in data_perform. */
static int install_newest(const struct context *context, const struct listing *list,
                          const struct listing_item *item, json_t **operation, struct err *err)
{
    const struct source_query query = {list, item, .use = SOURCE_TO_RESTORE};
    const struct listing_entry *backup;
    struct restore_choice choice;
    const char *node;

    if (source_choose(&query, &choice, err) != ERR_NONE)
        return err->code;
    if (choice.source.kind == RESTORE_FROM_CURRENT)
        return install_copy(context, item, operation, err);
    source_warn(&choice);
    backup = choice.source.origin;
    node = choose_node(item, option_value(context, "--node"), backup->node, err);
    if (node == NULL)
        return err->code;
    return data_perform(context, data_make_restore_request(item, backup, node), operation, err);
}

/* Adds an operation to @operations for each item that has got its folder. */
static int install_all(const struct context *context, const struct listing *list,
                       json_t *operations)
{
    int status = 0;

    for (const struct listing_item *item = list->items; item < list->items + list->count; item++) {
        bool is_pair = item->standby != NULL;
        json_t *operation = NULL;
        struct err err;

        if (item->workload[0] == '\0' || item->off || is_pair)
            continue;
        if (!item->current.is_newest_data && item->state != LISTING_WAITING)
            continue;
        if (item->current.node == NULL)
            status = report_left(item);
        else if (!confirm_instance_is_gone(context, item))
            status = err_exit_status(ERR_CONFLICT);
        else if (install_newest(context, list, item, &operation, &err) != ERR_NONE)
            status = fail(&err);
        else
            json_array_append(operations, operation);
        json_decref(operation);
    }
    return status;
}

/* Names the pairs that wait for their owner, and returns whether there is one. */
static bool report_waiting_pairs(const struct listing *list)
{
    bool is_found = false;

    for (const struct listing_item *item = list->items; item < list->items + list->count; item++) {
        if (item->standby == NULL || item->state != LISTING_WAITING || item->off)
            continue;
        fprintf(stderr,
                "%s is a pair, so it was left as it is, and apps that use it may not start. If "
                "its other Pi is off for good: agentctl restore %s --accept-loss\n",
                item->name, item->workload);
        is_found = true;
    }
    return is_found;
}

/* All get their folders before any is waited for, because one may depend on another. For the
 * same reason, none is waited for after a failure, or while a pair or a folder waits. */
static int restore_waiting(const struct context *context)
{
    json_t *operations = json_array(), *operation;
    struct listing list = {0};
    struct err err;
    bool waits;
    int status;
    size_t i;

    if (data_await_first_commit(context, &err) != ERR_NONE ||
        data_fetch_settled(context, NULL, &list, &err) != ERR_NONE) {
        json_decref(operations);
        return fail(&err);
    }
    status = install_all(context, &list, operations);
    waits = !report_waiting_pairs(&list);
    waits = !data_report_doubts(context) && waits;
    json_array_foreach(operations, i, operation)
    {
        const struct listing_item item = listing_find(&list, member_string(operation, "name"));
        const char *source = item.current.is_newest_data ? "its current copy" : "its newest backup";

        if (report_start(context, &item, source, waits && status == 0, operation, &err) != ERR_NONE)
            status = fail(&err);
    }
    if (context->json) {
        json_t *document = json_pack("{s:s, s:s, s:O}", "apiVersion", "covey.dev/v1", "kind",
                                     "DataOperationList", "items", operations);

        print_json(context, document);
        json_decref(document);
    } else if (waits && status == 0 && json_array_size(operations) == 0 && !context->quiet &&
               !option_given(context, "--accept-loss")) {
        puts("No workload waits for its data.");
    }
    json_decref(operations);
    listing_free(&list);
    return status;
}

int data_restore_all(const struct context *context, int argc)
{
    int promoted = 0, restored;

    if (argc > 1 || option_given(context, "--from"))
        return usage("data", "restore --all takes neither a name nor --from");
    if (!confirm_node_is_gone(context))
        return err_exit_status(ERR_CONFLICT);
    if (option_given(context, "--accept-loss"))
        promoted = data_promote_waiting(context);
    restored = restore_waiting(context);
    return promoted != 0 ? promoted : restored;
}
