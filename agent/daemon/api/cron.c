/* Runs a CronWorkload on request, and reports on that run. The node that has the workload answers.
 */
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
