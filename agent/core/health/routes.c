#include "agent/core/health/routes.h"

#include <stdio.h>

bool routes_check(const struct status *status, size_t i, struct finding *out)
{
    const struct status_app *a = &status->apps[i];

    if (a->blocked_route == NULL)
        return false;
    snprintf(out->subject, sizeof out->subject, "%s", a->blocked_route);
    snprintf(out->headline, sizeof out->headline,
             "The Route %s refuses its requests: it needs %s, which has no replica",
             a->blocked_route, a->route_lacks);
    return true;
}
