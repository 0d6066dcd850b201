/* The repository that takes the pushes of one app. It is only a cache, which keeps the next push
 * small: the deployed files are in the cluster's repository, and the history is with its author. */
#ifndef COVEY_AGENTCTL_APPS_OS_REPOSITORY_H
#define COVEY_AGENTCTL_APPS_OS_REPOSITORY_H

#include "agent/deploy/git/os_git.h"

/* Makes @repo ready for a push: creates it, repairs it, or replaces it with an empty one. After
 * success this process and its children hold the shared lock *@in_use until they end, so that no
 * other push repairs it meanwhile. Errors: ERR_IO, ERR_NOSPACE, ERR_TIMEOUT, ERR_LIMIT. */
int apps_prepare_repository(const struct git_repo *repo, int *in_use, struct err *err);

/* After the push: removes @repo if it has never taken one, and no other is under way. */
void apps_leave_repository(const struct git_repo *repo, int in_use);

/* Git moves a reference only if it is still as the push first saw it, and checks that after the
 * verdict. So overlapping pushes take turns with the references, under a lock. */

/* Takes that lock. The caller unlocks *@lock but leaves it open, so that Git and its hook inherit
 * it. Errors: ERR_IO. */
int apps_lock_references(const struct git_repo *repo, int *lock, struct err *err);

/* For the hook: takes the lock until Git exits, and runs @orders with git update-ref --stdin.
 * Errors: ERR_IO. */
int apps_restore_references(const char *path, const char *orders, struct err *err);

#endif
