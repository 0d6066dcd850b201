/* Finds the source folders of a commit (agent/desired/parse/sources.h) without listing their files.
 */
#ifndef COVEY_GIT_OS_GIT_SOURCES_H
#define COVEY_GIT_OS_GIT_SOURCES_H

#include "agent/deploy/git/os_git.h"
#include "agent/desired/parse/sources.h"

/* Fills the empty @sources. The caller frees it, also after an error. */
int git_find_sources(const struct git_repo *repo, const char *commit, struct sources *sources,
                     struct err *err);

/* Sets the tree id of each of @sources that is a folder of @commit. */
int git_identify_sources(const struct git_repo *repo, const char *commit, struct sources *sources,
                         struct err *err);

#endif
