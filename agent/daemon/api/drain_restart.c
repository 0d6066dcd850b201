/* Drains a node or restarts a workload. Both can target another node. */
#include <string.h>

#include "agent/daemon/api/inside.h"
#include "proto/base/earlier.h"

/* ---- drain ---- */

/* Whether a replica of @app runs here, and stops because no other node may run it. */
static bool is_stranded(const struct status *status, const struct status_app *app)
{
    for (size_t i = app->first; app->pending != NULL && i < app->first + app->count; i++)
        if (!status->instances[i].kept && node_id_equal(status->instances[i].node, status->self))
            return !app->is_pair;
    return false;
}

/* Says what a drain does, and names the workloads that do not move. */
static json_t *describe_drain(struct api *api, const char *node)
{
    struct status *status = self_status(api->self);
    struct text kept = {0}, stranded = {0};
    json_t *message;

    for (size_t i = 0; status != NULL && i < status->instance_count; i++) {
        const struct status_instance *instance = &status->instances[i];
        if (instance->kept && node_id_equal(instance->node, status->self))
            text_put(&kept, "%s%s",
                     kept.size > 0 ? ", "
                                   : ". These keep running on it with their data (agentctl data "
                                     "move NAME NODE moves one): ",
                     instance->name);
    }
    for (size_t i = 0; status != NULL && i < status->app_count; i++)
        if (is_stranded(status, &status->apps[i]))
            text_put(&stranded, "%s%s",
                     stranded.size > 0 ? ", "
                                       : ". These stop, because no other node can run them: ",
                     status->apps[i].name);
    status_free(status);
    message =
        api_message("Drain", "%s moves its virtual IPs and workloads to other nodes%s%s", node,
                    stranded.size > 0 ? stranded.data : "", kept.size > 0 ? kept.data : "");
    text_free(&kept);
    text_free(&stranded);
    return message;
}

/* The answer calls this node @node. */
static json_t *set_drain(struct api *api, const char *node, const json_t *arguments,
                         struct err *err)
{
    int drain = 0;

    if (json_unpack((json_t *)arguments, "{s:b}", "drain", &drain) != 0) {
        err_set(err, ERR_INVALID, "expected {\"drain\": true}");
        return NULL;
    }
    door_drain_node(api->door, drain != 0);
    persist_fact(api->persist, FACT_DRAIN, &(bool){drain != 0}, 1);
    return drain != 0 ? describe_drain(api, node)
                      : api_message("Drain", "%s is no longer drained", node);
}

/* A remote request may not drain the last active node. */
json_t *api_answer_drain(struct api *api, const json_t *arguments, struct err *err)
{
    struct status *status = self_status(api->self);
    bool others = false;

    for (size_t i = 0; status != NULL && i < status->node_count; i++) {
        const struct status_node *node = &status->nodes[i];
        others = others || (!node->self && node->state == STATUS_ALIVE && !node->facts.draining &&
                            node->role != VALUE_ROLE_WITNESS);
    }
    status_free(status);
    if (others || !json_is_true(json_object_get(arguments, "drain")))
        return set_drain(api, api->self->name, arguments, err);
    err_set(err, ERR_CONFLICT, "no other node is available to take over its work");
    return NULL;
}

static void reply_drained(struct api *api, struct http_request *request, const json_t *answers)
{
    const json_t *answer = api_only_answer(request, answers);
    const char *node = json_string_value(json_object_get(json_array_get(answers, 0), "node"));
    const char *text = json_string_value(json_object_get(answer, "message"));
    const char *result = text != NULL ? earlier_find_drain_result(text) : NULL;

    (void)api;
    if (answer == NULL)
        return;
    if (result != NULL)
        api_reply_json(request, api_message("Drain", "%s %s", node, result));
    else
        api_reply_json(request, json_deep_copy(answer));
}

void api_post_drain(struct api *api, struct http_request *request)
{
    const char *node = NULL;
    int drain = 0;
    struct err err;

    if (json_unpack(api->body, "{s:b, s?s}", "drain", &drain, "node", &node) != 0)
        uv_http_text(request, 400, "expected {\"drain\": true, \"node\": \"pi2\"}\n");
    else if (node == NULL)
        api_reply_json(request, set_drain(api, "this node", api->body, &err));
    else
        api_query_nodes(api, request, "drain", json_pack("{s:b}", "drain", drain), node,
                        reply_drained);
}

/* ---- restart ---- */

json_t *api_answer_restart(struct api *api, const json_t *arguments, struct err *err)
{
    const char *name = json_string_value(json_object_get(arguments, "name"));

    if (name == NULL) {
        err_set(err, ERR_INVALID, "expected {\"name\": \"rest-api\"}");
        return NULL;
    }
    queue_submit(api->queue, &(struct node_event){.type = NODE_RESTART, .restart = name});
    return json_object();
}

static void reply_restarted(struct api *api, struct http_request *request, const json_t *answers)
{
    (void)api;
    if (api_only_answer(request, answers) != NULL)
        api_reply_json(request, api_message("Restart", "it is being restarted"));
}

void api_post_restart(struct api *api, struct http_request *request)
{
    const char *name = NULL;
    const char *node = NULL;

    if (json_unpack(api->body, "{s:s, s:s}", "name", &name, "node", &node) != 0)
        uv_http_text(request, 400, "expected {\"name\": \"rest-api\", \"node\": \"pi2\"}\n");
    else
        api_query_nodes(api, request, "restart", json_pack("{s:s}", "name", name), node,
                        reply_restarted);
}
