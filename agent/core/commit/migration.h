/* Turns what releases before 0.5 have stored into revisions: the marks of good and bad commits, the
 * commits of suspensions, and the records "standing/" of 0.4. */
#ifndef COVEY_CORE_COMMIT_MIGRATION_H
#define COVEY_CORE_COMMIT_MIGRATION_H

#include "agent/core/event.h"
#include "proto/record/value_standing.h"

#define STANDINGS_MAX 128 /* as in 0.4 */

struct commits;

struct standing {
    char name[2 * (NODE_NAME_MAX + 1)]; /* "APP" or "APP/WORKLOAD" */
    struct value_standing value;
};

struct standings {          /* {0} is empty */
    struct standing *items; /* malloc */
    size_t count;
};

/* Keeps @value if it outranks what is known of @name. Errors: ERR_EXISTS (it does not), ERR_FULL,
 * ERR_NOMEM. */
int standings_merge(struct standings *all, const char *name, const struct value_standing *value);
void standings_free(struct standings *all);

void migration_create(struct commits *commits);

/* Fills the empty revisions. @changes lead from the last good commit to the head of @event. */
void migration_run(struct commits *commits, const struct node_event_desired *event,
                   const struct changes *changes);

#endif
