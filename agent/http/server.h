/* An HTTP/1.1 server on libmicrohttpd that runs in the caller's event loop: libuv in agentd, and
 * each workload's own.
 *
 * The loop waits until http_server_fd is readable or http_server_wait_ms has passed, then calls
 * http_server_run, which does all the work. A server belongs to one thread; several servers may
 * listen on duplicates of one socket.
 *
 * The handler gets a request once it is complete, and replies at once or later. Routing, bodies,
 * headers and logging are up to the caller. */
#ifndef COVEY_HTTP_SERVER_H
#define COVEY_HTTP_SERVER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>
#include <sys/types.h>

#include "proto/base/err.h"

struct http_server;

struct http_request {
    const char *method; /* reply to HEAD as to GET; the server omits the body */
    const char *path;   /* without the query */
    const char *body;   /* @size bytes and a terminating zero */
    size_t size;
    size_t body_max; /* a longer body is read to its end and discarded, which sets @cut */
    bool cut;
    bool local; /* arrived on the Unix socket, from a process of user @uid */
    uid_t uid;
};

struct http_server_config {
    int fd; /* listening socket; the server owns it, even if it fails to start */
    bool unix_socket;
    bool strict;  /* refuse what RFC 9112 forbids, where libmicrohttpd would be lenient */
    bool escaped; /* do not percent-decode the path and the query */
    unsigned connections;
    unsigned connections_per_address; /* 0: no separate limit */
    unsigned idle_s;                  /* closes an idle connection; 0: never */
    /* Deadlines that close even a busy connection. A request must be complete @request_ms after the
     * connection opened or the previous reply ended. A reply must be read within @reply_ms. 0: no
     * limit. */
    unsigned request_ms;
    unsigned reply_ms;
    size_t memory;    /* bytes for a connection; request line and headers get half of it */
    size_t body_max;  /* http_request.body_max, unless @begin changes it */
    size_t drain_max; /* bytes of a body that are read before the connection is closed */
    unsigned streams; /* maximum number of open event streams */
    unsigned streams_per_address; /* 0: no separate limit */
    size_t request_size; /* size of the caller's per-connection struct, which starts with a struct
                            http_request and is zeroed; 0: none */
    const char *const *headers; /* default response headers: alternating names and values,
                                   NULL-terminated; may be NULL */
    void (*handle)(void *context, struct http_request *request);
    void (*refuse)(void *context,
                   struct http_request *request); /* must reply; called during shutdown */
    /* The remaining callbacks may be NULL. @begin is called after the headers. If it replies, the
     * connection is closed after that reply. */
    void (*begin)(void *context, struct http_request *request);
    /* The request has ended. @complete: the whole reply was sent. */
    void (*ended)(void *context, struct http_request *request, bool complete);
    void (*wake)(void *context); /* http_server_wait_ms became 0 outside http_server_run */
    void (*log)(void *context, const char *text); /* libmicrohttpd's error messages */
    void *context;
};

/* Errors: ERR_NOMEM, ERR_IO. The memory @config points to is borrowed until http_server_free. */
int http_server_new(const struct http_server_config *config, struct http_server **out,
                    struct err *err);
int http_server_fd(const struct http_server *server);
int http_server_wait_ms(const struct http_server *server); /* at most an hour */
/* Processes events. A thread without another event loop can block here for up to @wait_ms. */
void http_server_run(struct http_server *server, int wait_ms);
/* Ends that wait, and makes http_server_fd readable, while @fd is readable; with @once, edge
 * triggered. Not for a server with streams. Errors: ERR_IO, with errno. */
int http_server_watch(struct http_server *server, int fd, bool once);

/* Stops listening. @accept_backlog first accepts the connections in the kernel's queue, which would
 * otherwise be reset unless another process also listens. */
void http_server_quiesce(struct http_server *server, bool accept_backlog);

/* Whether no request is in progress and no input is waiting. With @fresh, a connection that has not
 * sent its first request also counts as busy. */
bool http_server_is_idle(const struct http_server *server, bool fresh);

/* Begins the shutdown: new and pending requests are refused, and streams end. A handler may call
 * this. */
void http_server_end(struct http_server *server);

/* Calls http_server_end, closes all connections and frees the server. Not allowed inside
 * http_server_run. A handler that still holds a request must still reply to it. */
void http_server_free(struct http_server *server);

/* NULL if it is absent or the connection has closed. The result is valid until the reply. */
const char *http_query(const struct http_request *request, const char *name);
const char *http_header(const struct http_request *request, const char *name);
/* Calls @visit for each query parameter until it returns false; @value may be NULL. */
void http_each_query(const struct http_request *request,
                     bool (*visit)(void *context, const char *name, const char *value),
                     void *context);
size_t http_head_size(const struct http_request *request); /* bytes of request line and headers */
const struct sockaddr *http_peer(const struct http_request *request); /* NULL: not known */

enum http_body {
    HTTP_BODY_OWNED,    /* from malloc, freed by the server */
    HTTP_BODY_BORROWED, /* the caller keeps it unchanged until @ended */
};

/* Replies to @request, exactly once, in the handler or later. Afterwards only @ended may use it. If
 * the connection or the server has ended meanwhile, nothing is sent. @type and @body may be NULL.
 * @headers has the same form as in the configuration, and is copied. */
void http_reply(struct http_request *request, unsigned status, const char *type,
                const char *const *headers, const char *body, size_t size,
                enum http_body ownership);

/* Instead of a reply: calls the handler again with this request in @ms. */
void http_retry_in(struct http_request *request, unsigned ms);

/* From @begin: the body goes to the socket @fd, and has no limit of size or time but .idle_s. The
 * server closes @fd when the body ends or breaks off, so its reader must know the size. If that
 * reader leaves, the rest is discarded. The handler is called as usual. */
void http_relay_body(struct http_request *request, int fd);

enum http_outcome { HTTP_PENDING, HTTP_WHOLE, HTTP_BROKEN };

struct http_source {
    int fd; /* a socket, which the server closes */
    /* Says whether the body is whole, once @fd has ended. A client sees a broken one fail. */
    enum http_outcome (*judge)(void *context, struct http_request *request);
    void *context;
};

/* Replies, in the handler, with status 200 and all that @from delivers. */
void http_relay_reply(struct http_request *request, const char *type, const char *const *headers,
                      const struct http_source *from);

#define HTTP_TOPIC_MAX 64 /* bytes, terminating zero included */

/* Encodes the messages of a stream one by one, for example to compress them. */
struct http_coder {
    char *(*code)(void *context, const char *text, size_t *size); /* malloc; NULL: failed */
    void (*free)(void *context);                                  /* called when the stream ends */
    void *context;
    const char *const *headers; /* response headers, as for http_reply */
};

/* Replies with a stream of server-sent events (HTML standard, section 9.2). It starts with a copy
 * of
 * @first and then receives the broadcasts for @topic. @coder may be NULL; on success the stream
 * owns it. Errors: ERR_FULL (a limit on streams is reached), ERR_NOMEM; @request then still needs a
 * reply. */
int http_stream(struct http_request *request, const char *topic, const char *first,
                const struct http_coder *coder);

/* Sends @text to all streams of @topic. A stream that lags behind gets only the newest message. */
void http_broadcast(struct http_server *server, const char *topic, const char *text);
/* The same, but only to streams that have nothing queued. */
void http_broadcast_idle(struct http_server *server, const char *topic, const char *text);
unsigned http_streams(const struct http_server *server, const char *topic); /* NULL: all */

const char *http_reason(int status); /* "Not Found" */

#endif
