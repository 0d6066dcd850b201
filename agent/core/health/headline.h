/* The first line of the status: the first finding of findings.h, or "All good". Pure. */
#ifndef COVEY_CORE_HEALTH_HEADLINE_H
#define COVEY_CORE_HEALTH_HEADLINE_H

#include "agent/core/status.h"

/* Sets status->agreed, ->health and ->headline from the rest of @status. */
void headline_evaluate(struct status *status);

#endif
