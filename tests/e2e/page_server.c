/* page_server [SCENARIO [PORT]]: serves the status page of a flock made by hand
 * (tests/lib/status_fixture.h) on 127.0.0.1, as agentd serves its own, and prints the port (a free
 * one unless it is said). Beside the page: POST /scenario?name=NAME changes the flock and says so
 * to the streams, POST /quit ends, GET /streams says how many streams are open. */
#include <arpa/inet.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <uv.h>

#include "agent/daemon/web/page.h"
#include "agent/daemon/web/status_json.h"
#include "agent/daemon/web/uv_http.h"
#include "tests/lib/status_fixture.h"

struct server {
    uv_loop_t loop;
    struct uv_http *http;
    uv_timer_t beat;
    struct status_fixture fixture;
};

/* As GET /v1/routes has them. */
static const char routes_text[] =
    "{\"node\": \"pi1\", \"problem\": \"\", \"items\": ["
    "{\"at\": \"http://api.local/\", \"workload\": \"rest-api\", \"requestsPerSecond\": 12.4,"
    " \"errors\": 3, \"p95Ms\": 20, \"endpoints\": [{\"node\": \"pi1\"}, {\"node\": \"pi2\"}]},"
    "{\"at\": \"*:8000\", \"workload\": \"metrics-app\", \"endpoints\": []}]}";

/* As struct page has them. */
static const char deployments_text[] = "[{\"commit\": \"4444444444\", \"subject\": "
                                       "\"<b>a-subject-without-a-space-that-is-wider-than-a-"
                                       "phone\", \"result\": \"failed\", \"seconds\": 5, "
                                       "\"reason\": \"rest-api.0 on pi1 failed 3 times\"},"
                                       " {\"commit\": \"3333333333\", \"subject\": \"two "
                                       "replicas\", \"result\": \"ready\", \"running\": true}]";
static const char usage_text[] = "{\"pi1\": {\"rest-api.0\": {\"cpuPermille\": 1234, "
                                 "\"memoryBytes\": 900000000, \"memoryLimitBytes\": 999000000}}}";

static char *render(const struct server *s, const char *view, size_t *size)
{
    json_t *routes = json_loads(routes_text, 0, NULL);
    struct page page = status_fixture_page(&s->fixture, routes);
    json_t *deployments = json_loads(deployments_text, 0, NULL);
    json_t *usage = json_loads(usage_text, 0, NULL);
    char *html;

    page.deployments = deployments;
    page.usage = usage;
    if (page_render(&page, view, &html, size, NULL) != ERR_NONE)
        abort();
    json_decref(routes);
    json_decref(deployments);
    json_decref(usage);
    return html;
}

static char *render_message(const struct server *s, const char *view)
{
    size_t size;
    char *html = render(s, view, &size);
    char *text = page_message(html);

    free(html);
    return text;
}

static bool is_view(const char *path)
{
    for (const char *const *view = page_views(); *view != NULL; view++)
        if (path != NULL && strcmp(*view, path) == 0)
            return true;
    return false;
}

static void on_beat(uv_timer_t *timer)
{
    struct server *s = timer->data;

    for (const char *const *view = page_views(); s->http != NULL && *view != NULL; view++)
        uv_http_beat(s->http, *view, "event: beat\ndata:\n\n");
}

static char *status_text(const struct server *s)
{
    json_t *document = status_json(&s->fixture.status);
    char *text = document != NULL ? json_dumps(document, JSON_COMPACT) : NULL;

    json_decref(document);
    return text != NULL ? text : strdup("{}");
}

static void get_asset(struct http_request *request, const struct page_asset *asset)
{
    char *copy = malloc(asset->size);

    if (copy == NULL)
        abort();
    memcpy(copy, asset->data, asset->size);
    uv_http_reply(request, 200, asset->type, copy, asset->size, asset->headers);
}

static void set_scenario(struct server *s, struct http_request *request)
{
    const char *name = http_query(request, "name");

    status_fixture_end(&s->fixture);
    if (name == NULL || !status_fixture(name, &s->fixture)) {
        uv_http_text(request, 404, "there is no such scenario\n");
        return;
    }
    for (const char *const *view = page_views(); *view != NULL; view++) {
        char *text = render_message(s, *view);
        uv_http_broadcast(s->http, *view, text);
        free(text);
    }
    uv_http_text(request, 200, "now it is %s\n", name);
}

static void closed(void *context)
{
    struct server *s = context;

    s->http = NULL;
    uv_close((uv_handle_t *)&s->beat, NULL);
}

static void post(struct server *s, struct http_request *request)
{
    if (strcmp(request->path, "/scenario") == 0) {
        set_scenario(s, request);
    } else if (strcmp(request->path, "/quit") == 0) {
        uv_http_text(request, 200, "good bye\n");
        uv_http_close(s->http, closed, s);
    } else {
        uv_http_text(request, 405, "the page is read-only\n");
    }
}

static void handle(void *context, struct http_request *request)
{
    struct server *s = context;
    const struct page_asset *asset = page_asset(request->path);
    const char *view = http_query(request, "view");
    size_t size;
    char *text;

    if (strcmp(request->method, "POST") == 0) {
        post(s, request);
    } else if (is_view(request->path)) {
        text = render(s, request->path, &size);
        uv_http_reply(request, 200, "text/html; charset=utf-8", text, size, page_headers());
    } else if (asset != NULL) {
        get_asset(request, asset);
    } else if (strcmp(request->path, "/v1/status") == 0) {
        text = status_text(s);
        uv_http_reply(request, 200, "application/json", text, strlen(text), NULL);
    } else if (strcmp(request->path, "/live") == 0 && is_view(view)) {
        text = render_message(s, view);
        uv_http_stream(request, view, text, true);
        free(text);
    } else if (strcmp(request->path, "/streams") == 0) {
        uv_http_text(request, 200, "%zu", uv_http_streams(s->http, NULL));
    } else {
        uv_http_text(request, 404, "there is nothing at %s\n", request->path);
    }
}

static int listen_on(uint16_t port)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof address;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    int on = 1;

    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
        bind(fd, (struct sockaddr *)&address, size) != 0 || listen(fd, 64) != 0 ||
        getsockname(fd, (struct sockaddr *)&address, &size) != 0) {
        perror("page_server: listen");
        exit(1);
    }
    printf("%u\n", (unsigned)ntohs(address.sin_port));
    fflush(stdout);
    return fd;
}

int main(int argc, char **argv)
{
    static struct server s;
    struct uv_http_config config = {.handle = handle, .context = &s};
    struct err err;

    if (!status_fixture(argc > 1 ? argv[1] : "healthy", &s.fixture)) {
        fprintf(stderr, "page_server: there is no scenario %s\n", argv[1]);
        return 2;
    }
    config.fd = listen_on(argc > 2 ? (uint16_t)strtoul(argv[2], NULL, 10) : 0);
    uv_loop_init(&s.loop);
    if (uv_http_create(&s.loop, &config, &s.http, &err) != ERR_NONE) {
        fprintf(stderr, "page_server: %s\n", err.text);
        return 1;
    }
    uv_timer_init(&s.loop, &s.beat);
    s.beat.data = &s;
    uv_timer_start(&s.beat, on_beat, 1000, 1000);
    uv_run(&s.loop, UV_RUN_DEFAULT);
    status_fixture_end(&s.fixture);
    return uv_loop_close(&s.loop) != 0;
}
