/* The request of an HTTP probe, and what its answer means. Pure. An @origin is that of struct
 * desired_probe, or NULL for a request that names the replica's address as its host. */
#ifndef COVEY_INSTANCE_PROBE_HTTP_H
#define COVEY_INSTANCE_PROBE_HTTP_H

#include "proto/base/id.h"

#define PROBE_PATH_MAX 1500    /* bytes of a path that are sent */
#define PROBE_REQUEST_MAX 2048 /* holds such a path and any host name */

struct probe_answer {
    uint16_t status; /* 0: the answer is not HTTP */
    bool is_refusal; /* a visitor gets no page: 400, 421, a 5xx, or a redirect to the same URL */
};

/* With an @origin, it has the headers of the reverse proxy, which some programs refuse. */
void probe_http_format_request(const char *origin, bool hides_client, const struct addr *target,
                               const char *path, char request[PROBE_REQUEST_MAX]);

/* Whether @text, the start of an answer, is enough for probe_http_read_answer. */
bool probe_http_is_complete(const char *origin, const char *text);

/* Only a request with an @origin can get a refusal. */
struct probe_answer probe_http_read_answer(const char *origin, const char *path, const char *text);

/* Whether the answer @text sends a visitor on to another page of @origin, whose @path it then
 * writes. After a redirect that sets a cookie, a probe could not ask as that visitor does. */
bool probe_http_find_redirect(const char *origin, const char *text, char path[PROBE_PATH_MAX + 1]);

#endif
