/* Which off-site snapshots are kept. Pure. A list of snapshots is sorted newest first:
 * [{"id", "time", "cluster", "data": [NAME]}], with times in UTC.
 *
 * Each data folder has a history of its own, made of the snapshots that contain it. Only days,
 * weeks and months that have such a snapshot count. So a folder's history does not expire while its
 * Pi is off, or after its workload was removed. */
#ifndef COVEY_AGENTCTL_OFFSITE_HISTORY_H
#define COVEY_AGENTCTL_OFFSITE_HISTORY_H

#include "tools/agentctl/data/answers.h"

#define HISTORY_ALL_S (INT64_C(2) * 86400) /* every snapshot of this age or less is kept */
#define HISTORY_DAYS 14                    /* and the last one of so many days, weeks and months */
#define HISTORY_WEEKS 8
#define HISTORY_MONTHS 12

/* The newest snapshot with @id, of the cluster @host, with the data @name. Each of the three may be
 * NULL. */
struct answer_snapshot snapshot_find(const json_t *snapshots, const char *id, const char *host,
                                     const char *name);

/* The same for an id that may be restic's long one. */
struct answer_snapshot snapshot_find_long(const json_t *snapshots, const char *id,
                                          const char *host);

/* The next older snapshot of the cluster of @newer that has the data @name (may be NULL). */
struct answer_snapshot snapshot_find_older(const json_t *snapshots,
                                           const struct answer_snapshot *newer, const char *name);

/* Whether each cluster in the list continues the one before it: it begins after that one's last
 * snapshot, and with some of the same data. The newest snapshot is then the one to recover. */
bool history_is_one_line(const json_t *snapshots);

/* Returns the ids of the snapshots of the cluster @host that no history needs at the Unix time
 * @now, or NULL without memory. */
json_t *history_list_expired(const json_t *snapshots, const char *host, int64_t now);

#endif
