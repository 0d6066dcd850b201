/* One-shot mDNS queries (RFC 6762, section 6.7). Every host that has a name answers, so a
 * conflicting owner shows up too. */
#ifndef COVEY_MDNS_OS_QUERY_H
#define COVEY_MDNS_OS_QUERY_H

#include <stddef.h>

#include "proto/base/err.h"
#include "proto/base/id.h"

#define OS_MDNS_WAIT_MS 1000 /* in total; an unanswered query is repeated twice */

struct os_mdns_answer {
    size_t name; /* index into the queried names */
    struct addr address;
    struct addr from; /* the responder */
};

/* Queries the IPv4 addresses of @names on @interface and waits. Writes *@found answers, at most
 * @max and without duplicates, to @answers. Errors: ERR_NOTFOUND (no such interface), ERR_IO. */
int os_mdns_query(const char *interface, const char *const *names, size_t count,
                  struct os_mdns_answer *answers, size_t max, size_t *found, struct err *err);

#endif
