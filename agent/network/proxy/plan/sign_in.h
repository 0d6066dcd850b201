/* Forward authentication: HAProxy asks a workload whether a request may pass. Pure.
 *
 * HAProxy has no subrequests, so a Lua action sends the question. It goes to a frontend of the same
 * HAProxy, and from there to a ready replica like any other request. Only an answer with 2xx sets
 * txn.passed, and a request without it is refused, so an error in the script lets nobody in. */
#ifndef COVEY_PROXY_PLAN_SIGN_IN_H
#define COVEY_PROXY_PLAN_SIGN_IN_H

#include "agent/network/proxy/plan/plan.h"

#define PROXY_SIGN_IN_FILE "sign_in.lua"
#define PROXY_SIGN_IN_S 10 /* for the answer */
/* Of a refusal that the client gets; a longer one loses its body. */
#define PROXY_SIGN_IN_BYTES 32000
/* Of a refused request that is read to its end, so that the client gets the refusal. */
#define PROXY_SIGN_IN_UPLOAD_BYTES (64 << 20)

bool proxy_sign_in_is_used(const struct proxy_plan *plan);

/* Each of these appends nothing unless a Route has a sign-in. */
void proxy_sign_in_put_script(const struct proxy_plan *plan, struct text *out);
void proxy_sign_in_put_global(const struct proxy_plan *plan, struct text *out);
void proxy_sign_in_put_sections(const struct proxy_plan *plan, struct text *out);
/* The rules of the host name frontend, for requests with txn.signs. They may set txn.user. */
void proxy_sign_in_put_rules(const struct proxy_plan *plan, struct text *out);

#endif
