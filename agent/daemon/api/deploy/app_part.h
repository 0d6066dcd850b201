/* The part of the running state that a question about one app needs. Pure. */
#ifndef COVEY_API_DEPLOY_APP_PART_H
#define COVEY_API_DEPLOY_APP_PART_H

#include "agent/core/revision/changes.h"
#include "agent/desired/desired.h"

/* Returns the recipe of @running, in which those pushed apps but @app are left out that no other
 * app names, and that share no host with it. The caller frees it. NULL: there is no memory. */
struct recipe *app_part_choose(const struct recipe *running, const struct desired *desired,
                               const char *app);

#endif
