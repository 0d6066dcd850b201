/* The HTTP server's lifecycle: listening, worker threads and shutdown. */
#include "workloads/lib/http/http.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "proto/base/rfc3339.h"
#include "workloads/lib/emit.h"
#include "workloads/lib/http/http_internal.h"
#include "workloads/lib/http/inherit.h"
#include "workloads/lib/random.h"

#define FRESH_US 1000000 /* how long shutdown waits for a new connection's first request */

#define BACKLOG 511
/* Per connection; half of it is the first read buffer, which the headers must fit into. */
#define CONNECTION_MEMORY (2 * HTTP_HEADER_MAX + 4096)
#define STACK_SIZE (256u << 10)
#define STOP_POLL_MS 5
#define STOP_CUT_MS 500 /* time to send a 503 to the requests that were cut off */

uint16_t http_port(const struct http *http)
{
    return http->port;
}

bool http_accepting(const struct http *http)
{
    return atomic_load_explicit(&http->phase, memory_order_relaxed) == PHASE_SERVING;
}

void handle_health(struct request *request, void *context)
{
    struct http *http = request->http;
    char text[RFC3339_TEXT];
    struct out *o;
    (void)context;

    rfc3339_format(wall_clock_us(), 6, text);
    o = reply_json(request, 200);
    emit_object(o);
    emit_key_string(o, "status", "healthy");
    emit_key_string(o, "service", http->config.service);
    emit_key_string(o, "timestamp", text);
    emit_object_end(o);
}

void handle_ready(struct request *request, void *context)
{
    struct out *o;
    (void)context;

    if (!http_accepting(request->http)) {
        reply_problem(request, 503, NULL, "the service is stopping");
        return;
    }
    o = reply_json(request, 200);
    emit_object(o);
    emit_key_string(o, "status", "ready");
    emit_object_end(o);
}

void handle_metrics(struct request *request, void *context)
{
    struct http *http = request->http;
    (void)context;

    metric_set(http->in_flight_gauge, atomic_load(&http->in_flight));
    metrics_render(http->config.metrics, reply_begin(request, 200, METRICS_CONTENT_TYPE));
}

/* ---- listening ---- */

/* Stores IPv4 addresses too: the port has the same offset in sockaddr_in and sockaddr_in6. */
static bool parse_host(const char *host, uint16_t port, struct sockaddr_in6 *address)
{
    bool v6 = strchr(host, ':') != NULL;

    *address =
        (struct sockaddr_in6){.sin6_family = v6 ? AF_INET6 : AF_INET, .sin6_port = htons(port)};
    return v6 ? inet_pton(AF_INET6, host, &address->sin6_addr) == 1
              : inet_pton(AF_INET, host, &((struct sockaddr_in *)address)->sin_addr) == 1;
}

bool http_host_valid(const char *host)
{
    struct sockaddr_in6 address;

    return parse_host(host, 0, &address);
}

static int open_socket(struct http *http, int *fd, struct err *err)
{
    const struct http_config *config = &http->config;
    struct sockaddr_in6 address;
    const int on = 1;

    if (!parse_host(config->host, config->port, &address))
        return err_set(err, ERR_INVALID, "HOST=\"%s\" is no IPv4 or IPv6 address", config->host);
    *fd = inherit_socket(config->port);
    http->inherited = *fd >= 0;
    if (!http->inherited)
        *fd = socket(address.sin6_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (*fd < 0)
        return err_errno(err, ERR_IO, errno, "open a socket for %s", config->host);
    if (!http->inherited && (setsockopt(*fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
                             bind(*fd, (struct sockaddr *)&address, sizeof address) != 0 ||
                             listen(*fd, BACKLOG) != 0)) {
        err_errno(err, ERR_IO, errno, "listen on %s port %u", config->host, config->port);
        close(*fd);
        return ERR_IO;
    }
    http->port = socket_port(*fd);
    return ERR_NONE;
}

static void log_library(void *context, const char *text)
{
    struct log *log = ((struct worker *)context)->http->config.log;

    log_text(log, LEVEL_DEBUG, "libmicrohttpd", "detail", text);
}

/* Adds a worker whose server takes ownership of @fd. */
static int add_worker(struct http *http, int fd, unsigned connections, struct err *err)
{
    struct worker *worker = &http->workers[http->worker_count];
    const struct http_server_config config = {
        .fd = fd,
        .strict = true,
        .escaped = true, /* route.c decodes segment by segment */
        .connections = connections,
        .request_ms = http->config.timeout_s * 1000,
        .reply_ms = http->config.timeout_s * 1000,
        .memory = CONNECTION_MEMORY,
        .drain_max = http->drain_max,
        .request_size = sizeof(struct request),
        .begin = on_begin,
        .handle = on_handle,
        .refuse = on_refuse,
        .ended = on_ended,
        .log = log_library,
        .context = worker,
    };
    int rc = http_server_new(&config, &worker->server, err);

    if (rc != ERR_NONE)
        return err_wrap(err, "%s port %u", http->config.host, http->port);
    worker->http = http;
    random_seed(&worker->rng);
    http->worker_count++;
    return ERR_NONE;
}

/* Returns how much of a rejected body to read: somewhat more than any route accepts. */
static size_t drain_max(const struct http_config *config)
{
    size_t most = HTTP_BODY_DRAIN;

    for (size_t i = 0; i < config->route_count; i++)
        if (config->routes[i].body_max + HTTP_BODY_DRAIN / 2 > most)
            most = config->routes[i].body_max + HTTP_BODY_DRAIN / 2;
    return most;
}

static int open_workers(struct http *http, struct err *err)
{
    const struct http_config *config = &http->config;
    unsigned count = config->turn == NULL ? config->threads : 1;
    int probe;
    int fd = -1;
    int rc = open_socket(http, &fd, err);

    http->drain_max = drain_max(config);
    for (unsigned i = 1; rc == ERR_NONE && i < count; i++) {
        int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
        rc = copy < 0 ? err_errno(err, ERR_IO, errno, "share a socket between threads")
                      : add_worker(http, copy, (config->connections + i) / count, err);
        if (rc != ERR_NONE)
            close(fd);
    }
    if (rc == ERR_NONE)
        rc = add_worker(http, fd, config->connections / count, err);
    probe = rc == ERR_NONE && http->inherited ? inherit_probe() : -1;
    if (probe >= 0)
        rc = add_worker(http, probe, config->connections, err);
    /* The caller's loop polls only one descriptor. */
    if (probe >= 0 && rc == ERR_NONE && config->turn != NULL &&
        http_server_watch(http->workers[0].server, http_server_fd(http->workers[1].server),
                          false) != ERR_NONE)
        rc = err_errno(err, ERR_IO, errno, "watch the socket for probes");
    return rc;
}

/* ---- event loop ---- */

static void run_worker(struct worker *worker, int wait_ms)
{
    struct http *http = worker->http;
    int phase = atomic_load(&http->phase);

    if (phase != PHASE_SERVING && !worker->quiesced) {
        worker->quiesced = true;
        http_server_quiesce(worker->server, !http->inherited);
    }
    if (phase == PHASE_CUTTING)
        http_server_end(worker->server);
    http_server_run(worker->server,
                    phase == PHASE_SERVING || wait_ms < STOP_POLL_MS ? wait_ms : STOP_POLL_MS);
    if (phase != PHASE_SERVING)
        worker->quiet = http_server_is_idle(worker->server, now_us() < http->fresh_until)
                            ? worker->quiet + 1
                            : 0;
}

static void *run_thread(void *worker)
{
    while (atomic_load(&((struct worker *)worker)->http->phase) != PHASE_END)
        run_worker(worker, INT_MAX);
    return NULL;
}

static int start_threads(struct http *http, struct err *err)
{
    pthread_attr_t attributes;
    int rc = 0;

    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, STACK_SIZE);
    while (rc == 0 && http->thread_count < http->worker_count) {
        struct worker *worker = &http->workers[http->thread_count];
        rc = http_server_watch(worker->server, http->wake_fd, true) != ERR_NONE
                 ? errno
                 : pthread_create(&worker->thread, &attributes, run_thread, worker);
        http->thread_count += rc == 0;
    }
    pthread_attr_destroy(&attributes);
    return rc == 0 ? ERR_NONE : err_errno(err, ERR_IO, rc, "start a thread of the HTTP server");
}

int http_fd(const struct http *http)
{
    return http_server_fd(http->workers[0].server);
}

void http_run(struct http *http)
{
    for (unsigned i = 0; i < http->worker_count; i++)
        run_worker(&http->workers[i], 0);
}

int http_wait_ms(const struct http *http)
{
    int wait = http_server_wait_ms(http->workers[0].server);

    for (unsigned i = 1; i < http->worker_count; i++) {
        int other = http_server_wait_ms(http->workers[i].server);
        wait = other < wait ? other : wait;
    }
    return wait;
}

/* ---- start and stop ---- */

static void enter_phase(struct http *http, enum phase phase)
{
    atomic_store(&http->phase, phase);
    eventfd_write(http->wake_fd, 1);
}

static void free_all(struct http *http)
{
    enter_phase(http, PHASE_END);
    for (unsigned i = 0; i < http->thread_count; i++)
        pthread_join(http->workers[i].thread, NULL);
    for (unsigned i = 0; i < http->worker_count; i++)
        http_server_free(http->workers[i].server);
    if (http->wake_fd >= 0)
        close(http->wake_fd);
    free(http->series);
    free(http);
}

int http_start(const struct http_config *config, struct http **out, struct err *err)
{
    struct http *http = calloc(1, sizeof *http);
    int rc;

    assert(config->route_count <= ROUTES_MAX && config->threads > 0 &&
           config->threads <= HTTP_THREADS_MAX);
    if (http == NULL)
        return err_set(err, ERR_NOMEM, "start the HTTP server");
    http->config = *config;
    http->wake_fd = eventfd(0, EFD_CLOEXEC);
    rc = http->wake_fd < 0 ? err_errno(err, ERR_IO, errno, "start the HTTP server")
                           : metrics_prepare(http, err);
    if (rc == ERR_NONE)
        rc = open_workers(http, err);
    if (rc == ERR_NONE)
        rc = config->turn == NULL ? start_threads(http, err) : ERR_NONE;
    if (rc != ERR_NONE) {
        free_all(http);
        return rc;
    }
    *out = http;
    return ERR_NONE;
}

/* Requires two idle polls of each worker in a row, because a request may be in transit. */
static bool is_quiet(struct http *http)
{
    for (unsigned i = 0; i < http->worker_count; i++)
        if (atomic_load(&http->workers[i].quiet) < 2)
            return false;
    return true;
}

static bool wait_quiet(struct http *http, unsigned limit_ms)
{
    const struct timespec pause = {.tv_nsec = STOP_POLL_MS * 1000000L};
    int64_t end = now_us() + (int64_t)limit_ms * 1000;

    while (!is_quiet(http)) {
        if (now_us() >= end)
            return false;
        if (http->config.turn != NULL)
            http->config.turn(http->config.context, STOP_POLL_MS);
        else
            nanosleep(&pause, NULL);
    }
    return true;
}

unsigned http_stop(struct http *http, unsigned grace_ms)
{
    unsigned cut = 0;

    if (http->inherited)
        http->fresh_until = now_us() + FRESH_US;
    enter_phase(http, PHASE_DRAINING);
    if (!wait_quiet(http, grace_ms))
        cut = atomic_load(&http->in_flight);
    if (cut > 0 && http->config.cancel != NULL)
        http->config.cancel(http->config.context);
    enter_phase(http, PHASE_CUTTING);
    if (cut > 0)
        wait_quiet(http, STOP_CUT_MS);
    free_all(http);
    return cut;
}
