/* Commits that fail: marking them, telling the other nodes why, and following their marks. */
#ifndef COVEY_CORE_COMMIT_FAILURE_H
#define COVEY_CORE_COMMIT_FAILURE_H

#include "agent/core/commit/commits.h"

struct blame failure_describe(const struct commit_row *row, const struct evidence *cause);
void failure_offer(struct commits *commits, struct blame found); /* publishes what it found now */
/* Gives up @row, which runs or is at a gate here, and holds back the apps that it changed. */
void failure_reject(struct commits *commits, const struct commit_row *row,
                    const struct evidence *cause);
/* The codes of the latest failure. False: the node that found it has restarted, or is older. */
bool failure_read_culprit(const struct commits *commits, struct value_culprit *culprit);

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
