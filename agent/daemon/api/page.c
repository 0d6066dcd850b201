/* The routes of the status page on port 8800. All but the webhook are read-only. The JSON is the
 * same as on the control socket. site.c serves the same views to devices that sign in. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/daemon/api/inside.h"
#include "agent/daemon/web/page.h"
#include "agent/daemon/web/uv_gzip.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_socket.h"
#include "proto/base/quote.h"

#define HTML "text/html; charset=utf-8"
#define CHANGED_MS 400   /* minimum time between updates of the status stream */
#define TICK_MS 1000     /* one tick: open views are rendered this often */
#define FIGURES_TICKS 60 /* between updates of a view in which only numbers changed */
#define RETRY_MS 20      /* while the view of an app waits for its lists */
#define SAME_MS 30000    /* equal events of two nodes within this time are shown once */
#define BEAT_TICKS 3 /* between heartbeats; app.js shows the agent as down if it misses several */

/* ---- the views ---- */

struct page_data { /* a page and the data that it borrows */
    struct page page;
    struct page_event events[API_LIST_DEFAULT];
    struct status *status;
    json_t *routes;
    struct page_reader reader;
    struct page_task tasks[PAGE_TASKS_MAX];
};

static struct page_event own_event(const struct journal_event *event)
{
    return (struct page_event){.time_ms = event->time_ms,
                               .severity = journal_severity(event->severity),
                               .subject = event->subject,
                               .text = event->text};
}

static struct page_event other_event(const json_t *event)
{
    return (struct page_event){.time_ms = json_integer_value(json_object_get(event, "timeMs")),
                               .severity = json_string_value(json_object_get(event, "severity")),
                               .subject = json_string_value(json_object_get(event, "subject")),
                               .text = json_string_value(json_object_get(event, "text")),
                               .node = json_string_value(json_object_get(event, "node"))};
}

static bool same_node(const struct page_event *a, const struct page_event *b)
{
    return a->node == b->node ||
           (a->node != NULL && b->node != NULL && strcmp(a->node, b->node) == 0);
}

/* True if the page already has the same event from another node. */
static bool is_shown(const struct page *page, const struct page_event *event)
{
    for (size_t i = 0; i < page->event_count; i++) {
        const struct page_event *before = &page->events[i];
        if (!same_node(before, event) && strcmp(before->text, event->text) == 0 &&
            strcmp(before->subject, event->subject) == 0 &&
            before->time_ms - event->time_ms < SAME_MS)
            return true;
    }
    return false;
}

/* Merges the events of this node and the others, newest first. */
static void gather_events(struct api *api, struct page_data *data)
{
    struct page *page = &data->page;
    const json_t *others = api_others_events(api);
    size_t left = json_array_size(others);
    uint64_t number = api->journal->count;

    while (page->event_count < API_LIST_DEFAULT) {
        const struct journal_event *own = journal_find(api->journal, number);
        struct page_event event = {0};
        if (left > 0)
            event = other_event(json_array_get(others, left - 1));
        if (own == NULL && left == 0)
            break;
        if (own != NULL && (left == 0 || own->time_ms >= event.time_ms)) {
            event = own_event(own);
            number--;
        } else {
            left--;
        }
        if (!is_shown(page, &event))
            data->events[page->event_count++] = event;
    }
}

/* Takes over @status, a result of self_status. Returns false if memory has run out. */
static bool gather_page(struct api *api, struct status *status, struct page_data *data)
{
    struct page *page = &data->page;

    data->status = status;
    data->routes = data->status != NULL ? api_routes(api, data->status) : NULL;
    *page = (struct page){.status = data->status,
                          .self_name = api->self->name,
                          .port = api->self->config->web.listen.port,
                          .own_host = site_host(api),
                          .events = data->events,
                          .routes = data->routes,
                          .pods = api_pods(api),
                          .data = api->folders,
                          .usage = api->usage,
                          .deployments = api->deployments,
                          .history = &api->recorder->history,
                          .alerts = api->alerts,
                          .firing = api_firing(api, data->status),
                          .logs = api->self->config->web.logs};
    gather_events(api, data);
    return data->status != NULL || api->self->node == NULL;
}

/* @request is NULL for a stream, which everybody gets alike. */
static void add_reader(const struct api *api, const struct http_request *request,
                       struct page_data *data)
{
    struct page *page = &data->page;

    page->is_at_own_host = request != NULL && uv_http_is_proxied(request);
    if (!page->is_at_own_host || !site_find_reader(api, request, &data->reader))
        return;
    page->reader = &data->reader;
    page->tasks = data->tasks;
    page->task_count = site_list_tasks(api, page->reader, data->tasks);
    page->logs = page->logs || page_may_read_logs(page->reader, NULL);
}

static void release_page(struct page_data *data)
{
    json_decref(data->routes);
    status_free(data->status);
}

/* What only one view shows is read only for that view. False: no refresh has started. */
static bool refresh_view(struct api *api, const char *view, struct http_request *request)
{
    if (strcmp(view, "/data") == 0)
        return api_refresh_data(api, request);
    if (strcmp(view, "/apps") == 0)
        return api_refresh_usage(api, request);
    return strcmp(view, "/deployments") == 0 && api_refresh_deployments(api, request);
}

/* Returns NULL if memory runs out. */
static char *render_view(struct api *api, const struct http_request *request, const char *view,
                         size_t *size, uint64_t *digest)
{
    struct page_data data;
    bool is_gathered;
    char *html = NULL;

    (void)refresh_view(api, view, NULL);
    is_gathered = gather_page(api, self_status(api->self), &data);
    add_reader(api, request, &data);
    if (is_gathered && page_render(&data.page, view, &html, size, digest) != ERR_NONE)
        html = NULL;
    release_page(&data);
    return html;
}

static void reply_view(struct api *api, struct http_request *request)
{
    size_t size;
    char *html = render_view(api, request, request->path, &size, NULL);

    if (html == NULL)
        api_reply_nomem(request);
    else
        gzip_reply(request, HTML, html, size, page_headers());
}

void api_refreshed(struct api *api, struct http_request *request)
{
    if (request != NULL && api->self->stopping)
        uv_http_text(request, 503, "agentd is stopping\n");
    else if (request != NULL)
        reply_view(api, request);
}

static void get_view(struct api *api, struct http_request *request)
{
    if (!refresh_view(api, request->path, request))
        reply_view(api, request);
}

/* ---- the views that depend on the reader ---- */

void site_reply(struct api *api, struct http_request *request, unsigned status,
                const struct page_dialog *dialog)
{
    struct page_data data;
    bool is_gathered = gather_page(api, self_status(api->self), &data) && data.status != NULL;
    char *html;
    size_t size;

    add_reader(api, request, &data);
    if (is_gathered && page_render_dialog(&data.page, dialog, &html, &size) == ERR_NONE)
        uv_http_reply(request, status, HTML, html, size, page_headers());
    else
        api_reply_nomem(request);
    release_page(&data);
}

/* As over ssh, a limited key gets no message that quotes a program. */
static bool shows_output(const struct api *api, const struct http_request *request)
{
    struct page_reader reader;

    return site_find_reader(api, request, &reader) && page_may_read_logs(&reader, NULL);
}

/* Takes over @status. */
static void reply_app(struct api *api, struct http_request *request, struct status *status,
                      const char *name)
{
    json_t *instances = data_expected(api->self, status);
    const struct page_app app = {name, instances,
                                 app_lists_get(&api->app_lists, name, shows_output(api, request))};
    struct page_data data;
    bool is_gathered;
    char *html;
    size_t size;

    is_gathered = gather_page(api, status, &data) && instances != NULL;
    add_reader(api, request, &data);
    data.page.logs = data.page.logs || page_may_read_logs(data.page.reader, name);
    data.page.app = &app;
    if (is_gathered && page_render(&data.page, request->path, &html, &size, NULL) == ERR_NONE)
        gzip_reply(request, HTML, html, size, page_headers());
    else
        api_reply_nomem(request);
    release_page(&data);
    json_decref(instances);
}

/* Whether the nodes have been asked for a first sample. That query has a time limit. */
static bool awaits_usage(const struct api *api)
{
    return api->usage == NULL && os_clock_now().ms < api->usage_due_ms;
}

static void get_app(struct api *api, struct http_request *request)
{
    const char *name = request->path + strlen(PAGE_APP_PATH);
    struct status *status = api_take_status(api, request);

    if (status == NULL)
        return;
    (void)api_refresh_usage(api, NULL);
    if (!page_has_app(status, name)) {
        uv_http_text(request, 404, "there is no app %.64s. /apps lists them\n", name);
    } else if (app_lists_refresh(&api->app_lists, status, name, shows_output(api, request)) ||
               awaits_usage(api)) {
        http_retry_in(request, RETRY_MS);
    } else {
        reply_app(api, request, status, name);
        return;
    }
    status_free(status);
}

/* The app of the workload or instance @name, or NULL. */
static const char *find_app_of(const struct api *api, const char *name)
{
    const struct desired *desired = node_desired(api->self->node);
    const struct desired_workload *w;
    char workload[NODE_NAME_MAX + 1];

    if (name == NULL || desired == NULL ||
        name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-.")] != '\0')
        return NULL;
    snprintf(workload, sizeof workload, "%.*s", (int)strcspn(name, "."), name);
    w = desired_workload(desired, workload);
    return w != NULL ? w->app : NULL;
}

static void get_log(struct api *api, struct http_request *request)
{
    struct page_reader reader;
    bool is_signed_in = site_find_reader(api, request, &reader);
    const char *app = find_app_of(api, http_query(request, "name"));

    if (api->self->config->web.logs || (is_signed_in && page_may_read_logs(&reader, app)))
        api_get_logs(api, request);
    else if (is_signed_in)
        uv_http_text(request, 403,
                     "the key that has signed this device in may not read this log\n");
    else
        uv_http_text(request, 404,
                     "there is nothing at /log unless you sign in. To do that: ssh "
                     "covey@%s.local page\n",
                     api->self->name);
}

void api_log_page(struct api *api, struct http_request *request, const char *name,
                  const char *lines, const char *problem)
{
    const char *search = http_query(request, "search");
    const struct page_log log = {
        .name = name, .search = search != NULL ? search : "", .lines = lines, .problem = problem};
    bool whole = http_query(request, "follow") == NULL;
    struct page_data data = {0};
    bool is_gathered =
        !whole || (gather_page(api, self_status(api->self), &data) && data.status != NULL);
    char *html = NULL;
    size_t size;

    add_reader(api, request, &data);
    if (!is_gathered || page_log(whole ? &data.page : NULL, &log, &html, &size) != ERR_NONE)
        api_reply_nomem(request);
    else
        gzip_reply(request, HTML, html, size, page_headers());
    release_page(&data);
}

/* ---- live updates of the views ---- */

static const char *known_view(const char *path)
{
    for (const char *const *view = page_views(); *view != NULL; view++)
        if (path != NULL && strcmp(*view, path) == 0)
            return *view;
    return NULL;
}

static void send_view(struct api *api, size_t i, const char *view)
{
    struct api_view *sent = &api->views[i];
    uint64_t digest = 0;
    size_t size;
    char *text, *message;

    if (uv_http_streams(api->page, view) == 0)
        return;
    text = render_view(api, NULL, view, &size, &digest);
    if (text != NULL && digest == sent->digest && ++sent->ticks < FIGURES_TICKS) {
        free(text);
        return;
    }
    *sent = (struct api_view){.digest = digest};
    message = text != NULL ? page_message(text) : NULL;
    if (message != NULL)
        uv_http_broadcast(api->page, view, message);
    free(message);
    free(text);
}

/* Sends changed views and heartbeats while any browser is connected. */
static void on_tick(uv_timer_t *timer)
{
    struct api *api = timer->data;
    bool watched = false;

    if (api->page == NULL || api->self->stopping)
        return;
    for (size_t i = 0; page_views()[i] != NULL; i++) {
        const char *view = page_views()[i];
        watched = watched || uv_http_streams(api->page, view) > 0;
        send_view(api, i, view);
        if (api->view_ticks % BEAT_TICKS == 0)
            uv_http_beat(api->page, view, "event: beat\ndata:\n\n");
    }
    api->view_ticks++;
    if (watched)
        uv_timer_start(timer, on_tick, TICK_MS, 0);
}

static void get_live(struct api *api, struct http_request *request)
{
    const char *view = known_view(http_query(request, "view"));
    size_t size;
    char *html, *text;

    if (view == NULL) {
        uv_http_text(request, 404, "there is no such view\n");
        return;
    }
    html = render_view(api, NULL, view, &size, NULL);
    text = html != NULL ? page_message(html) : NULL;
    free(html);
    if (text == NULL)
        api_reply_nomem(request);
    else
        uv_http_stream(request, view, text, true);
    free(text);
    if (!uv_is_active((uv_handle_t *)&api->view_timer))
        uv_timer_start(&api->view_timer, on_tick, TICK_MS, 0);
}

/* ---- the status stream, for programs ---- */

/* "event: status\ndata: {…}\n\n", or NULL. */
static char *stream_text(struct api *api)
{
    json_t *document = api_status(api);
    json_t *events = api_events(api, 0, API_LIST_DEFAULT);
    json_t *newest_first = json_array();
    struct text text = {0};
    char *json;

    for (size_t i = json_array_size(events); i-- > 0;)
        json_array_append(newest_first, json_array_get(events, i));
    json_decref(events);
    json_object_set_new(document, "events", newest_first);
    json = document != NULL ? json_dumps(document, JSON_COMPACT) : NULL;
    json_decref(document);
    if (json == NULL)
        return NULL;
    text_put(&text, "event: status\ndata: ");
    quote_filter(json, strlen(json), QUOTE_HIDE_IN_JSON, &text);
    text_put(&text, "\n\n");
    free(json);
    return text_take(&text);
}

static void on_changed(uv_timer_t *timer)
{
    struct api *api = timer->data;
    char *text;

    if (api->page == NULL || uv_http_streams(api->page, "") == 0)
        return;
    text = stream_text(api);
    if (text != NULL)
        uv_http_broadcast(api->page, "", text);
    free(text);
}

void api_changed(void *context)
{
    struct api *api = context;

    if (api->page == NULL || api->self->stopping || uv_http_streams(api->page, "") == 0 ||
        uv_is_active((uv_handle_t *)&api->changed))
        return;
    uv_timer_start(&api->changed, on_changed, CHANGED_MS, 0);
}

static void get_stream(struct api *api, struct http_request *request)
{
    char *text = stream_text(api);

    if (text == NULL)
        api_reply_nomem(request);
    else
        uv_http_stream(request, "", text, false);
    free(text);
}

static void get_asset(struct http_request *request, const struct page_asset *asset)
{
    const char *known = http_header(request, "If-None-Match");
    char *copy;

    if (known != NULL && strcmp(known, asset->etag) == 0) {
        uv_http_reply(request, 304, asset->type, NULL, 0, asset->headers);
        return;
    }
    copy = malloc(asset->size + 1);
    if (copy == NULL) {
        api_reply_nomem(request);
        return;
    }
    memcpy(copy, asset->data, asset->size);
    uv_http_reply(request, 200, asset->type, copy, asset->size, asset->headers);
}

void api_get_page(struct api *api, struct http_request *request)
{
    const struct page_asset *asset = page_asset(request->path);

    if (strcmp(request->path, "/ca.crt") == 0)
        api_get_ca(api, request);
    else if (known_view(request->path) != NULL)
        get_view(api, request);
    else if (strcmp(request->path, "/log") == 0 && api->self->node != NULL)
        get_log(api, request);
    else if (text_starts_with(request->path, PAGE_APP_PATH) && api->self->node != NULL)
        get_app(api, request);
    else if (asset != NULL)
        get_asset(request, asset);
    else
        uv_http_text(request, 404, "there is nothing at %s\n", request->path);
}

/* A tunnel or a proxy names its client last in X-Forwarded-For. */
static bool is_from_home(const struct api *api, const struct http_request *request)
{
    const struct home home = self_home(api->self);
    const char *forwarded = http_header(request, "X-Forwarded-For");
    struct addr client = os_sockaddr_get(http_peer(request));

    if (!home_has_client(&home, &client))
        return false;
    if (forwarded == NULL)
        return true;
    if (strrchr(forwarded, ',') != NULL)
        forwarded = strrchr(forwarded, ',') + 1;
    return addr_parse(forwarded + strspn(forwarded, " "), 0, &client, NULL) == ERR_NONE &&
           home_has_client(&home, &client);
}

/* tools/reference.py puts these lines into the manual, and requires one for each path below.
 *
 * GET /apps/NAME: The status page: the view of one app.
 * GET /ca.crt: The certificate of the cluster CA, if a Route uses it.
 * GET /live: Server-sent events with the HTML of a view of the status page. Query: view.
 * GET /log: With web.logs, a page with the last log lines of a workload. Query: name, search.
 * GET /v1/status: The same document as on the control socket, without quoted output.
 * GET /v1/stream: Server-sent events: the status and the latest events, after each change.
 * GET /v1/targets: Scrape targets, in the format of Prometheus' HTTP service discovery.
 * GET /v1/alerts: The agent's alerts, in Alertmanager's format.
 * GET /metrics: This node's metrics, in the Prometheus or OpenMetrics text format.
 * GET /metrics/k3s: The metrics of k3s. Query: of (apiserver, kubelet or cadvisor), node.
 * POST /v1/webhook: Fetches the Git remotes now. Requires GitHub's X-Hub-Signature-256 header.
 */
void api_page(void *context, struct http_request *request)
{
    struct api *api = context;

    queue_yield(api->queue);
    if (strcmp(request->path, "/v1/webhook") == 0 && strcmp(request->method, "POST") == 0)
        api_post_webhook(api, request);
    else if (!is_from_home(api, request))
        uv_http_text(request, 403,
                     "this page answers only the home network, and not the router's own address: "
                     "see privateNetworks in Covey's manual\n");
    else if (strcmp(request->method, "GET") != 0 && strcmp(request->method, "HEAD") != 0)
        uv_http_text(request, 405, "the page is read-only: use agentctl to change something\n");
    else if (strcmp(request->path, "/live") == 0)
        get_live(api, request);
    else if (strcmp(request->path, "/v1/status") == 0)
        api_reply_json(request, api_status(api));
    else if (strcmp(request->path, "/v1/stream") == 0)
        get_stream(api, request);
    else if (strcmp(request->path, "/metrics") == 0)
        api_get_metrics(api, request);
    else if (strcmp(request->path, "/metrics/k3s") == 0 && api->self->node != NULL)
        api_get_k3s_metrics(api, request);
    else if (strcmp(request->path, "/v1/targets") == 0 && api->self->node != NULL)
        api_get_targets(api, request);
    else if (strcmp(request->path, "/v1/alerts") == 0 && api->self->node != NULL)
        api_get_alerts(api, request);
    else
        api_get_page(api, request);
}
