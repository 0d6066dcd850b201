/* What the node knows for a system update (update.h). Pure. */
#ifndef COVEY_CORE_SYSTEM_VIEW_H
#define COVEY_CORE_SYSTEM_VIEW_H

#include "agent/core/node.h"
#include "agent/core/system/update.h"

/* Fills in the members, the window and the health of @view, whose times must be set. The members
 * are valid until the node's next step, and system_view_free releases them. Without @is_complete,
 * the health is left out while there is no update to join or to begin. Errors: ERR_NOMEM. */
int system_view_fill(const struct node *node, const struct value_system *own, bool is_complete,
                     struct system_view *view);
void system_view_free(struct system_view *view);

bool node_is_shutting_down(const struct node *node);

#endif
