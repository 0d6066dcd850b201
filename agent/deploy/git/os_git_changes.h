/* Which apps each of a range of commits changes. */
#ifndef COVEY_GIT_OS_GIT_CHANGES_H
#define COVEY_GIT_OS_GIT_CHANGES_H

#include "agent/core/revision/changes.h"
#include "agent/deploy/git/os_git.h"

/* Lists the commits of @head, which is at @place, that @since ("": nothing) lacks. Without merges
 * that takes one run of git. Free *@changes with changes_free. Errors: ERR_NOTFOUND (@since is
 * missing), ERR_LIMIT (more than CHANGES_COMMITS_MAX commits, or a merge of three). */
int git_list_changes(const struct git_repo *repo, const char *since, const struct desired *head,
                     uint32_t place, struct changes **changes, struct err *err);

#endif
