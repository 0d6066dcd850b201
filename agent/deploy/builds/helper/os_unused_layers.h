/* Removes the shared layers that no image has any more. */
#ifndef COVEY_BUILDS_HELPER_OS_UNUSED_LAYERS_H
#define COVEY_BUILDS_HELPER_OS_UNUSED_LAYERS_H

#include "proto/base/err.h"

/* For so long, the next try after a failed pull or a failed push downloads nothing again. */
#define UNUSED_LAYERS_KEPT_S (24 * 3600)

/* A layer that a job has needed lately stays, unless the card is short of room. The caller holds
 * the lock of agent-build alone. Errors: ERR_IO, ERR_NOMEM, ERR_LIMIT. */
int unused_layers_remove(const char *state_dir, struct err *err);

#endif
