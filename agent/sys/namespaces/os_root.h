/* Paths in a container image. */
#ifndef COVEY_SYS_NAMESPACES_OS_ROOT_H
#define COVEY_SYS_NAMESPACES_OS_ROOT_H

/* Opens @path as a process would whose root is the directory @root. So neither a symbolic link nor
 * ".." leads out of it. Returns -1 with errno. */
int os_root_open(int root, const char *path, int flags);

#endif
