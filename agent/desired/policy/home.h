/* Which clients are at home, and which host names only they can know
 * (docs/reference/access.md). Every other client is a stranger. Pure. */
#ifndef COVEY_DESIRED_POLICY_HOME_H
#define COVEY_DESIRED_POLICY_HOME_H

#include "agent/desired/desired.h"
#include "proto/base/text.h"

#define HOME_RESERVED_NETWORKS 5
#define HOME_NETWORKS_MAX (HOME_RESERVED_NETWORKS + 1 + DESIRED_ALLOW_MAX)

/* The name of AVM's routers in their own networks, although its ending is a public one. */
#define HOME_ROUTER_DOMAIN "fritz.box"

struct home {
    struct desired_allowed networks[HOME_NETWORKS_MAX];
    size_t count;
    /* It lies in those networks and is a stranger all the same, because some routers give their own
     * address to the connections that they forward. Family 0: there is no such exception. */
    struct addr router;
};

/* The home of the node with the address @own in a subnet of @prefix bits. @desired may be NULL, and
 * the addresses may have family 0. */
struct home home_make(const struct desired *desired, const struct addr *own, unsigned prefix,
                      const struct addr *router);

/* The node's own loopback addresses count too. */
bool home_has_client(const struct home *home, const struct addr *client);

/* Whether an owner who lists @network admits strangers with it. A network that merely contains the
 * router does not admit the router. */
bool home_is_opened_by(const struct home *home, const struct desired_allowed *network);

/* Appends "ADDRESS/PREFIX" for each of @networks, with @separator between them. */
void home_put_networks(const struct desired_allowed *networks, size_t count, const char *separator,
                       struct text *out);

/* Whether the internet may resolve @host, which is in lower case and may be a wildcard. The answer
 * depends on the system that has built Covey, so the parser must not ask. */
bool home_is_public_name(const char *host);

/* The internet's top-level domains, each on a line, after an empty one. The build generates it. */
extern const char home_top_level_domains[];
extern const size_t home_top_level_domains_len;

#endif
