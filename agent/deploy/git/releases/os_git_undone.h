/* Whether a later commit contains a release or takes it back. A rollback, a git
 * revert, a forced push and the app's removal all take it back. Threads and errors are as in
 * os_git.h. */
#ifndef COVEY_GIT_RELEASES_OS_GIT_UNDONE_H
#define COVEY_GIT_RELEASES_OS_GIT_UNDONE_H

#include "agent/deploy/git/os_git.h"

/* Of a pushed app's commit: names the commit whose code it replaces, if the pushed history lacks
 * that code, as after a forced push. */
#define GIT_DISCARDS_TRAILER "Discards"

/* Sets *@is_undone if the commit @later gives @app, in place of what @revision has, the code or the
 * files of one of the GIT_RELEASES_MAX changes before, or code of another history. @app may be a
 * part such as cluster.yaml. */
int git_is_undone(const struct git_repo *repo, const char *app, const char *revision,
                  const char *later, bool *is_undone, struct err *err);

#endif
