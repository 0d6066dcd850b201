/* What the reverse proxy shows to clients outside the home network (desired/policy/home.h): public
 * names, the hosts that a tunnel names, and what a Route's "allow" opens. Every other host gets the
 * same answer, and no certificate, whether it exists or not. Pure. */
#ifndef COVEY_PROXY_PLAN_STRANGERS_H
#define COVEY_PROXY_PLAN_STRANGERS_H

#include "agent/network/proxy/plan/plan.h"

#define PROXY_PUBLIC_FILE "public.acl"
#define PROXY_TUNNEL_FILE "tunnel.acl"

/* A log format for error pages: the name of the backend's workload, or for a stranger the word at
 * the end of its variable. HAProxy 2.6 crashes on a regular expression in a default error page. */
#define PROXY_APP_NAME                                                                             \
    "%[be_name,field(1,.),concat(,txn.stranger),concat(,sess.stranger),field(-1,!)]"

/* HAProxy chooses a certificate before any rule runs, so each of these has a listener of its own.
 */
enum proxy_audience { PROXY_FOR_HOME, PROXY_FOR_INTERNET, PROXY_FOR_TUNNELS, PROXY_AUDIENCES };

/* Appends those of @names, which are as in proxy_served, that @audience may know. Appends nothing
 * if no certificate is needed for them. */
void proxy_strangers_put_names(const struct proxy_plan *plan, const char *names,
                               enum proxy_audience audience, struct text *out);

/* Appends the lines of PROXY_PUBLIC_FILE. Those of PROXY_TUNNEL_FILE are plan->tunnels.hosts. */
void proxy_strangers_put_public(const struct proxy_plan *plan, struct text *out);

/* Appends the rules of the host name frontend, after those that set txn.route and txn.client. They
 * set txn.stranger, and define the ACL "router". */
void proxy_strangers_put_rules(const struct proxy_plan *plan, struct text *out);

/* Appends the rule of a frontend for ports, which sets sess.stranger. */
void proxy_strangers_put_port_rule(const struct proxy_plan *plan, struct text *out);

/* Appends the rules of the backend for hosts and paths without a Route. */
void proxy_strangers_put_unknown(const struct proxy_plan *plan, struct text *out);

#endif
