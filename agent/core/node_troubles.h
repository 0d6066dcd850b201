/* The problems that this node has reported with NODE_TROUBLE. */
#ifndef COVEY_CORE_NODE_TROUBLES_H
#define COVEY_CORE_NODE_TROUBLES_H

#include "agent/core/node.h"

bool node_has_trouble(const struct node *node, const char *subject);

#endif
