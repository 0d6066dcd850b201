/* Checks at a push that each download has a file for every member that may need it. */
#ifndef COVEY_AGENTCTL_LIB_DOWNLOADS_H
#define COVEY_AGENTCTL_LIB_DOWNLOADS_H

#include "agent/deploy/git/os_git.h"
#include "agent/desired/desired.h"
#include "tools/agentctl/lib/agentctl.h"

/* A file that the commit @before ("": none) lacked too is only a warning, so that a new member
 * blocks no push to other apps. A member of unknown architecture is not checked; it fails the
 * commit when it looks for the file. Errors: ERR_INVALID. */
int downloads_check(const struct context *context, const struct git_repo *repo, const char *before,
                    const struct desired *desired, struct err *err);

#endif
