/* Checks an agentd that an upgrade is to run. */
#ifndef COVEY_SYS_OS_PROGRAM_H
#define COVEY_SYS_OS_PROGRAM_H

#include <stddef.h>

#include "proto/base/err.h"

/* Checks that only root or this user can change @program. Errors: ERR_NOTFOUND, ERR_DENIED. */
int os_program_check_owner(const char *program, struct err *err);

/* Runs @program, whose owner must have been checked, and writes its @version, or else
 * "of unknown version". Errors: those of child_run. */
int os_program_read_version(const char *program, char *version, size_t size, struct err *err);

#endif
