/* Decides when a drained node lets its virtual IPs go. Their connections end at this node's
 * HAProxy, so they cannot move with an address. */
#ifndef COVEY_PROXY_PLAN_OPEN_REQUESTS_H
#define COVEY_PROXY_PLAN_OPEN_REQUESTS_H

#include "agent/desired/desired.h"

/* The grace period of a request whose workload is not known. */
#define PROXY_OPEN_GRACE_MS 30000

enum proxy_open {
    PROXY_OPEN_NONE,  /* no request is left to wait for: the addresses may move */
    PROXY_OPEN_SHORT, /* all began in the last 2 s: new connections wait until they have ended */
    PROXY_OPEN_LONG,  /* one is older: new connections do not wait for it */
};

/* @sessions has the replies to "show sess"; any input is safe. @unlisted: a replaced HAProxy, which
 * lists none, still has connections. A request counts until the drain has lasted its workload's
 * grace period; it has lasted @waited_ms. */
enum proxy_open proxy_open_requests(const char *sessions, bool unlisted,
                                    const struct desired *desired, int64_t waited_ms);

#endif
