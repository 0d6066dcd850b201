/* destroy offsite: ends the off-site backups. It never opens the destination, and leaves the sealed
 * password, so it needs neither root nor the Pi that makes them. */
#ifndef COVEY_AGENTCTL_OFFSITE_END_H
#define COVEY_AGENTCTL_OFFSITE_END_H

#include "tools/agentctl/apps/change/apps.h"

/* Whether @name means the backups in @desired, and not an app that runs under that name. */
bool offsite_is_named(const struct desired *desired, const char *name);

/* @desired is parsed from @before, the branch's files. Returns the exit status. */
int offsite_end(const struct context *context, json_t *before, const struct desired *desired);

#endif
