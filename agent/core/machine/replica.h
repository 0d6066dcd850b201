/* The reverse proxy's backends: ready replicas of workloads, and pods of k3s Services. */
#ifndef COVEY_CORE_REPLICA_H
#define COVEY_CORE_REPLICA_H

#include "agent/desired/desired.h"
#include "proto/record/value.h"

struct replica {
    const struct desired_workload *workload;
    uint32_t number;
    struct addr address;  /* of its node; port 0 */
    bool here;            /* on this node */
    bool doubtful;        /* its node is suspected to be down */
    bool returns_answers; /* see node_event_proxy */
    bool running;         /* it has a process that is neither being started nor being stopped */
    uint32_t pid;
    uint8_t port_count;
    struct value_port ports[VALUE_PORTS_MAX];
};

/* A port on this node that only cluster members may reach directly. */
struct locked_port {
    uint16_t port;
    bool udp;
    bool orphan; /* its process still runs but its workload is gone: it stays as it was */
};

#define SERVICE_PODS_MAX 16 /* per Service port */

struct service_pod {
    struct addr address;
    const char *node; /* the node's name; "": not a member */
};

/* A TCP port of a k3s Service's address, and the pods behind it. */
struct service_port {
    const char *name; /* of the Service: "NAMESPACE/NAME" */
    struct addr at;
    uint8_t pod_count;
    struct service_pod pods[SERVICE_PODS_MAX];
};

#endif
