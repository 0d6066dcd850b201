/* The health condition of Routes. status_reach.c finds what a Route lacks. */
#ifndef COVEY_CORE_HEALTH_ROUTES_H
#define COVEY_CORE_HEALTH_ROUTES_H

#include "agent/core/health/conditions.h"

/* The check function of RouteCannotServe, for status->apps[@i]. */
bool routes_check(const struct status *status, size_t i, struct finding *out);

#endif
