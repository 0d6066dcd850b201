/* The login shell of the user covey tells the hooks that a key may only push one app. */
#ifndef COVEY_AGENTCTL_LIMITED_KEY_H
#define COVEY_AGENTCTL_LIMITED_KEY_H

#include <stdbool.h>

#define LIMITED_KEY_VARIABLE "COVEY_ONLY_APP" /* its value is the name of that app */
#define LIMITED_KEY_COMMAND "push-only "      /* and that app end the key's forced command */
#define KEYS_USER "covey"
#define KEYS_FILE "/.ssh/authorized_keys" /* in the home of that user */
#define KEYS_FILE_MAX (256 * 1024)        /* bytes */

struct context;

/* Whether the user may read the logs of @name, which is a workload or one of its processes. */
bool limited_key_may_read(const struct context *context, const char *name);

/* Whether this Pi has a key that is limited to @app. False also if its keys cannot be read. */
bool limited_key_exists(const char *app);

#endif
