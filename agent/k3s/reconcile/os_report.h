/* The lines that agent-kube writes to agentd. A line is written only when its content has changed.
 * Fields are separated by tabs. */
/* clang-format off */
/*   object KIND NAMESPACE NAME APP STATE READY WANTED WHY
 *                                  a workload, or another object that has a problem; no more of
 *                                  them than the cluster's records can hold
 *   gone KIND NAMESPACE NAME       the object is no longer reported
 *   commit ID STATE READY OBJECTS WHY
 *                                  STATE: "starting", "ready", "failed", or "away" (unknown)
 *   trouble WHAT                   a problem; "" when it is over
 *   node NAME WHAT                 a problem of that member's Node; "" when it is over
 *   event SEVERITY TEXT            a message for users
 *   pod NAMESPACE NAME NODE OWNER STATE RESTARTS SINCE WHY
 *                                  OWNER: "Deployment/web"
 *   unpod NAMESPACE NAME           the pod is no longer reported
 *
 * For Services of type LoadBalancer (rules/services.h):
 *
 *   service NAMESPACE NAME WANTED POLICY PORTS
 *                                  WANTED: an address or "-"; POLICY: "cluster" or "local";
 *                                  PORTS: "tcp/80,..."
 *   pods NAMESPACE NAME PORT LIST  the ready endpoints: "10.42.0.5:8080@pi1,..."
 *   unservice NAMESPACE NAME       the Service is gone
 *   hosts PART LIST                the .local hosts of Ingresses, each with an optional address:
 *                                  "a.local b.local=192.168.1.230"; PART counts from 0
 *   services NODES                 ends the list; NODES run k3s: "pi1,pi2", or "" if unknown */
/* clang-format on */
#ifndef COVEY_K3S_RECONCILE_OS_REPORT_H
#define COVEY_K3S_RECONCILE_OS_REPORT_H

#include "agent/k3s/reconcile/os_reconcile.h"

struct kube_report {
    json_t *objects;          /* hashes of their last lines, by "KIND\tNAMESPACE\tNAME" */
    uint64_t commit, trouble; /* hashes of the last such lines */
    int64_t since_ms;         /* since when k3s is unreachable; 0 if it is reachable */
    struct order_progress progress;
    void (*emit)(const char *line);
};

void report_changes(struct kube_report *report, const struct kube *kube);
void report_event(const struct kube_report *report, const char *severity, const char *text);
/* Reports that @commit could not be rendered. That fails it only if the reason @is_new. */
void report_load_failure(struct kube_report *report, const char *commit, const char *why,
                         bool is_new);

#endif
