/* The state from which a node's network rules follow (docs/design/network-policies.md). */
#ifndef COVEY_POLICY_VIEW_H
#define COVEY_POLICY_VIEW_H

#include "agent/desired/policy/home.h"
#include "agent/desired/policy/policy.h"
#include "agent/network/container/network.h"

/* A user of this node that runs @workload, or its build. Several callers may share a user. */
struct policy_caller {
    uint32_t uid;
    bool is_build;
    const struct desired *desired; /* the running state, or the one that a pending push brings */
    const struct desired_workload *workload;
};

/* Which destinations an endpoint stands for. The rules look for a match in this order. */
enum policy_scope {
    POLICY_AT,        /* its address */
    POLICY_HERE,      /* every address of this node */
    POLICY_ELSEWHERE, /* every address of the other nodes */
    POLICY_SCOPES,
};

/* Of the endpoints that claim one destination, only those of the first kind count. */
enum policy_claim {
    POLICY_PUBLISHED, /* a VirtualIP lists the port, which opens it despite a Route's password */
    POLICY_PUBLIC,    /* Routes, k3s, a published port or an outside host: the home network */
    POLICY_PROXY,     /* a local port of the reverse proxy */
    POLICY_CURRENT,
    POLICY_FORMER, /* the process is starting, stopping or gone */
};

struct policy_endpoint {
    enum policy_scope scope;
    enum policy_claim claim;
    uint32_t ip; /* as of addr_ipv4_number; only for POLICY_AT */
    uint16_t port;
    bool udp;
    const struct desired_workload *workload; /* NULL: it has none, or none that this node knows */
    uint16_t inside;                         /* the port of a container to which it leads; or 0 */
};

struct policy_view {
    const struct desired *desired;
    struct policy_caller *callers;
    size_t caller_count;
    struct policy_endpoint *endpoints;
    size_t endpoint_count;
    uint32_t *machines; /* the addresses of the members, and the virtual ones */
    size_t machine_count;
    struct container_network *containers;
    size_t container_count;
    const char *closed_interfaces; /* they forward only for containers; see os_forwarding.h */
    struct home home;
    const char *networks[2];      /* this node's public ones of IPv4 and IPv6, each after a ", " */
    uint32_t first_uid, last_uid; /* the range of the workloads' own users */
    uint16_t first_port, last_port; /* the range of the ports that are assigned at a start */
    bool has_orphans;               /* a process of an unknown workload runs on this node */
    bool has_images;                /* this node has given an id block away */
    bool has_containers;            /* one runs here, or may start */
    bool is_learning;               /* agentd has just started, and may lack the peers' records */
};

#endif
