#include "tools/agentctl/status/app_table.h"

#include <stdio.h>

#include "proto/base/text.h"

/* @oldest is the workload with the oldest backup, or NULL. @database may be "". */
static void put_backup(struct table *table, const json_t *oldest, const char *database)
{
    const json_t *time = json_object_get(oldest, "lastBackup");
    const char *own = member_true(oldest, "lastBackupUnknown") ? "unknown" : "none yet";
    char text[24];

    if (!json_is_null(time))
        own = age_of(json_string_value(time), text, sizeof text);
    if (oldest == NULL && database[0] != '\0')
        table_cell(table, TABLE_PLAIN, "see %s", database);
    else
        table_cell(table, json_is_null(time) ? TABLE_WARNING : TABLE_PLAIN, "%s%s%s", own,
                   database[0] != '\0' ? "; see " : "", database);
}

/* Of several folders, the oldest backup says how much the app can lose. */
static void put_app(struct table *table, const json_t *workloads, const json_t *first)
{
    const json_t *workload, *url, *oldest = NULL;
    const char *database = "";
    struct text urls = {0};
    size_t i, k;

    json_array_foreach(workloads, i, workload)
    {
        if (!member_is(workload, "app", member_string(first, "app")) ||
            member_true(workload, "off"))
            continue;
        if (json_object_get(workload, "lastBackup") != NULL &&
            (oldest == NULL ||
             member_time(workload, "lastBackup") < member_time(oldest, "lastBackup")))
            oldest = workload;
        if (database[0] == '\0')
            database = member_string(workload, "database");
        json_array_foreach(json_object_get(workload, "urls"), k, url)
        {
            if (json_is_string(url))
                text_put(&urls, "%s%s", urls.size > 0 ? " " : "", json_string_value(url));
        }
    }
    table_cell(table, TABLE_PLAIN, "%s", member_string(first, "app"));
    table_cell(table, TABLE_PLAIN, "%.10s", member_string(first, "release"));
    put_backup(table, oldest, database);
    table_cell(table, TABLE_PLAIN, "%s", urls.size > 0 ? urls.data : "-");
    text_free(&urls);
}

void app_table_print(const struct context *context, const json_t *workloads)
{
    static const char *const columns[] = {"APP", "RELEASE", "LAST BACKUP", "URL", NULL};
    json_t *apps = json_object(), *workload;
    struct table *table;
    const char *app;
    size_t i;

    json_array_foreach(workloads, i, workload)
    {
        if (member_string(workload, "release")[0] != '\0' && !member_true(workload, "off"))
            json_object_set(apps, member_string(workload, "app"), workload);
    }
    if (json_object_size(apps) > 0) {
        printf("\n");
        table = table_new(context, columns);
        json_object_foreach(apps, app, workload) put_app(table, workloads, workload);
        table_print(table);
    }
    json_decref(apps);
}
