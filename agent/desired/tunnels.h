/* Which workloads are tunnels to the internet, and which hosts they lead to. Pure.
 *
 * A tunnel is a workload that runs a known tunnel program, probes /quicktunnel or names the reverse
 * proxy's local port. It leads to the hosts that its command, environment and files name. One that
 * names none leads to the public names, and so does a tunnel that Covey does not run. */
#ifndef COVEY_DESIRED_TUNNELS_H
#define COVEY_DESIRED_TUNNELS_H

#include "agent/desired/desired.h"
#include "proto/base/text.h"

#define TUNNEL_PROXY_PORT ":15000" /* where local programs reach the reverse proxy */

/* The reverse proxy cannot tell tunnels apart, so this is where any of them leads. */
struct tunnels {
    struct text hosts; /* a line break, and then each on a line; "*.a.lan" too */
    bool lead_to_public;
};

bool tunnel_is_known(const struct desired_workload *w);

/* Lists where the tunnel @w leads, or with NULL all that run. The caller frees the hosts. */
struct tunnels tunnels_list(const struct desired *desired, const struct desired_workload *w);

/* For a wildcard, it is enough that they lead to one of its hosts. */
bool tunnels_lead_to(const struct tunnels *tunnels, const char *host);

#endif
