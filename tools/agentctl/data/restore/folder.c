/* Restores one folder: from a copy, a dump, its current copy, another folder, an export or nothing.
 */
#include <stdio.h>
#include <string.h>

#include "agent/k3s/k3s.h"
#include "proto/base/text.h"
#include "tools/agentctl/data/restore/restore.h"

#define AGE_TEXT 24

/* ---- the plan ---- */

int folder_check_replaceable(const struct restore_call *call, const struct listing_item *item,
                             struct err *err)
{
    if (!call->order->is_dry && !confirm_instance_is_gone(call->context, item))
        return err_set(err, ERR_CONFLICT, "%s was left as it is", item->name);
    return item->operation != NULL ? data_refuse_busy(item, err) : data_require_kept(item, err);
}

/* The node that has the copy only renames it, so that one is preferred even to a new card. */
static int plan_current(const struct order *order, struct folder_plan *plan, struct err *err)
{
    const struct listing_item *item = plan->item;

    snprintf(plan->path, sizeof plan->path, "data/current/%s", item->name);
    snprintf(plan->of, sizeof plan->of, "its current copy");
    plan->source = (struct listing_entry){.kind = LISTING_FILES,
                                          .name = item->name,
                                          .node = item->current.node,
                                          .path = plan->path,
                                          .folder = item->folder};
    plan->node = order->node == NULL && listing_has_name(item->nodes, item->current.node)
                     ? item->current.node
                     : choose_node(item, order->node, NULL, err);
    return plan->node != NULL ? ERR_NONE : err->code;
}

static int plan_entry(const struct restore_call *call, const char *id, struct folder_plan *plan,
                      struct err *err)
{
    const struct listing_entry *source = &plan->source;
    const struct listing_item *item = plan->item;
    const char *wanted = call->order->node;
    char age_text[AGE_TEXT];

    age_of(listing_data_time(source), age_text, sizeof age_text);
    if (source->kind == LISTING_FOLDER || source->kind == LISTING_ASIDE)
        snprintf(plan->of, sizeof plan->of, "%s (last changed %s ago)", source->id, age_text);
    else
        snprintf(plan->of, sizeof plan->of, "%s (%s old)", source->id, age_text);
    if (wanted == NULL && text_equals(source->node, item->found_on) &&
        source->kind == LISTING_FOLDER)
        wanted = item->found_on; /* the folder may fill most of its disk, so it stays there */
    plan->node = choose_node(item, wanted, source->node, err);
    if (plan->node == NULL)
        return err->code;
    if (id == NULL && data_refuse_as_upgrade(call->context, item, plan->node, err))
        return err->code;
    if (call->order->node == NULL &&
        data_refuse_other_system(call->context, item, source, plan->node, err))
        return err->code;
    return ERR_NONE;
}

static bool has_name(const struct restore_source *source, const char *name)
{
    const struct listing_entry *entry = source->origin;

    return entry != NULL && text_equals(entry->name, name);
}

int folder_plan_make(const struct restore_call *call, const struct listing_item *item,
                     const char *id, struct folder_plan *plan, struct err *err)
{
    const struct source_query query = {&call->list, item, id, .use = SOURCE_TO_RESTORE};
    bool names_folder = id != NULL && strchr(id, '/') != NULL;
    struct restore_choice choice;
    int rc = source_choose(&query, &choice, err);

    *plan = (struct folder_plan){item, .kind = choice.source.kind};
    if (rc == ERR_NONE && plan->kind == RESTORE_FROM_CURRENT)
        return plan_current(call->order, plan, err);
    /* The points of this app have nothing from the time under a former name. */
    if (rc != ERR_NONE || has_name(&choice.source, item->name))
        data_note_database(call->context, item->workload, false);
    if (rc != ERR_NONE)
        return rc;
    plan->source = *(const struct listing_entry *)choice.source.origin;
    if (!names_folder && item_check_sole_folder(&call->list, item, &plan->source, err) != ERR_NONE)
        return err->code;
    if (id == NULL) {
        data_warn_incomplete(&call->list);
        data_warn_predates(item, choice.source.origin);
    }
    data_warn_of_choice(&choice);
    /* The copies of another name are not known by their ids alone. */
    if (has_name(&choice.before, item->name))
        plan->before = choice.before.id;
    return plan_entry(call, id, plan, err);
}

int folder_plan_empty(const struct restore_call *call, const struct listing_item *item,
                      struct folder_plan *plan, struct err *err)
{
    *plan = (struct folder_plan){item, RESTORE_FROM_EMPTY, .of = "an empty folder"};
    plan->node = choose_node(item, call->order->node, NULL, err);
    return plan->node != NULL ? ERR_NONE : err->code;
}

/* The export first becomes a copy on this node. The caller releases .source.json. */
static int plan_export(const struct restore_call *call, const struct listing_item *item,
                       struct folder_plan *plan, struct err *err)
{
    const struct order *order = call->order;

    *plan = (struct folder_plan){item, RESTORE_FROM_BACKUP, .of = "the export"};
    data_note_database(call->context, item->workload, false);
    if (!order->is_dry &&
        data_import(call->context, item, data_unpack_archive, (void *)call->context, order->from,
                    &plan->source, err) != ERR_NONE)
        return err->code;
    plan->node = choose_node(item, order->node, plan->source.node, err);
    return plan->node != NULL ? ERR_NONE : err->code;
}

struct job_order folder_plan_order(const struct restore_call *call, const struct folder_plan *plan)
{
    bool is_empty = plan->kind == RESTORE_FROM_EMPTY;

    return (struct job_order){
        .by = is_empty ? "empty start" : "restore",
        .of = plan->of,
        .folder = folder_order_make(plan->item, is_empty ? NULL : &plan->source, plan->node),
        .is_forced = call->order->is_forced};
}

void folder_note_for_undo(const struct restore_call *call, const struct folder_plan *plan)
{
    const struct listing_item *item = plan->item;
    bool is_left_behind = item->state == LISTING_WAITING && item->standby == NULL &&
                          !item->claim.renamed && !text_equals(item->node, plan->node);

    if (is_left_behind)
        data_note_left_folder(
            call->context,
            &(struct left_folder){item->name, plan->node, item->node, "restore", .of = plan->of});
}

/* ---- output ---- */

void folder_add_to_dry_run(const struct restore_call *call, const struct folder_plan *plan,
                           json_t *folders)
{
    const struct listing_item *item = plan->item;
    char behind[LISTING_BEHIND_TEXT];

    json_array_append_new(folders, json_pack("{s:s, s:s, s:s}", "name", item->name, "source",
                                             plan->of, "node", plan->node));
    if (call->context->json || call->context->quiet)
        return;
    printf("%s would start on %s from %s", item->name, plan->node, plan->of);
    if (plan->kind == RESTORE_FROM_CURRENT)
        printf(", which is %s", listing_describe_current(&item->current, behind));
    puts(".");
    if (item->state == LISTING_IN_USE && !item->empty)
        puts("Its present folder would be set aside, with all that only it has.");
}

void folder_end_dry_run(const struct restore_call *call, json_t *folders)
{
    if (call->context->json)
        print_document(call->context, "Restore",
                       json_pack("{s:b, s:O}", "dryRun", true, "folders", folders));
    else if (!call->context->quiet)
        puts(DATA_DRY_RUN);
    json_decref(folders);
}

int folder_report_loss(const struct restore_call *call, const struct folder_plan *plan, bool waits,
                       json_t *operation, struct err *err)
{
    const struct context *context = call->context;
    const struct listing_item *item = plan->item;
    int rc = waits && !item->off ? data_wait_ready(context, item->name, plan->node, err) : ERR_NONE;
    const char *state = waits && rc == ERR_NONE ? "is ready on" : "is to start on";
    char behind[LISTING_BEHIND_TEXT];

    json_object_set_new(
        operation, "missingSeconds",
        json_integer(plan->kind == RESTORE_FROM_FOLDER ? 0 : item->current.behind_s));
    if (context->json || context->quiet)
        return rc;
    printf("%s was restored from %s and %s %s. ", item->name,
           plan->kind == RESTORE_FROM_BACKUP ? "its newest backup" : plan->of,
           item->off ? "is switched off. It will run on" : state, plan->node);
    if (plan->kind == RESTORE_FROM_FOLDER)
        puts("That folder has come with its disk.");
    else if (item->current.behind_s == 0)
        puts("That copy was up to date.");
    else
        printf("What it wrote on %s in the last %s may be missing.\n", item->node,
               listing_format_behind(item->current.behind_s, behind));
    fflush(stdout);
    return rc;
}

static void say_what_copy_lacks(const struct listing_item *item)
{
    if (item->state == LISTING_IN_USE && !item->empty)
        puts("What it wrote after that copy was made is only in that previous folder.");
    else if (item->state == LISTING_WAITING && !item->claim.renamed)
        printf("What it wrote on %s after that copy was made may be missing.\n", item->node);
}

int folder_report(const struct restore_call *call, const struct folder_plan *plan,
                  json_t *operation, struct err *err)
{
    const struct context *context = call->context;
    const struct listing_item *item = plan->item;
    bool is_copy = plan->kind == RESTORE_FROM_BACKUP;
    char outcome[ERR_TEXT_MAX] = "has a new, empty folder";
    int rc;

    if (plan->kind == RESTORE_FROM_CURRENT) {
        rc = folder_report_loss(call, plan, true, operation, err);
        if (rc == ERR_NONE && context->json)
            print_json(context, operation);
        return rc;
    }
    if (plan->kind != RESTORE_FROM_EMPTY)
        snprintf(outcome, sizeof outcome, "was restored from %s", plan->of);
    rc = data_report_installed(context, item, operation, outcome, err);
    if ((rc == ERR_DEGRADED || rc == ERR_TIMEOUT) && plan->before != NULL)
        text_join(err->text, sizeof err->text, ". ",
                  "For the copy before this one: agentctl restore %s %s", item->name, plan->before);
    if (rc != ERR_NONE)
        return rc;
    if (is_copy && !context->json && !context->quiet)
        say_what_copy_lacks(item);
    return is_copy && plan->source.kind == LISTING_DUMP
               ? data_check_restored(context, item->name, err)
               : ERR_NONE;
}

/* ---- the restore ---- */

int folder_carry_out(const struct restore_call *call, const struct folder_plan *plan,
                     struct err *err)
{
    json_t *operation;
    int rc;

    if (call->order->is_dry) {
        json_t *folders = json_array();

        folder_add_to_dry_run(call, plan, folders);
        folder_end_dry_run(call, folders);
        return ERR_NONE;
    }
    rc = data_replace_folder(call->context, plan->item, folder_plan_order(call, plan), &operation,
                             err);
    if (rc == ERR_NONE) {
        folder_note_for_undo(call, plan);
        rc = folder_report(call, plan, operation, err);
    }
    json_decref(operation);
    return rc;
}

static int restore_item(const struct restore_call *call, const struct listing_item *item,
                        struct err *err)
{
    const struct order *order = call->order;
    struct folder_plan plan;
    int rc = folder_check_replaceable(call, item, err);

    if (rc != ERR_NONE)
        return rc;
    if (order->kind == ORDER_EMPTY)
        rc = folder_plan_empty(call, item, &plan, err);
    else if (order->kind == ORDER_EXPORT)
        rc = plan_export(call, item, &plan, err);
    else
        rc = folder_plan_make(call, item, restore_find_id(call), &plan, err);
    if (rc == ERR_NONE)
        rc = folder_carry_out(call, &plan, err);
    if (order->kind == ORDER_EXPORT)
        json_decref(plan.source.json);
    return rc;
}

int restore_folder(const struct restore_call *call, const char *name)
{
    const struct listing_item *item;
    struct err err;
    int rc;

    if (k3s_is_data_name(name)) {
        rc = data_k3s(call->context, &call->list,
                      call->order->kind == ORDER_EMPTY ? "new" : "restore", name, call->order->id,
                      &err);
        return rc == ERR_NONE ? 0 : fail(&err);
    }
    item = choose_item(&call->list, name, &err);
    if (item == NULL)
        data_warn_incomplete(&call->list);
    return item != NULL && restore_item(call, item, &err) == ERR_NONE ? 0 : fail(&err);
}
