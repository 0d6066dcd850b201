/* Answers 502 to a request that a replica has got and not answered. Pure.
 *
 * If the replica closes the connection, HAProxy asks the client to repeat the request, whatever its
 * method: it refuses the HTTP/2 stream, or closes an HTTP/1.1 connection as if that had been idle.
 * Version 2.6 does so unless it is the first request of an HTTP/1.1 client, and 3.0 if the
 * connection to the replica was used before (abort_keep_alive in http_ana.c). No option changes
 * that, and no rule runs afterwards. But a filter still does, and its error becomes a 502. */
#ifndef COVEY_PROXY_PLAN_UNANSWERED_H
#define COVEY_PROXY_PLAN_UNANSWERED_H

#include "proto/base/text.h"

#define PROXY_UNANSWERED_FILE "unanswered.lua"

void proxy_unanswered_put_script(struct text *out);

/* For each HTTP backend, because a section of defaults cannot have a filter. */
void proxy_unanswered_put_rules(struct text *out);

#endif
