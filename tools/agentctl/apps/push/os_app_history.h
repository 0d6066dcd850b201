/* The history of a Compose app, for git clone. A command may have made the app, and then no PC has
 * its repository. So each commit of the cluster that has changed its files becomes one commit. The
 * ids follow from the cluster's history, so all Pis serve the same. */
#ifndef COVEY_AGENTCTL_APPS_OS_APP_HISTORY_H
#define COVEY_AGENTCTL_APPS_OS_APP_HISTORY_H

#include "agent/deploy/git/os_git.h"

/* Writes it to the branch of the empty @repo, which reads the objects of the cluster's. Errors:
 * ERR_NOTFOUND (@head has no such app with a Compose file), and those of Git. */
int app_history_write(const struct git_repo *repo, const char *head, const char *app,
                      struct err *err);

/* Whether the app's @commit descends from what the cluster's commit @deployed has become. */
bool app_history_has(const struct git_repo *repo, const char *commit, const char *deployed);

#endif
