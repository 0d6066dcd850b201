/* One request's way through the server. */
#include <arpa/inet.h>
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "workloads/lib/emit.h"
#include "workloads/lib/http/http_internal.h"

/* --- metrics and log ---------------------------------------------------------------------- */

int metrics_prepare(struct http *http, struct err *err)
{
    static const char *const by_request[] = {"method", "endpoint", "status", NULL};
    static const char *const by_route[] = {"method", "endpoint", NULL};
    const struct http_config *config = &http->config;
    struct metric_family *families[3];
    const struct metric_spec specs[] = {
        {METRIC_COUNTER, "http_requests_total", "Requests answered", by_request, NULL, 0},
        {METRIC_HISTOGRAM, "http_request_duration_seconds",
         "Time from a request's headers to the end of its reply", by_route, metric_seconds,
         metric_seconds_count},
        {METRIC_GAUGE, "http_requests_in_flight", "Requests being answered", NULL, NULL, 0},
    };
    int rc;

    http->series = calloc(config->route_count + 1, sizeof *http->series);
    if (http->series == NULL)
        return err_set(err, ERR_NOMEM, "prepare the metrics of the HTTP server");
    if (!config->count_requests)
        return ERR_NONE;
    rc = metrics_families(config->metrics, specs, 3, families, err);
    if (rc != ERR_NONE)
        return rc;
    http->requests = families[0];
    http->durations = families[1];
    http->in_flight_gauge = metric_of(families[2]);
    return ERR_NONE;
}

/* The series behind @slot, looked up when it is first needed. */
static struct metric *cached(_Atomic(struct metric *) *slot, struct metric_family *family,
                             const struct route *route, int code)
{
    struct metric *metric = atomic_load_explicit(slot, memory_order_acquire);

    if (metric == NULL) {
        char status[12];
        const char *const values[] = {route != NULL ? route->method : "other",
                                      route != NULL ? route->pattern : "other", status};
        snprintf(status, sizeof status, "%d", code);
        metric = metric_with(family, values);
        atomic_store_explicit(slot, metric, memory_order_release);
    }
    return metric;
}

static void count_request(struct request *request, int64_t elapsed)
{
    struct http *http = request->http;
    const struct route *route = request->match.route;
    struct route_series *series;

    if (http->requests == NULL)
        return;
    series = &http->series[route != NULL ? (size_t)(route - http->config.routes)
                                         : http->config.route_count];
    metric_add(cached(&series->by_status[request->status - STATUS_MIN], http->requests, route,
                      request->status),
               1);
    metric_observe(cached(&series->duration, http->durations, route, 0), (double)elapsed / 1e6);
}

/* Whether a machine sends this request every few seconds. */
static bool is_polled(const struct request *request)
{
    static const char *const agents[] = {"covey-probe", "kube-probe/", "Prometheus/"};
    const char *agent = http_header(&request->base, "User-Agent");

    for (size_t i = 0; agent != NULL && i < sizeof agents / sizeof agents[0]; i++)
        if (strncmp(agent, agents[i], strlen(agents[i])) == 0)
            return true;
    return false;
}

/* A line for each successful probe would keep an idle Pi writing to its SD card. */
static enum log_level choose_level(const struct request *request)
{
    if (request->status >= 500)
        return LEVEL_ERROR;
    return request->polled && request->status == 200 ? LEVEL_DEBUG : LEVEL_INFO;
}

static void log_request(struct request *request, int64_t elapsed, bool complete)
{
    struct log *log = request->http->config.log;
    bool refused = request->status == 0;
    struct out *o = log_begin(log, choose_level(request), "request");

    if (o == NULL)
        return;
    emit_key_string(o, "request_id", request->id);
    emit_key_string(o, "method", request->base.method);
    emit_key_string(o, "path", request->path);
    if (!refused)
        emit_key_int(o, "status", request->status);
    emit_key_decimal(o, "duration_ms", elapsed, 3);
    emit_key_string(o, "remote_addr", request->peer);
    if (!complete)
        emit_key_bool(o, "aborted", true);
    log_end(log);
}

/* --- the way in --------------------------------------------------------------------------- */

static void print_peer(struct request *request)
{
    const struct sockaddr *address = http_peer(&request->base);
    const void *at = address->sa_family == AF_INET
                         ? (const void *)&((const struct sockaddr_in *)address)->sin_addr
                         : &((const struct sockaddr_in6 *)address)->sin6_addr;

    inet_ntop(address->sa_family, at, request->peer, sizeof request->peer);
}

/* The client's request id, when it is one that can stand in logs and headers. */
static bool take_id(struct request *request)
{
    static const char good[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
    const char *id = http_header(&request->base, "X-Request-Id");
    size_t len;

    if (id == NULL)
        return false;
    len = strspn(id, good);
    if (len == 0 || len > HTTP_ID_MAX || id[len] != '\0')
        return false;
    memcpy(request->id, id, len + 1);
    return true;
}

static void make_id(struct request *request)
{
    static const char hex[] = "0123456789abcdef";
    uint64_t random = rng_next(request->rng);

    for (unsigned i = 0; i < 16; i++)
        request->id[i] = hex[random >> (4 * i) & 15];
    request->id[16] = '\0';
}

/* A body that is announced to be so long that reading it to the end would be a waste. */
static bool hopeless(const struct request *request)
{
    const char *length = http_header(&request->base, "Content-Length");
    int64_t bytes;

    return length != NULL && read_int(length, &bytes) && bytes > (int64_t)request->http->drain_max;
}

/* Replies where no handler can; @too_long: and because of the body. */
static bool refuse(struct request *request, bool too_long)
{
    if (http_head_size(&request->base) > HTTP_HEADER_MAX) {
        reply_problem(request, 431, NULL, "request line and headers are longer than %d bytes",
                      HTTP_HEADER_MAX);
    } else if (request->found == ROUTE_BAD_PATH) {
        reply_problem(request, 400, NULL,
                      "the path is not valid: dot segments, control "
                      "characters, bad escapes and bytes that are not UTF-8 "
                      "are refused");
    } else if (request->found == ROUTE_TOO_LONG) {
        reply_problem(request, 414, NULL, "the path is longer than %d bytes or %d segments",
                      ROUTE_PATH_MAX, ROUTE_SEGMENTS_MAX);
    } else if (request->found == ROUTE_NO_PATH) {
        reply_problem(request, 404, NULL, "there is nothing at this path");
    } else if (request->found == ROUTE_NO_METHOD) {
        reply_problem(request, 405, NULL, "the methods of this resource are %s",
                      request->match.allowed);
        reply_header(request, "Allow", request->match.allowed);
    } else if (too_long) {
        reply_problem(request, 413, NULL, "the body is longer than %zu bytes",
                      request->match.route->body_max);
    }
    return request->status != 0;
}

void on_begin(void *context, struct http_request *base)
{
    struct request *request = (struct request *)base;
    struct worker *worker = context;
    const struct http_config *config = &worker->http->config;
    size_t cut = strnlen(base->path, sizeof request->path - 1);

    if (request->http == NULL) {
        request->http = worker->http;
        request->rng = &worker->rng;
        out_init(&request->reply, request->storage, sizeof request->storage, HTTP_REPLY_MAX);
        print_peer(request);
    }
    atomic_fetch_add_explicit(&worker->http->in_flight, 1, memory_order_relaxed);
    request->started = now_us();
    memcpy(request->path, base->path, cut);
    request->path[cut] = '\0';
    if (!take_id(request))
        make_id(request);
    request->polled = is_polled(request);
    request->resume = NULL;
    request->status = 0;
    request->header_count = 0;
    request->found =
        route_find(config->routes, config->route_count, base->method, base->path, &request->match);
    base->body_max = request->found == ROUTE_FOUND ? request->match.route->body_max : 0;
    /* A reply now closes the connection, so it is kept for bodies that are not worth reading. */
    if (hopeless(request) && refuse(request, true))
        reply_send(request);
}

void on_handle(void *context, struct http_request *base)
{
    struct request *request = (struct request *)base;
    struct http *http = ((struct worker *)context)->http;
    bool too_long = base->cut && base->body_max > 0; /* without a limit the body is not read */

    if (request->resume != NULL || !refuse(request, too_long)) {
        route_handler *handle =
            request->resume != NULL ? request->resume : request->match.route->handle;
        request->waits = false;
        handle(request, http->config.context);
        if (request->waits)
            return;
    }
    assert(request->status != 0);
    reply_send(request);
}

void on_refuse(void *context, struct http_request *base)
{
    struct request *request = (struct request *)base;
    (void)context;

    reply_problem(request, 503, NULL, "the service is stopping");
    reply_header(request, "Retry-After", "1");
    reply_send(request);
}

void on_ended(void *context, struct http_request *base, bool complete)
{
    struct request *request = (struct request *)base;
    int64_t elapsed = now_us() - request->started;

    log_request(request, elapsed, complete);
    if (request->status != 0)
        count_request(request, elapsed);
    if (request->reply.heap) {
        out_free(&request->reply);
        out_init(&request->reply, request->storage, sizeof request->storage, HTTP_REPLY_MAX);
    }
    atomic_fetch_sub_explicit(&((struct worker *)context)->http->in_flight, 1,
                              memory_order_relaxed);
}
