/* Restarts a workload on all nodes, or on one. The nodes take turns by themselves, as in a rolling
 * update. Only a pair needs an order, which the agent that was asked keeps: first the standby, and
 * then the primary, which switches over to it, so that one copy always runs. */
#include <stdio.h>
#include <string.h>

#include "agent/daemon/api/inside.h"
#include "agent/sys/os_clock.h"

#define CHECK_MS 500
#define STANDBY_WAIT_MS 300000 /* after which the primary is left running */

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

static void ask_nodes(struct api *api, struct http_request *request, const char *name,
                      const char *only, api_answered *done)
{
    api_query_nodes(api, request, "restart", json_pack("{s:s}", "name", name), only, done);
}

static void reply_for_one(struct api *api, struct http_request *request, const json_t *answers)
{
    (void)api;
    if (api_only_answer(request, answers) != NULL)
        api_reply_json(request, api_message("Restart", "it is being restarted"));
}

static void reply_for_all(struct api *api, struct http_request *request, const json_t *answers)
{
    json_t *document = api_message("Restart", "it is being restarted");

    (void)api;
    json_object_set_new(document, "nodes", json_deep_copy(answers));
    api_reply_json(request, document);
}

/* ---- pairs ---- */

static bool is_instance_of(const char *name, const struct status_pair *pair)
{
    size_t len = strlen(pair->name);

    return strncmp(name, pair->name, len) == 0 && strcmp(name + len, ".0") == 0;
}

/* The pair that has the workload or instance @name, if its standby can take over; else NULL. */
static const struct status_pair *find_paired(const struct status *status, const char *name)
{
    for (size_t i = 0; i < status->pair_count; i++) {
        const struct status_pair *pair = &status->pairs[i];

        if (strcmp(name, pair->name) == 0 || is_instance_of(name, pair))
            return pair->state == PAIR_PAIRED && pair->standby[0] != '\0' ? pair : NULL;
    }
    return NULL;
}

/* 0: it is not ready. */
static uint32_t find_standby_pid(const struct status *status, const struct status_pair *pair)
{
    for (size_t i = 0; i < status->instance_count; i++) {
        const struct status_instance *instance = &status->instances[i];

        if (is_instance_of(instance->name, pair) && strcmp(instance->node_name, pair->standby) == 0)
            return instance->value.state == VALUE_READY ? instance->value.pid : 0;
    }
    return 0;
}

static void on_primary_asked(struct api *api, struct http_request *request, const json_t *answers)
{
    const json_t *answer = json_array_get(answers, 0);
    const char *node = json_string_value(json_object_get(answer, "node"));
    const char *problem = json_string_value(json_object_get(answer, "problem"));

    (void)request;
    if (problem != NULL && !api->self->stopping)
        journal_report(api->journal, EFFECT_WARNING, node,
                       "the primary on %s was not restarted after its standby: %s", node, problem);
}

/* Returns whether @restart is over. */
static bool advance_pair(struct api *api, const struct status *status,
                         const struct api_pair_restart *restart)
{
    const struct status_pair *pair = find_paired(status, restart->name);
    uint32_t pid = pair != NULL ? find_standby_pid(status, pair) : 0;

    if (pair != NULL && strcmp(pair->primary, restart->primary) != 0)
        return true; /* the change of roles has restarted it */
    if (pid != 0 && pid != restart->standby_pid) {
        ask_nodes(api, NULL, restart->name, pair->primary, on_primary_asked);
        return true;
    }
    if (!mono_reached(os_clock_now(), restart->end))
        return false;
    journal_report(api->journal, EFFECT_WARNING, restart->name,
                   "the primary of %s was not restarted, because its standby has not come back",
                   restart->name);
    return true;
}

static void check_pairs(uv_timer_t *timer)
{
    struct api *api = timer->data;
    struct status *status = self_status(api->self);

    for (size_t i = api->restart_count; status != NULL && i-- > 0;)
        if (advance_pair(api, status, &api->restarts[i]))
            api->restarts[i] = api->restarts[--api->restart_count];
    status_free(status);
    if (api->restart_count == 0)
        uv_timer_stop(timer);
}

/* A second request for a pair replaces the first, so that its primary restarts once. */
static void restart_pair(struct api *api, struct http_request *request, const struct status *status,
                         const struct status_pair *pair)
{
    struct api_pair_restart restart = {.standby_pid = find_standby_pid(status, pair),
                                       .end = mono_add(os_clock_now(), STANDBY_WAIT_MS)};
    size_t at = 0;

    while (at < api->restart_count && strcmp(api->restarts[at].name, pair->name) != 0)
        at++;
    if (at == API_PAIR_RESTARTS_MAX) {
        uv_http_text(request, 409,
                     "%d pairs are being restarted, which is the limit: wait for one\n",
                     API_PAIR_RESTARTS_MAX);
        return;
    }
    snprintf(restart.name, sizeof restart.name, "%s", pair->name);
    snprintf(restart.primary, sizeof restart.primary, "%s", pair->primary);
    api->restarts[at] = restart;
    if (at == api->restart_count)
        api->restart_count++;
    uv_timer_start(&api->restart_timer, check_pairs, CHECK_MS, CHECK_MS);
    ask_nodes(api, request, pair->name, pair->standby, reply_for_all);
}

/* ---- the request ---- */

/* A node without an instance is asked too: it may have stopped the app because of its database. */
static void restart_everywhere(struct api *api, struct http_request *request, const char *name)
{
    struct status *status = self_status(api->self);
    const struct status_pair *pair = status != NULL ? find_paired(status, name) : NULL;

    if (status == NULL)
        api_reply_nomem(request);
    else if (pair != NULL)
        restart_pair(api, request, status, pair);
    else
        ask_nodes(api, request, name, NULL, reply_for_all);
    status_free(status);
}

void api_post_restart(struct api *api, struct http_request *request)
{
    const char *name = NULL, *node = NULL;

    if (json_unpack(api->body, "{s:s, s?s}", "name", &name, "node", &node) != 0)
        uv_http_text(request, 400, "expected {\"name\": \"rest-api\", \"node\": \"pi2\"}\n");
    else if (node == NULL)
        restart_everywhere(api, request, name);
    else
        ask_nodes(api, request, name, node, reply_for_one);
}
