/* Prometheus' firing alerts, for the status page. They are fetched from the Alertmanager workload
 * with the same request as in agentctl alerts, and only while somebody views the page. */
#include <stdlib.h>
#include <string.h>

#include "agent/daemon/api/inside.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_http.h"
#include "proto/base/rfc3339.h"

#define MANAGER "alertmanager"
#define PATH "/api/v2/alerts?active=true&silenced=false"
#define RESPONSE_MAX ((size_t)128 * 1024) /* bytes; an alert takes less than 1 KiB */
#define TIMEOUT_MS 3000
#define REFRESH_MS 30000 /* the same as Prometheus' evaluation interval */
#define STALE_MS 120000  /* an older response is not shown */

struct query {
    struct api *api;
    struct addr address;
    json_t *alerts;
};

static const char *get_text(const json_t *alert, const char *part, const char *name,
                            const char *fallback)
{
    const char *text = json_string_value(json_object_get(json_object_get(alert, part), name));

    return text != NULL ? text : fallback;
}

static void add_alert(json_t *alerts, const json_t *alert)
{
    const char *severity = get_text(alert, "labels", "severity", "warning");
    const char *name = get_text(alert, "labels", "alertname", NULL);
    int64_t since = rfc3339_read(json_string_value(json_object_get(alert, "startsAt")));

    if (name == NULL || strcmp(severity, "none") == 0)
        return;
    json_array_append_new(alerts, json_pack("{s:s, s:s, s:s, s:I}", "severity", severity, "summary",
                                            get_text(alert, "annotations", "summary", name), "next",
                                            get_text(alert, "annotations", "next", ""), "since",
                                            (json_int_t)(since / RFC3339_SECOND)));
}

static void fetch_alerts(void *value, struct store *store)
{
    struct query *a = value;
    struct err err = {.text = "its answer cannot be read"};
    char *text = malloc(RESPONSE_MAX);
    const char *body =
        text != NULL ? os_http_get(&a->address, PATH, TIMEOUT_MS, text, RESPONSE_MAX, &err) : NULL;
    json_t *all = body != NULL ? json_loads(body, 0, NULL) : NULL;

    (void)store;
    free(text);
    a->alerts = json_is_array(all) ? json_array()
                                   : json_pack("[{s:s, s:s+, s:s}]", "severity", "info", "summary",
                                               "Alertmanager's alerts are missing here: ", err.text,
                                               "next", "To query it again, run: agentctl alerts");
    for (size_t i = 0; i < json_array_size(all); i++)
        add_alert(a->alerts, json_array_get(all, i));
    json_decref(all);
}

static void cache_alerts(void *value)
{
    const struct query *a = value;

    json_decref(a->api->firing.alerts);
    a->api->firing = (struct api_firing){.alerts = a->alerts, .heard_ms = os_clock_now().ms};
}

const json_t *api_firing(struct api *api, const struct status *status)
{
    struct api_firing *firing = &api->firing;
    struct query a = {.api = api};
    int64_t age_ms = os_clock_now().ms - firing->heard_ms;

    if (status == NULL || !api_find_port(api, status, MANAGER, "http", &a.address))
        return NULL;
    if (!firing->asks && (firing->alerts == NULL || age_ms >= REFRESH_MS))
        firing->asks =
            task_start(api->fetcher, fetch_alerts, cache_alerts, &a, sizeof a, NULL) == ERR_NONE;
    return age_ms < STALE_MS ? firing->alerts : NULL;
}
