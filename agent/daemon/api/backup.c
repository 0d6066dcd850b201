/* Copies the store between two writes, for agentctl backup, and serves agentctl offsite. */
#include <stdio.h>
#include <stdlib.h>

#include "agent/daemon/api/inside.h"
#include "agent/data/listing.h"
#include "agent/data/os_offsite.h"
#include "agent/data/uv_offsite_runner.h"
#include "agent/desired/offsite.h"
#include "proto/base/encoding.h"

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
    json_object_set_new(settings, "keyHolder",
                        api->trust->coordinator ? json_string(api->self->name)
                                                : name_maker(api, &(struct desired_offsite){0}));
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

/* ---- the commands that the agent carries out ---- */

#define PART_BYTES 3072 /* of each stream in one answer */

static void reply(struct http_request *request, const char *kind, json_t *answer,
                  const struct err *err)
{
    if (answer == NULL) {
        api_reply_error(request, err);
        return;
    }
    json_object_set_new(answer, "apiVersion", json_string(API_VERSION));
    json_object_set_new(answer, "kind", json_string(kind));
    api_reply_json(request, answer);
}

/* The snapshots have the cluster's keys, and are the last copy that a stolen push key cannot
 * delete. Without signatures, whoever can use the socket can commit a program that runs as root. */
bool api_admit_to_offsite(const struct api *api, struct http_request *request)
{
    if (request->uid == 0 || !git_is_strict(&api->repository->repo))
        return true;
    uv_http_text(request, 403,
                 "this Pi accepts only signed commits, so only root may use the off-site backups: "
                 "use sudo, and see docs/reference/offsite.md\n");
    return false;
}

/* While a job runs, the answer names that one, and the request is not accepted. */
void api_post_offsite_request(struct api *api, struct http_request *request)
{
    const struct agent_job *job =
        job_table_next(api->offsite->table, NULL, AGENT_JOB_OFFSITE, NULL);
    bool is_accepted = !agent_job_is_running(job);
    struct err err;

    if (!api_admit_to_offsite(api, request) || api_body_string(api, request, "verb", "add") == NULL)
        return;
    err_set(&err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (is_accepted)
        job = offsite_runner_submit(api->offsite, json_incref(api->body), &err);
    reply(request, "OffsiteRequest",
          job != NULL ? json_pack("{s:s, s:b}", "id", job->id, "accepted", is_accepted) : NULL,
          &err);
}

static json_t *encode_part(const struct agent_job *job, enum agent_job_stream stream, long at)
{
    size_t size = 0;
    char text[BASE64_TEXT(PART_BYTES)], *bytes = agent_job_read(job, stream, at, PART_BYTES, &size);

    if (bytes == NULL)
        return NULL;
    base64_encode(BASE64_STANDARD, bytes, size, text);
    free(bytes);
    return json_string(text);
}

void api_get_offsite_request(struct api *api, struct http_request *request)
{
    const struct agent_job *job =
        job_table_find(api->offsite->table, AGENT_JOB_OFFSITE, http_query(request, "id"));
    json_t *answer = NULL;
    struct err err;

    if (!api_admit_to_offsite(api, request))
        return;
    err_set(&err, ERR_NOTFOUND,
            "the agent does not know that request, and may have been restarted");
    if (job != NULL) {
        err_set(&err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        answer = json_pack(
            "{s:b, s:i, s:o, s:o}", "running", agent_job_is_running(job), "status",
            job->exit.status, "output",
            encode_part(job, AGENT_JOB_OUTPUT, api_query_number(request, "output", 0)), "messages",
            encode_part(job, AGENT_JOB_MESSAGES, api_query_number(request, "messages", 0)));
    }
    reply(request, "OffsiteRequest", answer, &err);
}

static bool read_claim(const json_t *body, struct data_claim *claim)
{
    const char *name = listing_text(body, "name"), *node = listing_text(body, "node");
    node_id folder;

    if (!data_instance_valid(name) || !name_valid(node) ||
        node_id_parse(listing_text(body, "nodeId"), &claim->node) != ERR_NONE ||
        node_id_parse(listing_text(body, "folder"), &folder) != ERR_NONE)
        return false;
    snprintf(claim->instance, sizeof claim->instance, "%s", name);
    snprintf(claim->node_name, sizeof claim->node_name, "%s", node);
    claim->folder = folder.v;
    return !node_id_none(claim->node) && claim->folder != 0;
}

void api_post_offsite_claim(struct api *api, struct http_request *request)
{
    const struct node *node = api->self->node;
    struct node_event event = {.type = NODE_ASSIGN};
    const struct data_claim *known;

    if (!require_root(request))
        return;
    if (!read_claim(api->body, &event.assign) || node_peer(node, event.assign.node) != NULL) {
        uv_http_text(request, 400, "expected an instance, its folder, and a lost node\n");
        return;
    }
    known = node_claim(node, event.assign.instance);
    if (known != NULL && node_peer(node, known->node) != NULL) {
        uv_http_text(request, 409, "%s has data in this cluster\n", known->instance);
        return;
    }
    api_reply_json(request,
                   json_pack("{s:s, s:s, s:b}", "apiVersion", API_VERSION, "kind", "OffsiteClaim",
                             "stored", known != NULL && node_claims_are_stored(node)));
    if (known == NULL)
        queue_submit(api->queue, &event);
}

/* ---- the index ---- */

json_t *api_answer_offsite_index(struct api *api, const json_t *arguments, struct err *err)
{
    bool holds_key = api->trust->coordinator;
    const char *state_dir = api->self->config->state_dir;
    char path[PATH_MAX];
    json_t *items = NULL;

    (void)arguments;
    if (holds_key && os_path_format(path, NULL, "%s/" OFFSITE_INDEX, state_dir) == ERR_NONE)
        items = json_load_file(path, 0, NULL);
    err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return json_pack("{s:s, s:o*}", "node", api->self->name, "items", items);
}

static void reply_index(struct api *api, struct http_request *request, const json_t *answers)
{
    json_t *index = NULL;
    struct err err;

    (void)api;
    for (size_t i = 0; i < json_array_size(answers) && index == NULL; i++) {
        json_t *answer = json_object_get(json_array_get(answers, i), "answer");

        if (json_is_array(json_object_get(answer, "items")))
            index = json_copy(answer);
    }
    err_set(&err, ERR_NOTFOUND, "no live node has a list of off-site snapshots");
    reply(request, "OffsiteIndex", index, &err);
}

void api_get_offsite_index(struct api *api, struct http_request *request)
{
    const struct desired *desired = node_desired(api->self->node);

    if (desired == NULL || desired->offsite == NULL)
        uv_http_text(request, 404, "this cluster has no off-site backups\n");
    else
        api_query_nodes(api, request, "offsite-index", json_object(), NULL, reply_index);
}
