/* Commits that fail: marking them, telling the other nodes why, and following their marks. */
#ifndef COVEY_CORE_COMMIT_FAILURE_H
#define COVEY_CORE_COMMIT_FAILURE_H

#include "agent/core/commit/commits.h"

/* Gives up @commit, which runs or is held here, at once. @cause begins with the workload. The log
 * of the process @log, if that is not "", explains it from the Unix time @since on. */
void commits_fail(struct commits *commits, const char *commit, const char *cause, const char *log,
                  int64_t since);

/* Publishes why the commit on trial has failed here. With @gives_up, it is marked as bad. */
void failure_report(struct commits *commits, bool gives_up);
/* Keeps the description in @view, in case a peer gives the commit up and knows less. */
void failure_prepare(struct commits *commits, const struct commit_view *view);
void failure_publish(struct commits *commits);
void failure_seen(struct commits *commits, const struct record_view *record);
void failure_follow(struct commits *commits, const struct peer *peer); /* its record "commit" */
/* Gives up a commit that has failed on a node which cannot roll it back. */
void failure_update(struct commits *commits);

/* The bad commit that the record "commit" names; "": none. It is the latest, unless a peer that
 * has missed an earlier mark still runs that commit. */
const char *failure_announced(const struct commits *commits);
/* The latest failure, while a present node shows its commit as rolled back or unhealthy, or the
 * commit in its place is on probation here; else NULL. */
const struct value_failure *failure_current(const struct commits *commits);

#endif
