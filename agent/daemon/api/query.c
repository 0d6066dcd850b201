/* Queries that agents send each other for users: "ask NAME {…}" over the link, answered with JSON.
 * They let a user see and control the whole cluster from any node, and are sent only on demand. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/daemon/api/inside.h"

#define WAIT_MS 5000 /* for all answers */

static const struct {
    const char *name;
    api_answer *answer;
} handlers[] = {{"events", api_answer_events},     {"availability", api_answer_availability},
                {"usage", api_answer_usage},       {"offsite-index", api_answer_offsite_index},
                {"pending", api_answer_pending},   {"restart", api_answer_restart},
                {"drain", api_answer_drain},       {"k3s", api_answer_k3s},
                {"pods", api_answer_pods},         {"data", api_answer_data},
                {"k3s-job", api_answer_k3s_job},   {"k3s-key", api_answer_k3s_key},
                {"builds", api_answer_builds},     {"build-log", api_answer_build_log},
                {"run", api_answer_run},           {"one-off", api_answer_one_off},
                {"refusals", api_answer_refusals}, {"points", api_answer_points},
                {"devices", api_answer_devices},   {"turn", api_answer_turn},
                {"doctor", api_answer_doctor}};

void api_finish_query(json_t *document, const struct err *err, wire_done *done, void *context)
{
    char *text = document != NULL ? json_dumps(document, JSON_COMPACT) : NULL;

    if (text != NULL)
        done(context, ERR_NONE, (uint8_t *)text, strlen(text), "");
    else if (document != NULL || err->code == ERR_NONE)
        done(context, ERR_NOMEM, NULL, 0, err_text(ERR_NOMEM));
    else
        done(context, err->code, NULL, 0, err->text);
    json_decref(document);
}

void api_handle_query(void *context, const char *request, wire_done *done, void *done_context)
{
    struct api *api = context;
    size_t len = strcspn(request, " ");
    json_t *arguments;
    json_t *document = NULL;
    struct err err;

    if (api->self->node != NULL && strncmp(request, "inventory ", len + 1) == 0) {
        api_answer_inventory(api, request + len, done, done_context);
        return;
    }
    arguments = json_loads(request + len, 0, NULL);
    err_set(&err, ERR_VERSION, LINK_UNKNOWN_REQUEST);
    for (size_t i = 0; i < sizeof handlers / sizeof handlers[0]; i++)
        if (strlen(handlers[i].name) == len && strncmp(handlers[i].name, request, len) == 0)
            document =
                api->self->node != NULL
                    ? handlers[i].answer(api, arguments, &err)
                    : (err_set(&err, ERR_UNREACHABLE, "this node is not in a cluster"), NULL);
    json_decref(arguments);
    api_finish_query(document, &err, done, done_context);
}

/* ---- sending queries ---- */

struct queried_node { /* a node to query */
    struct query *query;
    node_id id;
    char name[NODE_NAME_MAX + 1];
    bool replied;
};

struct query {
    struct api *api;
    struct http_request *request; /* NULL if no client is waiting */
    bool finished;                /* done was called, or the request is answered */
    api_answered *done;           /* NULL: of api_relay_query */
    const char *what;
    json_t *arguments;
    json_t *answers; /* received so far */
    size_t count;
    size_t next;    /* the first node that was not queried yet */
    size_t waiting; /* outstanding answers */
    uv_timer_t timer;
    struct queried_node nodes[]; /* room for every node */
};

static void free_query(uv_handle_t *timer)
{
    struct query *a = timer->data;

    json_decref(a->answers);
    json_decref(a->arguments);
    free(a);
}

static void add_result(struct query *a, const struct queried_node *node, const char *member,
                       json_t *value)
{
    json_array_append_new(a->answers, json_pack("{s:s, s:o}", "node", node->name, member, value));
}

/* Calls done once, with the answers so far. */
static void finish_query(struct query *a)
{
    if (!a->finished && a->done != NULL)
        a->done(a->api, a->request, a->answers);
    else if (!a->finished)
        (void)api_only_answer(a->request, a->answers); /* which replies with the problem */
    a->finished = true;
}

static void query_next_nodes(struct query *a);

static void add_reply(const struct queried_node *node, int code, uint8_t *data, size_t size,
                      const char *reason)
{
    struct query *a = node->query;
    json_t *document = code == ERR_NONE ? json_loadb((char *)data, size, 0, NULL) : NULL;

    free(data);
    if (document != NULL)
        add_result(a, node, "answer", document);
    else
        add_result(a, node, "problem",
                   json_string(code == ERR_NONE ? "its answer is not JSON"
                               : code == ERR_VERSION
                                   ? "its agent is too old for this request: upgrade it"
                                   : reason));
}

static void on_reply(void *context, int code, uint8_t *data, size_t size, const char *reason)
{
    struct queried_node *node = context;
    struct query *a = node->query;
    /* Parsing it and writing it again would double the time of a download through this node. */
    bool is_relayed = a->done == NULL && code == ERR_NONE && !a->finished;

    node->replied = true;
    a->waiting--;
    if (is_relayed) {
        uv_http_reply(a->request, 200, "application/json", (char *)data, size, NULL);
        a->finished = true;
    } else {
        add_reply(node, code, data, size, reason);
    }
    query_next_nodes(a);
}

static void query_node(struct query *a, struct queried_node *node)
{
    json_t *own = json_object();
    const char *name;
    json_t *value;
    char *arguments;
    char *text = NULL;

    json_object_foreach(a->arguments, name, value)
    {
        json_t *of_node = json_object_get(value, node->name); /* NULL unless value is an object */
        if (json_is_object(value))
            value = of_node != NULL ? of_node : json_object_get(value, "*");
        json_object_set(own, name, value);
    }
    arguments = json_dumps(own, JSON_COMPACT);
    if (arguments == NULL || asprintf(&text, "%s %s", a->what, arguments) < 0)
        on_reply(node, ERR_NOMEM, NULL, 0, err_text(ERR_NOMEM));
    else
        wire_query(a->api->wire, node->id, text, on_reply, node);
    free(text);
    free(arguments);
    json_decref(own);
}

static void query_next_nodes(struct query *a)
{
    while (!a->finished && a->next < a->count && a->waiting < API_PARALLEL_MAX) {
        struct queried_node *node = &a->nodes[a->next++];
        a->waiting++;
        query_node(a, node);
    }
    if (a->waiting > 0)
        return;
    finish_query(a);
    if (!uv_is_closing((uv_handle_t *)&a->timer))
        uv_close((uv_handle_t *)&a->timer, free_query);
}

static void on_timeout(uv_timer_t *timer)
{
    struct query *a = timer->data;

    for (size_t i = 0; i < a->count; i++)
        if (!a->nodes[i].replied)
            add_result(a, &a->nodes[i], "problem", json_string("no answer in time"));
    finish_query(a);
}

static void select_nodes(struct query *a, const struct status *status, const char *only)
{
    for (size_t i = 0; i < status->node_count; i++) {
        const struct status_node *node = &status->nodes[i];
        struct queried_node *to = &a->nodes[a->count];
        bool reachable = node->self || node->state == STATUS_ALIVE || node->state == STATUS_SUSPECT;
        if (only != NULL ? strcmp(only, node->name) != 0 : node->role == VALUE_ROLE_WITNESS)
            continue;
        *to = (struct queried_node){.query = a, .id = node->id};
        snprintf(to->name, sizeof to->name, "%s", node->name);
        if (reachable)
            a->count++;
        else if (only != NULL)
            add_result(a, to, "problem",
                       json_sprintf("it is %s", status_member_state_name(node->state)));
    }
}

void api_query_nodes(struct api *api, struct http_request *request, const char *what,
                     json_t *arguments, const char *only, api_answered *done)
{
    struct status *status = self_status(api->self);
    struct query *a =
        status != NULL ? calloc(1, sizeof *a + status->node_count * sizeof a->nodes[0]) : NULL;
    json_t *answers = json_array();

    if (a == NULL || answers == NULL || arguments == NULL) {
        if (request != NULL)
            api_reply_nomem(request);
        json_decref(arguments);
        json_decref(answers);
        free(a);
        status_free(status);
        return;
    }
    *a = (struct query){.api = api,
                        .request = request,
                        .done = done,
                        .what = what,
                        .arguments = arguments,
                        .answers = answers};
    select_nodes(a, status, only);
    status_free(status);
    if (only != NULL && a->count == 0 && json_array_size(answers) == 0) {
        uv_http_text(request, 404, "there is no node %.64s. See agentctl members\n", only);
        a->finished = true;
    }
    uv_timer_init(api->self->loop, &a->timer);
    a->timer.data = a;
    uv_timer_start(&a->timer, on_timeout, WAIT_MS, 0);
    query_next_nodes(a);
}

json_t *api_only_answer(struct http_request *request, const json_t *answers)
{
    const json_t *one = json_array_get(answers, 0);
    json_t *answer = json_object_get(one, "answer");

    if (answer == NULL)
        uv_http_text(request, 503, "%s: %s\n", json_string_value(json_object_get(one, "node")),
                     json_string_value(json_object_get(one, "problem")));
    return answer;
}

void api_relay_query(struct api *api, struct http_request *request, const char *what,
                     json_t *arguments, const char *node)
{
    api_query_nodes(api, request, what, arguments, node, NULL);
}
