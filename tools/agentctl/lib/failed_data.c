/* A rollback brings the old program back, but not the data that the failed version has changed. */
#include "tools/agentctl/lib/failed_data.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/rfc3339.h"

/* Whether the instance of @folder has been started or stopped since @time. */
static bool has_changed(const json_t *status, const struct listing_item *folder, int64_t time)
{
    const json_t *app, *instance;
    size_t i, k;

    json_array_foreach(json_object_get(status, "apps"), i, app)
    {
        json_array_foreach(json_object_get(app, "instances"), k, instance)
        {
            if (member_is(instance, "name", folder->name) && member_time(instance, "since") >= time)
                return true;
        }
    }
    return false;
}

/* The newest usable copy of @folder that began before @time, or NULL. */
static const struct listing_entry *find_copy(const struct listing_item *folder, int64_t time)
{
    for (const struct listing_entry *copy = folder->copies; copy != NULL; copy = copy->next) {
        if (strcmp(copy->folder, folder->folder) == 0 && !copy->damaged && copy->time_us <= time)
            return copy;
    }
    return NULL;
}

/* A time before the start of the version that was applied at @applied. With backup.beforeUpdate,
 * that version has waited for the first copy since then. */
static int64_t estimate_start(const struct listing_item *folder, int64_t applied)
{
    int64_t start = applied - RFC3339_SECOND;

    for (const struct listing_entry *copy = folder->copies; copy != NULL; copy = copy->next) {
        if (folder->before_update && copy->time_us >= applied - RFC3339_SECOND)
            start = copy->time_us;
    }
    return start;
}

static void print_folder(const struct listing_item *folder, int64_t started, const char *prefix)
{
    const char *name = folder->name;
    const struct listing_entry *copy = find_copy(folder, started);

    fprintf(stderr, "%sthe failed version may have changed the data folder of %s on %s. ", prefix,
            name, folder->node);
    if (copy != NULL)
        fprintf(stderr, "The newest copy from before is on %s: agentctl data restore %s %s\n",
                copy->node, name, copy->id);
    else if (folder->before_update)
        fprintf(stderr, "No copy from before is known: see agentctl data list %s\n", name);
    else
        fprintf(stderr, "No copy from before is known. \"backup: {beforeUpdate: true}\" makes one "
                        "before each update\n");
}

/* The start of the failed version is known only for the instance that has failed. */
void failed_data_print(const struct context *context, const json_t *failure, const char *prefix)
{
    const char *log = member_string(failure, "log");
    struct listing list = {0};
    json_t *status, *history;
    char failed[INSTANCE_MAX];
    int64_t applied;

    if (log[0] == '\0') /* the version has not run */
        return;
    snprintf(failed, sizeof failed, "%.*s", (int)strcspn(log, "_"), log);
    history = client_get(context, "/v1/history", NULL);
    status = client_get(context, "/v1/status", NULL);
    (void)client_get_data(context, "/v1/data", &list, NULL);
    applied = member_time(member_find(json_object_get(history, "deployments"), "commit",
                                      member_string(failure, "commit")),
                          "time");
    for (size_t i = 0; i < list.count; i++) {
        const struct listing_item *folder = &list.items[i];

        if (folder->data != LISTING_KEEP || !folder->claim.exists)
            continue;
        if (strcmp(folder->name, failed) == 0)
            print_folder(folder, member_time(failure, "since") + RFC3339_SECOND, prefix);
        else if (applied != 0 && has_changed(status, folder, applied))
            print_folder(folder, estimate_start(folder, applied), prefix);
    }
    json_decref(history);
    json_decref(status);
    listing_free(&list);
}
