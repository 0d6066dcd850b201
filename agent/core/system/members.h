/* Questions about the members of a system update, for update.c. Pure. */
#ifndef COVEY_CORE_SYSTEM_MEMBERS_H
#define COVEY_CORE_SYSTEM_MEMBERS_H

#include "agent/core/system/update.h"

/* It has no turn to come in its update. */
bool members_is_through(const struct value_system *value);

const struct system_member *members_find_self(const struct system_view *view);

uint64_t members_digest(const struct system_view *view);

/* Two nodes may have given one number to different updates. Neither then gets all members. */
bool members_has_joined(const struct system_member *member, const struct value_system *own);

const struct system_member *members_find_absent(const struct system_view *view);

/* A member that the update cannot go on without. A node that is done needs only the results. */
const struct system_member *members_find_missing(const struct value_system *own,
                                                 const struct system_view *view);

bool members_are_all_through(const struct value_system *own, const struct system_view *view);

/* Whether this node comes next. All members must have joined. */
bool members_is_next(const struct value_system *own, const struct system_view *view);

/* Whether another node can take work now. */
bool members_has_heir(const struct system_view *view);

/* Another node that could run workloads, or NULL. Without one, a drain would only stop them. */
const struct system_member *members_find_other_worker(const struct system_view *view);

bool members_needs_drain(const struct system_view *view);

#endif
