/* Parts of node_status, shared by status*.c and node.c alone. */
#ifndef COVEY_CORE_STATUS_PARTS_H
#define COVEY_CORE_STATUS_PARTS_H

#include "agent/core/status.h"
#include "agent/core/work/work.h"
#include "agent/desired/backup.h"

/* node_status, of what @work and those below it know. */
int status_make(const struct work *work, mono_t now, int64_t wall, struct status **status);

/* Allocates and fills status->drifts, status->troubles and status->installs. ERR_NOMEM. */
int status_fill_reports(const struct work *work, struct status *status);

/* Allocates and fills status->data, after the workloads are filled in. ERR_NOMEM. */
int status_fill_data(const struct work *work, struct status *status);

/* An unknown time zone counts as UTC: a backup at the wrong hour is better than none. */
struct backup_plan status_backup_plan(const struct work *work, const char *schedule,
                                      const char *time_zone);

/* Marks the workloads whose backup is overdue, after the workloads are filled in. */
void status_fill_backups(const struct work *work, struct status *status);

/* Allocates and fills status->pairs, after the data folders. ERR_NOMEM. */
int status_fill_pairs(const struct work *work, struct status *status);

void status_fill_vips(const struct work *work, mono_t now, struct status *status);

/* Whether virtual addresses lead to their workloads; after both are filled in. */
void status_fill_reach(const struct work *work, struct status *status);

/* What runs in k3s: so many at most, and then that many behind the workloads. */
size_t status_count_k3s(const struct work *work);
void status_fill_k3s(const struct work *work, struct status *status);

/* status_revisions.c. Errors: ERR_NOMEM. */
int status_fill_revisions(const struct commits *commits, mono_t now, struct status *status);

/* Whether @peer may have copies of which this node knows nothing: after a restart, it has no
 * records of a member that is off. */
bool status_lacks_records(const struct peer *peer);

#endif
