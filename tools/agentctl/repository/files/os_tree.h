/* The files of a desired state in a folder: for `agentctl validate DIR`, without Git or a daemon.
 */
#ifndef COVEY_AGENTCTL_DEPLOY_OS_TREE_H
#define COVEY_AGENTCTL_DEPLOY_OS_TREE_H

#include <stddef.h>

#include "agent/desired/parse/sources.h"
#include "proto/base/err.h"

#define TREE_FOLDERS_MAX 16 /* folders inside each other below @dir */

struct os_tree; /* owns what was read */

/* Reads what desired_wants() of @dir. Nothing outside @dir is read: symbolic links are refused, and
 * so is what is no file. Limits as desired_parse has them.
 * Errors: ERR_NOTFOUND (no such folder, or none of these files and no apps/ in it), ERR_INVALID,
 * ERR_LIMIT, ERR_IO, ERR_NOMEM. */
int os_tree_read(const char *dir, struct os_tree **tree, struct err *err);

/* Gives the source folders of @tree, which was read from @dir, the ids that they would have in a
 * commit. Until then all their ids are zero. Errors: as child_run. */
int os_tree_identify(struct os_tree *tree, const char *dir, struct err *err);

/* Sorted by path (bytewise); borrowed from @tree. */
const struct desired_file *os_tree_files(const struct os_tree *tree, size_t *count);

void os_tree_free(struct os_tree *tree); /* NULL is allowed */

/* For os_tree.c, in os_tree_sources.c. @top is the descriptor of @dir. */
int os_tree_find_sources(const char *dir, int top, struct sources *sources, struct err *err);
int os_tree_identify_source(const char *dir, struct source *source, struct err *err);

#endif
