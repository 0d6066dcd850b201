/* Lists the cluster's mDNS names: the .local hosts of all Routes and Ingresses, and APP.local of an
 * app that publishes a port, each with its address. Pure. uv_names.h publishes them through
 * agent-names. */
#ifndef COVEY_MDNS_NAMES_H
#define COVEY_MDNS_NAMES_H

#include "agent/core/machine/service.h"
#include "agent/desired/desired.h"

#define NAMES_MAX DESIRED_LOCAL_NAMES_MAX
#define NAMES_TEXT 256   /* bytes of the longest DNS name, with the terminating zero */
#define NAMES_REASON 160 /* bytes of the reason why a name is not published */

struct names_entry {
    const char *name;
    const struct desired_route *route; /* the first Route by name with this host, or NULL */
    struct addr address;               /* family 0: none yet */
    /* Without a Route, one that publishes a port; NULL: the name is that of an Ingress. */
    const struct desired_workload *publisher;
};

typedef const struct addr *names_address(const void *context, const struct desired_vip *vip);

/* Lists the names of @desired and @hosts (either may be NULL) in alphabetical order, at most
 * NAMES_MAX; *@left_out counts the rest. A Route without a VirtualIP, or an Ingress without an
 * address, uses the first VirtualIP by name that has an address and does not assign port 80 to
 * something else. The caller frees the array, whose Routes are borrowed from @desired. Returns NULL
 * if memory runs out. */
struct names_entry *names_list(const struct desired *desired, const struct ingress_hosts *hosts,
                               names_address *address_of, const void *context, size_t *count,
                               size_t *left_out);

struct status;

/* Explains why another machine answers for a name. While a member runs another commit, as during a
 * canary, it may publish the name with another address. @status may be NULL. */
void names_describe_collision(const struct status *status, char why[NAMES_REASON]);

#endif
