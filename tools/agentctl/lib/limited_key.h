/* The login shell of the user covey tells the hooks that a key may only push one app. */
#ifndef COVEY_AGENTCTL_LIMITED_KEY_H
#define COVEY_AGENTCTL_LIMITED_KEY_H

#include <stdbool.h>

#define LIMITED_KEY_VARIABLE "COVEY_ONLY_APP" /* its value is the name of that app */

struct context;

/* Whether the user may read the logs of @name, which is a workload or one of its processes. */
bool limited_key_may_read(const struct context *context, const char *name);

#endif
