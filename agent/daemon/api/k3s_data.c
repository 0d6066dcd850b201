/* The jobs that copy and restore k3s' data (agent/k3s/storage/uv_k3s_jobs.h): users start and
 * follow them from any node, and the jobs ask here for transfers and for the key of a sealed copy.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/daemon/api/inside.h"
#include "agent/data/copy/uv_copier.h"
#include "agent/k3s/uv_k3s.h"
#include "proto/keys/seal.h"

static const char *string_of(const json_t *object, const char *name)
{
    return json_string_value(json_object_get(object, name));
}

static bool require_root(struct http_request *request)
{
    if (request->uid == 0 || request->uid == geteuid())
        return true;
    uv_http_text(request, 403, "only root may do that\n");
    return false;
}

/* ---- jobs ---- */

static bool is_user_verb(const char *verb)
{
    return strcmp(verb, "backup") == 0 || strcmp(verb, "restore") == 0 ||
           strcmp(verb, "new") == 0 || strcmp(verb, "remove") == 0 ||
           strcmp(verb, "delete-node") == 0;
}

json_t *api_answer_k3s_job(struct api *api, const json_t *arguments, struct err *err)
{
    struct k3s_jobs *jobs = &api->k3s->runner.jobs;
    const char *verb = string_of(arguments, "verb"), *name = string_of(arguments, "name");
    const char *copy = string_of(arguments, "copy");
    const struct agent_job *job;
    int rc = ERR_NONE;

    if (verb != NULL && (!is_user_verb(verb) || name == NULL || !copy_name_valid(name) ||
                         (copy != NULL && copy[0] == '-')))
        rc = err_set(err, ERR_INVALID, "expected {\"verb\": \"backup\", \"name\": \"k3s\"}");
    else if (verb != NULL)
        rc = k3s_jobs_request(jobs, verb, name, copy, err);
    if (rc != ERR_NONE)
        return rc == ERR_BUSY ? json_pack("{s:s}", "state", "busy") : NULL;
    job = job_table_next(jobs->table, NULL, AGENT_JOB_K3S, K3S_JOB_REQUESTED);
    if (job == NULL)
        return json_pack("{s:i, s:s, s:s}", "number", 0, "state", "done", "message", "");
    /* A restarted agent does not use this number again. */
    return json_pack("{s:I, s:s, s:s}", "number", (json_int_t)job->began.ms + 1, "state",
                     agent_job_is_running(job)   ? "running"
                     : job->err.code != ERR_NONE ? "failed"
                                                 : "done",
                     "message", k3s_jobs_describe(job));
}

void api_post_k3s_job(struct api *api, struct http_request *request)
{
    const char *node = api_body_string(api, request, "node", "pi1");

    if (node != NULL)
        api_relay_query(api, request, "k3s-job", json_incref(api->body), node);
}

/* ---- the key of a sealed copy ---- */

/* Only the server may ask. It gets a value derived from the data key, so that this query cannot be
 * used to open a SealedSecret. */
json_t *api_answer_k3s_key(struct api *api, const json_t *arguments, struct err *err)
{
    const struct value_head *peer = node_peer(api->self->node, api->wire->asker);
    const char *asker = peer != NULL                     ? peer->name
                        : node_id_none(api->wire->asker) ? api->self->name
                                                         : "";
    const char *sealed = string_of(arguments, "key");
    char passphrase[HMAC_SHA256_TEXT];
    uint8_t key[SEAL_KEY];
    json_t *answer;

    if (k3s_role(node_desired(api->self->node), asker) != K3S_FIRST) {
        err_set(err, ERR_DENIED, "the K3s document does not name %s as its server", asker);
        return NULL;
    }
    if (sealed == NULL || seal_open_key(&api->self->identity, sealed, key) != ERR_NONE) {
        err_set(err, ERR_DENIED, "the copy is not sealed to this card");
        return NULL;
    }
    seal_passphrase(key, passphrase);
    answer = json_pack("{s:s}", "passphrase", passphrase);
    keys_wipe(key, sizeof key);
    keys_wipe(passphrase, sizeof passphrase);
    journal_report(api->journal, EFFECT_INFO, "k3s",
                   "%s was given the key of a copy of k3s' datastore", asker);
    return answer;
}

static void reply_keys(struct api *api, struct http_request *request, const json_t *answers)
{
    (void)api;
    api_reply_json(request, json_pack("{s:O}", "items", answers));
}

void api_post_k3s_key(struct api *api, struct http_request *request)
{
    if (require_root(request))
        api_query_nodes(api, request, "k3s-key", json_pack("{s:O}", "key", api->body), NULL,
                        reply_keys);
}

/* ---- transfers ---- */

static bool find_node(const struct status *status, const char *name, node_id *id)
{
    for (size_t i = 0; i < status->node_count; i++)
        if (strcmp(status->nodes[i].name, name) == 0) {
            *id = status->nodes[i].id;
            return true;
        }
    return false;
}

static void on_copied(void *request, const struct copy_result *result)
{
    if (result->err.code != ERR_NONE)
        api_reply_error(request, &result->err);
    else
        api_reply_json(request, json_pack("{s:s}", "id", result->id));
}

static int start_copy(struct api *api, struct http_request *request, const struct status *status,
                      struct err *err)
{
    const struct copy_watcher watcher = {.done = on_copied, .context = request};
    const char *from_name, *to_name, *source, *name, *folder;
    struct copy_request copy = {0};
    int kind, live, keep;
    node_id from, to;

    if (json_unpack(api->body, "{s:s, s:s, s:s, s:s, s:s, s:i, s:b, s:i}", "from", &from_name, "to",
                    &to_name, "source", &source, "name", &name, "folder", &folder, "kind", &kind,
                    "live", &live, "keep", &keep) != 0 ||
        kind < 0 || kind >= COPY_KINDS || keep < 0 || strlen(source) >= sizeof copy.source ||
        strlen(name) >= sizeof copy.name || strlen(folder) >= sizeof copy.folder)
        return err_set(err, ERR_INVALID, "this is not a valid request of a k3s job");
    if (!find_node(status, from_name, &from) || !find_node(status, to_name, &to))
        return err_set(err, ERR_NOTFOUND, "%.63s or %.63s is not a member", from_name, to_name);
    copy = (struct copy_request){
        .kind = (enum copy_kind)kind, .live = live != 0, .keep = (uint32_t)keep};
    copy.keep_daily = keep > 0 ? RETENTION_DAILY : 0;
    copy.keep_weekly = keep > 0 ? RETENTION_WEEKLY : 0;
    snprintf(copy.source, sizeof copy.source, "%s", source);
    snprintf(copy.name, sizeof copy.name, "%s", name);
    snprintf(copy.folder, sizeof copy.folder, "%s", folder);
    return copier_start(api->executor->copier, from, to, &copy, &watcher, NULL, err);
}

void api_post_k3s_copy(struct api *api, struct http_request *request)
{
    struct status *status = require_root(request) ? api_take_status(api, request) : NULL;
    struct err err;

    if (status != NULL && start_copy(api, request, status, &err) != ERR_NONE)
        api_reply_error(request, &err);
    status_free(status);
}
