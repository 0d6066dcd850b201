/* The history with one entry for each commit, as agentctl history and the status page show it. The
 * store has an entry for each step: a commit is applied, fails, or is applied again. Pure. */
#ifndef COVEY_DAEMON_DEPLOYMENTS_H
#define COVEY_DAEMON_DEPLOYMENTS_H

#include <jansson.h>

#include "agent/core/status.h"
#include "store/store.h"

#define DEPLOYMENTS_STEPS 4 /* entries of the store to read for each commit that is wanted */

/* The newest @limit commits of @steps, in the order of their arrival, newest first: [{commit,
 * subject, time, result, seconds, reason, running}]. NULL: out of memory. "seconds" is the time
 * until the verdict, or null. release_json_set_results overrides these results, which hold for
 * commits without records:
 *
 *   ready      it has passed                    undone     by the rollback of a later commit
 *   failed     rolled back, or never applied    replaced   by a later commit before it was ready
 *   applied    no verdict is known */
json_t *deployments_list(const struct store_history *steps, size_t count, const char *running,
                         size_t limit);

/* Adds the commits that wait at a gate, which the store lacks, and cuts @list to @limit. */
void deployments_add_waiting(json_t *list, const struct status *status, size_t limit);

#endif
