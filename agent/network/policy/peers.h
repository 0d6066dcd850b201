/* The containers of other apps that a container knows by name: those that name one of its external
 * networks, and to which its app is linked. Each has an address in its own subnet, whose declared
 * ports lead to that container on any node. Pure. */
#ifndef COVEY_POLICY_PEERS_H
#define COVEY_POLICY_PEERS_H

#include "agent/network/policy/sets.h"
#include "proto/base/text.h"

/* For the container @own. Either of @elements and @hosts may be NULL; the second gets lines of
 * /etc/hosts. */
void policy_list_peers(const struct policy_view *view, const struct container_network *own,
                       struct policy_elements *elements, struct text *hosts);

#endif
