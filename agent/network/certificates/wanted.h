/* Which certificates a commit needs, and which entries serve them. Pure. */
#ifndef COVEY_CERTIFICATES_WANTED_H
#define COVEY_CERTIFICATES_WANTED_H

#include "agent/desired/certificates.h"
#include "agent/network/certificates/entries.h"

#define WANTED_THUMBPRINT 43 /* characters of an ACME account's thumbprint */

/* The commit whose settings and secrets apply to @route: a rollback may have kept the Route. */
static inline const struct desired *wanted_origin(const struct desired *desired,
                                                  const struct desired_route *route)
{
    return route->of_failed ? desired->failed : desired;
}

/* The ACME settings of @route, or NULL if it has another issuer. */
const struct desired_acme *wanted_acme(const struct desired *desired,
                                       const struct desired_route *route);

/* Identifies the issuer of @route, which must have one. */
uint64_t wanted_source(const struct desired *desired, const struct desired_route *route);

/* The key of the entries for all hosts of @route, or for @host alone unless that is NULL. Routes
 * with the same issuer and hosts share a certificate. */
uint64_t wanted_key(const struct desired *desired, const struct desired_route *route,
                    const char *host);

/* The same key, from a source and the names of an entry. */
uint64_t wanted_key_of_names(uint64_t source, const char *names);

/* Of all certificates that @desired needs, and their settings; 0: it needs none. */
uint64_t wanted_digest(const struct desired *desired);

/* The present authority; NULL: this node has none yet. */
const struct entry *wanted_authority(const struct entries *entries, const struct desired *desired);

/* The cluster CA's certificate; NULL unless there is one and a Route uses it. */
const char *wanted_ca(const struct entries *entries, const struct desired *desired);

/* The thumbprint that answers HTTP-01 challenges; NULL unless there is one and a Route needs it. */
const char *wanted_thumbprint(const struct entries *entries, const struct desired *desired);

static inline bool wanted_is_valid(const struct entry *certificate, int64_t now)
{
    return certificate->from <= now && now < certificate->expires;
}

/* The certificate to serve for @host of @route, or NULL. A valid one comes first, whoever issued it
 * and for whichever Route; then one of the Route's issuer; then the one that lasts longest. */
const struct entry *wanted_served(const struct entries *entries, const struct desired *desired,
                                  const struct desired_route *route, const char *host, int64_t now);

/* Removes what no Route needs once it has expired at @now, or at once if there is little room.
 * Until then it stays, so that going back to an earlier commit needs no new order. */
void wanted_prune(struct entries *entries, const struct desired *desired, int64_t now);

#endif
