/* Decides whether a client has used HTTPS, and sends it there if its host has HTTPS. Pure.
 *
 * The scheme is that of the connection, unless a trusted proxy or a local tunnel names another in
 * X-Forwarded-Proto. All later rules, and the workload, read it from that header. */
#ifndef COVEY_PROXY_PLAN_SCHEME_H
#define COVEY_PROXY_PLAN_SCHEME_H

#include "agent/network/proxy/plan/plan.h"

/* Appends the rules that set the header. They need the ACLs "local" and "proxy". */
void proxy_scheme_put_decision(const struct proxy_plan *plan, struct text *out);

/* Appends the rules for clients without HTTPS. They follow those that set txn.asks and txn.signs,
 * and precede those that ask. */
void proxy_scheme_put_redirects(const struct proxy_plan *plan, struct text *out);

#endif
