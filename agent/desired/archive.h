/* The settings of PostgreSQL's log archive (docs/reference/databases.md). Pure. */
#ifndef COVEY_DESIRED_LIFECYCLE_ARCHIVE_H
#define COVEY_DESIRED_LIFECYCLE_ARCHIVE_H

#include "agent/desired/desired.h"

bool archive_is_used(const struct desired_workload *w);

/* Refuses a wrong value in @next, unless @before, which may be NULL, has the same: that must not
 * block the pushes to other apps. The server reports such a value, and one from a secret.
 * Errors: ERR_INVALID. */
int archive_check_settings(const struct desired *before, const struct desired *next,
                           struct err *err);

#endif
