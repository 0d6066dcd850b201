/* Off-site snapshots as restore points. The Pi that makes them keeps an index, so that listing them
 * needs neither root nor the repository. */
#ifndef COVEY_AGENTCTL_OFFSITE_INDEX_H
#define COVEY_AGENTCTL_OFFSITE_INDEX_H

#include "tools/agentctl/lib/agentctl.h"

/* Returns {"node", "items": [{"id", "time", "cluster", "data": {NAME: TIME}}]}, newest first, which
 * the caller releases. NULL: no live Pi has an index. TIME is that of the copy or the dump; for a
 * snapshot of another card or an earlier release, it is the snapshot's. */
json_t *offsite_fetch_index(const struct context *context);

/* False: the index is known, and none of its snapshots has the data @name. */
bool offsite_index_may_have(const struct context *context, const char *name);

/* Writes the data @name of the snapshot @id into the empty @folder, as a data_unpacker does. @only
 * is the one path that is needed, or NULL. It needs root on the index's node, and leaves this
 * process in a private mount namespace. Errors: ERR_NOTFOUND, ERR_CORRUPT (a file is damaged), and
 * those of restic. */
int offsite_fetch_export(const struct context *context, const char *id, const char *name,
                         const char *only, const char *folder, struct err *err);

/* Likewise finds the commit as which @app ran when @snapshot, an item of the index, was made; "" if
 * it did not run. The snapshot knows that also after a fire, and when the Pis have forgotten it. */
int offsite_fetch_revision(const struct context *context, const json_t *snapshot, const char *app,
                           char commit[COMMIT_TEXT], struct err *err);

#endif
