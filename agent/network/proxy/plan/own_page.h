/* Leads the name of Covey's own page to agentd's socket: only with HTTPS, and only from the home
 * network. agentd believes no header that HAProxy adds. Pure. */
#ifndef COVEY_PROXY_PLAN_OWN_PAGE_H
#define COVEY_PROXY_PLAN_OWN_PAGE_H

#include "agent/network/proxy/plan/plan.h"

/* It is a file in run_dir, because an app could take a port or an abstract address while agentd
 * restarts, and would then get the cookies. */
#define PROXY_PAGE_SOCKET "page.sock"
#define PROXY_USER "nobody" /* HAProxy runs as this user */

/* Each of these appends nothing unless the page has a name. */

/* The rules of the host name frontend, after those of strangers.h. */
void proxy_page_put_rules(const struct proxy_plan *plan, struct text *out);
void proxy_page_put_choice(const struct proxy_plan *plan, struct text *out); /* of the backend */
void proxy_page_put_backend(const struct proxy_plan *plan, struct text *out);

#endif
