/* agentctl db restore: chooses a backup. The server's agent imports the app's file from it. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "tools/agentctl/data/data.h"
#include "tools/agentctl/data/db/db.h"
#include "tools/agentctl/lib/stored_points.h"

static bool choose_dump(const struct listing *list, const struct app_link *link, const char *id,
                        struct restore_choice *choice, struct err *err)
{
    char command[SOURCE_COMMAND_TEXT];
    const struct source_query query = {list, choose_item(list, link->server, err), id,
                                       SOURCE_TO_LOAD, .command = command};

    snprintf(command, sizeof command, "db restore %s --in %s", link->app, link->entry);
    if (id == NULL)
        data_warn_incomplete(list);
    return query.item != NULL && source_choose_own(&query, choice, err) == ERR_NONE;
}

/* For a server that has had no nightly dump yet. It replaces @list. False: no point has a dump. */
static bool choose_point(const struct context *context, const struct app_link *link,
                         struct listing *list, struct restore_choice *choice)
{
    struct restore_sources sources = {0};
    const struct restore_request request = {&sources, .part_count = 1};
    struct listing_item stored;
    struct restore_plan plan;

    (void)stored_points_fetch(context, link->app, list, &stored, NULL);
    for (const struct listing_entry *copy = stored.copies; copy != NULL; copy = copy->next) {
        json_t *label = stored_point_label(copy);
        /* A first point may be of an empty database, and that of a restore of a damaged one. */
        bool is_backup = member_is(label, "reason", "create") ||
                         (member_is(label, "reason", "push") && !member_is(label, "release", ""));

        if (is_backup && member_integer(json_object_get(label, "dumps"), link->entry) != 0)
            restore_sources_add(&sources, source_describe(copy));
        json_decref(label);
    }
    restore_plan_make(&request, &plan);
    restore_sources_free(&sources);
    *choice = plan.choices[0];
    return plan.refusal == RESTORE_ACCEPTED;
}

static int import_copy(const struct context *context, const struct app_link *link,
                       const struct restore_choice *choice)
{
    const struct listing_entry *copy = choice->source.origin;
    const struct db_script script = {.verb = "import",
                                     .operation = "restore",
                                     .backup = copy,
                                     .input = -1,
                                     .output = STDOUT_FILENO};
    char age_text[32];
    struct err err;
    int status = 0, rc;

    fprintf(stderr, "Restoring %s from the backup %s, which is %s old\n", link->app, copy->id,
            age_of(copy->time, age_text, sizeof age_text));
    source_warn(choice);
    rc = db_try_script(context, link, &script, &status, &err);
    if (rc == ERR_NOTFOUND)
        return fail_with(rc,
                         "nothing was restored: that backup has nothing of %s. For the others, "
                         "see: data list %s",
                         link->app, link->server);
    return rc == ERR_NONE ? status : fail(&err);
}

int db_restore(const struct context *context, const struct app_link *link, const char *copy)
{
    struct restore_choice choice = {0};
    struct listing list = {0};
    struct err err;
    int status;
    bool is_chosen = data_fetch_settled(context, link->server, &list, &err) == ERR_NONE &&
                     choose_dump(&list, link, copy, &choice, &err);
    bool has_no_dump = choice.refusal == RESTORE_NO_SOURCE || choice.refusal == RESTORE_DAMAGED;

    if (has_no_dump && copy == NULL && list.problems == NULL)
        is_chosen = choose_point(context, link, &list, &choice);
    if (!context->quiet)
        fprintf(stderr,
                "This leaves out the app's files, code and other databases. For all of them, or "
                "another time: agentctl restore %s --list\n",
                link->app);
    if (is_chosen)
        status = import_copy(context, link, &choice);
    else
        status = fail_with(err.code, "nothing was restored: %s", err.text);
    listing_free(&list);
    return status;
}
