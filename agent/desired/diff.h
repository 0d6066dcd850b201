#ifndef COVEY_DESIRED_DIFF_H
#define COVEY_DESIRED_DIFF_H

#include "agent/desired/desired.h"

/* What changed between @from (NULL: nothing) and @new, one line each for people:
 * "+ Workload rest-api", "~ Workload metrics-app (env)", "- VirtualIP front". Freed by the caller;
 * NULL only when memory ran out. */
char *desired_diff(const struct desired *from, const struct desired *new);

#endif
