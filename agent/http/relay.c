/* Bodies of any size, which pass between a connection and a socket at the pace of the slower. */
#include "agent/http/server_inside.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define RELAY_BLOCK 65536
/* A socket holds about 200 kB, so a retry at this interval allows more than a Pi's network. */
#define RELAY_RETRY_MS 2

struct source {
    struct exchange *exchange;
    struct http_source from;
};

static void wait_for_socket(struct exchange *exchange)
{
    exchange_suspend(exchange);
    exchange->resume_at = server_schedule_in(exchange->server, RELAY_RETRY_MS);
}

/* ---- a request's body ---- */

void http_relay_body(struct http_request *request, int fd)
{
    struct exchange *exchange = exchange_from_request(request);

    exchange->sink = fd;
    exchange->deadline = HTTP_NEVER;
}

enum MHD_Result relay_pass_body(struct exchange *exchange, const char *data, size_t *size)
{
    ssize_t sent = send(exchange->sink, data, *size, MSG_DONTWAIT | MSG_NOSIGNAL);

    if (exchange->server->ending)
        return MHD_NO;
    if (sent >= 0)
        *size -= (size_t)sent;
    else if (errno != EAGAIN) /* a browser reads no reply before it has sent all */
        *size = 0;
    if (*size > 0)
        wait_for_socket(exchange);
    return MHD_YES;
}

void relay_end_body(struct exchange *exchange)
{
    if (exchange->sink >= 0)
        close(exchange->sink);
    exchange->sink = -1;
}

/* ---- a reply's body ---- */

static ssize_t read_source(void *context, uint64_t position, char *buffer, size_t capacity)
{
    const struct source *source = context;
    struct exchange *exchange = source->exchange;
    ssize_t size = recv(source->from.fd, buffer, capacity, MSG_DONTWAIT);
    enum http_outcome outcome = HTTP_PENDING;

    (void)position;
    if (exchange->server->ending || (size < 0 && errno != EAGAIN))
        return MHD_CONTENT_READER_END_WITH_ERROR;
    if (size > 0)
        return size;
    if (size == 0)
        outcome = source->from.judge(source->from.context, &exchange->request);
    if (outcome == HTTP_WHOLE)
        return MHD_CONTENT_READER_END_OF_STREAM;
    if (outcome == HTTP_BROKEN)
        return MHD_CONTENT_READER_END_WITH_ERROR;
    wait_for_socket(exchange);
    return 0;
}

static void free_source(void *context)
{
    struct source *source = context;

    close(source->from.fd);
    free(source);
}

void http_relay_reply(struct http_request *request, const char *type, const char *const *headers,
                      const struct http_source *from)
{
    struct exchange *exchange = exchange_from_request(request);
    struct source *source = malloc(sizeof *source);
    struct MHD_Response *response = NULL;

    if (source != NULL) {
        *source = (struct source){exchange, *from};
        response = MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, RELAY_BLOCK, read_source,
                                                     source, free_source);
    }
    if (response == NULL) {
        close(from->fd);
        free(source);
    }
    exchange_answer(exchange, MHD_HTTP_OK, type, headers, response);
}
