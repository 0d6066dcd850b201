/* The backup scheduler: when a backup is due, which holder stores it, when a failed one is tried
 * again, and when one is overdue. It serves data folders, dumps, k3s' data and the verification of
 * copies. Pure; an int64_t time is in Unix seconds.
 *
 * Nothing is stored about a schedule. A backup is due when a tick has passed since the newest copy
 * that still exists. That one rule makes up for missed ticks and for copies that were lost. */
#ifndef COVEY_DESIRED_CRON_BACKUP_H
#define COVEY_DESIRED_CRON_BACKUP_H

#include "agent/desired/cron.h"
#include "proto/base/id.h"
#include "proto/base/mono.h"

#define BACKUP_SKEW_S 300 /* a copy further in the future was stamped by a wrong clock */
#define BACKUP_LOST_S 600 /* the copies of a holder that is away for this long count as lost */
#define BACKUP_GRACE_MIN_S 900
#define BACKUP_GRACE_MAX_S 21600

struct backup_plan {
    struct cron_schedule schedule;
    struct cron_zone zone;
    uint64_t folder;    /* spreads the first copies of different folders over the holders */
    int64_t since;      /* when the data began to need backups; 0: unknown */
    bool stops;         /* each attempt stops the workload, so attempts are rare */
    bool waits;         /* the first backup waits for the first tick after .since */
    unsigned obstacles; /* their present level (agent/core/flock/obstacles.h) */
};

/* A node, or another place, that can store copies. */
struct backup_holder {
    node_id id;
    bool present;
    bool partial;   /* .newest may be 0 although it has a copy: its report is full */
    int64_t away_s; /* how long it has not been present */
    int64_t newest; /* the time of its newest copy of this data; 0: it has none */
};

/* The backups of one piece of data. All zero is the state after a start. */
struct backup {
    bool running;
    node_id target;     /* of the present or the last attempt */
    int64_t began;      /* that attempt */
    int64_t copied;     /* when it began, if it has succeeded; else 0 */
    bool is_published;  /* the target's .newest has shown that copy, and is trusted from then on */
    bool had_copy;      /* so the next backup is not the first, even if that copy is lost */
    unsigned failures;  /* in a row */
    unsigned delays;    /* the failures since a user last asked for an attempt */
    unsigned obstacles; /* their level when the last attempt was allowed */
    mono_t retry_at;
};

/* Returns the index of the holder that must get a backup now, or -1. No backup is due while no
 * holder is present, so no workload is stopped in vain. Call it periodically. */
int backup_step(struct backup *backup, const struct backup_plan *plan,
                const struct backup_holder *holders, size_t count, mono_t now, int64_t wall);

/* Whether the pause after the last attempt is over. That after a failure ends early when the level
 * of @obstacles has fallen. backup_step calls it. */
bool backup_may_begin(struct backup *backup, unsigned obstacles, mono_t now);

/* Chooses among the present holders, whether or not a backup is due: the one with the newest copy,
 * which needs only the changes. Every second failure moves on to the next. -1: none is present. */
int backup_choose(const struct backup *backup, const struct backup_plan *plan,
                  const struct backup_holder *holders, size_t count);

/* Whether one of the holders has, or may have, a copy that is not lost. */
bool backup_has_copy(const struct backup_holder *holders, size_t count);

/* The caller reports each attempt, also one that a user has asked for. A failed one is tried again
 * after 5 s, doubling up to an hour; with plan->stops after 10 minutes, doubling up to 6 hours. */
void backup_begin(struct backup *backup, node_id target, int64_t wall);
void backup_end(struct backup *backup, const struct backup_plan *plan, bool succeeded, mono_t now);

/* A user has asked for an attempt. Its failure must not postpone the retries for hours, so their
 * delay starts again at the shortest one. */
void backup_note_request(struct backup *backup);

/* When the backup after the copy of @newest (0: there is none) becomes overdue: one period of the
 * schedule after its tick, within the BACKUP_GRACE bounds. CRON_NEVER: it never does. */
int64_t backup_overdue_at(const struct backup_plan *plan, int64_t newest);

/* Names what the verification of a copy checks, for a sentence such as "Checked: ...". @settings
 * may be NULL. */
#define BACKUP_CHECKS_TEXT 160
struct desired_backup;
void backup_describe_checks(const struct desired_backup *settings, bool is_dump,
                            char text[BACKUP_CHECKS_TEXT]);

#endif
