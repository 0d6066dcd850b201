/* The agent's HTTP servers in its loop: the control socket and the two of the page. What
 * http/server.h leaves open is settled here: limits, which Host is served, and the headers of every
 * answer. */
#ifndef COVEY_WEB_UV_HTTP_H
#define COVEY_WEB_UV_HTTP_H

#include "agent/http/server.h"
#include "proto/base/id.h"

#define HTTP_BODY_MAX 65536          /* bytes of a request's body; more is answered by 413 */
#define HTTP_DRAIN_MAX (1024 * 1024) /* bytes beyond, read to be able to answer; then it is cut */
#define HTTP_CONNECTIONS_MAX 64
#define HTTP_CONNECTIONS_PER_ADDRESS 40 /* one neighbour cannot take all */
#define HTTP_STREAMS_MAX 16             /* open streams; one more is refused with 503 */
#define HTTP_STREAMS_PER_ADDRESS 10     /* a browser opens at most six */
#define HTTP_TIMEOUT_S 15               /* a connection that does nothing */
#define HTTP_REQUEST_MS 30000 /* what is not complete by then is cut, drop by drop or not */

struct uv_loop_s;
struct uv_http;

struct uv_http_config {
    int fd; /* listening socket; owned by the server from then on */
    bool unix_socket;
    bool is_proxied; /* its Unix socket is for the reverse proxy, so no request is .local */
    /* Called after the headers; may be NULL. It may change .body_max. True: it has replied, or
     * relays the body. */
    bool (*begin)(void *context, struct http_request *request);
    /* Host headers that are served, without a port; any other name is answered by 421. Ignored for
     * a unix socket. "localhost" and every IP address are served too: a name can be rebound to this
     * host by whoever owns it, an address cannot (RFC 9110 section 7.4). */
    const char *const *hosts; /* NULL-terminated, may be NULL, borrowed */
    void (*handle)(void *context, struct http_request *request);
    void *context;
};

/* Errors: ERR_NOMEM, ERR_IO; config->fd is closed then. */
int uv_http_create(struct uv_loop_s *loop, const struct uv_http_config *config,
                   struct uv_http **http, struct err *err);

/* Whether @request has come to a server with .is_proxied. */
bool uv_http_is_proxied(const struct http_request *request);

/* Room for the id of the job that serves @request, NODE_ID_TEXT bytes. It begins as "". */
char *uv_http_job_id(struct http_request *request);

/* http_reply with a @body from malloc. Every answer has nosniff, no-referrer and, unless @headers
 * say otherwise, "Cache-Control: no-store". JSON and messages pass through quote_filter. */
void uv_http_reply(struct http_request *request, unsigned status, const char *type, char *body,
                   size_t size, const char *const *headers);

/* As uv_http_reply with a text that is formatted. */
void uv_http_text(struct http_request *request, unsigned status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Answers @request by a stream of @topic that begins with @first, or by 503 if there are
 * HTTP_STREAMS_MAX. @pack: compressed, if the client takes that. */
void uv_http_stream(struct http_request *request, const char *topic, const char *first, bool pack);

/* http_broadcast, http_broadcast_idle and http_streams. */
void uv_http_broadcast(struct uv_http *http, const char *topic, const char *text);
void uv_http_beat(struct uv_http *http, const char *topic, const char *text);
size_t uv_http_streams(const struct uv_http *http, const char *topic);

/* Ends all connections and calls @closed on the loop; allowed in a handler too. Requests without an
 * answer get 503; whoever has them still answers them. NULL is allowed: @closed is called at once.
 */
void uv_http_close(struct uv_http *http, void (*closed)(void *context), void *context);

#endif
