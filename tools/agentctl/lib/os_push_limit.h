/* Git refuses a push above GIT_PUSH_MAX before any hook runs, and names no remedy. */
#ifndef COVEY_AGENTCTL_LIB_OS_PUSH_LIMIT_H
#define COVEY_AGENTCTL_LIB_OS_PUSH_LIMIT_H

#include "proto/base/err.h"

/* Call it before this process becomes git receive-pack. Standard input then passes through a child,
 * which ends it at the limit and explains that on standard error. Errors: ERR_IO. */
int push_limit_watch(struct err *err);

#endif
