/* Finds files that look like secrets in plain text. Threads and errors are as in os_git.h. */
#ifndef COVEY_GIT_OS_GIT_SECRETS_H
#define COVEY_GIT_OS_GIT_SECRETS_H

#include "agent/deploy/git/os_git.h"

#define SECRET_NAMES_MAX 1024 /* bytes that name such files */

struct secret_files {
    char names[SECRET_NAMES_MAX]; /* one a line */
    size_t count;                 /* also those that did not fit */
};

/* Searches the history of @head, without those of @known: two commits or references, or "".
 * @cancel is as in child_spec. */
int git_find_secret_files(const struct git_repo *repo, const char *head, const char *const known[2],
                          const _Atomic bool *cancel, struct secret_files *files, struct err *err);

#endif
