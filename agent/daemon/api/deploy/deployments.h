/* The history with one entry for each commit, as agentctl history and the status page show it. The
 * store has an entry for each step: a commit is applied, fails, or is applied again. Pure. */
#ifndef COVEY_DAEMON_DEPLOYMENTS_H
#define COVEY_DAEMON_DEPLOYMENTS_H

#include <jansson.h>

#include "agent/core/status.h"
#include "store/store.h"

#define DEPLOYMENTS_STEPS 4 /* entries of the store to read for each commit that is wanted */

/* The newest @limit commits of @steps, in the order of their arrival, newest first: [{commit,
 * subject, time, result, seconds, reason, running}]. @own is this node's commit record, and @held
 * its next commit, which the store lacks. NULL: out of memory. "seconds" is the time until the
 * verdict, or null. The results:
 *
 *   waiting    for its builds or a canary       not ready  it has failed, and stays applied
 *   checking   its health check runs            undone     by the rollback of a later commit
 *   ready      it has passed                    replaced   by a later commit before it was ready
 *   failed     rolled back, or never applied    applied    no verdict is known */
json_t *deployments_list(const struct store_history *steps, size_t count,
                         const struct value_commit *own, const struct status_held *held,
                         size_t limit);

#endif
