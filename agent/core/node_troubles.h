/* The problems that nodes have reported with NODE_TROUBLE. */
#ifndef COVEY_CORE_NODE_TROUBLES_H
#define COVEY_CORE_NODE_TROUBLES_H

#include "agent/core/node.h"
#include "proto/record/record.h"

bool node_has_trouble(const struct node *node, const char *subject); /* this node */
uint8_t node_disk_problem(const struct node *node);                  /* its enum problem_code */

/* Goes through this node's records that begin with @key, which is VALUE_TROUBLE_KEY and the
 * start of a subject. */
struct records_walk node_walk_troubles(const struct node *node, const char *key);

unsigned node_obstacles(const struct node *node); /* see flock/obstacles.h */

/* Goes through the databases that other present nodes report as fillers (proto/base/filler.h).
 * Each step returns the filler's name, or NULL at the end. The node must not change meanwhile. */
struct records_walk node_walk_database_fillers(const struct node *node);
const char *node_next_peer_filler(const struct node *node, struct records_walk *walk);

#endif
