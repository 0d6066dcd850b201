/* Chooses the certificate of each host that has HTTPS. Several Routes may name a host, and its
 * certificates may be sealed, or be of the present or an earlier issuer. HAProxy would serve the
 * first, valid or not, so it is told which one to serve for each name. Pure. */
#ifndef COVEY_PROXY_PLAN_SERVED_H
#define COVEY_PROXY_PLAN_SERVED_H

#include "agent/network/certificates/entries.h"
#include "agent/network/proxy/plan/access.h"

/* Fills in .leaf, .served and .waiting of @policies, at @now (Unix seconds). A Route's sealed
 * certificate is always its first. Errors: ERR_NOMEM. */
int proxy_served_choose(struct proxy_policy *policies, size_t count, const struct entries *entries,
                        const struct desired *desired, int64_t now);

/* Changes when one of the certificates becomes valid or expires, which calls for a new choice. */
uint64_t proxy_served_digest(const struct proxy_policy *policies, size_t count,
                             const struct entries *entries, int64_t now);

#endif
