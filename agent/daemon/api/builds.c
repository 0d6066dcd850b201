/* The results of builds and downloads on all nodes, and their logs, for agentctl builds. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/daemon/api/inside.h"
#include "agent/deploy/builds/helper/os_results.h"
#include "proto/base/unicode.h"

#define LOG_TAIL_BYTES (64 * 1024)

/* A compiler may print anything, and JSON takes only UTF-8. */
static json_t *text_json(const char *text)
{
    char *copy = strdup(text);
    json_t *string = copy != NULL ? json_string(utf8_repair(copy)) : NULL;

    free(copy);
    return string;
}

/* ---- the list ---- */

struct listing {
    const struct builder *builder;
    json_t *items;
};

static json_t *item_json(const char *id, const char *workload, const char *state, bool used,
                         const char *message, const struct result_info *info)
{
    return json_pack("{s:s, s:s, s:s, s:b, s:o, s:I, s:I, s:o, s:o*}", "id", id, "workload",
                     workload, "state", state, "inUse", used, "message", text_json(message),
                     "bytes", (json_int_t)info->bytes, "durationMs", (json_int_t)info->duration_ms,
                     "finished", status_json_time(info->finished), "fromPeer",
                     text_equals(info->cause, RESULTS_RECEIVED) ? json_true() : NULL);
}

static const char *name_state(const struct plan_item *item)
{
    if (item->job.is_running)
        return item->job.kind == JOB_DOWNLOAD ? "downloading" : "building";
    if (item->shown.state == PREREQUISITE_MET)
        return "ready";
    if (item->shown.state == PREREQUISITE_FAILED)
        return "failed";
    return item->shown.state == PREREQUISITE_BLOCKED ? "retrying" : "queued";
}

static bool is_listed(const struct plan *plan, size_t count, const char *id)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(plan->items[i].id, id) == 0)
            return true;
    return false;
}

static void add_unused(void *context, const char *id, const struct result_info *info)
{
    const struct listing *listing = context;
    char workload[NODE_NAME_MAX + 1];

    if (is_listed(&listing->builder->plan, listing->builder->plan.count, id))
        return;
    builder_read_workload(listing->builder, id, workload);
    json_array_append_new(listing->items,
                          item_json(id, name_valid(workload) ? workload : "",
                                    info->ready ? "ready" : "failed", false, info->cause, info));
}

static json_t *describe_item(const struct api *api, const struct plan_item *item)
{
    const struct desired *desired = api->self->node != NULL ? node_desired(api->self->node) : NULL;
    const struct desired_workload *w =
        desired != NULL ? desired_workload(desired, item->workload) : NULL;
    struct result_info info;
    json_t *json;

    (void)results_read(api->self->config->state_dir, item->id, &info);
    json = item_json(item->id, item->workload, name_state(item), true,
                     info.ready ? info.cause : item->shown.reason, &info);
    if (item->job.is_running && item->awaits_peer)
        json_object_set_new(json, "fromPeer", json_true());
    if (w != NULL)
        json_object_set_new(json, "app", json_string(w->app));
    return json;
}

/* Adds those of the comma-separated @ids that no commit uses any more. */
static void add_named_unused(struct listing *listing, const char *state_dir, const char *ids)
{
    char id[RESULTS_ID_MAX];
    struct result_info info;

    for (size_t len; *ids != '\0'; ids += len + (ids[len] == ',')) {
        len = strcspn(ids, ",");
        snprintf(id, sizeof id, "%.*s", (int)len, ids);
        if (results_id_is_valid(id) && (results_read(state_dir, id, &info) || info.finished != 0))
            add_unused(listing, id, &info);
    }
}

/* A push asks twice a second, and only for what is unfinished or what it has been following. */
json_t *api_answer_builds(struct api *api, const json_t *arguments, struct err *err)
{
    struct listing listing = {&api->executor->builder, json_array()};
    const struct plan *plan = &listing.builder->plan;
    const char *state_dir = api->self->config->state_dir;
    const char *ids = json_string_value(json_object_get(arguments, "unfinishedOr"));

    (void)err;
    for (size_t i = 0; i < plan->count; i++) {
        const struct plan_item *item = &plan->items[i];
        bool is_ready = strcmp(name_state(item), "ready") == 0;

        if (ids != NULL && is_ready && strstr(ids, item->id) == NULL)
            continue;
        if (!is_listed(plan, i, item->id))
            json_array_append_new(listing.items, describe_item(api, item));
    }
    if (ids != NULL)
        add_named_unused(&listing, state_dir, ids);
    else
        results_list(state_dir, add_unused, &listing);
    return json_pack("{s:o}", "items", listing.items);
}

static void reply_builds(struct api *api, struct http_request *request, const json_t *answers)
{
    json_t *items = json_array(), *problems = json_array(), *document, *item;
    const json_t *one;
    size_t i, k;

    (void)api;
    json_array_foreach(answers, i, one)
    {
        if (json_object_get(one, "problem") != NULL)
            json_array_append(problems, (json_t *)one);
        json_array_foreach(json_object_get(json_object_get(one, "answer"), "items"), k, item)
        {
            json_object_set(item, "node", json_object_get(one, "node"));
            json_array_append(items, item);
        }
    }
    document = status_json_list("BuildList", items);
    json_object_set_new(document, "problems", problems);
    api_reply_json(request, document);
}

void api_get_builds(struct api *api, struct http_request *request)
{
    json_t *arguments = json_pack("{s:s*}", "unfinishedOr", http_query(request, "unfinishedOr"));

    if (arguments != NULL)
        api_query_nodes(api, request, "builds", arguments, http_query(request, "node"),
                        reply_builds);
    else
        uv_http_text(request, 400, "expected ids, as agentctl builds lists them\n");
}

/* ---- a log ---- */

/* The length of the whole lines in @text. A line that fills the buffer counts as whole. */
static ssize_t measure_lines(const char *text, ssize_t len)
{
    const char *end = memrchr(text, '\n', (size_t)len);

    if (end != NULL)
        return end + 1 - text;
    return len == LOG_TAIL_BYTES ? len : 0;
}

/* The file @fd at @offset, without a line that is still growing; or with -1, its last lines. */
static json_t *read_log(int fd, const char *path, off_t offset, bool grows)
{
    char *text = malloc(LOG_TAIL_BYTES + 1);
    off_t size = lseek(fd, 0, SEEK_END), tail = size > LOG_TAIL_BYTES ? size - LOG_TAIL_BYTES : 0;
    bool is_replaced = offset > size; /* by the log of another try */
    off_t from = offset >= 0 && !is_replaced ? offset : tail;
    ssize_t len = text != NULL ? pread(fd, text, LOG_TAIL_BYTES, from) : -1;
    json_t *document = NULL;

    if (len >= 0) {
        const char *line = offset < 0 && from > 0 ? memchr(text, '\n', (size_t)len) : NULL;

        if (offset >= 0 && (grows || len == LOG_TAIL_BYTES))
            len = measure_lines(text, len);
        for (ssize_t i = 0; i < len; i++)
            if (text[i] == '\0')
                text[i] = '?';
        text[len] = '\0';
        document = json_pack("{s:s, s:s, s:o, s:b, s:s, s:I}", "apiVersion", API_VERSION, "kind",
                             "BuildLog", "log", text_json(line != NULL ? line + 1 : text),
                             "truncated", from > 0, "path", path, "next", (json_int_t)from + len);
    }
    free(text);
    return document;
}

json_t *api_answer_build_log(struct api *api, const json_t *arguments, struct err *err)
{
    const char *id = json_string_value(json_object_get(arguments, "id"));
    const json_t *from = json_object_get(arguments, "from");
    char path[PATH_MAX];
    json_t *document;
    int fd = -1;

    if (id != NULL && results_id_is_valid(id) &&
        results_log(api->self->config->state_dir, id, path))
        fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) {
        err_set(err, ERR_NOTFOUND, "this build has no log: it has not started, or was removed");
        return NULL;
    }
    document = read_log(fd, path, from != NULL ? (off_t)json_integer_value(from) : -1,
                        plan_is_running(&api->executor->builder.plan, id));
    close(fd);
    if (document == NULL)
        err_set(err, ERR_IO, "cannot read %.200s", path);
    return document;
}

void api_get_build_log(struct api *api, struct http_request *request)
{
    const char *id = http_query(request, "id"), *node = http_query(request, "node");
    json_int_t from = api_query_number(request, "from", -1);

    if (id == NULL || node == NULL || !results_id_is_valid(id))
        uv_http_text(request, 400, "expected ?node=NODE&id=ID, as agentctl builds lists them\n");
    else
        api_relay_query(api, request, "build-log", json_pack("{s:s, s:I}", "id", id, "from", from),
                        node);
}

/* ---- an image in a registry ---- */

static void reply_image(void *request, const char *output, const struct err *err)
{
    json_t *document = output != NULL ? json_loads(output, 0, NULL) : NULL;

    if (output == NULL) {
        api_reply_error(request, err);
        return;
    }
    json_object_set_new(document, "apiVersion", json_string(API_VERSION));
    json_object_set_new(document, "kind", json_string("Image"));
    api_reply_json(request, document);
}

void api_post_image_tag(struct api *api, struct http_request *request)
{
    bool lists_tags = json_is_true(json_object_get(api->body, "newerTag"));
    const struct registry_order order = {
        .verb = lists_tags ? "newer-tag" : "check",
        .image = api_body_string(api, request, "image", "nginx:1.27"),
        .workload = json_string_value(json_object_get(api->body, "workload")),
        .done = reply_image,
        .context = request};
    struct err err;

    if (order.image != NULL &&
        registry_client_ask(&api->executor->builder.registries, &order, &err) != ERR_NONE)
        api_reply_error(request, &err);
}

void api_post_image(struct api *api, struct http_request *request)
{
    const json_t *architectures = json_object_get(api->body, "architectures");
    struct registry_order order = {.verb = "describe",
                                   .image = api_body_string(api, request, "image", "nginx:1.27"),
                                   .login = json_string_value(json_object_get(api->body, "login")),
                                   .workload =
                                       json_string_value(json_object_get(api->body, "workload")),
                                   .done = reply_image,
                                   .context = request};
    struct err err;

    if (order.image == NULL)
        return;
    for (size_t i = 0; i < REGISTRY_ARCHITECTURES_MAX; i++)
        order.architectures[i] = json_string_value(json_array_get(architectures, i));
    if (order.architectures[0] == NULL)
        order.architectures[0] = api->executor->builder.platform.architecture;
    if (registry_client_ask(&api->executor->builder.registries, &order, &err) != ERR_NONE)
        api_reply_error(request, &err);
}
