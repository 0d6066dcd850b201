/* The problem, the URLs, the release and the backups of a workload in the status. */
#include <string.h>

#include "agent/daemon/web/status_json.h"
#include "agent/daemon/web/workload_state.h"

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

static void add_problem(const struct status *status, const struct status_app *app, json_t *item)
{
    enum workload_state state = workload_state_find(status, app);
    const char *outage = workload_state_describe_outage(status, app);

    if (app->off || state == WORKLOAD_HEALTHY)
        return;
    json_object_set_new(
        item, "problem",
        json_pack("{s:s, s:o}", "state", workload_state_name(state), "message",
                  json_sprintf("%u of %u ready%s%s", workload_state_count_ready(app), app->desired,
                               outage != NULL ? outage : "",
                               app->suspended != NULL ? ", suspended" : "")));
}

void status_json_add_app(const struct status *status, const struct status_app *app, json_t *item)
{
    if (!status->is_brief)
        add_problem(status, app, item);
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
    json_object_set_new(item, "folders", status_json_folders(status, app)); /* unless it is NULL */
    if (app->database != NULL)
        json_object_set_new(item, "database", json_string(app->database));
}
