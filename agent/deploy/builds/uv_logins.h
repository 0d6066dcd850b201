/* Opens the cluster's logins for registries (agent/desired/image/login.h). A login that this node
 * cannot open is left out. instance_secret_free frees each result, and NULL means none. */
#ifndef COVEY_BUILDS_UV_LOGINS_H
#define COVEY_BUILDS_UV_LOGINS_H

#include "agent/runtime/self.h"

/* USER:PASSWORD for the registry of @image. */
char *logins_open_one(const struct self *self, const char *image);

/* "REGISTRY USER:PASSWORD", one on each line. */
char *logins_open_all(const struct self *self);

#endif
