/* A client for the Kubernetes API server: blocking requests, asynchronous requests and watches. */
#ifndef COVEY_K3S_CLIENT_OS_API_H
#define COVEY_K3S_CLIENT_OS_API_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "agent/k3s/manifest/object.h"
#include "proto/base/err.h"

#define API_ANSWER_MAX (64 * 1024 * 1024) /* bytes */
#define API_TIMEOUT_S 40L /* longer than the server's own 34 s limit, so that its error arrives */

struct api_client;
struct api_watch;

struct api_call {
    const char *method; /* "GET" */
    const char *path;   /* "/api/v1/…?…" */
    const char *accept; /* NULL: application/json */
    const char *type;   /* Content-Type of @body; NULL: no body */
    const char *body;
};

struct api_reply {
    long status; /* HTTP status; 0: no response, and @body gives the reason */
    char *body;  /* zero-terminated; NULL only if memory ran out */
    size_t size;
    int retry_s; /* Retry-After in seconds, or 0 */
};

/* Reads the kubeconfig at @path. Errors: ERR_NOTFOUND (k3s has not written it yet), ERR_INVALID. */
int api_client_open(const char *path, struct api_client **api, struct err *err);
void api_client_close(struct api_client *api); /* cancels its watches; @api may be NULL */

void api_call(struct api_client *api, const struct api_call *call, struct api_reply *reply);
void api_reply_free(struct api_reply *reply);

struct api_result {
    long status;              /* HTTP status; 0: no response */
    char why[OBJECT_WHY_MAX]; /* one line for the user; "" after a 2xx response */
};

/* Like api_call, but returns whether the response is a 2xx. Sets *@answer, unless @answer is NULL,
 * to the parsed body of such a response (a new reference), or else to NULL. @result may be NULL. */
bool api_request(struct api_client *api, const struct api_call *call, json_t **answer,
                 struct api_result *result);

/* GETs @path and returns the parsed body (a new reference), or NULL unless the response is a 2xx
 * with JSON. @accept (default: application/json) and @result may be NULL. */
json_t *api_get(struct api_client *api, const char *path, const char *accept,
                struct api_result *result);

/* Like api_get for a collection, but follows metadata.continue and returns the first page with the
 * items of all pages. A `limit` in @path is the page size; use api_get for one page only. */
json_t *api_list(struct api_client *api, const char *path, const char *accept,
                 struct api_result *result);

/* Like api_call, but does not block. api_wait calls @answered once, unless @api is closed first.
 * Returns false if memory runs out. */
bool api_send(struct api_client *api, const struct api_call *call,
              void (*answered)(void *context, struct api_reply *reply), void *context);

/* Sends @count requests concurrently and waits for all replies. Watch callbacks run meanwhile. */
void api_call_all(struct api_client *api, const struct api_call *calls, struct api_reply *replies,
                  size_t count);

/* Starts a watch. @event borrows each event; the last event of a broken watch has the type ERROR.
 * api_wait calls @ended once and then frees the watch. Returns NULL if memory runs out. */
struct api_watch *api_watch(struct api_client *api, const char *path, const char *accept,
                            void (*event)(void *context, const json_t *event),
                            void (*ended)(void *context), void *context);

/* Delivers replies and watch events, and waits up to @timeout_ms if none is pending. Returns true
 * if @fd (-1: none) is readable or closed. */
bool api_wait(struct api_client *api, int fd, int timeout_ms);

#endif
