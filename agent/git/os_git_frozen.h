/* The files of a commit, but for apps that stay as an earlier commit had them (suspended ones). */
#ifndef COVEY_GIT_OS_GIT_FROZEN_H
#define COVEY_GIT_OS_GIT_FROZEN_H

#include "agent/git/os_git.h"
#include "proto/base/id.h"

struct git_frozen {
    char app[NODE_NAME_MAX + 1];
    char commit[COMMIT_TEXT];
};

struct git_mixed {
    struct desired_file *files;
    size_t count;
    struct git_tree **trees; /* the commit's, then those of frozen apps; NULL where there is none */
    size_t tree_count;
};

/* An app whose commit is not here (yet), or is not continued by @commit, is taken from @commit as
 * the others are. Call git_mixed_free, also after an error. Errors: those of git_read_tree, about
 * @commit. */
int git_mixed_read(const struct git_repo *repo, const char *commit, const struct git_frozen *frozen,
                   size_t count, struct git_mixed *mixed, struct err *err);

/* Whether @commit has the same files as @parent, which may be "". False if Git cannot say. */
bool git_is_empty(const struct git_repo *repo, const char *commit, const char *parent);

void git_mixed_free(struct git_mixed *mixed);

#endif
