/* Connections, requests and responses. */
#include "agent/http/server_inside.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#define RUNS_TO_ANSWER                                                                             \
    4 /* calls of MHD_run: resume, call the handler, send the head, send the body */
#define WAIT_MAX_MS 3600000

static int64_t read_clock_us(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

/* ---- time ---- */

static void schedule_at(struct http_server *server, int64_t when)
{
    if (when < server->next_deadline)
        server->next_deadline = when;
}

int64_t server_schedule_in(struct http_server *server, unsigned ms)
{
    int64_t when = read_clock_us() + (int64_t)ms * 1000;

    schedule_at(server, when);
    return when;
}

/* Returns the deadline @ms from now, or HTTP_NEVER if @ms is 0. */
static int64_t set_deadline(struct http_server *server, unsigned ms)
{
    return ms == 0 ? HTTP_NEVER : server_schedule_in(server, ms);
}

/* Retries deferred requests and closes connections that missed their deadline. There are few
 * connections and most deadlines move before they expire, so an occasional linear scan is enough.
 */
static void run_deadlines(struct http_server *server, int64_t now)
{
    server->next_deadline = HTTP_NEVER;
    for (struct exchange *x = server->first; x != NULL; x = x->next) {
        if (x->retry_at <= now) {
            x->retry_at = HTTP_NEVER;
            server->config.handle(server->config.context, &x->request);
        }
        if (x->resume_at <= now) {
            x->resume_at = HTTP_NEVER;
            exchange_resume(x);
        }
        if (x->deadline <= now) {
            x->deadline = HTTP_NEVER;
            shutdown(x->fd, SHUT_RDWR); /* libmicrohttpd sees the end and closes */
        }
        schedule_at(server, x->retry_at < x->deadline ? x->retry_at : x->deadline);
        schedule_at(server, x->resume_at);
    }
    if (server->stream_count > 0)
        schedule_at(server, streams_send_heartbeat(server, now));
}

void http_retry_in(struct http_request *request, unsigned ms)
{
    struct exchange *exchange = exchange_from_request(request);

    exchange->retry_at = server_schedule_in(exchange->server, ms);
}

/* ---- responses ---- */

struct exchange *exchange_from_request(const struct http_request *request)
{
    /* the cast drops const, which the exchange never had */
    return (struct exchange *)(void *)((char *)request - offsetof(struct exchange, request));
}

void exchange_suspend(struct exchange *exchange)
{
    exchange->suspended = true;
    exchange->deadline = HTTP_NEVER;
    MHD_suspend_connection(exchange->connection);
}

void exchange_resume(struct exchange *exchange)
{
    struct http_server *server = exchange->server;

    if (!exchange->suspended)
        return;
    exchange->suspended = false;
    MHD_resume_connection(exchange->connection);
    server->wake = true; /* libmicrohttpd wakes only its own threads */
    if (!server->running && server->config.wake != NULL)
        server->config.wake(server->config.context);
}

void exchange_answer(struct exchange *exchange, unsigned status, const char *type,
                     const char *const *headers, struct MHD_Response *response)
{
    const char *const *always = exchange->server->config.headers;

    assert(exchange->stage != EXCHANGE_ANSWERED);
    exchange->stage = EXCHANGE_ANSWERED;
    exchange->status = status;
    exchange->response = response;
    if (response != NULL && type != NULL)
        MHD_add_response_header(response, "Content-Type", type);
    for (; response != NULL && headers != NULL && *headers != NULL; headers += 2)
        MHD_add_response_header(response, headers[0], headers[1]);
    for (; response != NULL && always != NULL && *always != NULL; always += 2)
        if (MHD_get_response_header(response, always[0]) == NULL)
            MHD_add_response_header(response, always[0], always[1]);
    exchange_resume(exchange);
}

static void exchange_free(struct exchange *exchange)
{
    free(exchange->path);
    text_free(&exchange->body);
    free(exchange);
}

void http_reply(struct http_request *request, unsigned status, const char *type,
                const char *const *headers, const char *body, size_t size, enum http_body ownership)
{
    struct exchange *exchange = exchange_from_request(request);
    bool given = ownership == HTTP_BODY_OWNED && body != NULL;
    struct MHD_Response *response = NULL;

    if (!exchange->refused) /* the cast is safe: the body is only read or freed */
        response = MHD_create_response_from_buffer(
            size, (void *)body, given ? MHD_RESPMEM_MUST_FREE : MHD_RESPMEM_PERSISTENT);
    if (response == NULL && given)
        free((void *)body);
    if (!exchange->refused) {
        exchange_answer(exchange, status, type, headers, response);
        return;
    }
    exchange->refused = false;
    if (exchange->server == NULL)
        exchange_free(exchange);
}

static enum MHD_Result send_response(struct exchange *exchange)
{
    struct http_server *server = exchange->server;
    enum MHD_Result rc;

    if (exchange->response == NULL) /* memory ran out */
        return MHD_NO;
    exchange->deadline = set_deadline(server, server->config.reply_ms);
    rc = MHD_queue_response(exchange->connection, exchange->status, exchange->response);
    MHD_destroy_response(exchange->response);
    exchange->response = NULL;
    return rc;
}

/* Refuses a request during shutdown. A handler that holds it must still reply. */
static enum MHD_Result refuse(struct exchange *exchange)
{
    bool held = exchange->stage == EXCHANGE_DISPATCHED && exchange->retry_at == HTTP_NEVER;

    exchange->retry_at = HTTP_NEVER;
    exchange->server->config.refuse(exchange->server->config.context, &exchange->request);
    exchange->refused = held;
    return send_response(exchange);
}

/* ---- requests ---- */

static const char *lookup_value(const struct http_request *request, enum MHD_ValueKind kind,
                                const char *name)
{
    struct MHD_Connection *connection = exchange_from_request(request)->connection;

    return connection != NULL ? MHD_lookup_connection_value(connection, kind, name) : NULL;
}

const char *http_query(const struct http_request *request, const char *name)
{
    return lookup_value(request, MHD_GET_ARGUMENT_KIND, name);
}

const char *http_header(const struct http_request *request, const char *name)
{
    return lookup_value(request, MHD_HEADER_KIND, name);
}

struct visitor {
    bool (*visit)(void *context, const char *name, const char *value);
    void *context;
};

static enum MHD_Result visit_parameter(void *context, enum MHD_ValueKind kind, const char *name,
                                       const char *value)
{
    const struct visitor *visitor = context;

    (void)kind;
    return visitor->visit(visitor->context, name, value) ? MHD_YES : MHD_NO;
}

void http_each_query(const struct http_request *request,
                     bool (*visit)(void *context, const char *name, const char *value),
                     void *context)
{
    struct visitor visitor = {visit, context};

    MHD_get_connection_values(exchange_from_request(request)->connection, MHD_GET_ARGUMENT_KIND,
                              visit_parameter, &visitor);
}

size_t http_head_size(const struct http_request *request)
{
    return MHD_get_connection_info(exchange_from_request(request)->connection,
                                   MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE)
        ->header_size;
}

const struct sockaddr *http_peer(const struct http_request *request)
{
    return MHD_get_connection_info(exchange_from_request(request)->connection,
                                   MHD_CONNECTION_INFO_CLIENT_ADDRESS)
        ->client_addr;
}

const char *http_reason(int status)
{
    return MHD_get_reason_phrase_for((unsigned)status);
}

static void begin(struct exchange *exchange, const char *method, const char *path)
{
    const struct http_server_config *config = &exchange->server->config;
    struct http_request *request = &exchange->request;

    exchange->stage = EXCHANGE_READING;
    exchange->used = true;
    exchange->body_seen = 0;
    request->method = method;
    request->path = path;
    request->body = "";
    request->size = 0;
    request->body_max = config->body_max;
    request->cut = false;
    if (config->begin != NULL)
        config->begin(config->context, request);
}

static enum MHD_Result append_body(struct exchange *exchange, const char *data, size_t size)
{
    struct http_request *request = &exchange->request;
    size_t whole = request->size + size;

    exchange->body_seen += size;
    if (exchange->body_seen > exchange->server->config.drain_max)
        return MHD_NO;
    if (request->cut || whole > request->body_max) {
        request->cut = true;
        return MHD_YES;
    }
    if (!text_append(&exchange->body, data, size))
        return MHD_NO;
    request->body = exchange->body.data;
    request->size = whole;
    return MHD_YES;
}

static enum MHD_Result on_request(void *context, struct MHD_Connection *connection, const char *url,
                                  const char *method, const char *version, const char *data,
                                  size_t *size, void **slot)
{
    struct http_server *server = context;
    struct exchange *exchange = *slot;
    size_t part = *size;

    (void)version;
    if (exchange == NULL) {
        exchange =
            MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
        if (exchange == NULL || exchange->connection == NULL)
            return MHD_NO; /* out of memory, or a handler still holds the previous request */
        *slot = exchange;
        begin(exchange, method, url);
        return exchange->stage == EXCHANGE_ANSWERED ? send_response(exchange) : MHD_YES;
    }
    if (part > 0 && exchange->sink >= 0)
        return relay_pass_body(exchange, data, size);
    *size = 0;
    if (part > 0)
        return append_body(exchange, data, part);
    relay_end_body(exchange);
    if (exchange->stage == EXCHANGE_READING && !server->ending) {
        exchange->stage = EXCHANGE_DISPATCHED;
        server->config.handle(server->config.context, &exchange->request);
    }
    if (exchange->stage == EXCHANGE_ANSWERED)
        return send_response(exchange);
    if (server->ending)
        return refuse(exchange);
    exchange_suspend(exchange);
    return MHD_YES;
}

static void on_ended(void *context, struct MHD_Connection *connection, void **slot,
                     enum MHD_RequestTerminationCode code)
{
    struct http_server *server = context;
    struct exchange *exchange = *slot;

    (void)connection;
    if (exchange == NULL)
        return;
    *slot = NULL;
    relay_end_body(exchange);
    if (server->config.ended != NULL)
        server->config.ended(server->config.context, &exchange->request,
                             code == MHD_REQUEST_TERMINATED_COMPLETED_OK);
    if (exchange->stream != NULL)
        stream_end(exchange);
    exchange->deadline = set_deadline(server, server->config.request_ms);
    if (exchange->refused) { /* the handler still holds the request */
        exchange->connection = NULL;
        exchange->path = strdup(exchange->request.path); /* the connection owned the original */
        exchange->request.path = exchange->path != NULL ? exchange->path : "";
        exchange->request.method = "";
        return;
    }
    if (exchange->response != NULL)
        MHD_destroy_response(exchange->response);
    exchange->response = NULL;
    text_free(&exchange->body);
    exchange->stage = EXCHANGE_IDLE;
}

/* ---- connections ---- */

static void *open_exchange(struct http_server *server, struct MHD_Connection *connection)
{
    const struct http_server_config *config = &server->config;
    size_t size = config->request_size > 0 ? config->request_size : sizeof(struct http_request);
    struct exchange *exchange = calloc(1, offsetof(struct exchange, request) + size);
    struct ucred peer;
    socklen_t peer_size = sizeof peer;

    if (exchange == NULL)
        return NULL;
    exchange->server = server;
    exchange->connection = connection;
    exchange->fd =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    exchange->deadline = set_deadline(server, config->request_ms);
    exchange->retry_at = HTTP_NEVER;
    exchange->resume_at = HTTP_NEVER;
    exchange->sink = -1;
    exchange->request.local = config->unix_socket;
    exchange->request.uid = (uid_t)-1;
    if (config->unix_socket &&
        getsockopt(exchange->fd, SOL_SOCKET, SO_PEERCRED, &peer, &peer_size) == 0)
        exchange->request.uid = peer.uid;
    exchange->link = &server->first;
    exchange->next = server->first;
    if (exchange->next != NULL)
        exchange->next->link = &exchange->next;
    server->first = exchange;
    return exchange;
}

static void on_connection(void *context, struct MHD_Connection *connection, void **slot,
                          enum MHD_ConnectionNotificationCode code)
{
    struct http_server *server = context;
    struct exchange *exchange = *slot;

    if (code == MHD_CONNECTION_NOTIFY_STARTED) {
        *slot = open_exchange(server, connection);
        return;
    }
    server->wake = true; /* at the connection limit, only the next run accepts again */
    if (exchange == NULL)
        return;
    *exchange->link = exchange->next;
    if (exchange->next != NULL)
        exchange->next->link = exchange->link;
    exchange->server = NULL;
    if (!exchange->refused)
        exchange_free(exchange);
}

static size_t unescape_url(void *context, struct MHD_Connection *connection, char *text)
{
    const struct http_server *server = context;

    (void)connection;
    return server->config.escaped ? strlen(text) : MHD_http_unescape(text);
}

static void on_log(void *context, const char *format, va_list args)
    __attribute__((format(printf, 2, 0)));

static void on_log(void *context, const char *format, va_list args)
{
    struct http_server *server = context;
    char text[256];

    if (server->config.log == NULL || vsnprintf(text, sizeof text, format, args) < 0)
        return;
    text[strcspn(text, "\n")] = '\0';
    server->config.log(server->config.context, text);
}

/* ---- lifecycle ---- */

int http_server_new(const struct http_server_config *config, struct http_server **out,
                    struct err *err)
{
    struct http_server *server = calloc(1, sizeof *server);

    if (server == NULL) {
        close(config->fd);
        return err_set(err, ERR_NOMEM, "start the HTTP server: %s", err_text(ERR_NOMEM));
    }
    server->config = *config;
    server->next_deadline = HTTP_NEVER;
    server->daemon = MHD_start_daemon(
        MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_ERROR_LOG, 0, NULL, NULL, on_request,
        server, MHD_OPTION_EXTERNAL_LOGGER, on_log, server, MHD_OPTION_LISTEN_SOCKET, config->fd,
        MHD_OPTION_NOTIFY_COMPLETED, on_ended, server, MHD_OPTION_NOTIFY_CONNECTION, on_connection,
        server, MHD_OPTION_CONNECTION_LIMIT, config->connections,
        MHD_OPTION_PER_IP_CONNECTION_LIMIT, config->connections_per_address,
        MHD_OPTION_CONNECTION_TIMEOUT, config->idle_s, MHD_OPTION_CONNECTION_MEMORY_LIMIT,
        config->memory, MHD_OPTION_UNESCAPE_CALLBACK, unescape_url, server,
        MHD_OPTION_STRICT_FOR_CLIENT, (int)config->strict, MHD_OPTION_END);
    if (server->daemon == NULL) {
        close(config->fd);
        goto err_after_alloc;
    }
    if (streams_open(server) != ERR_NONE)
        goto err_after_start;
    *out = server;
    return ERR_NONE;

err_after_start:
    MHD_stop_daemon(server->daemon);
err_after_alloc:
    free(server);
    return err_set(err, ERR_IO, "start the HTTP server: libmicrohttpd refuses the socket");
}

int http_server_fd(const struct http_server *server)
{
    return server->epoll_fd >= 0
               ? server->epoll_fd
               : MHD_get_daemon_info(server->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
}

int http_server_wait_ms(const struct http_server *server)
{
    int64_t wait = WAIT_MAX_MS;
    MHD_UNSIGNED_LONG_LONG idle;

    if (server->wake)
        return 0;
    if (MHD_get_timeout(server->daemon, &idle) == MHD_YES && idle < WAIT_MAX_MS)
        wait = (int64_t)idle;
    if (wait > 0 && server->next_deadline != HTTP_NEVER) {
        int64_t due = (server->next_deadline - read_clock_us() + 999) / 1000;
        wait = due < wait ? due : wait;
    }
    return wait > 0 ? (int)wait : 0;
}

void http_server_run(struct http_server *server, int wait_ms)
{
    int due = wait_ms > 0 ? http_server_wait_ms(server) : 0;
    int64_t now = read_clock_us();

    server->running = true;
    if (server->epoll_fd >= 0)
        streams_run(server);
    if (server->next_deadline <= now)
        run_deadlines(server, now);
    do {
        server->wake = false;
        MHD_run_wait(server->daemon, due < wait_ms ? due : wait_ms);
        wait_ms = 0;
    } while (server->wake);
    server->running = false;
}

int http_server_watch(struct http_server *server, int fd, bool once)
{
    /* libmicrohttpd ignores events without a pointer, which it reserves for wake-ups. */
    struct epoll_event event = {.events = once ? EPOLLIN | EPOLLET : EPOLLIN};

    return epoll_ctl(http_server_fd(server), EPOLL_CTL_ADD, fd, &event) == 0 ? ERR_NONE : ERR_IO;
}

void http_server_quiesce(struct http_server *server, bool accept_backlog)
{
    int fd = MHD_quiesce_daemon(server->daemon);

    while (fd >= 0 && accept_backlog) {
        struct sockaddr_storage peer;
        socklen_t size = sizeof peer;
        int client = accept4(fd, (struct sockaddr *)&peer, &size, SOCK_CLOEXEC | SOCK_NONBLOCK);
        /* MHD_add_connection closes the socket when it fails. */
        if (client < 0 ||
            MHD_add_connection(server->daemon, client, (struct sockaddr *)&peer, size) != MHD_YES)
            break;
    }
    if (fd >= 0)
        close(fd);
}

bool http_server_is_idle(const struct http_server *server, bool fresh)
{
    for (const struct exchange *x = server->first; x != NULL; x = x->next) {
        int waiting = 0;
        if (x->stage != EXCHANGE_IDLE || (fresh && !x->used) ||
            (ioctl(x->fd, FIONREAD, &waiting) == 0 && waiting > 0))
            return false;
    }
    return true;
}

void http_server_end(struct http_server *server)
{
    server->ending = true;
    for (struct exchange *x = server->first; x != NULL; x = x->next)
        exchange_resume(x);
}

/* libmicrohttpd aborts if a connection is still suspended, so all are resumed and served first. */
void http_server_free(struct http_server *server)
{
    assert(!server->running);
    server->running = true;
    http_server_end(server);
    for (int i = 0; i < RUNS_TO_ANSWER; i++)
        MHD_run(server->daemon);
    MHD_stop_daemon(server->daemon);
    if (server->epoll_fd >= 0)
        close(server->epoll_fd);
    free(server);
}
