/* Puts the commit of a command on the branch. Threads and errors are as in os_git.h. */
#ifndef COVEY_GIT_BRANCH_OS_GIT_ACCEPT_H
#define COVEY_GIT_BRANCH_OS_GIT_ACCEPT_H

#include "agent/deploy/git/os_git.h"

/* Validates @commit and moves the branch to it by compare-and-swap. After an error the branch does
 * not have it, and never gets it. If Git fails while it moves the branch, so that this cannot be
 * promised, the result is ERR_NONE with *@is_durable false, and @err says why. Errors: ERR_CONFLICT
 * (another commit came first), ERR_INVALID, ERR_VERSION (a member is too old for it). */
int git_accept(const struct git_repo *repo, const char *commit,
               const struct outdated_members *outdated, bool *is_durable, struct err *err);

#endif
