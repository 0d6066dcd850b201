/* The pending work of all nodes: what the core knows of, and what the features are doing. */
#include "agent/core/health/pending.h"

#include <string.h>

#include "agent/daemon/api/inside.h"
#include "agent/daemon/opening_watch.h"
#include "agent/data/roots/uv_relocator.h"
#include "agent/network/certificates/uv_certifier.h"

struct pending_list {
    json_t *items;
    const char *node; /* of the items that are added */
    bool failed;      /* an item is missing for lack of memory */
};

static void add_item(void *context, enum pending_code code, const char *subject)
{
    struct pending_list *list = context;
    json_t *item = json_pack("{s:s, s:s, s:s}", "node", list->node, "code", pending_code_name(code),
                             "subject", subject);

    if (json_array_append_new(list->items, item) != 0)
        list->failed = true;
}

/* An incomplete list could be read as "settled", so it becomes NULL. */
static json_t *finish_list(struct pending_list *list)
{
    if (!list->failed)
        return status_json_list("PendingList", list->items);
    json_decref(list->items);
    return NULL;
}

static enum pending_code classify_job(enum job_kind kind)
{
    if (kind == JOB_RENEWAL)
        return PENDING_CERTIFICATE;
    if (kind == JOB_VERIFY)
        return PENDING_VERIFICATION;
    return kind >= JOB_SURVEY && kind <= JOB_PRUNE ? PENDING_BUILD : PENDING_DATA;
}

static void add_features(const struct api *api, struct pending_list *list)
{
    json_t *operations = data_machine_operations(api->data);
    bool has_operations = operations == NULL || json_array_size(operations) > 0 ||
                          data_machine_is_copying(api->data) || relocator_is_busy(api->relocator) ||
                          one_offs_have_operation(&api->executor->one_offs) ||
                          point_runner_is_busy(&api->executor->points);
    bool is_syncing = api->repository->sync != NULL && !uv_sync_idle(api->repository->sync);
    bool is_pending[PENDING_UNKNOWN] = {
        [PENDING_COMMIT] = is_syncing || opening_watch_is_busy(api->openings),
        [PENDING_PROXY] = proxy_is_changing(api->proxy) || api->executor->enforcer.is_outdated,
        [PENDING_CERTIFICATE] = api->certifier->is_waiting,
        [PENDING_DATA] = has_operations || folders_await_scan(api->executor->folders),
    };

    json_decref(operations);
    for (size_t i = 0; i < api->restart_count; i++)
        add_item(list, PENDING_INSTANCE, api->restarts[i].name);
    for (const struct queued_job *job = api->jobs->first; job != NULL; job = job->next) {
        bool awaits_first_try = job->is_pending && job->retry_ms == 0;

        if (job->is_running || awaits_first_try)
            is_pending[classify_job(job->kind)] = true;
    }
    for (int code = 0; code < PENDING_UNKNOWN; code++)
        if (is_pending[code])
            add_item(list, (enum pending_code)code, "");
}

void api_begin_request(struct api *api, const struct http_request *request)
{
    queue_yield(api->queue);
    if (strcmp(request->method, "GET") != 0)
        queue_settle(api->queue);
}

json_t *api_answer_pending(struct api *api, const json_t *arguments, struct err *err)
{
    struct pending_list list = {.items = json_array(), .node = api->self->name};
    struct status *status;

    (void)arguments;
    queue_settle(api->queue); /* a peer may ask in the turn in which its records came */
    status = self_status(api->self);
    list.failed = status == NULL;
    if (status != NULL)
        pending_check(status, add_item, &list);
    status_free(status);
    add_features(api, &list);
    err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM)); /* the only way to fail */
    return finish_list(&list);
}

static void reply_pending(struct api *api, struct http_request *request, const json_t *answers)
{
    struct pending_list list = {.items = json_array()};

    (void)api;
    for (size_t i = 0; i < json_array_size(answers); i++) {
        const json_t *result = json_array_get(answers, i);
        const char *problem = json_string_value(json_object_get(result, "problem"));
        json_t *items = json_object_get(json_object_get(result, "answer"), "items");

        list.node = json_string_value(json_object_get(result, "node"));
        if (json_array_extend(list.items, items) != 0)
            add_item(&list, PENDING_UNKNOWN, problem != NULL ? problem : "");
    }
    api_reply_json(request, finish_list(&list));
}

void api_get_pending(struct api *api, struct http_request *request)
{
    api_query_nodes(api, request, "pending", json_object(), http_query(request, "node"),
                    reply_pending);
}
