/* Gives an app the folder and the databases of its former name, in one restore. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/points.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "tools/agentctl/data/db/db.h"
#include "tools/agentctl/data/points/points.h"
#include "tools/agentctl/data/restore/restore.h"

#define ENTRIES_MAX 128

struct renaming {
    const struct restore_call *call;
    const char *former;
    struct catalog catalog;
    char entries[ENTRIES_MAX]; /* in which the former name has a database, with commas between */
    char aside[SOURCE_COMMAND_TEXT]; /* the folder that an undone rename has taken, or "" */
};

/* A link is a commit, which only agentctl add knows how to make. */
static int add_link(const struct context *context, const struct app_link *link)
{
    char add[] = "add", option[] = "--for";
    char *const words[] = {add, (char *)link->entry, option, (char *)link->app};
    struct context inner = *context;
    struct command_line line;
    int status;

    inner.line = &line;
    inner.quiet = context->quiet || context->json;
    inner.json = false;
    status = command_line_parse(&line, sizeof words / sizeof words[0], words)
                 ? line.command->run(&inner, line.argc, line.argv)
                 : fail_with(ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    command_line_free(&line);
    return status;
}

/* Notes each database of the former name, and links the app to its server. Returns the exit status.
 */
static int find_databases(struct renaming *renaming)
{
    const struct restore_call *call = renaming->call;
    int status = 0;

    for (const struct tree_node *entry = renaming->catalog.entries.node.first;
         entry != NULL && status == 0; entry = entry->next) {
        const struct desired_workload *server;
        struct app_link from, to;
        bool exists = false;

        if (app_link_describe(entry, renaming->former, &from, NULL) != ERR_NONE ||
            app_link_describe(entry, call->order->name, &to, NULL) != ERR_NONE ||
            tree_get(from.spec, "dump") == NULL ||
            desired_workload(call->desired, from.server) == NULL)
            continue;
        status = db_check_exists(call->context, &from, &exists);
        if (status != 0 || !exists)
            continue;
        text_join(renaming->entries, sizeof renaming->entries, ",", "%s", entry->key);
        server = desired_workload(call->desired, to.server);
        if (!call->order->is_dry &&
            (server == NULL || !points_include_server(call->desired, to.app, server)))
            status = add_link(call->context, &to);
    }
    return status;
}

/* The first rename has set the folder of the former name aside. Its copies are older. */
static void find_aside(struct renaming *renaming, const struct timeline *timeline)
{
    const struct listing_item *item = choose_item(&renaming->call->list, renaming->former, NULL);
    const struct listing_entry *newest = item != NULL ? item->others : NULL;
    int64_t first = timeline->renamed;

    for (const struct point *p = timeline->points; p < timeline->points + timeline->count; p++)
        if (p->label != NULL && strcmp(p->label->former, renaming->former) == 0)
            first = p->time;
    if (newest != NULL && newest->kind == LISTING_ASIDE &&
        newest->time_us / RFC3339_SECOND >= first)
        snprintf(renaming->aside, sizeof renaming->aside, "%s/%s@%s", item->name, newest->id,
                 newest->node);
}

/* The databases of the former name stay as they were, so a second time would take the app back. */
static int check_earlier_rename(struct renaming *renaming, struct err *err)
{
    const struct restore_call *call = renaming->call;
    struct survey survey = {0};
    int rc = survey_read(call->context, call->order->name, &survey, err);
    bool was_renamed = rc == ERR_NONE && text_equals(survey.timeline.former, renaming->former);

    if (was_renamed && !timeline_has_former_data(&survey.timeline))
        find_aside(renaming, &survey.timeline);
    else if (was_renamed && !call->order->is_confirmed)
        rc = err_set(err, ERR_CONFLICT,
                     "%s has got the data of %s before, so nothing has changed. To replace what it "
                     "has written since, add --yes",
                     call->order->name, renaming->former);
    survey_free(&survey);
    return rc;
}

/* @plan is NULL if the former name has no folder. */
static int carry_out(const struct renaming *renaming, const struct folder_plan *plan,
                     struct err *err)
{
    const struct restore_call *call = renaming->call;
    struct listing_item without_folder = listing_new_item(call->order->name);
    struct job_order order = {.by = "restore", .is_forced = call->order->is_forced};
    char of[SOURCE_COMMAND_TEXT];
    json_t *operation;
    int rc;

    if (plan != NULL)
        order = folder_plan_order(call, plan);
    snprintf(of, sizeof of, "the data of %s", renaming->former);
    without_folder.workload = call->order->name;
    order.of = of;
    order.former = renaming->former;
    order.only = renaming->entries[0] != '\0' ? renaming->entries : NULL;
    rc = data_replace_folder(call->context, plan != NULL ? plan->item : &without_folder, order,
                             &operation, err);
    if (rc == ERR_NONE && plan != NULL)
        rc = folder_report(call, plan, operation, err);
    else if (rc == ERR_NONE && call->context->json)
        print_member(call->context, "Restore", "former", renaming->former);
    json_decref(operation);
    return rc;
}

static void describe_dry_run(const struct renaming *renaming, const struct folder_plan *plan)
{
    const struct restore_call *call = renaming->call;
    json_t *folders = json_array();

    if (renaming->entries[0] != '\0' && !call->context->quiet)
        fprintf(call->context->json ? stderr : stdout, "%s would get what %s has in %s.\n",
                call->order->name, renaming->former, renaming->entries);
    if (plan != NULL)
        folder_add_to_dry_run(call, plan, folders);
    folder_end_dry_run(call, folders);
}

static int take_over(struct renaming *renaming, const struct folder_plan *plan)
{
    const struct order *order = renaming->call->order;
    struct err err;
    int status;

    if (catalog_load(&renaming->catalog, &err) != ERR_NONE)
        return fail(&err);
    status = find_databases(renaming);
    if (status != 0)
        return status;
    if (plan == NULL && renaming->entries[0] == '\0') /* which says that there is no such id */
        return restore_folder(renaming->call, order->name);
    if (order->is_dry)
        describe_dry_run(renaming, plan);
    else if (carry_out(renaming, plan, &err) != ERR_NONE)
        return fail(&err);
    return 0;
}

int restore_renamed(const struct restore_call *call, const char *former)
{
    struct renaming renaming = {.call = call, .former = former};
    const struct listing_item *item = NULL;
    const char *id = restore_find_id(call);
    struct folder_plan plan;
    struct err err;
    int status;

    /* A workload that is renamed within its app leaves the databases where they are. */
    if (route_is_app(call->desired, former))
        return restore_folder(call, call->order->name);
    if (check_earlier_rename(&renaming, &err) != ERR_NONE)
        return fail(&err);
    if (renaming.aside[0] != '\0' && text_equals(id, former))
        id = renaming.aside;
    if (route_has_folder(&call->list, former)) {
        item = choose_item(&call->list, call->order->name, &err);
        if (item == NULL || folder_check_replaceable(call, item, &err) != ERR_NONE ||
            folder_plan_make(call, item, id, &plan, &err) != ERR_NONE)
            return fail(&err);
    }
    if (item != NULL && item->standby != NULL) /* a pair is in no point */
        return restore_folder(call, call->order->name);
    status = take_over(&renaming, item != NULL ? &plan : NULL);
    catalog_free(&renaming.catalog);
    return status;
}
