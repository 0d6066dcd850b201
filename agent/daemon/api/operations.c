/* Operations that users request: sync, moving an address, draining a node, suspending an app,
 * upgrading agentd, and updating the system. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/core/system/view.h"
#include "agent/daemon/api/inside.h"
#include "agent/daemon/api/system_json.h"
#include "agent/daemon/system/uv_updater.h"
#include "agent/sys/os_clock.h"

#define FOR_MAX_S ((json_int_t)366 * 86400)

/* ---- sync ---- */

static void reply_sync(struct api *api, struct http_request *request)
{
    const char *applied = uv_sync_applied(api->repository->sync);
    const char *held = NULL, *canary = NULL;
    char message[200] = "this node is not in a cluster yet; the branch is applied once it is";
    bool remotes = api_query_number(request, "remotes", 0) != 0;
    json_t *document;

    if (api->self->node != NULL && node_held(api->self->node, &held, &canary))
        snprintf(message, sizeof message, "%.10s waits %s%s", held,
                 canary[0] != '\0' ? "until it is ready on the canary "
                                   : "for its builds and downloads",
                 canary);
    else if (api->self->node != NULL && applied[0] == '\0')
        snprintf(message, sizeof message, "the repository's branch has no commit yet");
    else if (api->self->node != NULL)
        snprintf(message, sizeof message,
                 api->repository->failed ? "still at %.10s: see agentctl events" : "applied: %.10s",
                 applied);
    document = json_pack("{s:s, s:s, s:s, s:s}", "apiVersion", API_VERSION, "kind", "Sync",
                         "commit", held != NULL ? held : applied, "message", message);
    if (document != NULL && remotes && api->repository->remotes.is_silent)
        json_object_set_new(document, "remoteError", json_string(api->repository->remotes.silence));
    api_reply_json(request, document);
}

void api_synced(void *context)
{
    struct api *api = context;
    size_t count = api->syncing_count;

    api->syncing_count = 0;
    for (size_t i = 0; i < count; i++) {
        struct http_request *request = api->syncing[i];
        bool wants_remotes = api_query_number(request, "remotes", 0) != 0;

        if (wants_remotes && remotes_are_busy(&api->repository->remotes))
            api->syncing[api->syncing_count++] = request;
        else
            reply_sync(api, request);
    }
    if (!api->self->stopping) /* a replaced card need not wait for the periodic retry */
        trust_request_keys(api->trust);
}

void api_post_sync(struct api *api, struct http_request *request)
{
    if (api->self->node == NULL) {
        reply_sync(api, request);
        return;
    }
    if (api->syncing_count == API_SYNCS_MAX) {
        uv_http_text(request, 503, "%d other requests are already waiting for a sync\n",
                     API_SYNCS_MAX);
        return;
    }
    api->syncing[api->syncing_count++] = request;
    /* A push does not wait for the remotes, but a sync that a user requests does. */
    repository_sync(api->repository, api_query_number(request, "remotes", 0) != 0);
}

/* ---- addresses ---- */

/* Finds a virtual address by its IP address or by the name of its VirtualIP. */
static const struct status_vip *find_vip(const struct status *status, const char *name)
{
    for (size_t i = 0; i < status->vip_count; i++) {
        char text[ADDR_TEXT];
        addr_format_ip(&status->vips[i].address, text);
        if (status->vips[i].address.family != 0 &&
            (strcmp(status->vips[i].name, name) == 0 || strcmp(text, name) == 0))
            return &status->vips[i];
    }
    return NULL;
}

struct pending_move {
    struct http_request *request;
    char address[ADDR_TEXT];
    char warning[ERR_TEXT_MAX]; /* "": none */
};

static int read_move(struct api *api, struct node_event_move *move, struct pending_move *pending,
                     struct err *err)
{
    const struct status_vip *vip;
    struct status *status = NULL;
    const char *name = NULL;
    const char *to = NULL;
    int rc = ERR_NONE;

    if (json_unpack(api->body, "{s:s, s:s}", "vip", &name, "to", &to) != 0)
        return err_set(err, ERR_INVALID, "expected {\"vip\": \"10.0.0.210\", \"to\": \"pi2\"}");
    status = self_status(api->self);
    if (status == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    vip = find_vip(status, name);
    if (vip == NULL)
        rc = err_set(err, ERR_NOTFOUND, "there is no virtual IP %.64s: see agentctl vip", name);
    else
        move->address = vip->address;
    for (size_t i = 0; i < status->node_count; i++)
        if (strcmp(status->nodes[i].name, to) == 0) {
            const struct status_node *node = &status->nodes[i];
            move->to = node->id;
            if (node->has_proxy && !node->proxy_open)
                snprintf(pending->warning, sizeof pending->warning,
                         "%s serves only its own workloads, because its reverse proxy is not "
                         "running: see agentctl status",
                         to);
        }
    status_free(status);
    if (rc == ERR_NONE && node_id_none(move->to))
        rc = err_set(err, ERR_NOTFOUND, "there is no node %.64s: see agentctl members", to);
    return rc;
}

static void on_moved(void *context, int code, uint8_t *data, size_t size, const char *reason)
{
    struct pending_move *pending = context;
    struct err err;

    (void)size;
    free(data);
    if (err_set(&err, code, "%s", reason != NULL ? reason : "") == ERR_NONE)
        api_reply_json(pending->request,
                       json_pack("{s:s, s:s, s:s, s:s, s:s*}", "apiVersion", API_VERSION, "kind",
                                 "Move", "address", pending->address, "message",
                                 "it is being handed over", "warning",
                                 pending->warning[0] != '\0' ? pending->warning : NULL));
    else
        api_reply_error(pending->request, &err);
    free(pending);
}

void api_post_move(struct api *api, struct http_request *request)
{
    struct node_event_move move = {.to = NODE_NONE};
    struct pending_move *pending = calloc(1, sizeof *pending);
    struct err err = {.code = ERR_NOMEM, .text = "out of memory"};

    if (pending == NULL || read_move(api, &move, pending, &err) != ERR_NONE) {
        api_reply_error(request, &err);
        free(pending);
    } else {
        pending->request = request;
        addr_format_ip(&move.address, pending->address);
        wire_move(api->wire, &move, on_moved, pending);
    }
}

/* ---- drain ---- */
#include "proto/base/earlier.h"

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
        if (instance->kept && !instance->moves && node_id_equal(instance->node, status->self))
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
    proxy_drain_node(api->proxy, drain != 0 || api->self->is_updating);
    persist_fact(api->persist, FACT_DRAIN, &(bool){drain != 0}, 1);
    if (drain == 0 && api->self->is_updating)
        return api_message("Drain", "%s stays drained until it is updated: see agentctl system",
                           node);
    if (drain == 0 && api->self->node != NULL && node_yields(api->self->node))
        return api_message("Drain",
                           "%s stays drained until its SD card works reliably: see agentctl status",
                           node);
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

/* ---- system updates ---- */

void api_get_system(struct api *api, struct http_request *request)
{
    const struct value_system *own = &api->updater->update.value;
    struct system_view view = {.now = os_clock_now(), .wall = os_clock_wall_ms() / 1000};
    struct status *status = self_status(api->self);
    bool is_filled =
        status != NULL && system_view_fill(api->self->node, own, false, &view) == ERR_NONE;

    api_reply_json(request, is_filled ? system_json(&view, own, status) : NULL);
    system_view_free(&view);
    status_free(status);
}

/* Without signatures, whoever can use the socket can commit a program that runs as root. */
static bool admit_to_system(const struct api *api, struct http_request *request)
{
    if (request->uid == 0 || !git_is_strict(&api->repository->repo))
        return true;
    uv_http_text(request, 403,
                 "this Pi accepts only signed commits, so only root may begin or cancel a system "
                 "update: use sudo, or commit spec.systemUpdates in cluster.yaml\n");
    return false;
}

void api_post_system_update(struct api *api, struct http_request *request)
{
    json_int_t limit_s = SYSTEM_LIMIT_S;
    struct err err;

    if (!admit_to_system(api, request))
        return;
    if (json_unpack(api->body, "{s?I}", "limitSeconds", &limit_s) != 0 || limit_s < 1 ||
        limit_s > SYSTEM_LIMIT_MAX_S)
        uv_http_text(request, 400, "expected {} or {\"limitSeconds\": N}, with N from 1 to %d\n",
                     SYSTEM_LIMIT_MAX_S);
    else if (updater_begin(api->updater, (uint32_t)limit_s, &err) != ERR_NONE)
        api_reply_error(request, &err);
    else
        api_get_system(api, request);
}

void api_post_system_cancel(struct api *api, struct http_request *request)
{
    if (!admit_to_system(api, request))
        return;
    api_reply_json(request,
                   api_message("SystemUpdate", "%s",
                               updater_cancel(api->updater)
                                   ? "the system update is cancelled; an installation or a reboot "
                                     "that has begun is finished first"
                                   : "no system update is in progress"));
}

/* ---- apps ---- */

static bool has_app(const struct desired *desired, const char *app)
{
    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++)
        if (strcmp(desired->workloads[i].app, app) == 0)
            return true;
    for (size_t i = 0; desired != NULL && i < desired->vip_count; i++)
        if (strcmp(desired->vips[i].app, app) == 0)
            return true;
    for (size_t i = 0; desired != NULL && i < desired->foreign_count; i++) {
        const char *file = desired->foreign[i].file;
        if (strncmp(file, "apps/", 5) == 0 && strncmp(file + 5, app, strlen(app)) == 0 &&
            file[5 + strlen(app)] == '/')
            return true;
    }
    return false;
}

/* Checks that @app exists. If not, replies and returns false. */
static bool require_app(struct api *api, struct http_request *request, const char *app)
{
    if (app != NULL && name_valid(app) &&
        (has_app(node_desired(api->self->node), app) ||
         node_suspended(api->self->node, app) != NULL))
        return true;
    uv_http_text(request, 404,
                 "there is no app %.63s in the desired state: an app is a folder below apps/. See "
                 "agentctl get\n",
                 app != NULL ? app : "without a name");
    return false;
}

void api_post_suspend(struct api *api, struct http_request *request)
{
    struct node_event event = {.type = NODE_SUSPEND};
    const char *app = NULL, *reason = NULL;
    json_int_t for_s = 0;

    if (json_unpack(api->body, "{s:s, s:s, s?I}", "app", &app, "reason", &reason, "forSeconds",
                    &for_s) != 0 ||
        reason[0] == '\0' || for_s < 0 || for_s > FOR_MAX_S) {
        uv_http_text(request, 400,
                     "expected {\"app\": \"web\", \"reason\": \"…\", \"forSeconds\": 7200}\n");
    } else if (require_app(api, request, app)) {
        event.suspend =
            (struct node_event_suspend){.app = app,
                                        .on = true,
                                        .reason = reason,
                                        .until = for_s > 0 ? os_clock_wall_ms() / 1000 + for_s : 0};
        queue_submit(api->queue, &event);
        if (node_suspended(api->self->node, app) == NULL)
            uv_http_text(request, 409, "%s is not suspended: see agentctl events\n", app);
        else
            api_reply_json(request,
                           api_message("Suspend",
                                       "%s is suspended on all nodes: it keeps running, but "
                                       "commits are not applied to it until agentctl resume %s%s",
                                       app, app,
                                       for_s > 0 ? ", or until the suspension expires" : ""));
    }
}

void api_post_resume(struct api *api, struct http_request *request)
{
    const char *app = json_string_value(json_object_get(api->body, "app"));

    if (require_app(api, request, app)) {
        bool suspended = node_suspended(api->self->node, app) != NULL;
        if (suspended)
            queue_submit(api->queue,
                         &(struct node_event){.type = NODE_SUSPEND, .suspend = {.app = app}});
        api_reply_json(request,
                       api_message("Resume",
                                   suspended ? "%s is resumed: commits are applied to it again"
                                             : "%s is not suspended: nothing has changed",
                                   app));
    }
}

/* ---- upgrade ---- */

void api_get_upgrade(struct api *api, struct http_request *request)
{
    const struct upgrade *u = api->upgrade;
    const char *state = u->under_way ? "trial" : u->failure[0] != '\0' ? "failed" : "done";

    api_reply_json(request,
                   json_pack("{s:s, s:s, s:s, s:s, s:s, s:I, s:s, s:s}", "apiVersion", API_VERSION,
                             "kind", "Upgrade", "state", state, "version", COVEY_VERSION, "from",
                             u->trial.from, "gapMs", (json_int_t)u->gap_ms, "failure", u->failure,
                             "config", u->config_path));
}

static void reply_upgrade(void *request, int code, const char *text)
{
    uv_http_text(request, code == ERR_NONE ? 202 : code == ERR_DENIED ? 403 : 400, "%s\n", text);
}

void api_post_upgrade(struct api *api, struct http_request *request)
{
    const char *program = NULL;

    if (request->uid != 0 && request->uid != geteuid())
        uv_http_text(request, 403, "only root may upgrade agentd\n");
    else if (api->upgrade->under_way)
        uv_http_text(request, 409, "an upgrade is under way\n");
    else if (json_unpack(api->body, "{s?s}", "program", &program) != 0 ||
             (program != NULL && (program[0] != '/' || strlen(program) >= 4096)))
        uv_http_text(request, 400, "expected {\"program\": \"/path/of/agentd\"}\n");
    else
        upgrade_begin(api->upgrade, program, reply_upgrade, request);
}
