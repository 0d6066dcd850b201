/* What the owner lets the images of an app have (docs/reference/grants.md). spec.grants lists that.
 * A container gets the part that its container.grants names, and any other image gets all. */
#ifndef COVEY_DESIRED_IMAGE_GRANTS_H
#define COVEY_DESIRED_IMAGE_GRANTS_H

#include "agent/desired/desired.h"
#include "agent/desired/image/container.h"

#define GRANTS_MAX 16 /* entries of either list */
#define GRANT_TUN_DEVICE "/dev/net/tun"
#define GRANT_FREE_PATH "/etc/localtime" /* the Pi's time zone, which needs no grant */

enum grant { /* bits */
             GRANT_NET_ADMIN = 1 << 0,
             GRANT_NET_RAW = 1 << 1,
             GRANT_TUN = 1 << 2,
             GRANT_BYPASS_VPN = 1 << 3,
             GRANT_HOST_NETWORK = 1 << 4,
             GRANT_UNPRIVILEGED = 1 << 5, /* only the generator of manifests reads it */

             GRANT_CAPABILITIES = GRANT_NET_ADMIN | GRANT_NET_RAW,
};

extern const struct schema_format format_grant;

const char *grant_name(enum grant grant);
unsigned grants_parse(const char *const *list); /* its paths have no bit; @list may be NULL */
/* Whether @text is a file, a socket or a folder of the Pi that can be granted. */
bool grant_is_path(const char *text);

/* The grants of all containers that have the same network as @container. */
unsigned grants_of_network(const struct desired_container *container);

/* Whether the network of @w belongs to its user namespace. */
bool grants_manage_network(const struct desired_workload *w);
/* Whether @w shares the network of a VPN, and may send only through its tunnel. */
bool grants_confine(const struct desired_workload *w);

#endif
