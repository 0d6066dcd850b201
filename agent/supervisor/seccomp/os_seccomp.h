/* Drops the privileges of a helper program that talks to other services. */
#ifndef COVEY_SECCOMP_OS_SECCOMP_H
#define COVEY_SECCOMP_OS_SECCOMP_H

#include <stdbool.h>

/* Switches to the user nobody and loads a seccomp filter: the process can start no program and,
 * unless @network is set, open only Unix sockets (not on i386, where only tests run). Returns false
 * with errno if a step failed. */
bool os_drop_privileges(bool network);

#endif
