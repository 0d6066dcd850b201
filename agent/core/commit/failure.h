/* Groups that fail: the verdict, and telling people and the other nodes why. */
#ifndef COVEY_CORE_COMMIT_FAILURE_H
#define COVEY_CORE_COMMIT_FAILURE_H

#include "agent/core/commit/commits.h"

struct blame failure_describe(const struct group *group, const struct evidence *cause);
void failure_offer(struct commits *commits, struct blame found); /* publishes what it found now */
/* Fails the candidates of @group that are not proven. */
void failure_reject(struct commits *commits, struct group *group, const struct evidence *cause);

/* The candidate @c of @app, both as @peer has them, has failed here too; so does its group. */
void failure_adopt(struct commits *commits, const struct peer *peer, const struct candidate *c,
                   const struct value_revision *app);
/* Takes back the bad mark of @commit, if it has one, because it is good on @peer. */
void failure_withdraw(struct commits *commits, const char *commit, const struct peer *peer);

void failure_publish(struct commits *commits);
void failure_seen(struct commits *commits, const struct record_view *record);
/* The codes of the latest failure. False: the node that found it has restarted, or is older. */
bool failure_read_culprit(const struct commits *commits, struct value_culprit *culprit);

#endif
