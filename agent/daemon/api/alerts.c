/* GET /v1/alerts: the agent's alerts in Alertmanager's format, so that clients can read both. */
#include "agent/daemon/api/inside.h"

#include "agent/sys/os_clock.h"

static void evaluate_alerts(struct api *api)
{
    struct status *status = self_status(api->self);

    if (status != NULL)
        alerts_update(api->alerts, status, os_clock_now());
    status_free(status);
}

static json_t *encode_alert(const struct api *api, const struct alert *alert)
{
    const struct condition *condition = alert->condition;
    json_t *labels = json_pack("{s:s, s:s}", "alertname", condition->name, "severity",
                               condition->critical ? "critical" : "warning");
    char next[ADVICE_MAX] = "", over_ssh[ADVICE_MAX] = "";
    struct advice advice;
    json_t *item;

    if (condition->label[0] != '\0')
        json_object_set_new(labels, condition->label, json_string(alert->subject));
    next_step_make(condition, &alert->names, &advice);
    advice_append(&advice, NULL, "", next, sizeof next);
    advice_append(&advice, api->self->name, "", over_ssh, sizeof over_ssh);
    item =
        json_pack("{s:o, s:{s:s, s:o}, s:o, s:b, s:b, s:o}", "labels", labels, "annotations",
                  "summary", alert->summary, "next", status_json_text(next), "startsAt",
                  status_json_time(alert->since), "fires", alert->fires, "lasts",
                  alerts_is_active(api->alerts, alert), "nextOverSsh", status_json_text(over_ssh));
    if (site_host(api) != NULL)
        json_object_set_new(json_object_get(item, "annotations"), "page",
                            json_sprintf("https://%s/", site_host(api)));
    status_json_add_commands(&advice, item);
    return item;
}

void api_get_alerts(struct api *api, struct http_request *request)
{
    json_t *items = json_array();

    evaluate_alerts(api); /* so that the alerts are as current as /v1/status */
    for (size_t i = 0; i < api->alerts->count; i++)
        json_array_append_new(items, encode_alert(api, &api->alerts->list[i]));
    api_reply_json(request, status_json_list("AlertList", items));
}
