#include "agent/desired/vip_routes.h"

#include <string.h>

bool vip_serves_route(const struct desired_vip *vip, const struct desired_route *route)
{
    if (route != NULL && route->vip != NULL)
        return strcmp(route->vip, vip->name) == 0;
    return !vip->pair && desired_vip_port(vip, DESIRED_HTTP_PORT, false) == NULL;
}
