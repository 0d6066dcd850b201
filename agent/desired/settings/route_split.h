/* A Route has one issuer, and no issuer signs both shop.local and shop.example.org. So settings
 * that give a Route both kinds of host and "issuer: acme" yield two Routes, which share the
 * password and all other rules. Pure. */
#ifndef COVEY_DESIRED_ROUTE_SPLIT_H
#define COVEY_DESIRED_ROUTE_SPLIT_H

#include "agent/desired/settings/patch.h"

#define ROUTE_SPLIT_SUFFIX "-private" /* of the second Route's name */

/* If the document *@root (may be NULL) is such a Route, leaves it the public hosts, and returns a
 * Route with the private ones and the cluster's CA, on the same lines. Otherwise returns NULL. */
const struct tree_node *route_split(struct patcher *patcher, const struct tree_node **root);

#endif
