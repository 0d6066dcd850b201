/* Tells what is normal while an app is being deployed from what is a problem. Pure. */
#ifndef COVEY_CORE_HEALTH_DEPLOYING_H
#define COVEY_CORE_HEALTH_DEPLOYING_H

#include "agent/core/health/conditions.h"

/* The revision of @app if that is being built, started or checked, else NULL. With @app NULL, the
 * first such revision of any app. */
const struct status_revision *deploying_find(const struct status *status, const char *app);

/* Whether a new version of @workload is being started and checked, and has not crashed. */
bool deploying_is_starting(const struct status *status, const struct status_app *workload);

/* Whether something is being deployed, and no app's newest push has failed. */
bool deploying_replaces_failures(const struct status *status);

/* Whether a deployment in progress explains that @condition is true for item @i of its scope. */
bool deploying_explains(const struct status *status, const struct condition *condition, size_t i);

#endif
