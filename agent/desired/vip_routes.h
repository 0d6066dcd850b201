/* Which virtual IPs lead to a Route. The .local names and the status both ask here. Pure. */
#ifndef COVEY_DESIRED_VIP_ROUTES_H
#define COVEY_DESIRED_VIP_ROUTES_H

#include "agent/desired/desired.h"

/* Whether a browser reaches @route at @vip, which it does not if port 80 leads elsewhere. A @route
 * of NULL stands for the Ingresses. */
bool vip_serves_route(const struct desired_vip *vip, const struct desired_route *route);

#endif
