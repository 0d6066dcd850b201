/* The environment that a workload was started with.
 *
 * /proc/PID/environ shows the process's own memory, which programs that set their process title
 * overwrite (redis-server, nginx, Perl). The shim therefore keeps its specification open on
 * SHIM_FD_SPEC, and the environment is read from there. */
#ifndef COVEY_PROCESS_OS_ENVIRONMENT_H
#define COVEY_PROCESS_OS_ENVIRONMENT_H

#include <sys/types.h>

#include "proto/base/err.h"
#include "proto/base/text.h"

/* Sets the empty @variables to the environment of the workload whose main process is @pid:
 * "NAME=value" entries that each end in a zero byte. Under a shim of release 0.2 or earlier it
 * reads /proc/@pid/environ. Free @variables with os_environment_free, also after an error.
 * Errors: ERR_NOTFOUND: the process is gone; ERR_BUSY: it is in execve or exiting; ERR_NOMEM. */
int os_environment_read(pid_t pid, struct text *variables, struct err *err);

/* Wipes @variables, which may hold secrets, and frees them. */
void os_environment_free(struct text *variables);

#endif
