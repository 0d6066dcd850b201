/* What the files of this folder share. */
#ifndef COVEY_CORE_COMMIT_GATES_INSIDE_H
#define COVEY_CORE_COMMIT_GATES_INSIDE_H

#include "agent/core/commit/exchange.h"
#include "agent/core/commit/gates/gates.h"

/* ---- gates.c ---- */

/* Sets what the status says about the wait of @group. */
void gates_show(struct group *group, enum value_holdup_why why, const char *progress);
bool gates_has_waited(const struct commits *commits, const struct group *group, int64_t ms);
/* Whether @group is invalid beside the revisions that the other apps run. */
bool gates_is_invalid(const struct group *group);
/* Makes one group of two that need each other. */
void gates_join(struct commits *commits, const struct group *a, const struct group *b);

/* ---- dependencies.c ---- */

/* Lets the invalid @group wait, joins it with another, or fails it. */
void gates_handle_invalid(struct commits *commits, struct group *group);
/* Whether @group would end a link that an app may need again. It then shows that wait. */
bool gates_awaits_client(const struct commits *commits, struct group *group);

/* ---- canaries.c ---- */

/* Whether a canary has not tried @group yet. It then shows that wait. */
bool gates_awaits_canary(struct commits *commits, struct group *group);

#endif
