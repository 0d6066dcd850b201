/* The status document, and its brief form, which a push asks for five times a second. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "agent/daemon/api/inside.h"
#include "agent/daemon/web/status_json.h"
#include "agent/desired/policy/policy.h"
#include "agent/desired/policy/precautions.h"
#include "agent/desired/policy/recommended.h"
#include "agent/sys/os_clock.h"

#define TAG_TEXT 17
#define TAG_LIFE_MS 2000 /* parts of the status change with time alone */

static json_t *wire_json(const struct api *api)
{
    const struct wire_counters *counters = channel_counters(api->wire->channel);
    json_t *dropped = json_object();

    for (int reason = 0; reason < WIRE_REASONS; reason++)
        if (reason != WIRE_OK)
            json_object_set_new(dropped, wire_reason_name(reason),
                                json_integer((json_int_t)counters->count[reason]));
    return json_pack("{s:I, s:I, s:I, s:o}", "accepted", (json_int_t)counters->count[WIRE_OK],
                     "sentBytes", (json_int_t)api->wire->sent_bytes, "sentLeaseBytes",
                     (json_int_t)api->wire->sent_lease_bytes, "dropped", dropped);
}

/* The settings that agentctl needs for commands on this machine. */
static json_t *machine_json(const struct api *api)
{
    const struct config *config = api->self->config;
    char page[ADDR_TEXT] = "";

    if (config->web.enabled)
        addr_format(&config->web.listen, page);
    return json_pack("{s:s, s:s, s:s, s:s, s:b}", "interface", config->interface, "stateDir",
                     config->state_dir, "runDir", config->run_dir, "page", page, "pageLogs",
                     (int)config->web.logs);
}

/* What a cluster that an earlier release has made lacks. It is no fault, so it is no condition. */
static void add_protections(json_t *document, const struct desired *desired)
{
    json_t *settings = json_array(), *apps = json_array();

    for (size_t i = 0; recommended_at(i) != NULL; i++)
        if (recommended_is_missing(desired, recommended_at(i)))
            json_array_append_new(settings, json_string(recommended_at(i)->key));
    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        if (w->links->is_of_0_4 && strcmp(w->name, w->app) == 0)
            json_array_append_new(apps, json_string(w->app));
    }
    json_object_set_new(document, "missingSettings", settings);
    json_object_set_new(document, "unconvertedApps", apps);
}

/* The cluster works without them, so they are no condition either. */
static void add_precautions(json_t *document, const struct desired *desired)
{
    const struct precautions missing = precautions_missing(desired);
    const char *message = precautions_describe(missing);

    if (message != NULL)
        json_object_set_new(document, "missingPrecautions",
                            json_pack("{s:b, s:b, s:s}", "alerts", (int)missing.alerts, "offsite",
                                      (int)missing.offsite, "message", message));
}

json_t *api_status(struct api *api)
{
    struct status *status;
    json_t *document;
    char waits[256];

    if (api->self->node == NULL)
        return json_pack("{s:s, s:s, s:s, s:s, s:{s:s}, s:b, s:[], s:[], s:[], s:[], s:o}",
                         "apiVersion", API_VERSION, "kind", "Status", "health", "degraded",
                         "headline",
                         api->self->revoked ? TRUST_REVOKED_TEXT
                         : trust_join_waits(api->trust, waits, sizeof waits)
                             ? waits
                             : "This node is not in a cluster yet: " TRUST_NO_CLUSTER_ADVICE,
                         "self", "name", api->self->name, "agreed", 0, "nodes", "vips", "apps",
                         "waitingForK3s", "machine", machine_json(api));
    status = self_status(api->self);
    if (status == NULL)
        return NULL;
    document = status_json(status);
    json_object_set_new(document, "k3s", api_k3s(api, status));
    if (status->desired != NULL) {
        add_protections(document, status->desired);
        add_precautions(document, status->desired);
    }
    status_free(status);
    json_object_set_new(document, "wire", wire_json(api));
    json_object_set_new(document, "machine", machine_json(api));
    if (api->self->replaced)
        json_object_set_new(json_object_get(document, "self"), "replaced", json_true());
    if (api->self->revoked) {
        json_object_set_new(document, "health", json_string("failed"));
        json_object_set_new(document, "headline", json_string(TRUST_REVOKED_TEXT));
        json_object_del(document, "summary");
    }
    return document;
}

/* The progress of a commit is in the nodes' records. */
static void format_tag(const struct node *node, char tag[TAG_TEXT])
{
    uint64_t hash = hash64_mix(node_records_hash(node), node_number(node));

    hash = hash64_mix(hash, (uint64_t)(os_clock_now().ms / TAG_LIFE_MS));
    snprintf(tag, TAG_TEXT, "%016" PRIx64, hash);
}

void api_get_brief_status(struct api *api, struct http_request *request)
{
    const char *known = http_query(request, "unless");
    json_t *document = NULL;
    struct status *status;
    char tag[TAG_TEXT];

    format_tag(api->self->node, tag);
    if (known != NULL && strcmp(known, tag) == 0) {
        api_reply_json(request,
                       json_pack("{s:s, s:s}", "apiVersion", API_VERSION, "kind", "Unchanged"));
        return;
    }
    status = self_status(api->self);
    if (status != NULL) {
        status->is_brief = true;
        document = status_json(status);
        json_object_set_new(document, "k3s", api_k3s(api, status));
        json_object_set_new(document, "tag", json_string(tag));
    }
    status_free(status);
    api_reply_json(request, document);
}
