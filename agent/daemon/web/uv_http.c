#include "agent/daemon/web/uv_http.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>
#include <uv.h>

#include "agent/daemon/web/uv_gzip.h"
#include "proto/base/quote.h"

#define FILES_BODY_MAX ((size_t)1 << 20) /* bytes of the files of one commit */
#define MEMORY_PER_CONNECTION 32768      /* request line and headers; more is answered by 431 */
#define TEXT_MAX 1024
#define MESSAGE_TYPE "text/plain; charset=utf-8"

struct uv_http {
    struct uv_http_config config;
    struct http_server *server;
    uv_poll_t poll;
    uv_timer_t timer;
    bool running; /* within http_server_run */
    int handles;
    void (*closed)(void *context); /* NULL: it is not closing */
    void *closed_context;
};

struct own_request {
    struct http_request request;
    bool is_proxied;
    char job_id[NODE_ID_TEXT];
};

bool uv_http_is_proxied(const struct http_request *request)
{
    return ((const struct own_request *)request)->is_proxied;
}

char *uv_http_job_id(struct http_request *request)
{
    return ((struct own_request *)request)->job_id;
}

/* ---- answers ---- */

/* Only a client of the control socket may read every log, and so the quotes from them. */
static enum quote_view choose_view(const struct http_request *request, bool is_json)
{
    if (request->local && http_header(request, QUOTE_HIDE_HEADER) == NULL)
        return QUOTE_SHOW;
    return is_json ? QUOTE_HIDE_IN_JSON : QUOTE_HIDE;
}

static bool keeps_marks(const struct http_request *request)
{
    return choose_view(request, false) == QUOTE_SHOW &&
           http_header(request, QUOTE_MARK_HEADER) != NULL;
}

void uv_http_reply(struct http_request *request, unsigned status, const char *type, char *body,
                   size_t size, const char *const *headers)
{
    bool is_json = text_equals(type, "application/json");

    if ((is_json || text_equals(type, MESSAGE_TYPE)) && quote_has_marks(body, size) &&
        !keeps_marks(request)) {
        struct text filtered = {0};

        quote_filter(body, size, choose_view(request, is_json), &filtered);
        free(body);
        size = filtered.failed ? 0 : filtered.size;
        status = filtered.failed ? 500 : status;
        body = text_take(&filtered);
    }
    http_reply(request, status, type, headers, body, size, HTTP_BODY_OWNED);
}

void uv_http_text(struct http_request *request, unsigned status, const char *format, ...)
{
    char *text = malloc(TEXT_MAX);
    va_list args;
    int n = 0;

    va_start(args, format);
    if (text != NULL)
        n = vsnprintf(text, TEXT_MAX, format, args);
    va_end(args);
    if (n >= TEXT_MAX)
        n = TEXT_MAX - 1;
    uv_http_reply(request, status, MESSAGE_TYPE, text, n > 0 ? (size_t)n : 0, NULL);
}

void uv_http_stream(struct http_request *request, const char *topic, const char *first, bool pack)
{
    struct http_coder coder;
    bool packs = false;
    int rc;

    if (strcmp(request->method, "HEAD") == 0) {
        uv_http_reply(request, 200, "text/event-stream", NULL, 0, NULL);
        return;
    }
    packs = pack && gzip_is_accepted(request) && gzip_create_coder(&coder) == ERR_NONE;
    rc = http_stream(request, topic, first, packs ? &coder : NULL);
    if (rc == ERR_NONE)
        return;
    if (packs)
        coder.free(coder.context);
    if (rc == ERR_FULL)
        uv_http_text(request, 503,
                     "at most %d status pages may be open, %d from one address: close one\n",
                     HTTP_STREAMS_MAX, HTTP_STREAMS_PER_ADDRESS);
    else
        uv_http_text(request, 503, "%s\n", err_text(rc));
}

void uv_http_broadcast(struct uv_http *http, const char *topic, const char *text)
{
    http_broadcast(http->server, topic, text);
}

void uv_http_beat(struct uv_http *http, const char *topic, const char *text)
{
    http_broadcast_idle(http->server, topic, text);
}

size_t uv_http_streams(const struct uv_http *http, const char *topic)
{
    return http_streams(http->server, topic);
}

/* ---- requests ---- */

/* The Host header names something of ours: a page of another site that made a browser resolve its
 * own name to this address is refused. */
static bool host_allowed(const struct uv_http *http, const char *host)
{
    const char *const *allowed = http->config.hosts;
    struct addr addr;
    size_t len;

    if (host == NULL)
        return false;
    if (addr_parse(host, 0, &addr, NULL) == ERR_NONE)
        return true;
    len = strcspn(host, ":");
    if (host[len] == ':' && strspn(host + len + 1, "0123456789") != strlen(host + len + 1))
        return false;
    if (len == strlen("localhost") && strncasecmp(host, "localhost", len) == 0)
        return true;
    for (; allowed != NULL && *allowed != NULL; allowed++)
        if (strlen(*allowed) == len && strncasecmp(host, *allowed, len) == 0)
            return true;
    return false;
}

static void refuse_body(struct http_request *request)
{
    uv_http_text(request, 413, "the body is larger than %zu bytes\n", request->body_max);
}

/* A body that will not be read to its end can be answered only now. */
static void begin(void *context, struct http_request *request)
{
    const char *length = http_header(request, "Content-Length");
    const struct uv_http *http = context;

    ((struct own_request *)request)->is_proxied = http->config.is_proxied;
    request->local = request->local && !http->config.is_proxied;
    if (request->local && strcmp(request->path, "/v1/files") == 0)
        request->body_max = FILES_BODY_MAX;
    uv_http_job_id(request)[0] = '\0';
    if (http->config.begin != NULL && http->config.begin(http->config.context, request))
        return;
    if (length != NULL && strtoull(length, NULL, 10) > HTTP_BODY_MAX + HTTP_DRAIN_MAX)
        refuse_body(request);
}

static void handle(void *context, struct http_request *request)
{
    struct uv_http *http = context;

    if (request->cut)
        refuse_body(request);
    else if (!http->config.unix_socket && !host_allowed(http, http_header(request, "Host")))
        uv_http_text(request, 421,
                     "this agent does not serve that host name: use its address, or add the name "
                     "to web.hosts in agent.yaml\n");
    else
        http->config.handle(http->config.context, request);
}

static void refuse(void *context, struct http_request *request)
{
    (void)context;
    uv_http_text(request, 503, "this agent is shutting down\n");
}

/* ---- the loop ---- */

static void handle_closed(uv_handle_t *handle)
{
    struct uv_http *http = handle->data;

    if (--http->handles > 0)
        return;
    http->closed(http->closed_context);
    free(http);
}

static void finish(struct uv_http *http)
{
    http->handles = 2;
    uv_close((uv_handle_t *)&http->poll, handle_closed);
    uv_close((uv_handle_t *)&http->timer, handle_closed);
    http_server_free(http->server);
}

static void on_timer(uv_timer_t *timer)
{
    struct uv_http *http = timer->data;

    http->running = true;
    http_server_run(http->server, 0);
    http->running = false;
    if (http->closed != NULL)
        finish(http);
    else
        uv_timer_start(timer, on_timer, (uint64_t)http_server_wait_ms(http->server), 0);
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
    struct uv_http *http = poll->data;

    (void)status;
    (void)events;
    on_timer(&http->timer);
}

static void wake(void *context)
{
    struct uv_http *http = context;

    uv_timer_start(&http->timer, on_timer, 0, 0);
}

int uv_http_create(struct uv_loop_s *loop, const struct uv_http_config *config,
                   struct uv_http **out, struct err *err)
{
    static const char *const headers[] = {
        "X-Content-Type-Options",
        "nosniff",
        "Referrer-Policy",
        "no-referrer",
        "Cache-Control",
        "no-store",
        NULL,
    };
    struct uv_http *http = calloc(1, sizeof *http);
    const struct http_server_config server = {
        .fd = config->fd,
        .unix_socket = config->unix_socket,
        .connections = HTTP_CONNECTIONS_MAX,
        .connections_per_address = HTTP_CONNECTIONS_PER_ADDRESS,
        .idle_s = HTTP_TIMEOUT_S,
        .request_ms = HTTP_REQUEST_MS,
        .memory = MEMORY_PER_CONNECTION,
        .body_max = HTTP_BODY_MAX,
        .drain_max = HTTP_BODY_MAX + HTTP_DRAIN_MAX,
        .streams = HTTP_STREAMS_MAX,
        .streams_per_address = HTTP_STREAMS_PER_ADDRESS,
        .request_size = sizeof(struct own_request),
        .headers = headers,
        .begin = begin,
        .handle = handle,
        .refuse = refuse,
        .wake = wake,
        .context = http,
    };
    int rc;

    if (http == NULL) {
        close(config->fd);
        return err_set(err, ERR_NOMEM, "start the HTTP server: %s", err_text(ERR_NOMEM));
    }
    http->config = *config;
    rc = http_server_new(&server, &http->server, err);
    if (rc != ERR_NONE)
        goto err_after_alloc;
    if (uv_poll_init(loop, &http->poll, http_server_fd(http->server)) != 0) {
        rc = err_set(err, ERR_IO, "start the HTTP server: its descriptor cannot be watched");
        goto err_after_start;
    }
    uv_timer_init(loop, &http->timer);
    http->poll.data = http->timer.data = http;
    uv_poll_start(&http->poll, UV_READABLE, on_readable);
    *out = http;
    return ERR_NONE;

err_after_start:
    http_server_free(http->server);
err_after_alloc:
    free(http);
    return rc;
}

void uv_http_close(struct uv_http *http, void (*closed)(void *context), void *context)
{
    if (http == NULL) {
        closed(context);
        return;
    }
    http->closed = closed;
    http->closed_context = context;
    http_server_end(http->server);
    if (!http->running)
        finish(http);
}
