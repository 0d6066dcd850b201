/* What agentctl data has to do with an app's restore points. */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/data/data.h"
#include "tools/agentctl/data/label.h"
#include "tools/agentctl/lib/os_hangup.h"
#include "tools/agentctl/lib/stored_points.h"

int data_remove_points(const struct context *context, const char *app, const char *id,
                       size_t *count, struct err *err)
{
    struct listing_item stored;
    struct listing list = {0};
    int rc;

    rc = stored_points_fetch(context, app, &list, &stored, err);
    os_hangup_ignore();
    *count = 0;
    for (const struct listing_entry *copy = stored.copies; copy != NULL && rc == ERR_NONE;
         copy = copy->next) {
        struct point_label label;

        if (id == NULL || (label_read(copy, &label) && strcmp(label.id, id) == 0)) {
            rc = data_perform(context,
                              json_pack("{s:s, s:s, s:s, s:s}", "type", "remove", "name",
                                        copy->name, "node", copy->node, "source", copy->path),
                              NULL, err);
            ++*count;
        }
    }
    listing_free(&list);
    return rc;
}

int data_remove_points_if_confirmed(const struct context *context, const char *app, const char *id)
{
    size_t count;
    struct err err;

    if (!option_given(context, "--yes"))
        return fail_with(ERR_CONFLICT, "this deletes the dumps of %s. To do that, add --yes",
                         id != NULL ? "that point" : "all the app's points");
    if (data_remove_points(context, app, id, &count, &err) != ERR_NONE)
        return fail(&err);
    if (count == 0)
        return fail_with(ERR_NOTFOUND,
                         "no responding Pi has such dumps. For the copies of the files, see: "
                         "agentctl data list %s",
                         app);
    if (context->json)
        print_member(context, "RestorePointRemove", "name", app);
    else if (!context->quiet)
        printf("The dumps are deleted.\n");
    return 0;
}

/* The point before the restore of a folder only names copies of the files. */
static bool has_contents(const struct listing_entry *copy)
{
    struct point_label label;

    for (; copy != NULL; copy = copy->next)
        if (!label_read(copy, &label) || label_has_contents(&label))
            return true;
    return false;
}

void data_note_points(const struct context *context, const char *name)
{
    char app[NODE_NAME_MAX + 1];
    struct listing_item stored;
    struct listing list = {0};

    snprintf(app, sizeof app, "%.*s", (int)strcspn(name, "."), name);
    (void)stored_points_fetch(context, app, &list, &stored, NULL);
    if (has_contents(stored.copies) && !context->quiet)
        fprintf(stderr,
                "The dumps in the restore points of %s stay. To delete them: agentctl data "
                "remove %s --points --yes\n",
                app, app);
    listing_free(&list);
}

void data_note_database(const struct context *context, const char *workload, bool backs_up)
{
    json_t *status = context->quiet ? NULL : client_get(context, "/v1/status", NULL);
    const struct answer_workload found = answer_find_workload(status, workload);

    if (found.database[0] != '\0')
        fprintf(stderr,
                "This leaves out what %s has in %s. For its files and databases together: "
                "agentctl %s %s %s\n",
                workload, found.database, backs_up ? "data backup" : "restore", found.app,
                backs_up ? "--with-db" : "--list");
    json_decref(status);
}
