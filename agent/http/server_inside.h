/* The internals of the HTTP server, private to agent/http. */
#ifndef COVEY_HTTP_SERVER_INSIDE_H
#define COVEY_HTTP_SERVER_INSIDE_H

#include <microhttpd.h>

#include "agent/http/server.h"
#include "proto/base/text.h"

#define HTTP_NEVER INT64_MAX

enum exchange_stage {
    EXCHANGE_IDLE,       /* between requests */
    EXCHANGE_READING,    /* the headers are read, a body may follow */
    EXCHANGE_DISPATCHED, /* the handler has it */
    EXCHANGE_ANSWERED,
};

/* A connection and its current request. Requests on a connection are sequential, so they share this
 * struct. It outlives the connection while a handler holds a request that was refused. */
struct exchange {
    struct http_server *server;
    struct MHD_Connection *connection; /* NULL: ended */
    int fd;
    struct exchange *next;
    struct exchange **link;
    enum exchange_stage stage;
    bool used;    /* has carried a request */
    bool refused; /* refused during shutdown while the handler still holds it */
    bool suspended;
    int64_t deadline;  /* microseconds, like all times here */
    int64_t retry_at;  /* set by http_retry_in; otherwise HTTP_NEVER */
    int64_t resume_at; /* set while a relay waits for its socket; otherwise HTTP_NEVER */
    int sink;          /* set by http_relay_body; otherwise -1 */
    char *path;        /* of a request that outlives its connection */
    struct text body;
    size_t body_seen; /* bytes received, including discarded ones */
    struct MHD_Response *response;
    unsigned status;
    struct stream *stream;       /* NULL: an ordinary response */
    struct http_request request; /* last: the rest of the caller's struct follows */
};

struct http_server {
    struct http_server_config config;
    struct MHD_Daemon *daemon;
    int epoll_fd; /* watches libmicrohttpd's epoll and stream hangups; -1: no streams */
    struct exchange *first;
    unsigned stream_count;
    int64_t heartbeat;     /* when the streams' next heartbeat is due */
    int64_t next_deadline; /* no deadline is due before this */
    bool running;
    bool wake; /* run again */
    bool ending;
};

struct exchange *exchange_from_request(const struct http_request *request);
void exchange_suspend(struct exchange *exchange);
void exchange_resume(struct exchange *exchange); /* nothing if it is not suspended */

/* Takes ownership of @response as the reply. NULL means out of memory and closes the connection. */
void exchange_answer(struct exchange *exchange, unsigned status, const char *type,
                     const char *const *headers, struct MHD_Response *response);

/* Schedules a check of the deadlines at most @ms from now, and returns that time. */
int64_t server_schedule_in(struct http_server *server, unsigned ms);

/* Leaves in *@size the bytes that must be passed again. */
enum MHD_Result relay_pass_body(struct exchange *exchange, const char *data, size_t *size);
void relay_end_body(struct exchange *exchange); /* nothing if it is not relayed */

int streams_open(struct http_server *server); /* ERR_NONE or ERR_IO */
void streams_run(struct http_server *server); /* detects clients that disconnected */
/* Sends the heartbeat if it is due, and returns the time of the next one. */
int64_t streams_send_heartbeat(struct http_server *server, int64_t now);
void stream_end(struct exchange *exchange); /* its request ended */

#endif
