/* What Git leaves undone when the power is cut. These functions block. */
#ifndef COVEY_GIT_OS_GIT_LEFTOVERS_H
#define COVEY_GIT_OS_GIT_LEFTOVERS_H

#include "agent/deploy/git/os_git.h"

/* Removes the locks and temporary files of the repository at @path, as far as it can. A git that
 * is writing there fails. */
void git_remove_leftovers(const char *path);

/* The same for the cluster's repository and those of all apps. */
void git_remove_all_leftovers(const struct git_repo *cluster);

/* Makes the last move of the branch survive a power cut. Errors: those of os_file_sync_parent. */
int git_sync_branch(const struct git_repo *repo, struct err *err);

#endif
