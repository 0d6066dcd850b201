/* Paths in a container image, or in another folder that is not trusted. */
#ifndef COVEY_SYS_NAMESPACES_OS_ROOT_H
#define COVEY_SYS_NAMESPACES_OS_ROOT_H

#include <sys/types.h>

/* Opens @path as a process would whose root is the directory @root. So neither a symbolic link nor
 * ".." leads out of it. Returns -1 with errno. */
int os_root_open(int root, const char *path, int flags);

/* Opens the folder @path in that way, after making what is missing of it for @uid and @gid. */
int os_root_make_folder(int root, const char *path, uid_t uid, gid_t gid);

/* As openat, but a symbolic link anywhere in @path is ELOOP. */
int os_root_open_without_links(int dir, const char *path, int flags);

#endif
