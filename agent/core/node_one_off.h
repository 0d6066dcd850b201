/* The node's decisions about one-off commands, as work/one_off.h describes them. */
#ifndef COVEY_CORE_NODE_ONE_OFF_H
#define COVEY_CORE_NODE_ONE_OFF_H

#include "agent/core/node.h"
#include "agent/core/work/one_off.h"

int node_place_one_off(const struct node *node, const struct desired *desired,
                       const struct desired_workload *w, struct one_off_place *place,
                       struct err *err);
const char *node_find_one_off_obstacle(const struct node *node, const char *process);

#endif
