/* Whether a workload can serve its clients. The summary, the status page and the history of
 * availability all ask here, so that they agree. Pure. */
#ifndef COVEY_CORE_HEALTH_OUTAGE_H
#define COVEY_CORE_HEALTH_OUTAGE_H

#include "agent/core/status.h"

/* Of several outages, the first counts. */
enum outage {
    OUTAGE_DOWN,
    OUTAGE_NO_ADDRESS,
    OUTAGE_NO_DISK, /* it needs a disk that has failed */
    OUTAGE_NO_DATABASE,
    OUTAGE_NO_ROOM,          /* its data is on a full disk */
    OUTAGE_NO_WRITES,        /* its writeProbe fails */
    OUTAGE_SERVER_NO_WRITES, /* that of a linked server does, or its database is read-only */
    OUTAGE_NONE,
};

enum outage outage_find(const struct status *status, const struct status_app *workload);

/* Whether no request reaches the workload. */
static inline bool outage_is_total(enum outage outage)
{
    return outage == OUTAGE_DOWN || outage == OUTAGE_NO_ADDRESS;
}

/* It should run, but has no ready replica, or is a pair that admits no client. */
bool outage_is_down(const struct status *status, const struct status_app *workload);

/* Of the database servers of a @workload that should run, one that is switched off, or else one
 * that is down, or else NULL. */
const struct status_app *outage_missing_database(const struct status *status,
                                                 const struct status_app *workload);

/* The Routes of the workload @name have virtual IPs, and no node holds any of them. */
bool outage_lacks_address(const struct status *status, const char *name);

#endif
