/* The document of GET /v1/system. Pure. */
#ifndef COVEY_DAEMON_API_SYSTEM_SYSTEM_JSON_H
#define COVEY_DAEMON_API_SYSTEM_SYSTEM_JSON_H

#include <jansson.h>

#include "agent/core/status.h"
#include "agent/core/system/update.h"

/* @own is this node's part in the update. NULL: out of memory. */
json_t *system_json(const struct system_view *view, const struct value_system *own,
                    const struct status *status);

#endif
