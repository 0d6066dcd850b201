/* Parses HAProxy's statistics and session list, as its runtime API prints them. */
#ifndef COVEY_PROXY_PLAN_STATS_H
#define COVEY_PROXY_PLAN_STATS_H

#include <stddef.h>
#include <stdint.h>

#include "agent/network/proxy/plan/plan.h"
#include "proto/base/text.h"

/* HAProxy counts the response times of the last minute in histogram buckets. */
#define PROXY_SPANS 12
#define PROXY_SPANS_TABLE "spans"
#define PROXY_SPANS_PERIOD_MS 60000
#define PROXY_UNSUPPORTED "12" /* the counter of that table for the answers 501 and 505 */

struct proxy_stat {
    char name[PROXY_NAME_MAX]; /* of the service */
    uint64_t requests;         /* since HAProxy's last start or reload, like errors */
    uint64_t errors;           /* 5xx responses and failures to reach a replica */
    double per_second;         /* mean request rate since the last reading; set by the caller */
    uint32_t rate;             /* requests in the last second; TCP: connections */
    uint32_t open;             /* open requests, including WebSockets */
    int32_t p95_ms;            /* time to the end of the response header, last minute; -1: none */
    uint32_t spans[PROXY_SPANS];
    uint64_t good;    /* answers below 400; TCP: connections that a replica has accepted */
    uint64_t refused; /* answers that blame the client: 4xx, 501 and 505 */
    uint64_t failed;  /* other 5xx; TCP: connections that no replica has accepted */
};

struct proxy_stats {
    struct proxy_stat *list; /* in HAProxy's order */
    size_t count;
    uint32_t process; /* set by the caller: the number of the HAProxy process that has counted */
};

extern const uint32_t proxy_span_ms[PROXY_SPANS]; /* upper bounds; the last is UINT32_MAX */

/* Parses the replies to "show stat" and "show table spans"; any input is safe. Errors: ERR_INVALID
 * (@stat is not such a reply), ERR_NOMEM. */
int proxy_stats_read(const char *stat, const char *table, struct proxy_stats *stats);
void proxy_stats_free(struct proxy_stats *stats);

/* Appends a shutdown command for each session to one of @vips. @sessions is the reply to "show sess
 * all"; any input is safe. */
void proxy_sessions_end(const char *sessions, const struct addr *vips, size_t count,
                        struct text *commands);

/* Returns NULL if @service has no statistics. */
const struct proxy_stat *proxy_stats_find(const struct proxy_stats *stats, const char *service);

#endif
