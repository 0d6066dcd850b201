/* Copies the store between two writes, for agentctl backup, and serves agentctl offsite. */

#include "agent/daemon/api/inside.h"
#include "agent/data/owner_offsite.h"
#include "agent/desired/offsite.h"

static json_t *run_copy(struct api *api, void *value, struct store *store, struct err *err)
{
    const char *state_dir = api->self->config->state_dir;

    (void)value;
    if (store_copy(store, state_dir, err) != ERR_NONE)
        return NULL;
    return json_pack("{s:s, s:s, s:s, s:s, s:s, s:b}", "apiVersion", API_VERSION, "kind", "Backup",
                     "node", api->self->name, "stateDir", state_dir, "store", STORE_COPY, "holder",
                     (int)api->trust->coordinator);
}

void api_post_backup(struct api *api, struct http_request *request)
{
    api_run(api, request, api->persist->store, run_copy, NULL, "", 1);
}

/* The group covey may use the socket, but may not read secrets. */
static bool require_root(struct http_request *request)
{
    if (request->uid != 0)
        uv_http_text(request, 403, "only root may use the off-site backup: use sudo\n");
    return request->uid == 0;
}

/* The name of a node that makes the backups, or "". */
static json_t *name_maker(const struct api *api, const struct desired_offsite *offsite)
{
    struct status *status = self_status(api->self);
    const char *name = "";
    json_t *maker;

    for (size_t i = 0; status != NULL && i < status->node_count; i++)
        if (offsite_is_for(offsite, status->nodes[i].name, status->nodes[i].keys.holder))
            name = status->nodes[i].name;
    maker = json_string(name);
    status_free(status);
    return maker;
}

void api_get_offsite(struct api *api, struct http_request *request)
{
    const struct desired *desired = node_desired(api->self->node);
    const struct desired_offsite *offsite = desired != NULL ? desired->offsite : NULL;
    const uint8_t *first_key = trust_find_first_key(api->trust); /* it names the snapshots */
    char cluster[NODE_ID_TEXT];
    json_t *settings;
    struct err err;

    if (!require_root(request))
        return;
    settings = offsite_runner_settings(api->offsite, http_query(request, "optional") != NULL, &err);
    if (settings == NULL) {
        api_reply_error(request, &err);
        return;
    }
    node_id_format(keys_node_id(first_key != NULL ? first_key : api->trust->cluster_key), cluster);
    json_object_set_new(settings, "cluster", json_string(cluster));
    json_object_set_new(settings, "node", json_string(api->self->name));
    json_object_set_new(
        settings, "makesBackups",
        json_boolean(offsite_is_for(offsite, api->self->name, api->trust->coordinator)));
    json_object_set_new(settings, "madeBy", name_maker(api, offsite));
    api_reply_json(request, settings);
}

void api_post_offsite(struct api *api, struct http_request *request)
{
    const char *problem = json_string_value(json_object_get(api->body, "problem"));
    const char *warning = json_string_value(json_object_get(api->body, "warning"));

    if (!require_root(request))
        return;
    if (warning != NULL)
        journal_note(api->offsite->journal, EFFECT_WARNING, "offsite", warning);
    if (problem != NULL)
        offsite_runner_report(api->offsite, problem);
    if (problem != NULL || warning != NULL)
        api_reply_json(request, api_message("Offsite", "the result is recorded"));
    else
        uv_http_text(request, 400, "expected {\"problem\": \"\"}\n");
}
