/* Finds the files that have no name any more, but take space because a process has them open. */
#ifndef COVEY_FOLDERS_OS_UNLINKED_H
#define COVEY_FOLDERS_OS_UNLINKED_H

#include "agent/sys/os_folder.h"

#define UNLINKED_KNOWN_MAX 1024 /* a further file is visited once for each of its descriptors */

/* Visits each such file that was below @folder. Only .path, the relative path that it had, and
 * .stat of the entry are set. It blocks. Errors: those of @visit. */
int os_unlinked_walk(const char *folder, tree_visitor *visit, void *context);

#endif
