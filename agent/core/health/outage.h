/* Whether a workload can serve its clients. The summary and the status page both ask here, so that
 * they agree. Pure. */
#ifndef COVEY_CORE_HEALTH_OUTAGE_H
#define COVEY_CORE_HEALTH_OUTAGE_H

#include "agent/core/status.h"

/* It should run, but has no ready replica, or is a pair that admits no client. */
bool outage_is_down(const struct status *status, const struct status_app *workload);

/* The database server of a @workload that should run, if that server is down or switched off.
 * Otherwise NULL. */
const struct status_app *outage_missing_database(const struct status *status,
                                                 const struct status_app *workload);

static inline bool outage_lacks_database(const struct status *status,
                                         const struct status_app *workload)
{
    return outage_missing_database(status, workload) != NULL;
}

/* The Routes of the workload @name have virtual IPs, and no node holds any of them. */
bool outage_lacks_address(const struct status *status, const char *name);

#endif
