/* The tables by which HAProxy finds the Route of a request. Pure.
 *
 * A site is a host name or a wildcard, on any virtual address or on one. HAProxy tries the sites of
 * a request from the most specific to the least specific. Each site also lists the paths of the
 * less specific ones, so the first match is the longest path.
 *
 * Paths are compared and forwarded byte for byte. A program may read more into a path, so that
 * "/public/../admin" and "/%41dmin" both mean "/admin". On a site where that could get a request
 * past an access policy, HAProxy answers 400 to every ambiguous path. */
#ifndef COVEY_PROXY_PLAN_HOSTS_H
#define COVEY_PROXY_PLAN_HOSTS_H

#include "agent/network/proxy/plan/plan.h"
#include "proto/base/text.h"

#define PROXY_NAMES_FILE "names.map"
#define PROXY_STRICT_FILE "strict.map"

/* Appends the lines of PROXY_NAMES_FILE to @names and those of PROXY_STRICT_FILE to @strict. */
void proxy_hosts_put_maps(const struct proxy_plan *plan, struct text *names, struct text *strict);

/* Appends the frontend rules that look up a request. They set txn.host, txn.to (its first field is
 * the service) and txn.route (empty unless rules name the Route). */
void proxy_hosts_put_rules(const struct proxy_plan *plan, struct text *out);

/* Appends the rules that reject an ambiguous path, and the ACL "exempt". */
void proxy_hosts_put_path_rules(struct text *out);

/* Appends the rules that remove path prefixes. They follow the access rules. */
void proxy_hosts_put_rewrites(const struct proxy_plan *plan, struct text *out);

/* Appends the page for host names and paths without a Route, as a HAProxy log format. */
void proxy_hosts_put_unknown(const struct proxy_plan *plan, struct text *out);

#endif
