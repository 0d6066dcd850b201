/* Sets a field of spec.build in a manifest, and leaves the rest of its text as it is. Pure. */
#ifndef COVEY_AGENTCTL_APPS_MANIFEST_BUILD_H
#define COVEY_AGENTCTL_APPS_MANIFEST_BUILD_H

#include "proto/base/err.h"
#include "proto/base/text.h"

/* Appends to @out the text @manifest, in which spec.build.@field of @workload is @value. That must
 * need no escaping. @file is for messages. Errors: ERR_INVALID (the layout is too unusual, or the
 * build is not in this file), ERR_LIMIT, ERR_NOMEM. */
int manifest_set_build_field(const char *manifest, const char *file, const char *workload,
                             const char *field, const char *value, struct text *out,
                             struct err *err);

#endif
