/* The routes of agentctl data. The list is collected from all nodes on demand. An operation is
 * forwarded to the node that performs it (agent/data/machine/machine.h). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/daemon/api/inside.h"
#include "agent/daemon/web/page.h"
#include "agent/daemon/web/status_json.h"
#include "agent/data/copy/os_copies.h"
#include "agent/data/listing.h"
#include "agent/data/os_inventory.h"
#include "agent/k3s/k3s.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_clock.h"

#define PAGE_MS 15000 /* maximum age of the page's cached list; making one reads every folder */

/* ---- this node's folders ---- */

struct inventory_task {
    struct api *api;
    wire_done *done;
    void *context;
    bool k3s;                                     /* this node runs it */
    char name[INSTANCE_MAX], path[COPY_ONLY_MAX]; /* of the file to look up; "": none */
    char points[NODE_NAME_MAX + 1];               /* the app whose points are listed; "": none */
    json_t *unmeasured, *asides;                  /* as in struct inventory_order */
    json_t *entries;
    struct err err;
};

static void run_inventory(void *value, struct store *store)
{
    struct inventory_task *task = value;
    const struct inventory_order order = {task->points, task->unmeasured, &task->asides};

    (void)store;
    task->entries = os_inventory_list(task->api->self->config->state_dir, &order, &task->err);
    if (task->k3s)
        k3s_list_data(task->api->self->config->state_dir, task->entries);
    if (copy_path_valid(task->path))
        os_inventory_find(task->api->self->config->state_dir, task->entries, task->name,
                          task->path);
}

static void on_inventory(void *value)
{
    struct inventory_task *task = value;
    char id[NODE_ID_TEXT];

    json_decref(task->unmeasured);
    json_decref(task->api->asides);
    task->api->asides = task->asides;
    node_id_format(task->api->self->identity.id, id);
    api_finish_query(task->entries != NULL
                         ? json_pack("{s:s, s:o, s:o}", "nodeId", id, "entries", task->entries,
                                     "operations", data_machine_operations(task->api->data))
                         : NULL,
                     &task->err, task->done, task->context);
}

static void add_if_running(void *names, const char *name, struct replica *process)
{
    if (process->running)
        json_object_set_new(names, name, json_true());
}

void api_answer_inventory(struct api *api, const char *arguments, wire_done *done, void *context)
{
    struct inventory_task task = {
        .api = api, .done = done, .context = context, .err = {.code = ERR_NOMEM}};
    json_t *file = json_loads(arguments, 0, NULL);
    const char *name, *path;

    if (json_unpack(file, "{s:s, s:s}", "name", &name, "path", &path) == 0) {
        snprintf(task.name, sizeof task.name, "%s", name);
        snprintf(task.path, sizeof task.path, "%s", path);
    }
    snprintf(task.points, sizeof task.points, "%s", listing_text(file, "points"));
    if (json_is_true(json_object_get(file, "brief"))) {
        task.unmeasured = json_object();
        uv_instances_visit_ports(api->executor->instances, add_if_running, task.unmeasured);
    }
    json_decref(file);
    task.asides = json_deep_copy(api->asides);
    task.k3s = k3s_runs_on(node_desired(api->self->node), api->self->name);
    if (task_start(self_choose_worker(api->self, NULL, DISK_WORK_SHORT, api->fetcher),
                   run_inventory, on_inventory, &task, sizeof task, &task.err) == 0)
        return;
    json_decref(task.unmeasured);
    json_decref(task.asides);
    api_finish_query(NULL, &task.err, done, context);
}

/* ---- the list ---- */

/* api_query_nodes does not ask nodes that are gone, but they may have the newest copy. */
static void add_absent_nodes(const struct status *status, json_t *answers)
{
    for (size_t i = 0; status != NULL && i < status->node_count; i++) {
        const struct status_node *node = &status->nodes[i];
        if (!node->self && !status_is_present(node) && node->role != VALUE_ROLE_WITNESS)
            json_array_append_new(answers, json_pack("{s:s, s:s}", "node", node->name, "problem",
                                                     "it does not answer"));
    }
}

static json_t *make_list(const struct api *api, const json_t *answers, bool all)
{
    json_t *list = json_pack("{s:s, s:s}", "apiVersion", API_VERSION, "kind", "DataList");
    struct status *status = self_status(api->self);
    json_t *expected = status != NULL ? data_expected(api->self, status) : NULL;
    json_t *of_all_nodes = json_array();

    for (size_t i = 0; i < json_array_size(answers); i++)
        json_array_append(of_all_nodes, json_array_get(answers, i));
    add_absent_nodes(status, of_all_nodes);
    if (expected == NULL || of_all_nodes == NULL ||
        json_object_update_new(list, listing_make(expected, of_all_nodes, all)) != 0) {
        json_decref(list);
        list = NULL;
    }
    json_decref(of_all_nodes);
    if (status != NULL && status->pair_count > 0)
        json_object_set_new(list, "pairs", status_json_pairs(status));
    status_free(status);
    json_decref(expected);
    return list;
}

static void reply_list(struct api *api, struct http_request *request, const json_t *answers)
{
    api_reply_json(request, make_list(api, answers, http_query(request, "all") != NULL));
}

/* The group covey may see the folders, but not what is in them. */
void api_get_data(struct api *api, struct http_request *request)
{
    const char *path = http_query(request, "path");
    json_t *arguments = NULL;

    if (path != NULL && request->uid != 0) {
        uv_http_text(request, 403, "only root may look into data folders: use sudo\n");
        return;
    }
    if (path == NULL)
        arguments = json_pack("{s:s*}", "points", http_query(request, "points"));
    else if (copy_path_valid(path))
        arguments = json_pack("{s:s, s:s}", "name", http_query(request, "name"), "path", path);
    if (http_query(request, "brief") != NULL)
        json_object_set_new(arguments, "brief", json_true());
    if (arguments != NULL)
        api_query_nodes(api, request, "inventory", arguments, NULL, reply_list);
    else
        uv_http_text(request, 400, "expected a name, and a path inside its folder in UTF-8\n");
}

static void cache_list(struct api *api, struct http_request *request, const json_t *answers)
{
    if (!api->self->stopping) {
        json_decref(api->folders);
        api->folders = make_list(api, answers, false);
    }
    api_refreshed(api, request);
}

bool api_refresh_data(struct api *api, struct http_request *request)
{
    int64_t now = os_clock_now().ms;
    struct status *status;
    uint64_t digest;
    bool is_recent = api->folders_queried_ms != 0 && now - api->folders_queried_ms < PAGE_MS;

    if (api->self->node == NULL || api->self->revoked || api->self->stopping)
        return false;
    status = self_status(api->self);
    digest = status != NULL ? page_data_digest(status) : api->folders_digest;
    status_free(status);
    if (is_recent && digest == api->folders_digest)
        return false;
    api->folders_queried_ms = now;
    api->folders_digest = digest;
    api_query_nodes(api, request, "inventory", json_object(), NULL, cache_list);
    return true;
}

/* ---- operations ---- */

json_t *api_answer_data(struct api *api, const json_t *arguments, struct err *err)
{
    return data_machine_answer(api->data, arguments, err);
}

static void on_forwarded(void *request, int code, uint8_t *data, size_t size, const char *reason)
{
    struct err err;

    if (code == ERR_NONE) {
        uv_http_reply(request, 200, "application/json", (char *)data, size, NULL);
        return;
    }
    free(data);
    err_set(&err, code, "%s", reason);
    api_reply_error(request, &err);
}

/* Sends @arguments (taken over) with @verb to the node that they name, or else to this one. Unlike
 * api_relay_query, it passes on the code of a refusal, by which agentctl decides what to do. */
static void forward(struct api *api, struct http_request *request, const char *verb,
                    json_t *arguments)
{
    const char *name = json_string_value(json_object_get(arguments, "node"));
    node_id node = api->self->identity.id;
    char line[LINK_QUERY_MAX] = "data ";
    size_t used = strlen(line), room = sizeof line - used - 1, size = 0;
    struct err err;

    if (json_object_set_new(arguments, "verb", json_string(verb)) == 0)
        size = json_dumpb(arguments, line + used, room, JSON_COMPACT);
    if (size == 0 || size > room)
        uv_http_text(request, 400, "expected a JSON object of at most %zu bytes\n", room);
    else if (name != NULL && data_find_node(api->data, name, &node, &err) != ERR_NONE)
        api_reply_error(request, &err);
    else
        wire_query(api->wire, node, line, on_forwarded, request);
    json_decref(arguments);
}

void api_get_data_operation(struct api *api, struct http_request *request)
{
    forward(api, request, "progress",
            json_pack("{s:s*, s:s}", "node", http_query(request, "node"), "id",
                      http_query(request, "id")));
}

void api_post_data(struct api *api, struct http_request *request)
{
    const char *verb = strrchr(request->path, '/') + 1;

    forward(api, request, strcmp(verb, "operations") == 0 ? "start" : verb, json_incref(api->body));
}

/* ---- restore points ---- */

json_t *api_answer_points(struct api *api, const json_t *arguments, struct err *err)
{
    err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM)); /* a refusal is an answer */
    return point_runner_answer(&api->executor->points, arguments);
}

static void reply_points(struct api *api, struct http_request *request, const json_t *answers)
{
    (void)api;
    api_reply_json(request, status_json_list("PointAnswerList", json_deep_copy(answers)));
}

void api_post_points(struct api *api, struct http_request *request)
{
    static const char *const of_users[] = {"start", "progress", "cancel", "state", NULL};
    const char *verb = listing_text(api->body, "verb");
    bool is_root = request->uid == 0 || request->uid == geteuid();
    bool fetches_snapshot = strcmp(listing_text(api->body, "type"), "fetch") == 0;
    /* These can do no more than /v1/data/operations can. */
    bool is_open = text_equals(verb, "state") || text_equals(verb, "progress") ||
                   point_runner_is_order_alone(api->body);

    if (fetches_snapshot && !api_admit_to_offsite(api, request))
        return;
    if (!json_is_object(api->body))
        uv_http_text(request, 400, "expected a JSON object with a verb and an app\n");
    else if (!is_root && !text_list_has(of_users, verb))
        uv_http_text(request, 403, "only the agent's own jobs may send that request\n");
    else if (is_open || api_admit_to_data(api, request))
        api_query_nodes(api, request, "points", json_incref(api->body),
                        json_string_value(json_object_get(api->body, "node")), reply_points);
}
