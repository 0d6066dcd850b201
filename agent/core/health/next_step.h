/* The next step of a condition, with the names of a finding in place of "that Pi", APP, INSTANCE,
 * NAME and WORKLOAD, so that its command can be typed as it is. Pure. */
#ifndef COVEY_CORE_HEALTH_NEXT_STEP_H
#define COVEY_CORE_HEALTH_NEXT_STEP_H

#include "agent/core/health/conditions.h"

/* A placeholder stays if @finding has no such name. */
void next_step_write(const struct finding *finding, char *text, size_t size);

#endif
