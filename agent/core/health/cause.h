/* Finds the causes of what the status shows, such as the workload that another one waits for. */
#ifndef COVEY_CORE_HEALTH_CAUSE_H
#define COVEY_CORE_HEALTH_CAUSE_H

#include "agent/core/status.h"

/* Follows dependsOn from @app to the last workload that is not ready. If that one does not crash,
 * a crashing workload of the same app is preferred. Returns @app if there is no other cause. */
const struct status_app *cause_find(const struct status *status, const struct status_app *app);

/* How an instance of @app last failed, or NULL if none is crashing. */
const char *cause_crash_reason(const struct status *status, const struct status_app *app);

/* Appends the commit of each present node to @text: ": pi1 runs 1a2b3c4d5e, pi2 runs none". */
void cause_append_commits(const struct status *status, char *text, size_t size);

#endif
