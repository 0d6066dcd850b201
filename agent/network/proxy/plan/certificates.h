/* Finds certificates that clients will refuse, from what HAProxy says about them. Pure. */
#ifndef COVEY_PROXY_PLAN_CERTIFICATES_H
#define COVEY_PROXY_PLAN_CERTIFICATES_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/advice.h"
#include "proto/base/id.h"
#include "proto/record/value.h"

#define PROXY_CERTIFICATE_NOTICE_DAYS 14
#define PROXY_CERTIFICATE_HOST 41 /* bytes of a host that a message has room for */

/* A summary of all certificates in use. It starts as {0}. */
struct proxy_certificates {
    int64_t expires;                   /* the earliest expiry, in Unix seconds */
    char expiring[NODE_NAME_MAX];      /* the Route that it belongs to; "": there is none */
    char host[PROXY_CERTIFICATE_HOST]; /* the first of that Route */
    int64_t from;                      /* the latest start */
    char early[VALUE_REASON_MAX];      /* describes that one, for a time before it */
    char mismatch[VALUE_REASON_MAX]; /* describes the first host that a certificate lacks, or "" */
};

/* Adds the certificate of @route. @shown is the reply to "show ssl cert"; any input is safe. Each
 * of the Route's @hosts is followed by a space. */
void proxy_certificates_read(struct proxy_certificates *all, const char *route, const char *hosts,
                             const char *shown);

/* Describes the most urgent problem at @now (Unix seconds). False: there is none. */
bool proxy_certificates_problem(const struct proxy_certificates *all, int64_t now,
                                struct problem *problem);

#endif
