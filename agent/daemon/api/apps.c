/* Lists workloads, and k3s objects with their pods. Only the node that applies commits to k3s knows
 * the pods, so they are queried on demand. */
#include <stdlib.h>
#include <string.h>

#include "agent/daemon/api/inside.h"
#include "agent/sys/os_clock.h"

#define PODS_MS 5000 /* maximum age of the page's cached pods */

json_t *api_answer_pods(struct api *api, const json_t *arguments, struct err *err)
{
    (void)arguments;
    (void)err;
    return k3s_list_pods(api->k3s);
}

static json_t *all_pods(const json_t *answers)
{
    json_t *all = json_array();
    const json_t *one;
    size_t i;

    json_array_foreach(answers, i, one)
    {
        json_array_extend(all, json_object_get(one, "answer"));
    }
    return all;
}

/* ---- the list ---- */

static const char *text_of(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));

    return text != NULL ? text : "";
}

static void add_pods(json_t *app, const json_t *pods)
{
    json_t *own = json_array(), *pod;
    size_t i;

    json_array_foreach(pods, i, pod)
    {
        if (status_json_owns(text_of(app, "kind"), text_of(app, "namespace"), text_of(app, "name"),
                             pod))
            json_array_append(own, pod);
    }
    json_object_set_new(app, "pods", own);
}

static bool has_workload(const json_t *items, const char *name)
{
    for (size_t i = 0; i < json_array_size(items); i++)
        if (strcmp(text_of(json_array_get(items, i), "name"), name) == 0)
            return true;
    return false;
}

/* Replies to @request. @pods is NULL if they were not requested. */
static void reply_apps(struct api *api, struct http_request *request, const json_t *pods)
{
    const char *name = http_query(request, "name");
    struct status *status = api_take_status(api, request);
    const char *key;
    json_t *items;

    if (status == NULL)
        return;
    items = status_json_apps(status);
    status_free(status);
    key = name == NULL || has_workload(items, name) ? "name" : "app";
    for (size_t i = json_array_size(items); i-- > 0;) {
        json_t *app = json_array_get(items, i);
        if (name != NULL && strcmp(text_of(app, key), name) != 0)
            json_array_remove(items, i);
        else if (pods != NULL && json_object_get(app, "namespace") != NULL)
            add_pods(app, pods);
    }
    if (name == NULL || json_array_size(items) > 0) {
        api_reply_json(request, status_json_list("WorkloadList", items));
        return;
    }
    json_decref(items);
    uv_http_text(request, 404, "there is no workload %s in the desired state. See agentctl apps\n",
                 name);
}

static void reply_with_pods(struct api *api, struct http_request *request, const json_t *answers)
{
    json_t *pods = all_pods(answers);

    reply_apps(api, request, pods);
    json_decref(pods);
}

static bool has_objects(const struct api *api)
{
    struct status *status = self_status(api->self);
    bool yes = status != NULL && status->object_count > 0;

    status_free(status);
    return yes;
}

void api_get_apps(struct api *api, struct http_request *request)
{
    if (http_query(request, "pods") != NULL && has_objects(api))
        api_query_nodes(api, request, "pods", json_object(), NULL, reply_with_pods);
    else
        reply_apps(api, request, NULL);
}

/* ---- the page ---- */

static void cache_pods(struct api *api, struct http_request *request, const json_t *answers)
{
    (void)request;
    if (api->self->stopping)
        return;
    json_decref(api->pods);
    api->pods = all_pods(answers);
}

const json_t *api_pods(struct api *api)
{
    int64_t now = os_clock_now().ms;

    if (api->self->node == NULL || api->self->revoked || api->self->stopping)
        return NULL;
    if ((api->pods == NULL || now - api->pods_queried_ms >= PODS_MS) && has_objects(api)) {
        api->pods_queried_ms = now;
        if (api->pods == NULL)
            api->pods = json_array();
        api_query_nodes(api, NULL, "pods", json_object(), NULL, cache_pods);
    }
    return api->pods;
}
