/* What a commit makes reachable without a password, from the LAN and through tunnels. Pure.
 *
 * Only the passwords of Routes count: the documents do not show whether a program has a login of
 * its own. Besides the hosts of tunnels.h, a tunnel reaches the services and ports that it names.
 */
#ifndef COVEY_DESIRED_EXPOSURE_H
#define COVEY_DESIRED_EXPOSURE_H

#include "agent/desired/desired.h"
#include "proto/base/text.h"

#define EXPOSURE_AT_MAX 512 /* longer URLs are cut */

struct exposure {
    char at[EXPOSURE_AT_MAX]; /* "http://shop.local/", "*:5000" or "VIRTUALIP:8080" */
    const char *workload;     /* "outside": a host outside the cluster; "agentd": the status page */
    const struct desired_route *route;     /* NULL: it is a port */
    const struct desired_port *port;       /* a workload's port on its nodes, or NULL */
    const struct desired_workload *tunnel; /* NULL: it is reached from the LAN */
    bool possible;                         /* the tunnel names no target, so it may lead here */
};

/* Whether a browser reaches @route at @vip, which it does not if port 80 leads elsewhere. A @route
 * of NULL stands for the Ingresses. */
bool exposure_vip_serves(const struct desired_vip *vip, const struct desired_route *route);

/* @exposure is valid during the call. Workloads that are switched off are left out. */
typedef void exposure_visitor(void *context, const struct exposure *exposure);
void exposure_visit(const struct desired *desired, exposure_visitor *visit, void *context);
void exposure_visit_tunnels(const struct desired *desired, exposure_visitor *visit, void *context);

/* Appends a line "file:line: …" for each risk that @next has and @before (may be NULL) has not: a
 * tunnel to something without a password, an open back end of a protected workload, and a workload
 * that runs as root. */
void exposure_warn(const struct desired *before, const struct desired *next, struct text *lines);

#endif
