/* Runs a CronWorkload or a one-off command on request. The node that has the workload answers. */
#include <unistd.h>

#include "agent/daemon/api/inside.h"

static const char *state_name(const struct value_run *run)
{
    switch (run->state) {
    case VALUE_RUN_CLAIMED:
        return "claimed";
    case VALUE_RUN_RUNNING:
        return "running";
    case VALUE_RUN_ENDED:
        return run->exit_code == 0 ? "succeeded" : "failed";
    case VALUE_RUN_WITHDRAWN:
        return "skipped";
    default:
        return "unknown";
    }
}

json_t *api_answer_run(struct api *api, const json_t *arguments, struct err *err)
{
    const char *name = json_string_value(json_object_get(arguments, "name"));
    int64_t tick = json_integer_value(json_object_get(arguments, "id"));
    struct value_run run = {.tick = tick, .state = VALUE_RUN_UNKNOWN};
    const char *refusal = NULL;

    if (name == NULL) {
        err_set(err, ERR_INVALID, "expected {\"name\": \"batch-job\"}");
        return NULL;
    }
    if (tick == 0) {
        queue_submit(api->queue, &(struct node_event){.type = NODE_RUN, .cron.workload = name});
        refusal = node_requested_run(api->self->node, name, &tick);
    }
    if (refusal != NULL)
        return json_pack("{s:s}", "refusal", refusal);
    node_find_run(api->self->node, name, tick, &run);
    return json_pack("{s:s, s:s, s:s, s:I, s:o, s:s, s:o}", "apiVersion", API_VERSION, "kind",
                     "CronRun", "name", name, "id", (json_int_t)tick, "instance",
                     json_sprintf("%s.%u", name, (unsigned)run.process), "state", state_name(&run),
                     "exitCode",
                     run.state == VALUE_RUN_ENDED ? json_integer(run.exit_code) : json_null());
}

static void reply_run(struct api *api, struct http_request *request, const json_t *answers)
{
    json_t *answer = api_only_answer(request, answers);
    const char *refusal = json_string_value(json_object_get(answer, "refusal"));

    (void)api;
    if (refusal != NULL) {
        uv_http_text(request, 409, "the run was not started: %s\n", refusal);
    } else if (answer != NULL) {
        json_object_set(answer, "node", json_object_get(json_array_get(answers, 0), "node"));
        api_reply_json(request, json_incref(answer));
    }
}

void api_post_run(struct api *api, struct http_request *request)
{
    const char *name = NULL, *node = NULL;
    json_int_t id = 0;
    struct err err;

    if (json_unpack(api->body, "{s:s, s?s, s?I}", "name", &name, "node", &node, "id", &id) != 0)
        uv_http_text(request, 400, "expected {\"name\": \"batch-job\"}\n");
    else if (node == NULL && node_cron_owner(api->self->node, name, &node, &err) != ERR_NONE)
        uv_http_text(request, err.code == ERR_NOTFOUND ? 404 : 409, "%s\n", err.text);
    else
        api_query_nodes(api, request, "run", json_pack("{s:s, s:I}", "name", name, "id", id), node,
                        reply_run);
}

/* ---- one-off commands: proto/wire/one_off.h ---- */

/* The agent would open them as root. */
static void drop_files(json_t *order)
{
    json_object_del(order, "inputFile");
    json_object_del(order, "outputFile");
}

json_t *api_answer_one_off(struct api *api, const json_t *arguments, struct err *err)
{
    bool is_from_peer = !node_id_equal(api->wire->asker, NODE_NONE);
    json_t *request = json_copy((json_t *)arguments), *answer;

    drop_files(request);
    json_object_del(request, "uid");
    answer = one_offs_exchange(&api->executor->one_offs, request, is_from_peer);
    json_decref(request);
    if (answer == NULL)
        err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return answer;
}

bool api_admit_to_data(struct api *api, struct http_request *request)
{
    const struct git_repo *repo = &api->repository->repo;
    bool is_root = request->uid == 0 || request->uid == geteuid();
    /* Its login shell has checked the grant of the key. */
    bool is_push_user = repo->set_ids && request->uid == repo->uid;

    /* Without signatures, whoever can use the socket can commit a program that runs as root. */
    if (is_root || is_push_user || !git_is_strict(repo))
        return true;
    uv_http_text(request, 403,
                 "this Pi accepts only signed commits, so only root may run a command or read a "
                 "dump: use sudo\n");
    return false;
}

void api_post_one_off(struct api *api, struct http_request *request)
{
    const char *node = json_string_value(json_object_get(api->body, "node"));

    if (!api_admit_to_data(api, request))
        return;
    if (request->uid != 0)
        drop_files(api->body);
    json_object_set_new(api->body, "uid", json_integer(request->uid)); /* the owner of a fifo */
    if (node == NULL)
        api_reply_json(request, one_offs_exchange(&api->executor->one_offs, api->body, false));
    else
        api_relay_query(api, request, "one-off", json_incref(api->body), node);
}
