/* Keeps what a Git host would refuse out of the cluster's history, which is never rewritten. */
#ifndef COVEY_AGENTCTL_BRANCH_OS_PUBLISHABLE_H
#define COVEY_AGENTCTL_BRANCH_OS_PUBLISHABLE_H

#include "agent/deploy/git/os_git.h"
#include "tools/agentctl/lib/agentctl.h"

#define HOST_FILE_MAX (100 * 1024 * 1024) /* bytes of one file; GitHub takes no more */

/* Checks the files that the commits after @old ("": all) up to @commit bring, whose state is
 * @desired. Errors: ERR_DENIED, and those of Git. */
int publishable_check(const struct context *context, const struct git_repo *repo, const char *old,
                      const char *commit, const struct desired *desired, struct err *err);

#endif
