/* The record "certificates" of each member. agent/network/certificates decides what follows from
 * them. */
#ifndef COVEY_CORE_NODE_CERTIFICATES_H
#define COVEY_CORE_NODE_CERTIFICATES_H

#include "agent/core/node.h"

#define NODE_CERTIFICATES_KEY "certificates"

struct certificate_member {
    node_id id;
    const char *name;
    bool self;
    bool present;
    bool holder;                      /* of the cluster key */
    struct value_certificates record; /* {0} if it has published none */
};

/* Lists the members except witnesses, sorted by id. The caller frees the list, which is valid until
 * the next step. NULL: there is no memory. */
struct certificate_member *node_certificate_members(const struct node *node, size_t *count);

/* Changes whenever a record or the desired state does. */
uint64_t node_records_digest(const struct node *node);

/* Whether a node holds each VirtualIP that has an address. */
bool node_addresses_held(const struct node *node, mono_t now);

/* Changes whenever the address of a VirtualIP does, which needs no commit if it is from the pool.
 */
uint64_t node_addresses_digest(const struct node *node);

#endif
