/* What an app was before its removal. Threads and errors are as in os_git.h. */
#ifndef COVEY_GIT_RELEASES_OS_GIT_REMOVED_H
#define COVEY_GIT_RELEASES_OS_GIT_REMOVED_H

#include "agent/deploy/git/os_git.h"

/* Sets @last to the newest commit before @head in which @app had a workload. Errors: ERR_NOTFOUND
 * (it has one in @head, or has never had one). */
int git_find_removed(const struct git_repo *repo, const char *head, const char *app,
                     char last[COMMIT_TEXT], struct err *err);

#endif
