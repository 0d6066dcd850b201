/* A rollback brings the old program back, but not the data that the failed version has changed. */
#include "tools/agentctl/lib/failed_data.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/rfc3339.h"
#include "tools/agentctl/lib/app_revisions.h"

static bool has_failed(const json_t *record)
{
    return member_is(json_object_get(record, "candidate"), "state", "failed");
}

/* The newest usable copy of @folder up to @time, in Unix seconds; or NULL. */
static const struct listing_entry *find_copy(const struct listing_item *folder, int64_t time)
{
    for (const struct listing_entry *copy = folder->copies; copy != NULL; copy = copy->next) {
        if (strcmp(copy->folder, folder->folder) == 0 && !copy->damaged &&
            copy->time_us / RFC3339_SECOND <= time)
            return copy;
    }
    return NULL;
}

static void print_folder(FILE *out, const struct listing_item *folder, const char *prefix)
{
    const char *name = folder->name;
    const struct listing_entry *copy = find_copy(folder, folder->copy_before);
    const struct listing_entry *first = find_copy(folder, folder->first_copy_before);

    fprintf(out, "%sthe failed version may have changed the data folder of %s on %s. ", prefix,
            name, folder->node);
    if (copy != NULL)
        fprintf(out, "The newest copy from before is on %s: agentctl data restore %s %s\n",
                copy->node, name, copy->id);
    else if (folder->before_update || folder->copies != NULL)
        fprintf(out, "No copy from before is known: see agentctl data list %s\n", name);
    else
        fprintf(out, "No copy from before is known. \"backup: {beforeUpdate: true}\" makes one "
                     "before each update; a pushed app gets that from agentctl protect\n");
    if (first != NULL && first != copy)
        fprintf(out,
                "%searlier versions have failed on that folder too. The copy from before the first "
                "of them is on %s: agentctl data restore %s %s\n",
                prefix, first->node, name, first->id);
}

void failed_data_print(const struct context *context, const json_t *record, const char *prefix)
{
    const json_t *folders = json_object_get(record, "ranOnData");
    struct listing list = {0};

    if (json_array_size(folders) > 0)
        (void)client_get_data(context, "/v1/data", &list, NULL);
    for (size_t i = 0; i < list.count; i++) {
        const struct listing_item *folder = &list.items[i];

        if (folder->data == LISTING_KEEP && folder->claim.exists &&
            listing_has_name(folders, folder->name))
            print_folder(stderr, folder, prefix);
    }
    if (member_true(record, "ranOnMoreData"))
        fprintf(stderr, "%sit has run on more folders than its record holds: see agentctl data\n",
                prefix);
    listing_free(&list);
}

static bool is_down_after_failure(const json_t *status, const json_t *workload)
{
    const json_t *app = app_revisions_find(status, member_string(workload, "app"));

    return member_integer(workload, "ready") < member_integer(workload, "desired") &&
           has_failed(app);
}

void failed_data_print_down(const struct context *context, const json_t *status)
{
    const json_t *workloads = json_object_get(status, "apps");
    struct listing list = {0};
    bool is_any_down = false;

    for (size_t i = 0; i < json_array_size(workloads); i++)
        is_any_down = is_any_down || is_down_after_failure(status, json_array_get(workloads, i));
    if (is_any_down)
        (void)client_get_data(context, "/v1/data", &list, NULL);
    for (size_t i = 0; i < list.count; i++) {
        const struct listing_item *folder = &list.items[i];
        bool was_tried = folder->state == LISTING_IN_USE && folder->copy_before != 0;

        if (was_tried &&
            is_down_after_failure(status, member_find(workloads, "name", folder->workload))) {
            printf("\nIf %s stays down after its rollback:\n", folder->workload);
            print_folder(stdout, folder, "  ");
        }
    }
    listing_free(&list);
}
