/* Merges the lines of one file that both sides have changed. Threads are as in os_git.h. */
#ifndef COVEY_GIT_THREE_WAY_OS_GIT_FILE_H
#define COVEY_GIT_THREE_WAY_OS_GIT_FILE_H

#include "agent/deploy/git/os_git.h"
#include "proto/base/text.h"

#define MERGED_FILE_MAX ((size_t)256 << 10) /* bytes of a file whose lines are merged */

/* Appends the merge of the blobs @sides, which come from the blob @base ("": the file is new), to
 * @merged. Errors: ERR_CONFLICT (both change the same line or key, or it is no small text). */
int git_merge_file(const struct git_repo *repo, const char *path, const char *base,
                   const char *const sides[2], struct text *merged, struct err *err);

#endif
