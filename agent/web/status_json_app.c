/* The URLs, the release and the backups of a workload in the status. */
#include <string.h>

#include "agent/web/status_json.h"

/* Nothing answers without a virtual IP, and a wildcard cannot be opened. */
static json_t *list_urls(const struct desired *desired, const char *workload)
{
    json_t *urls = json_array();

    for (size_t i = 0; desired->vip_count > 0 && i < desired->route_count; i++) {
        const struct desired_route *route = &desired->routes[i];

        if (strcmp(route->workload, workload) != 0)
            continue;
        for (const char *const *host = route->hosts; *host != NULL; host++)
            if (**host != '*')
                json_array_append_new(urls,
                                      json_sprintf("http%s://%s%s",
                                                   desired_host_has_tls(desired, *host) ? "s" : "",
                                                   *host, route->path));
    }
    return urls;
}

void status_json_add_app(const struct status *status, const struct status_app *app, json_t *item)
{
    if (status->desired == NULL || status->is_brief || app->object != NULL)
        return;
    json_object_set_new(item, "urls", list_urls(status->desired, app->name));
    for (size_t i = 0; i < status->revision_count; i++)
        if (strcmp(status->revisions[i].app, app->app) == 0)
            json_object_set_new(item, "release", json_string(status->revisions[i].revision));
    if (app->has_backups)
        json_object_set_new(item, "lastBackup", status_json_time(app->last_backup));
    if (app->is_backup_unknown)
        json_object_set_new(item, "lastBackupUnknown", json_true());
    if (app->database != NULL)
        json_object_set_new(item, "database", json_string(app->database));
}
