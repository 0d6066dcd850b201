/* Warns of paths that Git for Windows cannot check out. One of them fails a whole clone or pull. */
#ifndef COVEY_AGENTCTL_LIB_OS_WINDOWS_NAMES_H
#define COVEY_AGENTCTL_LIB_OS_WINDOWS_NAMES_H

#include "agent/deploy/git/os_git.h"

/* Prints a warning to standard error for each such path that @commit adds to @old, which is "" for
 * the first commit. If Git fails, it prints nothing. */
void windows_names_warn(const struct git_repo *repo, const char *old, const char *commit);

#endif
