/* The files of a commit, with some apps as earlier commits had them. */
#ifndef COVEY_GIT_OS_GIT_MIXED_H
#define COVEY_GIT_OS_GIT_MIXED_H

#include "agent/core/revision/changes.h"
#include "agent/deploy/git/os_git.h"

struct git_mixed {
    struct desired_file *files;
    size_t count;
    struct git_tree **trees; /* own the files */
    size_t tree_count;
};

/* Call git_mixed_free, also after an error. Errors: those of git_read_tree; ERR_INVALID if a source
 * is not in the history of the head. */
int git_mixed_read(const struct git_repo *repo, const struct recipe *recipe,
                   struct git_mixed *mixed, struct err *err);
/* The same with git_read_part, which does not open the apps that are left out. */
int git_mixed_read_part(const struct git_repo *repo, const struct recipe *recipe,
                        struct git_mixed *mixed, struct err *err);
void git_mixed_free(struct git_mixed *mixed);

#endif
