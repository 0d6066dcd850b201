/* gzip compression (RFC 1952) of the status page's responses, to save WiFi bandwidth. */
#ifndef COVEY_WEB_UV_GZIP_H
#define COVEY_WEB_UV_GZIP_H

#include "agent/http/server.h"

bool gzip_is_accepted(const struct http_request *request); /* by Accept-Encoding */

/* Creates a compressor for one event stream. It keeps its window between messages, so a page with
 * one changed word costs a few hundred bytes. It uses about 200 KiB. Errors: ERR_NOMEM. */
int gzip_create_coder(struct http_coder *coder);

/* Replies 200 with @body, which is from malloc and is freed. Compresses it if the client accepts
 * gzip and the body is large enough. */
void gzip_reply(struct http_request *request, const char *type, char *body, size_t size,
                const char *const *headers);

#endif
