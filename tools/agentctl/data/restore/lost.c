/* After a dead Pi: each folder that is out of reach gets the newest data that there is of it. */
#include <stdio.h>
#include <stdlib.h>

#include "agent/k3s/k3s.h"
#include "tools/agentctl/data/offsite/index.h"
#include "tools/agentctl/data/offsite/request.h"
#include "tools/agentctl/data/restore/restore.h"

/* ---- one app ---- */

int restore_snapshot(const struct context *context, const struct order *order, const char *name)
{
    const struct snapshot_order wanted = {name, order->snapshot, order->node, order->is_dry,
                                          order->is_forced};

    return offsite_restore_data(context, &wanted);
}

static bool is_on_no_pi(const struct listing_item *item)
{
    return item->copies == NULL && item->others == NULL && item->current.node == NULL &&
           item->standby == NULL;
}

/* A snapshot has a server's whole dump, and points have only the databases of their apps. */
static int restore_lost_item(const struct restore_call *call, const struct listing_item *item)
{
    bool is_server = item->backup == LISTING_BACKUP_DUMP && !k3s_is_data_name(item->name);
    int status = -1;

    if (!is_on_no_pi(item))
        return restore_folder(call, item->name);
    if (is_server && !(item->offsite && offsite_index_may_have(call->context, item->name)))
        status = restore_server_from_points(call, item);
    if (status >= 0)
        return status;
    return item->offsite ? restore_snapshot(call->context, call->order, item->name)
                         : restore_folder(call, item->name);
}

int restore_lost(const struct restore_call *call)
{
    int status = 0;

    /* The servers come first, because the app may not start without them. */
    for (int is_own = 0; is_own <= 1; is_own++) {
        for (size_t i = 0; i < call->list.count && status == 0; i++) {
            const struct listing_item *item = &call->list.items[i];

            if (route_is_lost(&call->facts, item) && route_names(&call->facts, item) == is_own)
                status = restore_lost_item(call, item);
        }
    }
    return status;
}

/* ---- all that wait ---- */

struct restored {
    struct folder_plan plan;
    json_t *operation; /* NULL: the item has got no folder */
};

static bool waits_for_folder(const struct listing_item *item)
{
    bool is_pair = item->standby != NULL;

    return item->workload[0] != '\0' && !item->off && !is_pair &&
           (item->current.is_newest_data || item->state == LISTING_WAITING);
}

/* A backup or a moved disk may be newer than the current copy. Returns the exit status. */
static int give_newest(const struct restore_call *call, const struct listing_item *item,
                       struct restored *restored, json_t *dry_run)
{
    char line[2 * ERR_TEXT_MAX];
    struct err err;

    if (item->current.node == NULL && item->found_on == NULL) {
        snprintf(line, sizeof line, "%s has no current copy, so it was left as it is: %s",
                 item->name, item->note);
        fprintf(stderr, "%s\n", harmless(line));
        return err_exit_status(ERR_DEGRADED);
    }
    if (folder_check_replaceable(call, item, &err) != ERR_NONE ||
        folder_plan_make(call, item, NULL, &restored->plan, &err) != ERR_NONE)
        return fail(&err);
    if (call->order->is_dry)
        folder_add_to_dry_run(call, &restored->plan, dry_run);
    else if (data_replace_folder(call->context, item, folder_plan_order(call, &restored->plan),
                                 &restored->operation, &err) != ERR_NONE)
        return fail(&err);
    return 0;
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

/* One app may depend on another, so none is waited for after a failure, or while a pair or a folder
 * waits. @status is the exit status so far. */
static int report_all(const struct restore_call *call, struct restored *restored, int status)
{
    const struct context *context = call->context;
    bool waits = !report_waiting_pairs(&call->list);
    json_t *operations = json_array();
    struct err err;

    waits = !data_report_doubts(context) && waits;
    for (struct restored *r = restored; r < restored + call->list.count; r++) {
        if (r->operation == NULL)
            continue;
        if (folder_report_loss(call, &r->plan, waits && status == 0, r->operation, &err) !=
            ERR_NONE)
            status = fail(&err);
        json_array_append_new(operations, r->operation);
    }
    if (context->json)
        print_document(context, "DataOperationList", json_pack("{s:O}", "items", operations));
    else if (waits && status == 0 && json_array_size(operations) == 0 && !context->quiet &&
             call->order->kind == ORDER_ALL)
        puts("No workload waits for its data.");
    json_decref(operations);
    return status;
}

/* All get their folders before any is waited for. */
int restore_all(const struct restore_call *call)
{
    struct restored *restored = calloc(call->list.count + 1, sizeof *restored);
    json_t *dry_run = call->order->is_dry ? json_array() : NULL;
    int status = restored != NULL ? 0 : fail_with(ERR_NOMEM, "%s", err_text(ERR_NOMEM));

    for (size_t i = 0; restored != NULL && i < call->list.count; i++) {
        const struct listing_item *item = &call->list.items[i];
        int own = waits_for_folder(item) ? give_newest(call, item, &restored[i], dry_run) : 0;

        status = own != 0 ? own : status;
    }
    for (size_t i = 0; restored != NULL && i < call->list.count; i++)
        if (restored[i].operation != NULL)
            folder_note_for_undo(call, &restored[i].plan);
    if (call->order->is_dry)
        folder_end_dry_run(call, dry_run);
    else if (restored != NULL)
        status = report_all(call, restored, status);
    free(restored);
    return status;
}
