/* Waits for the end of a stopped app's processes. Its commit is ready before that, while a
 * database may still be saving the files that the owner fetches next. */
#ifndef COVEY_AGENTCTL_APPS_CHANGE_STOPPED_H
#define COVEY_AGENTCTL_APPS_CHANGE_STOPPED_H

#include "tools/agentctl/lib/agentctl.h"

/* Errors: ERR_TIMEOUT, and those of the client. */
int stopped_wait(const struct context *context, const char *app, struct err *err);

#endif
